// A shard: one thread with an event loop, and the Clock port of everything on it. Owned by the
// code that assembles a node; it must outlive all objects that use its clock. It has no periodic
// tick: an idle shard sleeps until its earliest timer, a readable socket or a posted task.
#pragma once

#include <pthread.h>

#include <atomic>
#include <coroutine>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "io/clock.h"
#include "os/periodic_checks.h"
#include "os/policy_time.h"
#include "os/poller.h"
#include "os/send_buffer.h"
#include "os/timer_queue.h"

namespace pabal::os {

class Shard final : public io::Clock {
public:
    // Starts the thread. `name` is truncated to 15 bytes, the kernel's limit. Throws
    // std::system_error if the system refuses the thread or its event loop.
    Shard(std::string name, std::shared_ptr<PolicyTime> policy_time);
    // Ends the thread and drops queued tasks.
    ~Shard() override;
    Shard(const Shard&) = delete;
    Shard& operator=(const Shard&) = delete;

    Instant now() const override { return steady_now(); }
    Instant policy_now() const override;
    WallTime wall_now() const override;
    Duration busy_time() const override;
    io::TimerId at(Instant when, std::function<void()> action) override;
    io::TimerId at_policy(Instant when, std::function<void()> action) override;
    io::TimerId at_check(Instant when, io::PeriodicCheck check,
                         std::function<void()> action) override;
    io::TimerId hold_while(std::function<bool()> condition, Duration longest) override;
    void cancel(io::TimerId timer) override;
    void post(std::function<void()> action) override;

    // Runs `action` on the shard and waits for it. Runs it directly if called on the shard.
    void run(std::function<void()> action);

    bool is_current() const;
    // Returns whether the calling thread belongs to a shard.
    static bool on_any();
    static Instant steady_now();

    // For the other ports of this shard.
    Poller& poller();
    // Suspends bulk work until the shard has served its requests. After an io::Turn, it would
    // delay each step of a request.
    struct BulkTurn : std::suspend_always {
        explicit BulkTurn(Shard& owner) : shard(&owner) {}
        void await_suspend(std::coroutine_handle<> waiter) const { shard->bulk_.push_back(waiter); }
        Shard* shard;
    };
    SendBuffer& send_buffer();
    // Count work on other threads, which posts its completion here.
    void left() { outstanding_.fetch_add(1, std::memory_order_relaxed); }
    void returned() { outstanding_.fetch_sub(1, std::memory_order_release); }

    // Returns what happened here since the last survey, for PolicyTime. Must be called on the
    // shard.
    using Survey = ShardSurvey;
    Survey survey();
    PeriodicChecks& checks() { return checks_; }

private:
    void main();
    // Runs posted tasks, and for a limited time those that they post.
    void run_posted();
    // Runs a turn of bulk work, and more until it has had as much time as the requests before it.
    void run_bulk(Instant requests_began);
    bool has_work() const { return !posted_.empty() || !bulk_.empty(); }
    // Handles the events of sockets that are ready, for a limited time.
    void run_ready(Instant until);
    // Waits for events unless there is other work.
    void collect_events();
    Instant policy_time_at(Instant link) const;
    void take_remote();

    std::string name_;
    std::shared_ptr<PolicyTime> policy_time_;
    Poller poller_;

    // Used on the shard's thread only.
    TimerQueue timers_{0};
    TimerQueue policy_timers_{1};
    PeriodicChecks checks_{this, &policy_timers_};
    std::vector<std::function<void()>> posted_;
    std::vector<std::function<void()>> running_;
    std::deque<std::coroutine_handle<>> bulk_;
    mutable Instant last_policy_now_;  // Ensures that policy time never goes back.
    std::uint64_t handled_ = 0;
    std::uint64_t surveyed_ = 0;
    SendBuffer send_buffer_;

    // Used by all threads.
    std::mutex remote_mutex_;
    std::vector<std::function<void()>> remote_;
    std::atomic<bool> remote_waiting_{false};
    std::atomic<bool> sleeping_{false};  // A remote task has to wake the event loop.
    std::atomic<int> waking_count_{0};   // Threads that are doing so.
    std::atomic<bool> stopping_{false};
    std::atomic<std::int64_t> outstanding_{0};

    pthread_t thread_{};
};

}  // namespace pabal::os
