// The entry 'l' has the time to live, and then the first key without a timer, if there is one.
#include "streams/stages/expiry.h"

#include <algorithm>
#include <utility>

namespace pabal::streams {
namespace {

constexpr std::string_view ttl_key = "l";

}  // namespace

Expiry::Expiry(State* state, Timers* timers, Duration ttl)
    : state_(*state), timers_(*timers), ttl_(ttl.to_microseconds()) {
    PartReader parts(state_.get(ttl_key).value_or(""));
    if (parts.get_signed() != ttl_) {
        unwatched_ = "r";
    } else if (parts.remaining_bytes() > 0) {
        unwatched_ = parts.rest();
    }
}

std::vector<Slot*> Expiry::take_expired(const Progress& input, std::size_t limit) {
    if (unwatched_) watch_earlier_keys(limit);
    time_ = std::max(time_, input.last_time());
    std::vector<Slot*> slots = state_.group(timers_.take_due(time_, limit)).slots;
    std::erase_if(slots, [&](const Slot* slot) {
        if (!slot->exists()) return true;
        const Time expiry = expiry_of(*slot);
        if (expiry > time_) timers_.set(expiry, slot->key());
        return expiry > time_;
    });
    return slots;
}

void Expiry::watch_earlier_keys(std::size_t limit) {
    const std::string from = *std::exchange(unwatched_, std::nullopt);
    state_.scan("r", from, [&](std::string_view key, std::string_view value) {
        if (limit-- == 0) {
            unwatched_ = key;
            return false;
        }
        timers_.set(expiry_of(PartReader(value).get_signed()), key);
        return true;
    });
    std::string value;
    put_signed(ttl_, &value);
    state_.put(ttl_key, value + unwatched_.value_or(""));
}

void forget_expiry(State* state) {
    state->erase(ttl_key);
}

}  // namespace pabal::streams
