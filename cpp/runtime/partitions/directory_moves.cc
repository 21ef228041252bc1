#include "runtime/partitions/directory_moves.h"

#include <algorithm>
#include <cerrno>

#include "base/log.h"
#include "base/probe.h"
#include "controller/directories.h"
#include "io/disk_error.h"
#include "log/log_copy.h"
#include "runtime/partitions/cleaner.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/patient_sync.h"
#include "runtime/partitions/placer.h"
#include "runtime/storage/last_run.h"

namespace pabal::runtime {
namespace {

constexpr std::int64_t copy_step_bytes = std::int64_t{1} << 20;
// The most that is copied while producers wait.
constexpr std::int64_t last_step_bytes = std::int64_t{16} << 20;
// Longer syncs would hold up the flushes of other partitions.
constexpr std::int64_t most_unsynced_bytes = std::int64_t{32} << 20;
// How often a move that waits for the throttle or the cleaner looks again.
constexpr Duration move_poll_interval = Duration::milliseconds(20);

std::string folder_name(const Partition& partition) {
    return partition_directory_name(partition.topic_name(), partition.id().partition);
}

std::string path_aside(const LogDirectory& directory, const Partition& partition, Prng& random,
                       std::string_view suffix) {
    return directory.path + '/' +
           set_aside_name(folder_name(partition), Uuid::random(random), suffix);
}

}  // namespace

struct DirectoryMoves::Move {
    std::shared_ptr<Partition> partition;
    LogDirectory* target = nullptr;
    std::string folder;
    LogDirectory* source = nullptr;      // Null while the move waits in the queue.
    std::unique_ptr<log::LogCopy> copy;  // Null until copying begins.
    std::string failure;
    bool has_files = false;  // The folder may have files of the log.
    bool cancelled = false;
    // The target was reported to the controller, and the report is not withdrawn yet.
    bool announced = false;
};

DirectoryMoves::DirectoryMoves(PartitionContext* context, Cleaner* cleaner, Owner owner)
    : context_(context), storage_(context->storage), cleaner_(cleaner), owner_(std::move(owner)) {}

// --- requests

io::Task<ErrorCode> DirectoryMoves::request(std::shared_ptr<Partition> partition,
                                            std::size_t directory) {
    LogDirectory* target = storage_->directories.all()[directory].get();
    if (!partition->log()) co_return ErrorCode::kafka_storage_error;
    const auto earlier = moves_.find(partition->id());
    if (earlier != moves_.end() && earlier->second->target == target) co_return ErrorCode::none;
    cancel(partition->id());
    if (target == partition->directory()) co_return ErrorCode::none;

    io::Disk* disk = &storage_->ports->disk;
    Move move;
    move.partition = partition;
    move.target = target;
    move.folder = path_aside(*target, *partition, storage_->ports->random, "future");
    const auto size_bytes = static_cast<std::uint64_t>(partition->log()->size_bytes());
    const auto create = [&]() -> IoStatus {
        PABAL_TRY(disk->make_directories(move.folder));
        return write_partition_metadata(*disk, move.folder, partition->id().topic);
    };
    IoStatus created;
    std::function<void()> job = [&] {
        created = create();
        if (!created.ok()) (void)disk->remove(move.folder);
    };
    if (target->headroom.admits(size_bytes, *disk, target->path)) {
        co_await disk->run(job);
    } else {
        created = IoError{ENOSPC, "the directory has no room for the replica's " +
                                      std::to_string(size_bytes) + " bytes"};
    }
    if (!check(&move, target, created)) {
        give_up(move);
        co_return ErrorCode::kafka_storage_error;
    }
    enqueue(std::move(move));
    co_return ErrorCode::none;
}

void DirectoryMoves::resume(std::shared_ptr<Partition> partition, FutureFolder folder) {
    Move move;
    move.partition = std::move(partition);
    move.target = storage_->directories.all()[folder.directory].get();
    move.folder = std::move(folder.path);
    move.has_files = true;
    enqueue(std::move(move));
}

void DirectoryMoves::enqueue(Move wanted) {
    const auto move = std::make_shared<Move>(std::move(wanted));
    moves_[move->partition->id()] = move;
    queue_.push_back(move);
    if (!std::exchange(working_, true)) io::detach(work());
}

void DirectoryMoves::cancel(const TopicPartition& id) {
    const auto entry = moves_.extract(id);
    if (!entry) return;
    REACHED("directory-move-is-cancelled");
    entry.mapped()->cancelled = true;
    if (entry.mapped() == current_) return wake();
    std::erase(queue_, entry.mapped());
    io::detach(discard(entry.mapped()));
}

bool DirectoryMoves::involves(const Partition& partition) const {
    return moves_.contains(partition.id()) || (current_ && current_->partition.get() == &partition);
}

bool DirectoryMoves::copies(const Partition& partition) const {
    return current_ && current_->copy && current_->partition.get() == &partition;
}

std::optional<FutureReplica> DirectoryMoves::future_of(const Partition& partition) const {
    const auto found = moves_.find(partition.id());
    if (found == moves_.end()) return std::nullopt;
    const Move& move = *found->second;
    const log::PartitionLog& log = *partition.log();
    const Offset end = move.copy ? move.copy->end_offset(log) : log.log_start_offset();
    return FutureReplica{move.target->index, move.copy ? move.copy->size_bytes() : 0,
                         log.log_end_offset() - end};
}

// --- one move

io::Task<void> DirectoryMoves::work() {
    const BackgroundWork::Running task(&storage_->background);
    while (!queue_.empty() && !storage_->background.stopping()) {
        current_ = std::move(queue_.front());
        queue_.pop_front();
        co_await carry_out(current_);
    }
    current_ = nullptr;
    queue_.clear();
    while (!moves_.empty()) {
        const std::shared_ptr<Move> move = std::move(moves_.extract(moves_.begin()).mapped());
        co_await leave_unfinished(move);
    }
    working_ = false;
}

io::Task<void> DirectoryMoves::carry_out(std::shared_ptr<Move> move) {
    Partition* partition = move->partition.get();
    move->source = partition->directory();
    // After an earlier move, the metadata may still name the target. It has to name the source
    // before copying begins, or a start after a crash would take the partial copy for the replica.
    if (goes_on(move.get())) co_await assign(partition, move->source);
    if (goes_on(move.get())) co_await begin_copy(move.get());
    bool moved = false;
    while (!moved && goes_on(move.get())) {
        co_await catch_up(move.get());
        if (!goes_on(move.get())) break;
        move->announced = true;
        co_await assign(partition, move->target);
        co_await partition->pause_flushes();
        moved = co_await switch_over(move.get());
        partition->resume_flushes();
    }
    // Waits until the source's journal has durably forgotten the partition. If the partition moves
    // back later, a start after a crash must not replay its old records from there.
    JournalWriter* old_journal = owner_.journal(move->source->index);
    if (moved && !partition->deleted() && old_journal) co_await old_journal->written();
    move->copy = nullptr;
    if (moved) co_return;
    if (!move->cancelled) {
        if (storage_->background.stopping()) co_return;  // The next start resumes it.
        moves_.erase(partition->id());
        give_up(*move);
    }
    if (move->announced) co_await assign(partition, move->source);
    if (!storage_->background.stopping()) move->announced = false;
    io::detach(discard(move));
}

io::Task<void> DirectoryMoves::begin_copy(Move* move) {
    io::Disk* disk = &storage_->ports->disk;
    move->copy = std::make_unique<log::LogCopy>(disk, move->folder);
    while (cleaner_->is_cleaning(move->partition.get()) && goes_on(move))
        co_await storage_->background.sleep(move_poll_interval);
    IoStatus emptied;
    std::function<void()> job = [&] {
        if (std::exchange(move->has_files, true))
            emptied = empty_partition_directory(*disk, move->folder, move->partition->id().topic);
        if (emptied.ok()) emptied = sync_partition_names(*disk, move->target->path, move->folder);
    };
    co_await disk->run_in(io::DiskQueue::background, job);
    check(move, move->target, emptied);
}

// Copies until a step has reached the end of the log, and syncs the copy.
io::Task<void> DirectoryMoves::catch_up(Move* move) {
    io::Clock* clock = &storage_->ports->clock;
    const ReplicationQuota& quota = context_->quotas->directory_moves;
    bool caught_up = false;
    while (!caught_up && goes_on(move)) {
        if (quota.exceeded(clock->now())) {
            const Instant until = clock->now() + move_poll_interval;
            co_await changed_.wait(clock, until);
        } else if (prepare_step(move, std::clamp<std::int64_t>(quota.rate(), 1, copy_step_bytes))) {
            caught_up = move->copy->reaches_end();
            const bool sync = caught_up || move->copy->unsynced_bytes() >= most_unsynced_bytes;
            co_await run_step(move, io::DiskQueue::background, sync);
        }
    }
}

// Switches the log over to the copy, and returns false if the copy has fallen behind again. Flushes
// are paused, so after one more sync the copy has all records that were acknowledged as durable.
// Followers and coordinators go on appending meanwhile; their records are copied on the shard,
// without a sync.
// Invariant: acked-never-lost.
io::Task<bool> DirectoryMoves::switch_over(Move* move) {
    Partition* partition = move->partition.get();
    io::Disk* disk = &storage_->ports->disk;
    const log::LogCopy& copy = *move->copy;
    io::Turnstile::Pass pass(partition->writers(), &storage_->ports->clock);
    co_await pass.admitted();
    partition->append_waiting();
    if (!prepare_step(move, last_step_bytes)) co_return false;
    co_await run_step(move, io::DiskQueue::general, true);
    if (!copy.reaches_end() || !prepare_step(move, last_step_bytes)) co_return false;
    if (!copy.reaches_end() || copy.removes_files()) {
        pass.leave();
        co_await run_step(move, io::DiskQueue::general, false);
        co_return false;
    }
    // Read errors of a step are reported when the next one is prepared, so an empty step follows.
    if (!check(move, move->target, move->copy->run()) || !prepare_step(move, 0)) co_return false;
    if (!copy.reaches_end()) co_return false;

    const std::string name = '/' + folder_name(*partition);
    const auto taken = disk->exists(move->target->path + name);
    if (!taken.ok() || *taken) {
        check(move, move->target,
              taken.ok() ? IoError{0, move->target->path + name + " exists"} : taken.error());
        co_return false;
    }
    std::string old = path_aside(*move->source, *partition, storage_->ports->random, "delete");
    if (!check(move, move->source, disk->rename(move->source->path + name, old))) co_return false;
    copy.replace_files_of(partition->writable_log());
    partition->change_directory(move->target);
    moves_.erase(partition->id());
    owner_.moved(*partition);
    co_await complete(move, std::move(old));
    co_return true;
}

// Renames the copy to the partition's name, once the renaming of the old folder is durable.
io::Task<void> DirectoryMoves::complete(Move* move, std::string old_folder) {
    Partition* partition = move->partition.get();
    io::Disk* disk = &storage_->ports->disk;
    const std::function<IoStatus()> sync_copy = [move] { return move->copy->sync(); };
    const std::function<IoStatus()> sync_source = [disk, move] {
        return disk->sync_directory(move->source->path);
    };
    IoStatus arrived = co_await sync_patiently(storage_, io::DiskQueue::general, sync_copy);
    const IoStatus left = co_await sync_patiently(storage_, io::DiskQueue::general, sync_source);
    // A deletion waits for this step, and then looks for the folder under the partition's name.
    const bool is_usable = arrived.ok() && left.ok() && (partition->log() || partition->deleted());
    if (is_usable) {
        const std::string folder = move->target->path + '/' + folder_name(*partition);
        arrived = disk->rename(move->folder, folder);
        if (arrived.ok() && partition->log()) {
            REACHED("replica-changes-its-directory");
            partition->writable_log()->renamed(folder);
            storage_->log->info("moved a replica to another log directory",
                                {{"topic", partition->topic_name()},
                                 {"partition", partition->id().partition.value()},
                                 {"from", move->source->path},
                                 {"to", move->target->path}});
        }
    }
    // After a failed sync or rename, it is unknown whether the next start takes the copy for the
    // replica. The log is closed, so that no further records go into the copy.
    if ((!arrived.ok() || !left.ok()) && partition->log()) {
        const auto lost = partition->shut();
        if (!left.ok()) owner_.assign(partition->id(), lost_directory());
    }
    if (!partition->deleted()) partition->change_journal(owner_.journal(move->target->index));
    const bool has_failed = (!is_usable || !arrived.ok()) && !partition->deleted();
    if (has_failed) co_await keep_aside(move, move->source, old_folder);
    if (storage_->background.stopping()) co_return;
    if (!arrived.ok()) storage_->directories.fail(move->target, arrived.error().message);
    if (!left.ok()) storage_->directories.fail(move->source, left.error().message);
    if (has_failed || !arrived.ok() || !left.ok()) co_return;
    cleaner_->directory_changed(*partition);
    const Duration delay = partition->config()->log.file_delete_delay;
    io::detach(remove_directories(storage_, {std::move(old_folder)}, delay));
}

// Renames a folder that may have the only readable records to `-stray`, which nothing removes.
io::Task<void> DirectoryMoves::keep_aside(Move* move, LogDirectory* directory, std::string folder) {
    io::Disk* disk = &storage_->ports->disk;
    const std::string stray =
        path_aside(*directory, *move->partition, storage_->ports->random, "stray");
    IoStatus renamed;
    std::function<void()> job = [&] {
        renamed = disk->rename(folder, stray);
        if (renamed.ok()) renamed = disk->sync_directory(directory->path);
    };
    co_await disk->run(job);
    storage_->log->error("a replica failed while it was moved; this folder may have its records",
                         {{"folder", renamed.ok() ? stray : folder}});
}

// Removes the copy, but only once the metadata no longer names the target directory. Until then, a
// start after a crash needs the copy as evidence that the replica is in another directory, even if
// that other directory cannot be read.
io::Task<void> DirectoryMoves::discard(std::shared_ptr<Move> move) {
    const BackgroundWork::Running task(&storage_->background);
    const Partition* partition = move->partition.get();
    while (may_name_target(*move)) {
        if (storage_->background.stopping()) co_return co_await leave_unfinished(move);
        co_await changed_.wait(&storage_->ports->clock);
    }
    // After a disk has failed, the copy may be all that is left of the records.
    if (!move->target->online() || (!partition->deleted() && !partition->directory()->online()))
        co_return;
    if (!partition->deleted() && !partition->log() && move->has_files)
        co_return co_await keep_aside(move.get(), move->target, move->folder);
    io::Disk* disk = &storage_->ports->disk;
    std::vector<std::string> paths;
    paths.push_back(path_aside(*move->target, *partition, storage_->ports->random, "delete"));
    IoStatus renamed;
    std::function<void()> job = [&] {
        renamed = disk->rename(move->folder, paths.front());
        if (renamed.ok()) renamed = disk->sync_directory(move->target->path);
    };
    co_await disk->run(job);
    if (!check(move.get(), move->target, renamed)) paths.push_back(move->folder);
    co_await remove_directories(storage_, std::move(paths), Duration());
}

// Makes an unfinished copy harmless for Kafka, which may open the directory after a clean shutdown.
// Kafka would append after a batch that is only partly copied. If the metadata names the target,
// Kafka would even take the copy for the replica. In that case the folder gets a suffix that only
// pabal recognizes as that of a copy.
io::Task<void> DirectoryMoves::leave_unfinished(std::shared_ptr<Move> move) {
    if (!move->has_files || !move->target->online()) co_return;
    const Partition* partition = move->partition.get();
    io::Disk* disk = &storage_->ports->disk;
    const bool hides = may_name_target(*move);
    const std::string hidden =
        path_aside(*move->target, *partition, storage_->ports->random, hidden_future_suffix);
    IoStatus status;
    std::function<void()> job = [&] {
        status = hides ? disk->rename(move->folder, hidden)
                       : empty_partition_directory(*disk, move->folder, partition->id().topic);
        if (status.ok())
            status = sync_partition_names(*disk, move->target->path, hides ? hidden : move->folder);
    };
    co_await disk->run(job);
    // ECANCELED means that the broker was killed. Only a clean shutdown has to prepare for Kafka.
    if (!status.ok() && status.error().errno_value != ECANCELED) {
        storage_->log->warning("cannot clear the copy of a replica; remove it before Kafka starts",
                               {{"copy", move->folder}, {"why", status.error().message}});
    }
}

// --- steps

bool DirectoryMoves::prepare_step(Move* move, std::int64_t max_bytes) {
    if (!goes_on(move)) return false;
    const auto prepared = move->copy->prepare(move->partition->writable_log(), max_bytes);
    if (!prepared.ok()) return check(move, move->source, prepared.error());
    const auto bytes = static_cast<std::size_t>(*prepared);
    context_->quotas->directory_moves.record(bytes, storage_->ports->clock.now());
    LogDirectory* target = move->target;
    if (target->headroom.admits(bytes, storage_->ports->disk, target->path)) return true;
    move->failure = target->headroom.refusal(target->path).message;
    return false;
}

io::Task<void> DirectoryMoves::run_step(Move* move, io::DiskQueue queue, bool sync) {
    IoStatus status;
    std::function<void()> job = [&] {
        status = move->copy->run();
        if (status.ok() && sync) status = move->copy->sync();
    };
    co_await storage_->ports->disk.run_in(queue, job);
    check(move, move->target, status);
}

// Returns whether the move is still wanted and possible, and notes why it is not possible.
bool DirectoryMoves::goes_on(Move* move) const {
    if (move->cancelled || storage_->background.stopping() || !move->failure.empty()) return false;
    const log::PartitionLog* log = move->partition->log();
    if (!log || !log->usable() || !move->source->online()) move->failure = "the replica is offline";
    if (!move->target->online()) move->failure = "the directory is offline";
    return move->failure.empty();
}

// Returns whether a call to `directory` has succeeded. If not, the move fails.
bool DirectoryMoves::check(Move* move, LogDirectory* directory, const IoStatus& status) {
    if (status.ok()) return true;
    move->failure = status.error().message;
    if (io::is_disk_failure(status.error()))
        storage_->directories.fail_soon(directory, move->failure);
    return false;
}

void DirectoryMoves::give_up(const Move& move) {
    REACHED("directory-move-fails");
    ++failed_count_;
    storage_->log->error("cannot move a replica to another log directory; it stays where it is",
                         {{"topic", move.partition->topic_name()},
                          {"partition", move.partition->id().partition.value()},
                          {"to", move.target->path},
                          {"why", move.failure}});
}

// --- the directory in the metadata

bool DirectoryMoves::is_assigned(const Partition& partition, const LogDirectory& directory) const {
    if (context_->image->metadata_version() < controller::first_level_with_directories) return true;
    const auto* image = context_->image->partition(partition.id());
    return image && assigned_directory(*image, context_->broker_id) == directory.id;
}

bool DirectoryMoves::may_name_target(const Move& move) const {
    const Partition& partition = *move.partition;
    return !partition.deleted() &&
           (move.announced || !is_assigned(partition, *partition.directory()));
}

// Reports `directory` to the controller, and waits until the metadata names it. A cancelled move
// waits too. Otherwise its report could take effect later, while another move relies on the
// metadata.
io::Task<void> DirectoryMoves::assign(Partition* partition, LogDirectory* directory) {
    const auto waits = [&] {
        return !partition->deleted() && !storage_->background.stopping() &&
               !is_assigned(*partition, *directory);
    };
    // The report is repeated, because a replica that goes offline or returns replaces it with a
    // report of its own.
    while (waits()) {
        owner_.assign(partition->id(), directory->id);
        const Instant again = storage_->ports->clock.now() + Duration::seconds(1);
        co_await changed_.wait(&storage_->ports->clock, again);
    }
}

}  // namespace pabal::runtime
