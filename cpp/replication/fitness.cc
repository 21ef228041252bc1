#include "replication/fitness.h"

#include <algorithm>
#include <utility>

namespace pabal::replication {

bool Fitness::follow(const Leadership& leadership, bool is_incomplete) {
    if (leadership.leader != no_broker && contradicted_ != leadership.epoch) contradicted_.reset();
    const bool is_in_sync = std::ranges::count(leadership.in_sync, self_) > 0;
    if (is_in_sync) return std::exchange(was_dropped_, false) || !is_incomplete;
    was_dropped_ |= is_incomplete && std::ranges::count(leadership.eligible, self_) == 0;
    return false;
}

// Invariant: intact-copy-survives.
bool Fitness::accepts(const Leadership& leadership, bool is_damaged, bool is_incomplete) {
    if (leadership.has_one_copy) return refused_ != leadership.epoch;
    if (is_damaged) refused_ = leadership.epoch;
    return !is_incomplete && refused_ != leadership.epoch;
}

bool Fitness::withdraws(const Leadership& leadership, bool is_damaged,
                        std::int32_t min_in_sync_replicas) const {
    if (refused_ == leadership.epoch) return true;
    if (leadership.has_one_copy) return false;
    const auto others =
        std::ssize(leadership.in_sync) - std::ranges::count(leadership.in_sync, self_);
    return is_damaged ||
           (is_unwritable() && leadership.leader != no_broker && others >= min_in_sync_replicas);
}

bool Fitness::is_superseded(const std::vector<BrokerId>& in_sync,
                            const std::vector<BrokerId>& eligible,
                            const std::vector<BrokerId>& successors) {
    return std::ranges::any_of(successors, [&](BrokerId successor) {
        return std::ranges::count(in_sync, successor) + std::ranges::count(eligible, successor) > 0;
    });
}

Duration Fitness::sync_wait(Offset durable_end, Offset wanted_end, Instant now) {
    if (awaited_sync_ && durable_end < std::min(awaited_sync_->end, wanted_end))
        return awaited_sync_->wait = now - awaited_sync_->since;
    const Duration wait = awaited_sync_ ? awaited_sync_->wait : Duration();
    awaited_sync_.reset();
    if (durable_end < wanted_end) awaited_sync_ = {wanted_end, now, Duration()};
    return wait;
}

void Fitness::has_room(Instant now) {
    if (write_failed_at_ && now - *write_failed_at_ >= write_pause) write_failed_at_.reset();
}

}  // namespace pabal::replication
