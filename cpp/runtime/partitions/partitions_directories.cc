// How requests to move a replica to another log directory reach its shard, and what becomes of the
// moves that the last run has left unfinished. The moves themselves are in directory_moves.h.

#include "base/probe.h"
#include "runtime/partitions/directory_moves.h"
#include "runtime/partitions/partitions.h"

namespace pabal::runtime {

void Partitions::make_directory_moves() {
    DirectoryMoves::Owner owner;
    owner.assign = std::bind_front(&Partitions::assign_directory, this);
    // Through the first shard, so that it reaches the others before that shard's later changes.
    owner.moved = [this](const Partition& partition) {
        siblings_.notify(io::first_shard, [id = partition.id(), to = partition.directory()->index](
                                              Partitions* first) { first->reroute(id, to); });
    };
    owner.journal = [this](std::size_t directory) {
        return journals_.empty() ? nullptr : journals_[directory].get();
    };
    Cleaner* cleaner = &housekeeping_.cleaner();
    directory_moves_ = std::make_unique<DirectoryMoves>(&context_, cleaner, std::move(owner));
    cleaner->is_paused = [this](const Partition& each) { return directory_moves_->copies(each); };
}

void Partitions::reroute(const TopicPartition& id, std::size_t directory) {
    if (!route(id)) return;
    placer_.moved(route(id)->directory, directory);
    siblings_.notify_each([id, directory](Partitions* each) {
        if (Route* route = each->route(id)) route->directory = directory;
    });
}

io::Task<ErrorCode> Partitions::move_to_directory(NamedPartition name, std::size_t directory) {
    io::Turnstile::Pass pass(&changes_, &clock());
    co_await pass.admitted();
    if (storage_.background.stopping()) co_return ErrorCode::replica_not_available;
    const Topic* found = topic(name.first);
    const PartitionIndex index(name.second);
    if (!found || !found->route(index)) {
        if (!placer_.prefer(name, directory)) co_return ErrorCode::policy_violation;
        const bool exists = found && found->image->partition(index);
        co_return exists ? ErrorCode::replica_not_available : ErrorCode::unknown_topic_or_partition;
    }
    const TopicPartition id{found->id(), index};
    const auto request = [id, directory](Partitions* owner) {
        return owner->directory_moves_->request(owner->find(id), directory);
    };
    const ErrorCode error = co_await siblings_.call(route(id)->shard, request);
    co_return error;
}

// Returns the directory of a replica of which the last run has left only a complete copy, or null.
// The metadata names the directory of such a copy, or none.
const LogDirectory* Partitions::adopt_future(const TopicPartition& id, const NamedPartition& name,
                                             const metadata::PartitionImage& image) {
    const auto assigned = assigned_directory(image, context_.broker_id);
    const auto future = last_run_.claim_future(name, [&](const LogDirectory& directory) {
        return !assigned || is_reserved(*assigned) || *assigned == directory.id;
    });
    if (!future) return nullptr;
    // The old folder may still exist there, with newer records. Invariant: acked-never-lost.
    for (const auto& directory : log_directories()) {
        if (directory->online()) continue;
        REACHED("future-replica-is-in-doubt");
        storage_.log->error(
            "a replica stays offline: it was being moved, and may lie in an offline log directory",
            {{"copy", future->path}, {"directory", directory->path}});
        if (options_.placed) options_.placed(id, lost_directory());
        return directory.get();
    }
    REACHED("future-replica-is-adopted");
    LogDirectory* directory = log_directories()[future->directory].get();
    io::Disk& disk = storage_.ports->disk;
    // Blocking is harmless here: no partition is served yet.
    auto renamed = disk.rename(
        future->path, directory->path + '/' + partition_directory_name(name.first, id.partition));
    if (renamed.ok()) renamed = disk.sync_directory(directory->path);
    if (renamed.ok()) {
        storage_.log->info("completed the move of a replica", {{"copy", future->path}});
    } else {
        storage_.directories.fail(directory, renamed.error().message);
    }
    return directory;
}

// Returns the folder of the move to resume for a replica in `directory`. Other copies are set
// aside with the strays, unless the replica is offline.
std::optional<FutureFolder> Partitions::claim_move(const NamedPartition& name,
                                                   const LogDirectory& directory) {
    const auto elsewhere = [&](const LogDirectory& other) { return &other != &directory; };
    auto future = last_run_.claim_future(name, elsewhere);
    while (future && !directory.online()) future = last_run_.claim_future(name, elsewhere);
    return future;
}

}  // namespace pabal::runtime
