#include "runtime/partitions/placer.h"

#include <algorithm>
#include <tuple>

namespace pabal::runtime {
namespace {

constexpr std::size_t most_preferences = 100'000;

}  // namespace

DirectoryId lost_directory() {
    Uuid lost;
    lost.bytes.back() = 1;
    return DirectoryId(lost);
}

bool is_reserved(const DirectoryId& directory) {
    const auto& bytes = directory.value().bytes;
    return std::all_of(bytes.begin(), bytes.end() - 1, [](std::uint8_t byte) { return byte == 0; });
}

std::optional<DirectoryId> assigned_directory(const metadata::PartitionImage& image,
                                              BrokerId broker) {
    for (std::size_t i = 0; i < image.replicas.size() && i < image.directories.size(); ++i)
        if (image.replicas[i] == broker) return image.directories[i];
    return std::nullopt;
}

bool Placer::prefer(const NamedPartition& name, std::size_t directory) {
    if (preferred_.size() >= most_preferences && !preferred_.contains(name)) return false;
    preferred_[name] = directory;
    return true;
}

std::map<PartitionIndex, io::ShardId> Placer::deal(const metadata::TopicImage& topic,
                                                   const std::vector<PartitionIndex>& partitions,
                                                   std::size_t shard_count, bool may_move) {
    // Each preferred leader has its own turns, so that the leaders are spread like the followers.
    std::map<BrokerId, std::vector<PartitionIndex>> by_leader;
    for (const PartitionIndex index : partitions) {
        const BrokerId leader = topic.partition(index)->replicas.front();
        dealers_.try_emplace(leader, shard_count, dealers_.size());
        by_leader[leader].push_back(index);
    }
    std::map<PartitionIndex, io::ShardId> shards;
    for (const auto& [leader, led] : by_leader) {
        const auto dealt = dealers_.at(leader).deal(led.size(), may_move);
        for (std::size_t i = 0; i < led.size(); ++i) shards.emplace(led[i], dealt[i]);
    }
    return shards;
}

Placement Placer::place(const NamedPartition& name, const metadata::PartitionImage& image,
                        const LogDirectory* found, io::ShardId shard) {
    std::optional<std::size_t> preferred;
    if (const auto entry = preferred_.extract(name)) preferred = entry.mapped();
    const LogDirectory* directory = found ? found : choose_directory(image, preferred);
    ++partition_counts_[directory->index];
    Placement placement;
    placement.directory = directory->index;
    placement.misplaced = assigned_directory(image, broker_) != directory->id;
    placement.shard = shard;
    return placement;
}

const LogDirectory* Placer::choose_directory(const metadata::PartitionImage& image,
                                             std::optional<std::size_t> preferred) const {
    LogDirectory* offline = nullptr;
    const auto assigned = assigned_directory(image, broker_);
    for (const auto& directory : directories_->all()) {
        const bool is_assigned = assigned == directory->id;
        if (directory->online() && is_assigned) {
            const bool obeys = preferred && !cordoned_.contains(*preferred) &&
                               directories_->all()[*preferred]->online();
            return obeys ? directories_->all()[*preferred].get() : directory.get();
        }
        if (!directory->online() && (!offline || is_assigned)) offline = directory.get();
    }
    // The partition may lie in a directory that cannot be read now: it must not begin again, empty,
    // in another one. Invariant: acked-never-lost.
    if (assigned && (!is_reserved(*assigned) || *assigned == lost_directory()) && offline)
        return offline;
    const auto rank = [&](std::size_t index) {
        return std::tuple(cordoned_.contains(index), index != preferred, partition_counts_[index]);
    };
    LogDirectory* emptiest = nullptr;
    for (const auto& directory : directories_->all()) {
        if (!directory->online()) continue;
        if (!emptiest || rank(directory->index) < rank(emptiest->index)) emptiest = directory.get();
    }
    return emptiest ? emptiest : directories_->all().front().get();
}

}  // namespace pabal::runtime
