// The time to live of the keys of a table or an aggregate. Their entries are 'r' + key, and begin
// with the time of the last update. Each has a timer, which is not moved by an update: it fires
// early and is set again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "streams/progress.h"
#include "streams/state.h"
#include "streams/timers.h"

namespace pabal::streams {

class Expiry {
public:
    // `timers` are in the space 'e'.
    Expiry(State* state, Timers* timers, Duration ttl);

    Time expiry_of(Time updated) const { return updated + ttl_; }
    Time expiry_of(const Slot& slot) const {
        return expiry_of(PartReader(slot.value()).get_signed());
    }
    // Called for a key that is new.
    void watch(const Slot& slot, Time updated) { timers_.set(expiry_of(updated), slot.key()); }

    // Returns about `limit` slots that have expired. The end of a run expires no further ones.
    std::vector<Slot*> take_expired(const Progress& input, std::size_t limit);
    bool has_more() const { return unwatched_ || timers_.is_due(time_); }

private:
    void watch_earlier_keys(std::size_t limit);

    State& state_;
    Timers& timers_;
    const std::int64_t ttl_;
    Time time_ = no_time;
    // The keys from this one on may be from a version of the program with another time to live.
    std::optional<std::string> unwatched_;
};

// Tells a later version with a time to live that keys were added without one.
void forget_expiry(State* state);

}  // namespace pabal::streams
