// The timers of a step, in the space 't' of its state. A timer is a time and a key.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "streams/state.h"
#include "streams/time.h"

namespace pabal::streams {

class Timers {
public:
    explicit Timers(State* state);

    // Returns a time before which no timer is due; `end_of_time` if there is no timer.
    Time next() const { return next_; }
    bool is_due(Time time) const { return next_ <= time && next_ != end_of_time; }

    // The timer must not be set already.
    void set(Time time, std::string_view key);
    void cancel(Time time, std::string_view key);
    // Removes the earliest timers that are due, at most `limit`, and returns their keys.
    std::vector<std::string> take_due(Time time, std::size_t limit);

private:
    const std::string& state_key(Time time, std::string_view key);

    State& state_;
    Time next_ = no_time;
    std::string key_;
};

}  // namespace pabal::streams
