// The policy timers of a shard that are periodic checks, and its holds (see io/clock.h). While time
// is advanced, it skips the runs of each check that have no work. The other runs keep their times.
// Owned by the Shard; lives on it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "io/clock.h"
#include "io/task.h"
#include "os/timer_queue.h"

namespace pabal::os {

class PeriodicChecks {
public:
    // Both outlive this object. `timers` has the policy timers of `clock`.
    PeriodicChecks(const io::Clock* clock, TimerQueue* timers) : clock_(clock), timers_(timers) {}

    io::TimerId add(Instant when, io::PeriodicCheck check, std::function<void()> action);
    io::TimerId add_hold(std::function<bool()> condition, Duration longest);
    // To be called when a policy timer is cancelled.
    void forget(io::TimerId timer);

    // Returns how long an advance may wait for the holds whose conditions are true; zero if none.
    Duration longest_hold() const;
    Instant earliest() const;

    // Starts tasks that move each timer to the check's first run that has work, but not past its
    // last run up to `end`. That run tidies up, and finds what clients have done meanwhile.
    void put_off(Instant end);
    // Ends those tasks. Something happens at `time` that may give any check work, so the timers
    // return to their first runs from then on.
    void resume_at(Instant time);

private:
    struct Check : io::PeriodicCheck {
        Instant next_run;
        std::int64_t needless_count = 0;  // The runs, from `next_run` on, that were put off.

        Instant run(std::int64_t index) const;
        std::int64_t count_runs_until(Instant time) const;
    };
    struct Hold {
        std::function<bool()> condition;
        Duration longest;
    };

    io::Task<void> put_off(io::TimerId timer, std::int64_t run_count);

    const io::Clock* clock_;
    TimerQueue* timers_;
    std::map<io::TimerId, Check> checks_;
    std::map<io::TimerId, Hold> holds_;
    std::uint64_t resume_count_ = 0;
};

}  // namespace pabal::os
