// The scheduler of a simulated world, which runs on one thread. Every shard is a lane: the actions
// of one lane run in the order in which they were posted, and a random choice from the seed picks
// the lane that runs next. Time advances only here: a little with each action, and to the next
// timer when no lane has an action to run.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "base/time.h"
#include "sim/trace.h"

namespace pabal::sim {

using LaneId = std::uint32_t;
using EventId = std::uint64_t;  // 0 is never the id of an event.

class Scheduler {
public:
    explicit Scheduler(std::uint64_t seed);

    Instant now() const { return now_; }
    Trace& trace() { return trace_; }
    // Returns a stream of random numbers for the purpose named `salt`.
    Prng random(const std::string& salt) const { return root_.fork(salt); }

    LaneId add_lane(std::string name);
    // Drops the lane and its queued actions. Its id is not used again.
    void remove_lane(LaneId lane);
    // Pauses or resumes a lane. A paused lane runs no actions, while time passes and its queue
    // grows.
    void set_paused(LaneId lane, bool paused);

    // The lane whose action is running.
    LaneId current_lane() const { return current_; }

    // Queues an action. Can be called from any thread, as the Clock port requires.
    void post(LaneId lane, std::function<void()> action);
    // Queues `action` on the lane when time reaches `when`. Events of the same time run in the
    // order of their creation.
    EventId at(Instant when, LaneId lane, std::function<void()> action);
    // Cancels an event: its action is never called, even if its time has already come.
    void cancel(EventId event);

    // Runs all actions that are ready or due, until none is left at the current time.
    void drain();
    // Runs one action. Returns false if there is none and no timer is pending.
    bool step();
    // Runs every action due until `when`, and sets the time to `when`.
    void run_until(Instant when);
    void run_for(Duration duration) { run_until(now_ + duration); }
    // Runs until `done` returns true. Returns false if time reached `limit` or no action was left
    // before.
    bool run_until(const std::function<bool()>& done, Instant limit);

private:
    struct Entry {
        std::function<void()> action;
        EventId event = 0;  // Set if a timer queued it, which may still be cancelled.
    };
    struct Lane {
        std::string name;
        std::uint64_t mark;  // Fingerprint of the name, for the trace.
        std::deque<Entry> queue;
        bool paused = false;
        bool removed = false;
    };
    struct Timer {
        EventId event = 0;  // 0 if the place is free.
        LaneId lane = 0;
        bool released = false;  // Queued on its lane, but not run yet.
        std::function<void()> action;
    };
    using Due = std::pair<Instant, EventId>;

    bool has_ready();
    void enqueue(LaneId lane, Entry entry);
    // Updates `ready_` after a change of the lane.
    void settle(LaneId lane);
    void release_due();
    // Returns the timer of a pending event, or null.
    Timer* find(EventId event);
    // Removes the timer and returns its action.
    std::function<void()> take(Timer& timer);
    // Returns the next timer that is not cancelled, or null.
    const Due* next_due();
    void take_inbox();
    void run_one();

    Prng root_;
    Prng order_;
    Trace trace_;
    Instant now_;
    std::vector<Lane> lanes_;
    LaneId current_ = 0;
    std::vector<LaneId> ready_;  // Lanes that have actions and are not paused, sorted.
    // The timers. The id of an event consists of an ascending number and the index of its timer
    // here.
    std::vector<Timer> timers_;
    std::vector<std::uint32_t> free_places_;
    // A heap with the next event first. Most timers are deadlines that are cancelled. Their entries
    // stay here until their time comes or there are too many of them.
    std::vector<Due> due_;
    std::uint64_t last_number_ = 0;

    // Actions posted since the scheduler's thread last took them over.
    std::mutex inbox_mutex_;
    std::atomic<bool> has_inbox_{false};
    std::vector<std::pair<LaneId, std::function<void()>>> inbox_;
    std::vector<std::pair<LaneId, std::function<void()>>> taken_;
};

}  // namespace pabal::sim
