#include "streams/progress.h"

#include <algorithm>

namespace pabal::streams {

void SourceTime::read(Time seen, Time arrival) {
    seen_ = seen;
    arrival_ = arrival;
    progress_.time = std::max(progress_.time, seen);
    fell_behind();
}

void SourceTime::fell_behind() {
    progress_.reach = progress_.time;
    progress_.is_idle = false;
}

void SourceTime::reached_end(Time at, bool has_open_transaction) {
    // Producers that could not reach the broker either get a moment to deliver their records.
    if (at > shifted(progress_.as_of, report_lifetime.to_microseconds())) reporting_since_ = at;
    progress_.as_of = at;
    progress_.reach = end_of_time;
    progress_.was_at_end = true;

    const std::int64_t beyond_idle = at - arrival_ - idle_.value_or(beat_).to_microseconds();
    progress_.is_idle = !has_open_transaction && beyond_idle >= 0 && (idle_ || seen_ == no_time) &&
                        at - reporting_since_ >= beat_.to_microseconds();
    if (progress_.is_idle) progress_.time = std::max(progress_.time, shifted(seen_, beyond_idle));
}

void SourceTime::finish(bool closes_windows) {
    progress_.is_finished = true;
    progress_.last = progress_.last_time();
    if (closes_windows) progress_.time = end_of_time;
}

Progress SourceTime::progress(Time now) const {
    if (progress_.is_finished) {
        const bool is_idle = progress_.time == no_time;
        return {progress_.time, end_of_time, true, is_idle, now, true, progress_.last};
    }
    Progress current = progress_;
    if (now > shifted(current.as_of, report_lifetime.to_microseconds()))
        current.reach = current.time;
    if (!current.is_idle) current.as_of = now;
    return current;
}

Progress Watermark::combine(std::span<const Progress> lanes) {
    Progress all{end_of_time, end_of_time, true, true, no_time, true};
    Time slowest_active = end_of_time;
    Time fastest_idle = no_time;
    Time idle_as_of = end_of_time;
    Time last = end_of_time;
    for (const Progress& lane : lanes) {
        all.time = std::min(all.time, lane.time);
        all.reach = std::min(all.reach, lane.reach);
        all.was_at_end = all.was_at_end && lane.was_at_end;
        all.as_of = std::max(all.as_of, lane.as_of);
        all.is_finished = all.is_finished && lane.is_finished;
        if (lane.last_time() != no_time) last = std::min(last, lane.last_time());
        if (lane.is_idle) {
            fastest_idle = std::max(fastest_idle, lane.time);
            idle_as_of = std::min(idle_as_of, lane.as_of);
        } else {
            slowest_active = std::min(slowest_active, lane.time);
        }
    }
    time_ = std::max(time_, all.time);
    if (last != end_of_time) all.last = last;

    const bool has_idle = idle_as_of != end_of_time;
    all.is_idle = has_idle && slowest_active == end_of_time;
    const Time without_idle = all.is_idle ? fastest_idle : slowest_active;
    if (!has_idle) proposal_.reset();
    while (has_idle && (proposal_ || without_idle > time_)) {
        if (!proposal_) {
            const Duration margin = all.is_idle ? Duration() : beat_;
            proposal_ = {without_idle, shifted(all.as_of, margin.to_microseconds())};
        }
        if (idle_as_of < proposal_->confirmed_as_of && !all.is_finished) break;
        time_ = std::max(time_, std::min(proposal_->time, without_idle));
        proposal_.reset();
    }
    all.time = time_;
    all.reach = std::max(all.reach, time_);
    if (all.is_idle) all.as_of = idle_as_of;
    return all;
}

}  // namespace pabal::streams
