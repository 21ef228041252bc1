#include "streams/timers.h"

#include <algorithm>

namespace pabal::streams {

Timers::Timers(State* state) : state_(*state) {
    take_due(no_time, 0);  // Finds the earliest timer.
}

const std::string& Timers::state_key(Time time, std::string_view key) {
    key_ = "t";
    put_sortable(time, &key_);
    return key_.append(key);
}

void Timers::set(Time time, std::string_view key) {
    state_.insert(state_key(time, key), "");
    next_ = std::min(next_, time);
}

void Timers::cancel(Time time, std::string_view key) {
    state_.erase(state_key(time, key));
}

std::vector<std::string> Timers::take_due(Time time, std::size_t limit) {
    std::vector<std::string> due;
    if (!is_due(time)) return due;
    // Starting at `next_` skips the keys that were removed, which a scan would have to pass.
    const std::string from = state_key(std::exchange(next_, end_of_time), "");
    state_.scan("t", from, [&](std::string_view key, std::string_view) {
        const Time at = PartReader(key.substr(1)).get_sortable();
        if (at > time || due.size() == limit) {
            next_ = at;
            return false;
        }
        due.emplace_back(key);
        return true;
    });
    for (std::string& key : due) {
        state_.erase(key);
        key.erase(0, 1 + sizeof(Time));
    }
    return due;
}

}  // namespace pabal::streams
