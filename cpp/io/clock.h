// The Clock port: time, timers and tasks of one shard. There are two times, because the time of an
// embedded cluster can be moved forward. Link time never jumps; it is for elections, heartbeats
// between brokers, and deadlines of requests and connections. Policy time can be moved forward; it
// is for record timestamps, retention, segment rolls and expiry.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/time.h"
#include "io/task.h"

namespace pabal::io {

using TimerId = std::uint64_t;  // 0 is never a valid id.

// Work that repeats in policy time and mostly finds nothing to do, such as retention.
struct PeriodicCheck {
    Duration period;
    // Whether a run `then` would change anything, if nothing else happens before. If not, earlier
    // runs are skipped too. Null if only the last run of an advance matters, which is not skipped.
    std::function<Task<bool>(WallTime then)> has_work;
};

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
    // Like `at_policy`, for the next run of a periodic check. While policy time is being advanced,
    // the timer is put off by whole periods for as long as the check has no work.
    virtual TimerId at_check(Instant when, PeriodicCheck, std::function<void()> action) {
        return at_policy(when, std::move(action));
    }
    // Makes an advance wait, for at most that duration, while the condition is true: something is
    // under way in link time that changes what the checks will find. Lasts until it is cancelled;
    // see Hold. A clock that skips nothing returns 0.
    virtual TimerId hold_while(std::function<bool()>, Duration) { return 0; }
    // Prevents the timer's action from being called. Ignores ids that are unknown or have fired.
    virtual void cancel(TimerId timer) = 0;

    // Calls `action` on the shard soon, after everything that is already queued. This is the only
    // member that may be called from any thread.
    virtual void post(std::function<void()> action) = 0;
};

}  // namespace pabal::io
