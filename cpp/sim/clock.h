// The Clock port of one simulated shard. Its link time differs slightly from the world's (offset
// and drift), and its policy time can be advanced in addition. Owned by the Process of the shard.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "io/clock.h"
#include "sim/scheduler.h"

namespace pabal::sim {

// The differences between a machine's clocks and the world's.
struct Skew {
    Duration offset;                     // For link time, because machines boot at different times.
    std::int64_t drift_per_million = 0;  // How much faster link time runs.
    Duration wall_offset;                // For wall time.
    // Added to wall time, and may change. Null for none.
    std::shared_ptr<Duration> wall_error = nullptr;
};

class Clock final : public io::Clock {
public:
    Clock(Scheduler& scheduler, const std::string& name, Skew skew);
    ~Clock() override;
    Clock(const Clock&) = delete;
    Clock& operator=(const Clock&) = delete;

    Instant now() const override;
    Instant policy_now() const override;
    WallTime wall_now() const override;
    io::TimerId at(Instant when, std::function<void()> action) override;
    io::TimerId at_policy(Instant when, std::function<void()> action) override;
    void cancel(io::TimerId timer) override;
    void post(std::function<void()> action) override;

    // Advances policy time relative to link time. Timers that become due are queued, not called.
    void advance_policy(Duration duration);
    std::optional<Instant> next_policy_timer() const;
    // Does the same from one policy timer to the next, and runs the world until it is idle after
    // each.
    void advance_and_drain(Duration duration);

    Scheduler& scheduler() { return scheduler_; }
    LaneId lane() const { return lane_; }

private:
    struct Timer {
        EventId event = 0;
        std::optional<Instant> policy_when;
        std::function<void()> action;
    };
    Instant link_time_at(Instant world) const;
    // Returns the first moment of the world at which link time has reached `link`.
    Instant world_time_of(Instant link) const;
    io::TimerId add(Instant link, std::optional<Instant> policy_when, std::function<void()> action);
    EventId arm(io::TimerId timer, Instant link);

    Scheduler& scheduler_;
    LaneId lane_;
    Skew skew_;
    Duration policy_ahead_;
    std::map<io::TimerId, Timer> timers_;
    io::TimerId last_timer_ = 0;
};

}  // namespace pabal::sim
