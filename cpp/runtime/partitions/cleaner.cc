#include "runtime/partitions/cleaner.h"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <utility>

#include "base/probe.h"
#include "io/disk_error.h"
#include "io/gate.h"
#include "io/ports.h"
#include "log/compaction.h"
#include "metadata/broker_config.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/patient_sync.h"
#include "runtime/partitions/topics.h"

namespace pabal::runtime {
namespace {

// Read and written by one job of the disk pool.
constexpr std::int64_t step_bytes = 1 << 20;
// The wait may be in vain: a follower may have truncated the records.
constexpr Duration longest_flush = Duration::seconds(30);

bool is_switched_off(const metadata::BrokerConfig& config, const metadata::ClusterImage& image) {
    return metadata::ConfigView(config, image).broker_integer("log.cleaner.threads") == 0;
}

IoResult<log::Cleanable> cleanable(const Partition& partition, WallTime now) {
    return partition.log()->cleanable(partition.compacted_end(), partition.last_stable_offset(),
                                      now);
}

bool is_worth_cleaning(const Partition& partition, const log::Cleanable& range) {
    const double least = partition.log()->config().min_cleanable_dirty_ratio;
    return range.dirty_bytes > 0 && (range.overdue || range.dirty_ratio() > least);
}

}  // namespace

struct Cleaner::Work {
    std::shared_ptr<Partition> partition;
    std::uint32_t generation = 0;  // Of its log.
    std::unique_ptr<log::Compaction> compaction;
};

Cleaner::Cleaner(const PartitionContext* context, const metadata::BrokerConfig* config,
                 const Topics* topics)
    : context_(context),
      storage_(context->storage),
      config_(config),
      topics_(topics),
      random_(storage_->ports->random.fork("cleaner")) {}

Cleaner::~Cleaner() = default;

// --- what is clean

void Cleaner::load() {
    for (const auto& directory : storage_->directories.all()) {
        OffsetsByName& checkpoint = written_.emplace_back();
        if (!directory->online()) continue;
        auto read = read_cleaner_checkpoint(storage_->ports->disk, directory->path);
        if (read.ok()) {
            checkpoint = std::move(*read);
        } else {
            load_failure_ = read.error().message;
        }
    }
}

std::optional<Offset> Cleaner::loaded(const LogDirectory& directory,
                                      const NamedPartition& name) const {
    const OffsetsByName& checkpoint = written_[directory.index];
    const auto found = checkpoint.find(name);
    return found == checkpoint.end() ? std::nullopt : std::optional(found->second);
}

void Cleaner::truncated(Partition& partition) {
    if (is_cleaning(&partition)) truncated_.insert(partition.id());
    const auto clean = partition.compacted_end();
    if (!clean || !partition.log() || *clean <= partition.log()->log_end_offset()) return;
    partition.set_compacted_end(partition.log()->log_end_offset());
    siblings.notify(io::first_shard,
                    [](Cleaner* first) { io::detach(first->write_checkpoints()); });
}

void Cleaner::directory_changed(const Partition& partition) {
    if (!partition.compacted_end()) return;
    siblings.notify(io::first_shard,
                    [](Cleaner* first) { io::detach(first->write_checkpoints()); });
}

void Cleaner::add_compacted_ends(std::vector<OffsetsByName>* by_directory) const {
    topics_->each_partition([&](const Partition& partition) {
        if (!partition.compacted_end()) return;
        const NamedPartition name(partition.topic_name(), partition.id().partition.value());
        (*by_directory)[partition.directory()->index][name] = *partition.compacted_end();
    });
}

io::Task<void> Cleaner::write_checkpoints() {
    outdated_ = true;
    if (writing_) co_return;
    const BackgroundWork::Running task(&storage_->background);
    writing_ = true;
    io::Disk* disk = &storage_->ports->disk;
    while (std::exchange(outdated_, false)) {
        std::vector<OffsetsByName> current(written_.size());
        for (io::ShardId shard = 0; shard < siblings.count(); ++shard)
            co_await siblings.call(shard, &Cleaner::add_compacted_ends, &current);
        for (const auto& directory : storage_->directories.all()) {
            const OffsetsByName& checkpoint = current[directory->index];
            if (!directory->online() || checkpoint == written_[directory->index]) continue;
            IoStatus status;
            std::function<void()> work = [&] {
                status = write_cleaner_checkpoint(*disk, directory->path, checkpoint);
            };
            co_await disk->run(work);
            if (status.ok()) {
                written_[directory->index] = checkpoint;
            } else if (!storage_->background.stopping()) {
                storage_->log->warning(
                    "cannot write the cleaner checkpoint",
                    {{"directory", directory->path}, {"why", status.error().message}});
            }
        }
    }
    writing_ = false;
}

// --- what to clean, and when

io::Task<void> Cleaner::run() {
    const BackgroundWork::Running task(&storage_->background);
    if (!load_failure_.empty()) {
        storage_->log->warning(
            "the cleaner checkpoint cannot be read; compacted logs are cleaned from their start",
            {{"why", load_failure_}});
    }
    while (true) {
        const auto pause = backoff();
        const io::PeriodicCheck check{
            pause, [this, pause](WallTime then) { return has_work(pause, then); }};
        const bool slept = co_await storage_->background.sleep_until_check(pause, check);
        if (!slept) break;
        if (is_switched_off(*config_, *context_->image)) continue;
        std::vector<bool> finished(siblings.count());
        while (std::find(finished.begin(), finished.end(), false) != finished.end()) {
            for (io::ShardId shard = 0; shard < siblings.count(); ++shard) {
                if (finished[shard]) continue;
                const bool tried = co_await siblings.call(shard, &Cleaner::clean_next);
                finished[shard] = !tried;
            }
            co_await write_checkpoints();
        }
    }
}

io::Task<bool> Cleaner::has_work(Duration pause, WallTime then) {
    const BackgroundWork::Running task(&storage_->background);
    if (backoff() != pause) co_return true;  // The round takes up the new setting.
    if (is_switched_off(*config_, *context_->image)) co_return false;
    for (io::ShardId shard = 0; shard < siblings.count(); ++shard) {
        const bool is_dirty = co_await siblings.call(shard, &Cleaner::has_dirty_log, then);
        if (is_dirty) co_return true;
    }
    co_return false;
}

bool Cleaner::has_dirty_log(WallTime then) const {
    return std::ranges::any_of(topics_->partitions(), [&](const auto& partition) {
        if (!may_clean(*partition)) return false;
        const auto range = cleanable(*partition, then);
        return !range.ok() || is_worth_cleaning(*partition, *range);
    });
}

bool Cleaner::may_clean(const Partition& partition) const {
    const log::PartitionLog* log = partition.log();
    if (!log || !log->config().compacted || !log->usable() || is_paused(partition)) return false;
    const bool keeps_young = log->config().min_compaction_lag_milliseconds > 0;
    if (keeps_young && !context_->allows_expiry()) return false;
    const auto damaged = uncleanable_.find(partition.id());
    return damaged == uncleanable_.end() || damaged->second != partition.repair_count();
}

io::Task<bool> Cleaner::clean_next() {
    const BackgroundWork::Running task(&storage_->background);
    const auto choice = co_await choose();
    if (!choice || storage_->background.stopping()) {
        passed_over_.clear();
        co_return false;
    }
    if (is_paused(*choice->partition)) co_return true;
    cleaning_ = choice->partition.get();
    const bool cleaned = co_await clean(*choice);
    cleaning_ = nullptr;
    if (!cleaned) passed_over_.insert(choice->partition->id());
    co_return true;
}

Duration Cleaner::backoff() const {
    const metadata::ConfigView view(*config_, *context_->image);
    return Duration::milliseconds(
        std::max<std::int64_t>(view.broker_integer("log.cleaner.backoff.ms"), 1));
}

double Cleaner::bytes_per_second() const {
    const metadata::ConfigView view(*config_, *context_->image);
    return view.broker_number("log.cleaner.io.max.bytes.per.second");
}

log::CompactionMeans Cleaner::means(const Partition& partition) {
    const metadata::ConfigView view(*config_, *context_->image);
    log::CompactionMeans means;
    means.key_map_bytes = static_cast<std::size_t>(
        std::max<std::int64_t>(view.broker_integer("log.cleaner.dedupe.buffer.size"), 0));
    means.key_map_load_factor =
        std::clamp(view.broker_number("log.cleaner.io.buffer.load.factor"), 0.01, 1.0);
    means.secret = {random_.next(), random_.next()};
    means.replicated_end = context_->allows_expiry() ? partition.replicated_end() : Offset(0);
    return means;
}

io::Task<std::optional<Cleaner::Choice>> Cleaner::choose() {
    auto compacted = topics_->partitions();
    std::erase_if(compacted, [](const auto& partition) {
        return !partition->log() || !partition->log()->config().compacted;
    });
    const auto now = storage_->ports->clock.wall_now();
    std::optional<Choice> best;
    int touched = 0;
    for (const auto& partition : compacted) {
        if (++touched % partitions_per_turn == 0) {
            io::Turn turn(storage_->ports->clock);
            co_await turn;
        }
        // A segment remembers its age, which after a start has to come from the disk.
        IoResult<log::Cleanable> range = log::Cleanable();
        const std::function<void()> find_range = [&] {
            if (may_clean(*partition)) range = cleanable(*partition, now);
        };
        co_await partition->without_blocking(find_range);
        if (storage_->background.stopping()) break;
        const auto& id = partition->id();
        // The log knows when this damage is gone, even without a repair.
        if (partition->log() && partition->log()->is_damaged()) uncleanable_.erase(id);
        if (!may_clean(*partition)) continue;
        uncleanable_.erase(id);
        if (passed_over_.contains(id)) continue;
        if (!range.ok()) {
            refused(*partition, range.error());
            passed_over_.insert(id);
            continue;
        }
        if (!is_worth_cleaning(*partition, *range)) continue;
        if (best && best->range.dirty_ratio() >= range->dirty_ratio()) continue;
        best = Choice{partition, *range};
    }
    co_return best;
}

void Cleaner::refused(const Partition& partition, const IoError& error) {
    if (storage_->background.stopping()) return;
    // A failed sync is EIO. Other errors may come from segments that were deleted meanwhile.
    if (error.errno_value == EIO) {
        storage_->directories.fail_soon(partition.directory(), error.message);
        return;
    }
    // Invalid content remains; a full disk or a read error may not.
    const bool is_invalid = io::is_damage(error) && !io::is_unreadable(error);
    if (is_invalid) uncleanable_[partition.id()] = partition.repair_count();
    if (io::is_damage(error) && partition.log()) partition.log()->suspect_all();
    storage_->log->warning(is_invalid ? "a partition cannot be compacted until it is repaired"
                                      : "a partition cannot be compacted now",
                           {{"topic", partition.topic_name()},
                            {"partition", partition.id().partition.value()},
                            {"why", error.message}});
}

// --- the cleaning

io::Task<bool> Cleaner::clean(Choice choice) {
    Work work;
    work.partition = choice.partition;
    auto* partition = work.partition.get();
    work.generation = partition->log_generation();
    const auto end = choice.range.end;
    const auto deadline = storage_->ports->clock.now() + longest_flush;
    const bool is_settled = co_await partition->settle_below(end, deadline);
    if (!is_settled) co_return false;
    if (!partition->log() || partition->log_generation() != work.generation) co_return false;
    // Records may have been truncated meanwhile; those in their place are not clean.
    const auto now = storage_->ports->clock.wall_now();
    const auto fresh = cleanable(*partition, now);
    if (!fresh.ok() || fresh->end < end || partition->log()->recovery_point() < end)
        co_return false;
    choice.range.first_dirty = fresh->first_dirty;
    truncated_.clear();

    auto prepared =
        partition->writable_log()->prepare_compaction(choice.range, means(*partition), now);
    if (!prepared.ok()) {
        refused(*partition, prepared.error());
        co_return false;
    }
    work.compaction = std::move(*prepared);
    const bool done = co_await clean_in_steps(&work);
    if (!done) {
        auto* compaction = work.compaction.get();
        std::function<void()> discard = [compaction] { compaction->discard(); };
        co_await storage_->ports->disk.run(discard);
        co_return false;
    }
    const auto clean_end = work.compaction->clean_end();
    if (truncated_.count(partition->id()) > 0 || clean_end <= choice.range.first_dirty)
        co_return false;
    REACHED("log-is-compacted");
    partition->set_compacted_end(clean_end);
    storage_->log->info("compacted a log", {{"topic", partition->topic_name()},
                                            {"partition", partition->id().partition.value()},
                                            {"up_to", clean_end.value()},
                                            {"bytes_before", work.compaction->bytes_before()},
                                            {"bytes_after", work.compaction->bytes_after()}});
    if (work.compaction->held_count() > 0) {
        storage_->log->info("kept tombstones and markers that a replica may still lack",
                            {{"topic", partition->topic_name()},
                             {"partition", partition->id().partition},
                             {"from", work.compaction->plan().means.replicated_end},
                             {"batches", work.compaction->held_count()}});
    }
    co_return true;
}

io::Task<bool> Cleaner::clean_in_steps(Work* work) {
    using Progress = log::Compaction::Progress;
    io::Disk* disk = &storage_->ports->disk;
    auto* compaction = work->compaction.get();
    auto* partition = work->partition.get();
    while (true) {
        std::optional<IoResult<Progress>> progress;
        std::function<void()> step = [compaction, &progress] {
            progress.emplace(compaction->step(step_bytes));
        };
        co_await disk->run_in(io::DiskQueue::background, step);
        if (storage_->background.stopping() || !partition->log() ||
            partition->log_generation() != work->generation) {
            co_return false;
        }
        if (!progress->ok()) {
            refused(*partition, progress->error());
            co_return false;
        }
        if (**progress == Progress::finished) co_return true;
        if (**progress == Progress::segment_ready) {
            partition->tombstones_removed_below(compaction->expired_end());
            const auto replaced = partition->writable_log()->replace_segments(
                *compaction, storage_->ports->clock.wall_now());
            if (!replaced.ok()) {
                context_->write_failed(*partition, replaced.error());
                co_return false;
            }
            if (!*replaced) co_return false;
            // The checkpoint may only follow once the new segments are durable.
            const std::string directory = partition->log()->directory();
            const std::function<IoStatus()> sync = [&] { return disk->sync_directory(directory); };
            const auto synced = co_await sync_patiently(storage_, io::DiskQueue::background, sync);
            if (storage_->background.stopping() || !partition->log() ||
                partition->log_generation() != work->generation) {
                co_return false;
            }
            if (!synced.ok()) {
                storage_->directories.fail(partition->directory(), synced.error().message);
                co_return false;
            }
            partition->remove_deleted_segments();
        }
        const auto bytes = compaction->take_io_bytes();
        const bool goes_on = co_await throttled(bytes);
        if (!goes_on) co_return false;
    }
}

// Waits as log.cleaner.io.max.bytes.per.second demands. False if the broker stops.
io::Task<bool> Cleaner::throttled(std::int64_t bytes) {
    const double rate = bytes_per_second();
    const auto now = storage_->ports->clock.now();
    constexpr double longest_seconds = 3600;
    const double seconds =
        rate > 0 ? std::min(static_cast<double>(bytes) / rate, longest_seconds) : longest_seconds;
    next_io_ = std::max(next_io_, now) +
               Duration::nanoseconds(static_cast<std::int64_t>(seconds * 1'000'000'000));
    if (next_io_ - now < Duration::milliseconds(1)) co_return !storage_->background.stopping();
    const auto wait = next_io_ - now;
    const bool slept = co_await storage_->background.sleep(wait);
    co_return slept;
}

}  // namespace pabal::runtime
