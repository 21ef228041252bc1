// The key of an entry is the space, and the time and key of its earliest timer. Its value has the
// further timers: each the distance to that time, and a key.
#include "streams/timers.h"

#include <algorithm>
#include <utility>

namespace pabal::streams {
namespace {

constexpr std::size_t most_timers_per_entry = 256;
constexpr std::size_t most_entry_bytes = 16 << 10;

}  // namespace

Timers::Timers(State* state, columns::Arena* arena, char space)
    : state_(*state), arena_(*arena), space_(1, space) {
    take_due(no_time, 0);  // Finds the earliest timer.
}

void Timers::set(Time time, std::string_view key) {
    added_.push_back({time, arena_.copy(key)});
    next_ = std::min(next_, time);
}

void Timers::set_by(Time time, std::string_view key, Time* timer) {
    if (time < *timer) set(*timer = time, key);
}

void Timers::store() {
    if (!std::ranges::is_sorted(added_, {}, &Timer::time))
        std::ranges::stable_sort(added_, {}, &Timer::time);
    write(added_, most_timers_per_entry);
    added_.clear();
}

std::vector<std::string_view> Timers::take_due(Time time, std::size_t limit) {
    if (!is_due(time)) return {};
    store();
    // Starting at `next_` skips the keys that were removed, which a scan would have to pass.
    std::string from = space_;
    put_sortable(std::exchange(next_, end_of_time), &from);
    std::vector<std::string_view> entries;
    std::vector<Timer> timers;
    state_.scan(space_, from, [&](std::string_view key, std::string_view value) {
        const Time first = PartReader(key.substr(1)).get_sortable();
        if (first > time || timers.size() >= limit) {
            next_ = first;
            return false;
        }
        read_entry(entries.emplace_back(arena_.copy(key)), arena_.copy(value), &timers);
        return true;
    });
    for (const std::string_view entry : entries) state_.erase_found(entry);

    std::ranges::stable_sort(timers, {}, &Timer::time);
    std::vector<std::string_view> due;
    for (const Timer& timer : timers) {
        if (timer.time > std::min(time, next_) || due.size() == limit) break;
        due.push_back(timer.key);
    }
    if (due.size() < timers.size()) next_ = std::min(next_, timers[due.size()].time);
    // The next ones go into small entries, so that each later call does not write them all again.
    write(std::span(timers).subspan(due.size()), 1);
    return due;
}

void Timers::read_entry(std::string_view key, std::string_view value, std::vector<Timer>* timers) {
    PartReader head(key.substr(1));
    const Time first = head.get_sortable();
    timers->push_back({first, head.rest()});
    for (PartReader parts(value); parts.remaining_bytes() > 0;)
        timers->push_back({first + parts.get_signed(), parts.get_sized()});
}

// The first entry gets `first_count` of the sorted timers, and each further one twice as many.
void Timers::write(std::span<const Timer> timers, std::size_t first_count) {
    std::string key;
    std::string value;
    for (std::size_t most = first_count; !timers.empty();
         most = std::min(2 * most, most_timers_per_entry)) {
        const Timer& first = timers.front();
        key = space_;
        put_sortable(first.time, &key);
        Slot* slot = state_.slot(key += first.key);
        value = slot->value();
        std::size_t count = 1;
        for (; count < std::min(most, timers.size()) && value.size() < most_entry_bytes; ++count) {
            put_signed(timers[count].time - first.time, &value);
            put_sized(timers[count].key, &value);
        }
        state_.put(slot, value);
        timers = timers.subspan(count);
    }
}

}  // namespace pabal::streams
