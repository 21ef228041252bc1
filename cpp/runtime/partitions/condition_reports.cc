#include "runtime/partitions/condition_reports.h"

#include "base/probe.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/placer.h"

namespace pabal::runtime {
namespace {

constexpr std::int64_t room_checks_per_second = 500;  // Of all partitions together.

std::optional<ReportedLog> report_of(const Partition& partition) {
    const log::PartitionLog* log = partition.log();
    const replication::Leadership& leadership = partition.leadership();
    if (!log || leadership.has_one_copy) return std::nullopt;
    ReportedLog report;
    report.is_incomplete = partition.is_incomplete();
    report.contradicts_leader = partition.fitness().contradicts_leader();
    if (leadership.leader != no_broker && !report.is_incomplete && !report.contradicts_leader)
        return std::nullopt;
    report.topic_id = partition.id().topic;
    report.partition_index = partition.id().partition;
    report.leader_epoch = leadership.epoch;
    report.partition_epoch = leadership.partition_epoch;
    report.last_epoch = log->latest_epoch().value_or(no_leader_epoch);
    const auto previous = log->end_of_epoch(report.last_epoch - 1);
    report.last_epoch_start = previous ? previous->end_offset : log->log_start_offset();
    report.log_end_offset = log->log_end_offset();
    report.high_watermark = partition.high_watermark();
    report.is_doubtful = log->tail().state == log::LogTail::State::doubtful;
    report.former_end_offset = log->tail().former_end;
    return report;
}

}  // namespace

void ConditionReports::review(Partition& partition) {
    if (context_->storage->background.stopping()) return;
    const TopicPartition& id = partition.id();
    const std::optional<ReportedLog> report = report_of(partition);
    if (report) reported_.insert(id);
    if (report || reported_.erase(id) > 0) recipients_.report(id, report);
    if (!partition.log()) {
        withdrawn_.erase(id);
        return;
    }
    review_withdrawal(partition);
    if (partition.fitness().is_unwritable() && awaiting_room_.insert(&partition).second)
        io::detach(await_room(partition.shared_from_this()));
}

void ConditionReports::review_withdrawal(Partition& partition) {
    const TopicPartition& id = partition.id();
    const bool withdraws = partition.withdraws();
    const bool has_changed = withdraws ? withdrawn_.insert(id).second : withdrawn_.erase(id) > 0;
    const metadata::PartitionImage* image = context_->image->partition(id);
    const bool is_lost =
        image && assigned_directory(*image, context_->broker_id) == lost_directory();
    if (has_changed || withdraws != is_lost)
        recipients_.assign(id, withdraws ? lost_directory() : partition.directory()->id);
    if (!has_changed) return;
    if (!withdraws) return partition.logger().info("a replica is back in service");
    REACHED("replica-withdraws");
    partition.logger().warning(
        "a replica withdraws, so that others lead the partition",
        {{"why", partition.log()->is_damaged() ? "it is damaged" : "it cannot write"}});
}

io::Task<void> ConditionReports::await_room(std::shared_ptr<Partition> partition) {
    BackgroundWork* background = &context_->storage->background;
    const BackgroundWork::Running task(background);
    while (partition->fitness().is_unwritable()) {
        const auto pause =
            Duration::seconds(1 + (std::ssize(awaiting_room_) / room_checks_per_second));
        const bool slept = co_await background->sleep(pause);
        if (!slept || !partition->log()) break;
        partition->check_room();
    }
    awaiting_room_.erase(partition.get());
}

}  // namespace pabal::runtime
