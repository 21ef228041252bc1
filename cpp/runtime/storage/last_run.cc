#include "runtime/storage/last_run.h"

#include <algorithm>

#include "base/log.h"
#include "base/probe.h"
#include "io/disk_error.h"
#include "io/ports.h"
#include "log/commit_journal.h"
#include "log/journal_replay.h"
#include "runtime/storage/boot_mark.h"
#include "runtime/storage/broker_store.h"
#include "runtime/storage/partition_directory.h"
#include "runtime/storage/storage.h"
#include "security/text.h"

namespace pabal::runtime {
namespace {

constexpr Duration removal_retry_interval = Duration::seconds(5);

// The metadata log belongs to the quorum.
std::optional<NamedPartition> partition_of(std::string_view folder) {
    auto name = parse_partition_directory_name(folder);
    return name && name->first == "__cluster_metadata" ? std::nullopt : name;
}

}  // namespace

struct LastRun::Contents {
    LogDirectory* directory;
    std::vector<io::DirectoryEntry> entries;
    CheckpointFiles files;
    CheckpointsByName of_futures;
    OffsetsByName log_starts;  // After a crash.
    IoStatus status;

    std::vector<std::string> journals;  // One for each shard that needed one.
    // The directory was closed, or used by Kafka, since the journal was written.
    bool journal_is_void = false;
    log::JournalReplay replay;
};

io::Task<Status> LastRun::load() {
    auto& directories = storage_->directories;
    std::vector<Contents> all;
    for (const auto& directory : directories.all()) all.push_back({directory.get()});
    std::function<void()> work = [this, &all] {
        for (auto& each : all) {
            if (each.directory->online()) read(each.directory, &each);
        }
    };
    co_await storage_->ports->disk.run(work);

    const auto ended_by = [](const Contents& each) {
        const bool readable = each.directory->online() && each.status.ok();
        return readable ? each.files.broker_epoch : BrokerEpoch(-1);
    };
    broker_epoch_ = ended_by(all.front());
    for (const auto& each : all) {
        if (ended_by(each) != broker_epoch_) broker_epoch_ = BrokerEpoch(-1);
        if (each.status.ok() && each.files.clean_shutdown)
            markers_[each.directory->path] = each.files.are_verified;
    }
    for (auto& each : all) {
        auto& failure = each.directory->failure;
        if (!each.status.ok()) failure = each.status.error().message;
        if (!failure.empty()) {
            directories.leave_out(each.directory, failure);
            continue;
        }
        auto collected = collect(each.directory, &each);
        if (!collected.ok()) co_return collected;
    }
    // Kafka's files also list future folders. These entries count only if there is no other.
    for (auto& each : all) in_files_.merge(each.of_futures);
    const auto check = [&directories]() -> Status {
        if (directories.any_online()) return {};
        return Error{ErrorCode::kafka_storage_error,
                     "no log directory can be used: " + directories.all().front()->failure};
    };
    auto usable = check();
    if (!usable.ok()) co_return usable;
    if (!clean_shutdown_) {
        auto loaded = co_await storage_->checkpoints.load();
        if (!loaded.ok() && loaded.error().errno_value == 0 && storage_->store->if_open()) {
            const IoError damage = loaded.error();
            co_await storage_->store->replace(damage);
            loaded = co_await storage_->checkpoints.load();
        }
        if (!loaded.ok()) {
            co_return Error{ErrorCode::kafka_storage_error,
                            "the store cannot be read: " + loaded.error().message};
        }
        in_store_ = std::move(*loaded);
    }
    // If the store is lost, only Kafka's file knows which records are deleted. After a crash, that
    // file has no checksum, so a store with checkpoints is trusted instead.
    for (const auto& each : all) {
        for (const auto& [name, start] : each.log_starts) {
            const auto found = found_.find(name);
            const bool is_here = found != found_.end() && found->second.directory == each.directory;
            if (is_here && in_store_.empty()) in_files_[name].log_start_offset = start;
        }
    }
    co_await replay_journals(&all);
    usable = check();
    if (usable.ok() && !deleted_.empty())
        io::detach(remove_directories(storage_, std::move(deleted_), Duration()));
    co_return usable;
}

void LastRun::read(LogDirectory* directory, Contents* contents) const {
    auto& disk = storage_->ports->disk;
    const auto attempt = [&]() -> IoStatus {
        PABAL_TRY_ASSIGN(contents->entries, disk.list(directory->path));
        PABAL_TRY_ASSIGN(contents->files, read_checkpoint_files(disk, directory->path));
        directory->machine_stayed_up = machine_stayed_up(disk, directory->path);
        const CheckpointFiles& files = contents->files;
        // The marker only covers the last run.
        if (files.clean_shutdown) PABAL_TRY(remove_clean_shutdown_marker(disk, directory->path));
        // Without a partition, no import follows that would clear the files.
        const auto is_partition = [](const io::DirectoryEntry& entry) {
            return entry.is_directory && partition_of(entry.name);
        };
        if ((files.clean_shutdown || files.is_foreign) && files.partitions.empty() &&
            std::ranges::none_of(contents->entries, is_partition))
            return clear_checkpoint_files(disk, directory->path);
        if (files.clean_shutdown) return {};
        if (auto starts = read_log_starts(disk, directory->path); starts.ok())
            contents->log_starts = std::move(*starts);
        // A killed process may have moved replicas, whose new names are relied upon from now on.
        if (storage_->directories.all().size() > 1) return disk.sync_directory(directory->path);
        return {};
    };
    contents->status = attempt();
}

Status LastRun::collect(LogDirectory* directory, Contents* contents) {
    bool holds_partitions = false;
    for (const auto& entry : contents->entries) {
        if (log::is_journal_file(entry.name)) contents->journals.push_back(entry.name);
        if (!entry.is_directory) continue;
        if (entry.name.ends_with(kept_suffix))
            kept_folders_[directory->path + '/' + entry.name] = directory->index;
        if (is_deleted_directory_name(entry.name)) {
            deleted_.push_back(directory->path + '/' + entry.name);
            continue;
        }
        if (const auto future = parse_future_directory_name(entry.name)) {
            holds_partitions = true;
            futures_.emplace(*future,
                             FutureFolder{directory->index, directory->path + '/' + entry.name});
            continue;
        }
        const auto name = partition_of(entry.name);
        if (!name) continue;
        holds_partitions = true;
        const auto [other, fresh] = found_.emplace(*name, Found{directory, false});
        if (!fresh) {
            return Error{ErrorCode::kafka_storage_error,
                         "partition " + entry.name + " lies in " + other->second.directory->path +
                             " and in " + directory->path +
                             ". Each folder may have the only copy of some records: compare them "
                             "with pabal dump, and move one out of the log directories"};
        }
    }
    auto& files = contents->files;
    if (files.were_damaged) {
        REACHED("checkpoints-are-damaged");
        storage_->log->warning("the checkpoint files are damaged; recovering as after a crash",
                               {{"directory", directory->path}});
    }
    if (holds_partitions && !files.clean_shutdown) clean_shutdown_ = false;
    contents->journal_is_void = files.clean_shutdown || !files.partitions.empty();
    // Kafka may have been killed before it listed a partition.
    for (const auto& [name, found] : found_) {
        if (found.directory == directory && files.is_foreign && !files.clean_shutdown)
            files.partitions[name].is_foreign = true;
    }
    for (const auto& [name, future] : futures_) {
        const auto own = found_.find(name);
        if (future.directory != directory->index) continue;
        if (own == found_.end() || own->second.directory != directory)
            contents->of_futures.insert(files.partitions.extract(name));
    }
    in_files_.merge(files.partitions);
    return {};
}

// --- commit journals: after a loss of power they alone may hold what was acknowledged

IoStatus LastRun::replay_journal(Contents* contents) const {
    auto& disk = storage_->ports->disk;
    const auto& directory = *contents->directory;
    const auto synced = [&](const TopicPartition& id,
                            const std::string& directory_name) -> IoResult<std::optional<Offset>> {
        constexpr std::optional<Offset> absent;
        const auto name = parse_partition_directory_name(directory_name);
        const auto found = name ? found_.find(*name) : found_.end();
        if (found == found_.end() || found->second.directory != &directory) return absent;
        // A folder without an id is opened as this partition's, so it needs the journal's records.
        PABAL_TRY_ASSIGN(const auto topic,
                         read_partition_metadata(disk, directory.path + '/' + directory_name));
        if (topic && !resembles(*topic, id.topic)) return absent;
        const auto checkpoint = saved(id, *name);
        return std::optional(checkpoint ? checkpoint->recovery_point : Offset(0));
    };
    // The order does not matter: a journal forgets a partition before it moves to another shard.
    for (const std::string& name : contents->journals) {
        if (contents->journal_is_void) {
            PABAL_TRY(log::remove_journal(disk, directory.path, name));
            continue;
        }
        auto replayed = log::replay_journal(disk, directory.path, name, directory.id, synced);
        // Without a reboot, the logs have everything that a damaged journal had.
        if (!replayed.ok() && io::is_damage(replayed.error()) && directory.machine_stayed_up) {
            contents->journal_is_void = true;
            PABAL_TRY(log::remove_journal(disk, directory.path, name));
            continue;
        }
        PABAL_TRY_ASSIGN(const auto replay, std::move(replayed));
        contents->replay.frames += replay.frames;
        contents->replay.partitions += replay.partitions;
        contents->replay.bytes += replay.bytes;
    }
    return {};
}

io::Task<void> LastRun::replay_journals(std::vector<Contents>* all) {
    std::erase_if(*all, [](const Contents& each) {
        return !each.directory->online() || each.journals.empty();
    });
    if (all->empty()) co_return;
    std::function<void()> work = [this, all] {
        for (auto& each : *all) each.status = replay_journal(&each);
    };
    co_await storage_->ports->disk.run(work);
    for (const auto& each : *all) {
        const auto& path = each.directory->path;
        if (!each.status.ok()) {
            storage_->directories.leave_out(each.directory, each.status.error().message);
        } else if (each.journal_is_void) {
            storage_->log->info("removed an outdated commit journal", {{"directory", path}});
        } else {
            storage_->log->info("replayed the commit journal",
                                {{"directory", path},
                                 {"frames", each.replay.frames},
                                 {"partitions", each.replay.partitions},
                                 {"bytes", each.replay.bytes}});
        }
    }
}

// --- what the first metadata asks for

void LastRun::set_other_case_aside(const NamedPartition& name) {
    for (const auto& directory : storage_->directories.all()) {
        if (!directory->ignores_case || !directory->online()) continue;
        const auto own = found_.find(name);
        if (own != found_.end() && own->second.directory == directory.get()) continue;
        const auto stray = std::find_if(found_.begin(), found_.end(), [&](const auto& each) {
            return each.second.directory == directory.get() && each.first.second == name.second &&
                   security::to_lower(each.first.first) == security::to_lower(name.first);
        });
        if (stray == found_.end()) continue;
        const auto folder =
            partition_directory_name(stray->first.first, PartitionIndex(name.second));
        found_.erase(stray);
        const std::string from = directory->path + '/' + folder;
        const std::string to =
            directory->path + '/' +
            set_aside_name(folder, Uuid::random(storage_->ports->random), "stray");
        const auto renamed = set_partition_directory_aside(storage_->ports->disk, from, to);
        if (!renamed.ok()) {
            storage_->directories.fail(directory.get(), renamed.error().message);
            continue;
        }
        storage_->log->warning("set aside the directory of another topic",
                               {{"directory", from}, {"now", to}});
    }
}

LogDirectory* LastRun::claim(const NamedPartition& name) {
    const auto found = found_.find(name);
    if (found == found_.end() || found->second.claimed) return nullptr;
    found->second.claimed = true;
    return found->second.directory;
}

std::optional<FutureFolder> LastRun::claim_future(
    const NamedPartition& name, const std::function<bool(const LogDirectory&)>& accepts) {
    for (auto [each, end] = futures_.equal_range(name); each != end; ++each) {
        if (accepts(*storage_->directories.all()[each->second.directory]))
            return std::move(futures_.extract(each).mapped());
    }
    return std::nullopt;
}

// The store and Kafka's files may both speak of a partition. Both were right when they were
// written. But Kafka does not update the store when it truncates or compacts a log.
std::optional<log::LogCheckpoint> LastRun::saved(const TopicPartition& id,
                                                 const NamedPartition& name) const {
    const auto stored = in_store_.find(id);
    const auto filed = in_files_.find(name);
    if (stored == in_store_.end() && filed == in_files_.end()) return std::nullopt;
    log::LogCheckpoint checkpoint;
    if (stored != in_store_.end()) checkpoint = stored->second;
    if (filed != in_files_.end()) {
        const auto& file = filed->second;
        checkpoint.is_foreign = file.is_foreign;
        checkpoint.is_by_name = true;
        const Offset outdated_below = file.is_foreign ? Offset(0) : checkpoint.recovery_point;
        if (file.recovery_point > outdated_below) checkpoint.recovery_point = file.recovery_point;
        if (file.recovery_point > outdated_below || file.is_foreign) checkpoint.standing.reset();
        checkpoint.log_start_offset = std::max(checkpoint.log_start_offset, file.log_start_offset);
        checkpoint.high_watermark = std::max(checkpoint.high_watermark, file.high_watermark);
    }
    return checkpoint;
}

log::LogCheckpoint LastRun::checkpoint(const TopicPartition& id, const NamedPartition& name) const {
    auto checkpoint = saved(id, name).value_or(log::LogCheckpoint());
    checkpoint.clean_shutdown = clean_shutdown_;
    return checkpoint;
}

io::Task<void> LastRun::set_strays_aside(std::function<bool(const TopicPartition&)> exists) {
    struct Renaming {
        std::string from;
        std::string to;
        std::string failure;
    };
    std::vector<Renaming> renamings;
    for (const auto& [name, found] : found_) {
        if (found.claimed) continue;
        const auto directory = partition_directory_name(name.first, PartitionIndex(name.second));
        const auto prefix = found.directory->path + '/';
        const auto unique = Uuid::random(storage_->ports->random);
        renamings.push_back(
            {prefix + directory, prefix + set_aside_name(directory, unique, "stray"), {}});
    }
    found_.clear();
    for (const auto& [name, future] : std::exchange(futures_, {})) {
        const std::string stem = future.path.substr(0, future.path.rfind("-future"));
        renamings.push_back({future.path, stem + "-stray", {}});
    }
    if (!renamings.empty()) {
        io::Disk* disk = &storage_->ports->disk;
        std::function<void()> work = [disk, &renamings] {
            for (auto& each : renamings) {
                const auto renamed = set_partition_directory_aside(*disk, each.from, each.to);
                if (!renamed.ok()) each.failure = renamed.error().message;
            }
        };
        co_await disk->run(work);
    }
    for (const auto& each : renamings) {
        storage_->log->warning(
            "set aside a partition that is not in the metadata",
            {{"directory", each.from}, {"now", each.to}, {"failure", each.failure}});
    }
    for (const auto& [id, checkpoint] : in_store_) {
        if (!exists(id)) storage_->checkpoints.remove(id);
    }
    in_store_.clear();
}

io::Task<bool> LastRun::drop_checkpoint_files() {
    in_files_.clear();
    IoStatus status;
    std::vector<std::string> paths;
    for (const auto& directory : storage_->directories.all())
        if (directory->online()) paths.push_back(directory->path);
    std::function<void()> work = [this, &paths, &status] {
        for (const std::string& path : paths) {
            const auto cleared = clear_checkpoint_files(storage_->ports->disk, path);
            if (!cleared.ok()) status = cleared;
        }
    };
    co_await storage_->ports->disk.run(work);
    if (!status.ok()) {
        storage_->log->warning("cannot clear the checkpoint files of the last run",
                               {{"why", status.error().message}});
    }
    co_return status.ok();
}

io::Task<void> LastRun::restore_markers(BrokerEpoch broker_epoch) {
    // A registration has told the controller how the last run ended.
    const BrokerEpoch epoch = std::max(broker_epoch, broker_epoch_);
    io::Disk* disk = &storage_->ports->disk;
    for (const auto& directory : storage_->directories.all()) {
        const auto marker = markers_.find(directory->path);
        IoStatus status;
        std::function<void()> work = [&] {
            status = write_clean_shutdown_marker(*disk, directory->path, epoch, marker->second);
        };
        if (marker != markers_.end()) {
            co_await disk->run(work);
        } else if (!clean_shutdown_) {
            status = IoError{0, "the logs are not yet recovered from the last crash"};
        }
        if (!status.ok() && directory->online()) directory->failure = status.error().message;
    }
}

io::Task<void> remove_directories(Storage* storage, std::vector<std::string> paths,
                                  Duration delay) {
    const BackgroundWork::Running task(&storage->background);
    const bool slept = co_await storage->background.policy_sleep(delay);
    if (!slept) co_return;
    io::Disk* disk = &storage->ports->disk;
    for (const auto& path : paths) {
        IoStatus status;
        std::function<void()> work = [disk, &path, &status] { status = disk->remove(path); };
        co_await disk->run_in(io::DiskQueue::background, work);
        if (!status.ok()) {
            storage->log->warning("cannot remove a deleted partition",
                                  {{"directory", path}, {"why", status.error().message}});
        }
        if (storage->background.stopping()) break;
        if (!status.ok()) io::detach(repeat_removal(storage, path));
    }
}

io::Task<void> repeat_removal(Storage* storage, std::string path) {
    const BackgroundWork::Running task(&storage->background);
    io::Disk* disk = &storage->ports->disk;
    bool is_removed = false;
    std::function<void()> work = [&] { is_removed = disk->remove(path).ok(); };
    while (!is_removed) {
        const bool slept = co_await storage->background.sleep(removal_retry_interval);
        if (!slept) co_return;
        co_await disk->run_in(io::DiskQueue::background, work);
    }
    storage->log->info("removed deleted records after an earlier failure", {{"path", path}});
}

}  // namespace pabal::runtime
