#include "runtime/partitions/placer.h"

#include <algorithm>

namespace pabal::runtime {
namespace {

// Ids below 100 are reserved for directories that do not exist (KIP-858).
bool is_reserved(const DirectoryId& directory) {
    const auto& bytes = directory.value().bytes;
    return std::all_of(bytes.begin(), bytes.end() - 1, [](std::uint8_t byte) { return byte == 0; });
}

// Where the metadata has this broker's replica; nothing if it does not say.
std::optional<DirectoryId> assigned_directory(const metadata::PartitionImage& image,
                                              BrokerId broker) {
    for (std::size_t i = 0; i < image.replicas.size() && i < image.directories.size(); ++i)
        if (image.replicas[i] == broker) return image.directories[i];
    return std::nullopt;
}

}  // namespace

Placement Placer::place(const metadata::PartitionImage& image, const LogDirectory* found,
                        std::size_t shard_count) {
    const LogDirectory* directory = found ? found : choose_directory(image);
    ++partition_counts_[directory->index];
    Placement placement;
    placement.directory = directory->index;
    placement.misplaced = assigned_directory(image, broker_) != directory->id;
    // Round-robin for each preferred leader, so that the leaders are spread like the followers.
    const auto next = next_shards_.try_emplace(image.replicas.front(), next_shards_.size()).first;
    placement.shard = next->second++ % shard_count;
    return placement;
}

const LogDirectory* Placer::choose_directory(const metadata::PartitionImage& image) const {
    LogDirectory* offline = nullptr;
    const auto assigned = assigned_directory(image, broker_);
    for (const auto& directory : directories_->all()) {
        const bool is_assigned = assigned == directory->id;
        if (directory->online() && is_assigned) return directory.get();
        if (!directory->online() && (!offline || is_assigned)) offline = directory.get();
    }
    // The partition may lie in a directory that cannot be read now: it must not begin again, empty,
    // in another one. Invariant: acked-never-lost.
    if (assigned && !is_reserved(*assigned) && offline) return offline;
    LogDirectory* emptiest = nullptr;
    for (const auto& directory : directories_->all()) {
        if (!directory->online()) continue;
        if (!emptiest || partition_counts_[directory->index] < partition_counts_[emptiest->index])
            emptiest = directory.get();
    }
    return emptiest ? emptiest : directories_->all().front().get();
}

}  // namespace pabal::runtime
