// How the log of a partition loses its oldest records: by retention and by DeleteRecords.

#include <algorithm>

#include "base/log.h"
#include "base/probe.h"
#include "io/ports.h"
#include "metadata/restores.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/storage/last_run.h"

namespace pabal::runtime {
namespace {

// Restored records age from the restore on. Otherwise an old backup would expire at once.
std::int64_t retention_milliseconds(const TopicConfig& config, WallTime now) {
    const std::int64_t configured = config.log.retention_milliseconds;
    const bool is_spared = metadata::is_from_backup(config.link) &&
                           now.milliseconds - config.link.since.milliseconds <= configured;
    return is_spared ? -1 : configured;
}

}  // namespace

Offset Partition::low_watermark() const {
    if (!log_) return Offset(-1);
    return leader_->low_watermark(log_->log_start_offset(), [this](BrokerId id) {
        return context_->is_eligible(id, BrokerEpoch(-1));
    });
}

io::Task<ErrorCode> Partition::deleted_everywhere(Offset offset, Instant deadline) {
    const auto self = shared_from_this();
    const Waiter waiter{Offset(0), Offset(0), offset, nullptr};
    const auto reign = reign_;
    const auto error = co_await wait_for(waiter, reign, deadline);
    co_return error;
}

Result<Offset> Partition::delete_records(Offset offset) {
    const auto error = check_leads(no_leader_epoch);
    if (error != ErrorCode::none) return Error{error, {}};
    // A restore says in this way where the log begins, before it sends the first batch.
    if (metadata::is_being_restored(config_->link) && bounds().start == bounds().end) {
        if (offset < bounds().start || offset > Offset(INT64_MAX / 2))
            return Error{ErrorCode::offset_out_of_range, {}};
        if (const IoStatus moved = truncate_fully(offset); !moved.ok())
            return Error{ErrorCode::kafka_storage_error, moved.error().message};
        return offset;
    }
    if (config_->link.refuses_writes()) return config_->link.refusal(*topic_name_);
    if (config_->rules.compacted && !config_->log.retention_deletes) {
        return Error{ErrorCode::policy_violation, "records of " + *topic_name_ +
                                                      " cannot be deleted: its cleanup.policy is "
                                                      "compact without delete"};
    }
    if (offset == Offset(-1)) offset = high_watermark();
    if (offset < Offset(0) || offset > high_watermark()) {
        return Error{ErrorCode::offset_out_of_range, "offset " + std::to_string(offset.value()) +
                                                         " is not within 0 and the high "
                                                         "watermark, " +
                                                         std::to_string(high_watermark().value())};
    }
    if (offset > log_->log_start_offset()) {
        const auto raised = log_->raise_log_start_offset(offset);
        if (!raised.ok()) {
            context_->write_failed(*this, raised.error());
            return Error{ErrorCode::kafka_storage_error, raised.error().message};
        }
        leader_->log_start_moved(offset);
        // Invariant: deleted-stays-deleted.
        if (!SABOTAGED("deleted-records-return")) save_checkpoint();
        remove_deleted_segments();
        changed();
    }
    return log_->log_start_offset();
}

void Partition::apply_retention() {
    if (!log_) return;
    refused_.forget_written(*log_);
    const auto segments = log_->segment_count();
    const Offset first = log_->log_start_offset();
    const WallTime now = storage_->ports->clock.wall_now();
    if (metadata::is_from_backup(config_->link)) {
        log::LogConfig applied = config_->log;
        applied.retention_milliseconds = retention_milliseconds(*config_, now);
        log_->set_config(applied);
    }
    const auto moved = log_->apply_retention(high_watermark(), now, context_->allows_expiry());
    if (!moved.ok()) {
        context_->write_failed(*this, moved.error());
        return;
    }
    if (*moved) {
        logger().info("deleted records by retention",
                      {{"first_offset", first}, {"end_offset", log_->log_start_offset()}});
        leader_->log_start_moved(log_->log_start_offset());
        save_checkpoint();
        changed();
    }
    if (*moved || log_->segment_count() != segments) remove_deleted_segments();
}

bool Partition::retention_is_due(WallTime then) const {
    if (!log_) return false;
    return retention_milliseconds(*config_, then) != log_->config().retention_milliseconds ||
           log_->retention_is_due(high_watermark(), then);
}

void Partition::remove_deleted_segments() {
    if (storage_->background.stopping()) return;
    // Adding to the longest Duration would overflow.
    const std::int64_t delay_milliseconds = config_->log.file_delete_delay.to_milliseconds() + 1;
    io::detach(remove_segments_after(Duration::milliseconds(delay_milliseconds)));
}

io::Task<void> Partition::remove_segments_after(Duration delay) {
    const auto self = shared_from_this();
    const BackgroundWork::Running task(&storage_->background);
    const bool slept = co_await storage_->background.policy_sleep(delay);
    if (!slept || !log_) co_return;
    auto due = log_->take_deleted_files(storage_->ports->clock.wall_now());
    if (due.empty()) co_return;
    io::Disk* disk = &storage_->ports->disk;
    std::string failure;
    std::function<void()> work = [disk, &due, &failure] {
        std::erase_if(due, [&](const std::string& path) {
            const auto removed = disk->remove(path);
            if (!removed.ok()) failure = removed.error().message;
            return removed.ok();
        });
    };
    co_await disk->run_in(io::DiskQueue::background, work);
    if (!failure.empty())
        storage_->log->warning("cannot remove a deleted segment", {{"why", failure}});
    if (storage_->background.stopping()) co_return;
    for (const std::string& path : due) io::detach(repeat_removal(storage_, path));
    if (journal_) journal_->renew_soon();
}

}  // namespace pabal::runtime
