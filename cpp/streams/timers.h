// The timers of a step, in one space of its state. A timer is a time and a key. Timers that are set
// together share an entry, so that millions of them cost little in the changelog and on disk. In
// return, none can be cancelled: the step has to check whether one that fires is still meant.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "columns/arena.h"
#include "streams/state.h"
#include "streams/time.h"

namespace pabal::streams {

class Timers {
public:
    // Keys are kept in `arena` until `store`.
    Timers(State* state, columns::Arena* arena, char space = 't');

    // Returns a time before which no timer is due; `end_of_time` if there is no timer.
    Time next() const { return next_; }
    bool is_due(Time time) const { return next_ <= time && next_ != end_of_time; }

    void set(Time time, std::string_view key);
    // For a step that remembers the time of a key's timer in `*timer`: sets another one only if it
    // is earlier. A timer that is too early fires, and the step sets it again.
    void set_by(Time time, std::string_view key, Time* timer);
    // Removes the earliest timers that are due, at most `limit`, and returns their keys, which are
    // in the arena.
    std::vector<std::string_view> take_due(Time time, std::size_t limit);
    // Writes the new timers to the state. Call it before a commit, and before the arena is cleared.
    void store();

private:
    struct Timer {
        Time time;
        std::string_view key;
    };

    void read_entry(std::string_view key, std::string_view value, std::vector<Timer>* timers);
    void write(std::span<const Timer> timers, std::size_t first_count);

    State& state_;
    columns::Arena& arena_;
    const std::string space_;
    std::vector<Timer> added_;
    Time next_ = no_time;
};

}  // namespace pabal::streams
