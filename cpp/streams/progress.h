// How far event time has come. A lane is a source partition, a task that writes to a repartition
// topic, or an input of a step. Each lane has a Progress, which flows through the steps behind its
// rows.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>

#include "base/time.h"
#include "streams/time.h"

namespace pabal::streams {

struct Progress {
    Time time = no_time;  // The "@seen" of later rows is not below this, unless the lane was idle.
    // No row below this is on its way. It is `end_of_time` while the lane is at its end, that is,
    // has handed on all that there is to read at the moment.
    Time reach = no_time;
    bool was_at_end = false;  // At least once since its task started.
    // The lane has been at its end for a while, so it holds no other lane back.
    bool is_idle = false;
    Time as_of = no_time;  // The wall time at which this was true.

    // The run stops at the end of its inputs, and the lane has handed on all that it will.
    bool is_finished = false;
    Time last = no_time;  // What `time` was before the end of the run made it `end_of_time`.

    Time last_time() const { return time == end_of_time ? last : time; }
    // Returns the progress of a lane that has a row with this "@seen" still to come.
    Progress held_at(Time seen) const {
        return {std::min(time, seen), std::min(reach, seen), was_at_end, false, as_of, is_finished};
    }
    // For a step with a backlog: the end of its input is not its own yet.
    void stay_before_end(bool was_at_end_before) {
        was_at_end = was_at_end && was_at_end_before;
        is_finished = false;
    }
};

// A report that a lane is at its end counts for this long. Reports come every second.
inline constexpr Duration report_lifetime = Duration::seconds(3);

// The time of one source partition: the greatest timestamp that was read. When the partition has
// been silent for longer than `idle`, its time goes on at the speed of the wall clock. Without
// `idle`, only a partition that has never had a record becomes idle.
class SourceTime {
public:
    SourceTime(std::optional<Duration> idle, Duration beat, Time now)
        : idle_(idle), beat_(beat), arrival_(now) {}

    // The greatest timestamp, and the wall time at which the last record was read.
    Time seen() const { return seen_; }
    Time arrival() const { return arrival_; }

    void fell_behind();
    void read(Time seen, Time arrival);
    void reached_end(Time at, bool has_open_transaction);
    void finish(bool closes_windows);
    Progress progress(Time now) const;

private:
    std::optional<Duration> idle_;
    Duration beat_;
    Time seen_ = no_time;
    Time arrival_;
    Time reporting_since_ = no_time;  // The first report after a start or an outage.
    Progress progress_;
};

// The progress of a step that yields its rows when the task is flushed.
class Deferral {
public:
    Progress behind(const Progress& input, bool has_deferred_rows) {
        if (!has_deferred_rows) return flushed_ = input;
        Progress progress = input.held_at(flushed_.time);
        progress.stay_before_end(flushed_.was_at_end);
        return progress;
    }

private:
    Progress flushed_;
};

// The time of several lanes: the smallest of theirs, without the idle ones. If all are idle, it is
// the greatest.
class Watermark {
public:
    explicit Watermark(Duration beat) : beat_(beat) {}

    Progress combine(std::span<const Progress> lanes);

private:
    // An idle lane may be about to get records, or its task may be down. So time passes it only
    // after the lane has confirmed that it was still idle later on.
    struct Proposal {
        Time time;
        Time confirmed_as_of;
    };

    Duration beat_;
    Time time_ = no_time;
    std::optional<Proposal> proposal_;
};

}  // namespace pabal::streams
