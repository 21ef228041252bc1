// The Clock port: time, timers and tasks of one shard. There are two times, because the time of an
// embedded cluster can be moved forward. Link time never jumps; it is for elections, heartbeats
// between brokers, and deadlines of requests and connections. Policy time can be moved forward; it
// is for record timestamps, retention, segment rolls and expiry.
#pragma once

#include <cstdint>
#include <functional>

#include "base/time.h"

namespace pabal::io {

using TimerId = std::uint64_t;  // 0 is never a valid id.

class Clock {
public:
    virtual ~Clock() = default;

    // Link time.
    virtual Instant now() const = 0;
    // Policy time as a steady clock.
    virtual Instant policy_now() const = 0;
    // Policy time in milliseconds since 1970, as written into records.
    virtual WallTime wall_now() const = 0;
    // The processor time that the shard has used. A clock that cannot tell reports a busy shard.
    virtual Duration busy_time() const { return now() - Instant(); }

    // Calls `action` on the shard once link time reaches `when`, never from within this call.
    virtual TimerId at(Instant when, std::function<void()> action) = 0;
    // Does the same for policy time.
    virtual TimerId at_policy(Instant when, std::function<void()> action) = 0;
    // Prevents the timer's action from being called. Ignores ids that are unknown or have fired.
    virtual void cancel(TimerId timer) = 0;

    // Calls `action` on the shard soon, after everything that is already queued. This is the only
    // member that may be called from any thread.
    virtual void post(std::function<void()> action) = 0;
};

}  // namespace pabal::io
