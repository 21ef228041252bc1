#include "client/events.h"

#include <utility>

#include "base/plural.h"

namespace pabal::client {
namespace {

// Of each level, for a client whose callers are busy elsewhere.
constexpr std::size_t most_pending_events = 100;
constexpr Duration between_equal_warnings = Duration::seconds(60);

}  // namespace

void Events::add(Event event) {
    const std::lock_guard lock(mutex_);
    if (event.is_warning) ++error_count_;
    if (!pending_.empty() && pending_.back().message == event.message) return;
    if (++added_count_[event.is_warning] > most_pending_events) return;
    pending_.push_back(std::move(event));
    has_pending_ = true;
}

std::vector<Events::Event> Events::take(Instant now) {
    if (!has_pending()) return {};
    const std::lock_guard lock(mutex_);
    has_pending_ = false;
    std::erase_if(quiet_until_, [&](const auto& entry) { return entry.second <= now; });
    std::vector<Event> events;
    for (Event& event : std::exchange(pending_, {})) {
        const bool is_repeated =
            event.is_warning &&
            !quiet_until_.try_emplace(event.message, now + between_equal_warnings).second;
        if (!is_repeated) events.push_back(std::move(event));
    }
    for (const auto& [is_warning, count] : std::exchange(added_count_, {})) {
        if (count <= most_pending_events) continue;
        const std::string rest = counted(count - most_pending_events, "more message");
        events.push_back({is_warning, "left out " + rest + " of this client"});
    }
    return events;
}

}  // namespace pabal::client
