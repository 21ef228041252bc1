#include "runtime/partitions/scrubber.h"

#include <algorithm>

#include "io/disk_error.h"
#include "log/segment_check.h"
#include "metadata/broker_config.h"
#include "runtime/partitions/topics.h"
#include "runtime/storage/storage.h"

namespace pabal::runtime {
namespace {

constexpr Duration first_pass_delay = Duration::seconds(60);
constexpr Duration failed_check_pause = Duration::seconds(1);
constexpr Duration first_recheck_pause = Duration::seconds(5);
constexpr Duration longest_recheck_pause = Duration::seconds(3600);
constexpr std::int64_t recheck_bytes_per_second = 64 << 20;
constexpr std::int64_t check_step_bytes = 1 << 20;
// What opening a segment and its indexes costs a disk, expressed in bytes.
constexpr std::int64_t least_step_bytes = 16 << 10;

// A segment that is being checked. Its log may be closed or opened again during any wait.
struct CheckedSegment {
    Storage* storage;
    Partition* partition;
    std::uint32_t log_generation;
    Offset base;

    bool is_open() const {
        return !storage->background.stopping() && partition->log() &&
               partition->log_generation() == log_generation && partition->log()->usable();
    }
};

// Returns the finished check, or null if it was interrupted.
io::Task<std::unique_ptr<log::SegmentCheck>> read_segment(CheckedSegment checked,
                                                          std::int64_t bytes_per_second) {
    if (!checked.is_open()) co_return nullptr;
    auto plan = checked.partition->writable_log()->plan_check(checked.base);
    if (!plan.ok() || plan->extent.first != checked.base) co_return nullptr;
    Storage* storage = checked.storage;
    io::Disk* disk = &storage->ports->disk;
    if (bytes_per_second > 0 && plan->file) {
        auto uncached = disk->open(plan->file->path(), io::OpenMode::uncached);
        if (uncached.ok()) plan->file = std::move(*uncached);
    }
    auto check = std::make_unique<log::SegmentCheck>(std::move(*plan));
    while (!check->is_finished()) {
        IoResult<std::int64_t> read = IoError{ECANCELED, {}};
        const std::function<void()> step = [&] { read = check->step(check_step_bytes); };
        co_await disk->run_in(io::DiskQueue::background, step);
        if (!checked.is_open()) co_return nullptr;
        if (!read.ok()) {
            const IoError& error = read.error();
            if (io::is_disk_failure(error))
                storage->directories.fail_soon(checked.partition->directory(), error.message);
            co_return nullptr;
        }
        if (bytes_per_second == 0) continue;
        storage->traffic.bytes_scrubbed += static_cast<std::uint64_t>(*read);
        const auto pause = Duration::microseconds(std::max(*read, least_step_bytes) * 1'000'000 /
                                                  bytes_per_second);
        co_await storage->background.sleep(pause);
    }
    co_return check;
}

}  // namespace

io::Task<void> Scrubber::run(std::size_t shard_count) {
    const BackgroundWork::Running task(&storage_->background);
    const std::int64_t total_rate = config_->integer("pabal.scrub.bytes.per.second");
    if (total_rate == 0) co_return;
    const auto rate =
        std::max<std::int64_t>(total_rate / static_cast<std::int64_t>(shard_count), 1);
    const auto interval = Duration::milliseconds(config_->integer("pabal.scrub.interval.ms"));
    Prng random = storage_->ports->random.fork("scrubber");
    for (Duration pause = std::min(interval, first_pass_delay);; pause = interval) {
        const bool slept = co_await storage_->background.sleep(pause);
        if (!slept) co_return;
        std::vector<std::pair<std::shared_ptr<Partition>, Offset>> segments;
        for (const auto& partition : topics_->partitions()) {
            if (!partition->log() || partition->log()->size_bytes() == 0) continue;
            for (const Offset base : partition->log()->segment_bases())
                segments.emplace_back(partition, base);
        }
        // Each pass starts at a random segment. Otherwise a broker that often restarts before a
        // pass has ended would never check the last segments.
        const std::size_t first = random.below(segments.size() + 1);
        for (std::size_t i = 0; i < segments.size() && !storage_->background.stopping(); ++i) {
            const auto& segment = segments[(first + i) % segments.size()];
            co_await check(segment.first, segment.second, rate);
        }
    }
}

void Scrubber::check_suspects_soon(Partition& partition) {
    storage_->directories.test_soon(partition.directory());
    if (!storage_->background.stopping() && checking_.insert(&partition).second)
        io::detach(check_suspects(partition.shared_from_this()));
}

io::Task<void> Scrubber::check_suspects(std::shared_ptr<Partition> partition) {
    const BackgroundWork::Running task(&storage_->background);
    Duration pause = Duration::milliseconds(1);
    while (true) {
        const bool slept = co_await storage_->background.sleep(pause);
        if (!slept || !partition->log()) break;
        const std::optional<Offset> segment = partition->log()->suspected_segment();
        if (!segment) break;
        const bool is_checked = co_await check(partition, *segment, 0);
        if (!is_checked) pause = failed_check_pause;
    }
    checking_.erase(partition.get());
    if (rechecking_.insert(partition.get()).second) io::detach(recheck_damage(partition));
}

io::Task<void> Scrubber::recheck_damage(std::shared_ptr<Partition> partition) {
    const BackgroundWork::Running task(&storage_->background);
    const auto damaged_segments = [&partition] {
        std::set<Offset> segments;
        if (!partition->log()) return segments;
        for (const log::Damage& each : partition->log()->damage()) segments.insert(each.segment);
        return segments;
    };
    for (Duration pause = first_recheck_pause; !damaged_segments().empty();
         pause = std::min(pause + pause, longest_recheck_pause)) {
        const bool slept = co_await storage_->background.sleep(pause);
        if (!slept) break;
        const std::set<Offset> segments = damaged_segments();
        for (const Offset segment : segments)
            co_await check(partition, segment, recheck_bytes_per_second);
    }
    rechecking_.erase(partition.get());
}

io::Task<bool> Scrubber::check(std::shared_ptr<Partition> partition, Offset segment,
                               std::int64_t bytes_per_second) {
    const CheckedSegment checked{storage_, partition.get(), partition->log_generation(), segment};
    auto check = co_await read_segment(checked, bytes_per_second);
    // The first reader of a segment may rebuild or shorten its index files during the check. So the
    // indexes of an intact segment count as damaged only if a second check agrees.
    if (check && check->damage().empty() && !check->stored_indexes_are_right()) {
        auto second = co_await read_segment(checked, bytes_per_second);
        check = std::move(second);
    }
    if (!check) co_return false;
    io::Turnstile::Pass pass(partition->writers(), &storage_->ports->clock);
    co_await pass.admitted();
    co_return checked.is_open() && partition->checked(*check).ok();
}

}  // namespace pabal::runtime
