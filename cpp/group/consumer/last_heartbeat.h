// The last heartbeat of a consumer or share group on a connection. When the connection closes, it
// tells the coordinator which member may be dead. A value.
#pragma once

#include <cstdint>
#include <string>

#include "base/time.h"

namespace pabal::group {

// How long a client may stay away after it gave up on a slow broker. librdkafka waits up to ten
// seconds between two attempts to connect.
inline constexpr Duration longest_reconnect_backoff = Duration::seconds(15);

struct LastHeartbeat {
    std::string group_id;
    std::string member_id;
    Instant received;  // Link time. Tells this heartbeat from later ones on other connections.
    Duration response_time;

    // Returns how long the member has for its next heartbeat, on another connection.
    Duration time_to_reconnect(std::int32_t interval_ms, Duration timeout) const {
        const Duration time = Duration::milliseconds(interval_ms) + timeout;
        // librdkafka closes the connection if a response takes the whole interval.
        const bool was_slow = response_time > Duration::milliseconds(interval_ms / 10 * 9);
        return was_slow ? time + longest_reconnect_backoff : time;
    }
};

}  // namespace pabal::group
