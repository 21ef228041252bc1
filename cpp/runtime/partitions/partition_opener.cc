#include "runtime/partitions/partition_opener.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "io/disk_error.h"
#include "io/gate.h"
#include "runtime/partitions/partition.h"
#include "runtime/storage/partition_directory.h"
#include "runtime/storage/storage.h"

namespace pabal::runtime {
namespace {

constexpr Duration write_warning_interval = Duration::seconds(10);
constexpr Duration reopen_interval = Duration::seconds(1);
constexpr Duration longest_reread_interval = Duration::seconds(60);

// Gives the kept folder of a deleted topic the partition's name and id, durably.
IoStatus put_back(io::Disk& disk, const PartitionOpening& opening) {
    const Partition& partition = *opening.partition;
    PABAL_TRY_ASSIGN(const bool exists, disk.exists(opening.kept_folder));
    if (!exists) return {};  // The log finds out that it has lost its records.
    PABAL_TRY(write_partition_metadata(disk, opening.kept_folder, partition.id().topic));
    PABAL_TRY(disk.rename(opening.kept_folder, opening.path));
    PABAL_TRY(disk.remove(opening.path + deletion_note_file));
    return sync_partition_names(disk, partition.directory()->path, opening.path);
}

// Returns whether the folder, if there is one, already has the partition's id.
IoResult<bool> claim_folder(io::Disk& disk, PartitionOpening* opening) {
    const TopicId& id = opening->partition->id().topic;
    PABAL_TRY_ASSIGN(const bool exists, disk.exists(opening->path));
    if (!exists) return false;
    PABAL_TRY_ASSIGN(const auto stored, read_partition_metadata(disk, opening->path));
    const bool is_foreign =
        opening->is_new || !(stored ? resembles(*stored, id) : opening->is_trusted);
    if (!is_foreign) return stored == id;
    // The directory is, or may be, that of an earlier topic with the same name.
    const auto slash = opening->path.rfind('/');
    const std::string name =
        set_aside_name(opening->path.substr(slash + 1), opening->unique, "stray");
    const std::string stray = opening->path.substr(0, slash + 1) + name;
    if (const auto moved = set_partition_directory_aside(disk, opening->path, stray); !moved.ok()) {
        // As with a bad block, another replica should lead, and a test judges the rest of the disk.
        return io::unreadable("the directory has the records of a deleted topic; remove it by "
                              "hand: " + moved.error().message);
    }
    opening->set_aside = name;
    if (std::exchange(opening->on_disk, false)) {
        opening->checkpoint = {.copies = opening->checkpoint.copies,
                               .tail = log::LogTail::State::doubtful};
    }
    return false;
}

}  // namespace

io::Task<void> PartitionOpener::open(std::vector<PartitionOpening>* openings) {
    std::function<void(std::size_t, std::size_t)> work = [this, openings](std::size_t first,
                                                                          std::size_t last) {
        for (std::size_t i = first; i < last; ++i) open_log(&(*openings)[i]);
    };
    const std::size_t count = openings->size();
    co_await run_in_chunks(storage_->ports, count, work);
    for (auto& opening : *openings) finish(&opening);
}

// Runs on the disk pool.
void PartitionOpener::open_log(PartitionOpening* opening) const {
    auto& disk = storage_->ports->disk;
    const auto& id = opening->partition->id();
    const auto attempt = [&]() -> IoResult<std::unique_ptr<log::PartitionLog>> {
        if (!opening->kept_folder.empty()) PABAL_TRY(put_back(disk, *opening));
        log::LogCheckpoint& checkpoint = opening->checkpoint;
        if (opening->on_disk && !checkpoint.clean_shutdown && !checkpoint.writes_survived &&
            opening->config->log.flush_messages != 1)
            checkpoint.tail = log::LogTail::State::doubtful;
        PABAL_TRY_ASSIGN(const bool marked, claim_folder(disk, opening));
        opening->is_new = false;
        auto log = log::PartitionLog::open(disk, opening->path, opening->config->log,
                                           opening->checkpoint, storage_->ports->clock.wall_now());
        if (!log.ok()) return log.error();
        if (!marked) PABAL_TRY(write_partition_metadata(disk, opening->path, id.topic));
        // Records that a crash left unsynced can be read at once, and may have been acknowledged
        // under another setting. If each record is synced, they have to be durable before that.
        const bool syncs_each_record =
            opening->config->log.flush_messages == 1 ||
            (opening->config->syncs_when_alone && checkpoint.copies == log::Copies::one);
        if (syncs_each_record && (*log)->recovery_point() < (*log)->log_end_offset()) {
            PABAL_TRY(
                sync_partition_names(disk, opening->partition->directory()->path, opening->path));
            const auto flushed = (*log)->flush();
            if (!flushed.ok()) return flushed.error();
        }
        return log;
    };
    opening->result.emplace(attempt());
}

void PartitionOpener::finish(PartitionOpening* opening) {
    auto& partition = *opening->partition;
    if (!opening->set_aside.empty()) {
        storage_->log->warning("set aside the directory of another topic",
                               {{"directory", opening->path}, {"now", opening->set_aside}});
    }
    // The directory may have failed while others were opened.
    if (!partition.directory()->online()) return;
    if (opening->result && opening->result->ok()) {
        auto log = std::move(*opening->result).value();
        if (const auto& repair = log->repair()) {
            storage_->log->warning("truncated a log at its first damaged batch",
                                   {{"file", repair->path},
                                    {"position", repair->position},
                                    {"offset", repair->offset.value()},
                                    {"dropped_bytes", repair->dropped_bytes},
                                    {"why", repair->reason}});
        }
        const log::LogCheckpoint& checkpoint = opening->checkpoint;
        const Offset end = log->log_end_offset();
        if (log->tail().state == log::LogTail::State::lost) {
            partition.logger().warning(
                "a replica has lost records, and cannot lead until it has "
                "caught up",
                {{"directory", opening->path}, {"end_offset", end}});
        } else if (checkpoint.tail == log::LogTail::State::lost) {
            partition.logger().error(
                "the disk with the only replica is gone; its records are lost");
        }
        const bool is_undeleted = !opening->kept_folder.empty();
        if (is_undeleted) partition.set_deleted_epoch(checkpoint.leader_epoch);
        partition.opened(std::move(log), checkpoint.high_watermark);
        // Other records will take these offsets.
        if (std::max(checkpoint.high_watermark, checkpoint.recovery_point) > end || is_undeleted ||
            !opening->set_aside.empty())
            partition.save_checkpoint();
        return;
    }
    partition.directory()->all_opened = false;
    const auto error =
        opening->result ? opening->result->error() : IoError{0, "the log was not opened"};
    storage_->log->error("a partition cannot be opened; it stays offline",
                         {{"topic", partition.topic_name()},
                          {"partition", partition.id().partition.value()},
                          {"directory", opening->path},
                          {"why", error.message}});
    if (storage_->background.stopping()) return;
    if (io::may_pass(error) && opening->kept_folder.empty()) {
        reopen_soon(*opening);
    } else if (io::is_disk_failure(error)) {
        storage_->directories.fail_soon(partition.directory(), error.message);
    } else {
        damaged_(partition.id());
        if (!io::is_unreadable(error)) return;
        storage_->directories.test_soon(partition.directory());
        if (opening->kept_folder.empty()) reopen_soon(*opening);
    }
}

void PartitionOpener::write_failed(Partition& partition, const IoError& error) {
    const auto now = storage_->ports->clock.now();
    if (!warned_at_ || now - *warned_at_ >= write_warning_interval) {
        warned_at_ = now;
        storage_->log->error("cannot write to a partition; the records are not acknowledged",
                             {{"topic", partition.topic_name()},
                              {"partition", partition.id().partition.value()},
                              {"why", error.message}});
    }
    if (io::is_disk_failure(error)) {
        storage_->directories.fail_soon(partition.directory(), error.message);
    } else if (!partition.check_disk() && !partition.log()->usable() &&
               !storage_->background.stopping()) {
        reopen_soon({.partition = partition.shared_from_this()});
    }
}

void PartitionOpener::reopen_soon(const PartitionOpening& failed) {
    if (!reopening_.insert(failed.partition.get()).second) return;
    io::detach(reopen({.partition = failed.partition,
                       .on_disk = failed.on_disk,
                       .is_new = failed.is_new,
                       .is_trusted = failed.is_trusted,
                       .checkpoint = failed.checkpoint,
                       .unique = failed.unique}));
}

io::Task<void> PartitionOpener::reopen(PartitionOpening opening) {
    const std::shared_ptr<Partition> partition = opening.partition;
    const BackgroundWork::Running task(&storage_->background);
    // The failed append has to return first.
    io::Turn turn(storage_->ports->clock);
    co_await turn;
    io::Turnstile::Pass pass(partition->writers(), &storage_->ports->clock);
    co_await pass.admitted();
    if (partition->log()) {
        opening.path = partition->log()->directory();
        opening.checkpoint = partition->log()->checkpoint();
        opening.checkpoint.writes_survived = true;
        opening.checkpoint.high_watermark = partition->high_watermark();
        const auto old = partition->shut();
    } else {
        opening.path = partition->directory()->path + '/' +
                       partition_directory_name(partition->topic_name(), partition->id().partition);
    }
    pass.leave();
    const auto wanted = [&] {
        return !storage_->background.stopping() && !partition->deleted() &&
               partition->directory()->online() && !partition->config()->is_tiered;
    };
    Duration pause = reopen_interval;
    while (wanted()) {
        opening.config = partition->config();
        opening.checkpoint.is_replaced = partition->is_replaced();
        std::function<void()> work = [this, &opening] { open_log(&opening); };
        co_await storage_->ports->disk.run(work);
        if (opening.result && opening.result->ok()) break;
        if (opening.result && io::is_disk_failure(opening.result->error())) break;
        co_await storage_->background.sleep(pause);
        if (opening.result && io::is_unreadable(opening.result->error()))
            pause = std::min(pause + pause, longest_reread_interval);
    }
    reopening_.erase(partition.get());
    if (wanted()) finish(&opening);
}

}  // namespace pabal::runtime
