#include "replication/copy.h"

#include <algorithm>

#include "base/assert.h"
#include "base/probe.h"

namespace pabal::replication {
namespace {

// Without this much time, a topic with a very short delete.retention.ms could never be copied.
constexpr std::int64_t first_copy_milliseconds = 60'000;

}  // namespace

FollowerStep PartitionCopy::stop_at(CopyStop::Why why, Offset offset) {
    REACHED("copy-stops");
    stop_ = CopyStop{why, offset};
    problem_.clear();
    return {FollowerStep::Do::back_off};
}

// Invariant: link-never-jumps.
FollowerStep PartitionCopy::restrain(FollowerStep step, LogBounds log, Consent consent,
                                     bool is_current) {
    ASSERT(!divergence_ || divergence_->what != FollowerStep::Do::take,
           "a copy that has diverged takes no batches");
    if (divergence_ && step.what == FollowerStep::Do::take) step = *divergence_;
    if (step.what != FollowerStep::Do::truncate && step.what != FollowerStep::Do::restart)
        return step;
    if (divergence_ && divergence_->offset < step.offset) step = *divergence_;
    if (is_current && step.offset < log.end) divergence_ = step;
    const bool is_new = log.end == Offset(0) && !has_ever_agreed_;
    const bool covered = consent.from <= std::min(step.offset, log.end) &&
                         std::max(step.offset, log.end) <= consent.to;
    if (!is_new && !covered && !SABOTAGED("copy-needs-no-consent")) {
        return stop_at(step.offset > log.end ? CopyStop::Why::gap : CopyStop::Why::diverged,
                       step.offset);
    }
    stop_.reset();
    divergence_.reset();
    agreed_in_ = no_leader_epoch;
    return step;
}

void PartitionCopy::reconsider() {
    if (stop_) agreed_in_ = no_leader_epoch;
    stop_.reset();
}

// Invariant: deleted-keys-stay-deleted. A tombstone that the copy lacks was written after the copy
// was last complete, and the source keeps it for delete.retention.ms from then on at least.
bool PartitionCopy::may_take_compacted(LogBounds log, Consent consent, WallTime last_written,
                                       std::int64_t retention_milliseconds, WallTime now) {
    const auto since = [now](WallTime then) { return now.milliseconds - then.milliseconds; };
    if (log.end == log.start || (consent.from == log.end && consent.to == log.end)) {
        began_at_ = now;
        return true;
    }
    if (since(complete_at_.value_or(last_written)) <= retention_milliseconds) return true;
    if (began_at_ && since(*began_at_) <= std::max(retention_milliseconds, first_copy_milliseconds))
        return true;
    if (SABOTAGED("copy-ignores-lost-tombstones")) return true;
    stop_at(CopyStop::Why::compacted, log.end);
    return false;
}

void PartitionCopy::agreed(LeaderEpoch epoch) {
    stop_.reset();
    problem_.clear();
    agreed_in_ = epoch;
    has_ever_agreed_ = true;
}

void PartitionCopy::failed(std::string why) {
    problem_ = std::move(why);
    agreed_in_ = no_leader_epoch;
}

void PartitionCopy::source_ends_at(Offset end, WallTime when, LogBounds log) {
    source_end_ = std::max(end, source_end_.value_or(end));
    if (stop_) return;
    if (log.end >= end) {
        complete_at_ = std::max(when, complete_at_.value_or(when));
        awaited_.reset();
        if (log.end > log.start) began_at_.reset();
        return;
    }
    if (awaited_ && log.end < awaited_->end) return;
    if (awaited_) complete_at_ = awaited_->when;
    awaited_ = Sighting{end, when};
}

void PartitionCopy::source_listed(const Result<Offset>& end, LeaderEpoch epoch, Instant asked,
                                  WallTime when, LogBounds log) {
    unlisted_ = end.ok() ? "" : end.error().message;
    if (!end.ok()) return;
    // Only another leader can have a shorter log.
    if (epoch != listed_in_) source_end_.reset();
    listed_at_ = asked;
    listed_in_ = epoch;
    source_ends_at(*end, when, log);
}

}  // namespace pabal::replication
