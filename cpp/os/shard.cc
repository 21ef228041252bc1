#include "os/shard.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <system_error>
#include <thread>

#include "base/assert.h"
#include "io/block_cache.h"
#include "os/threads.h"

namespace pabal::os {
namespace {

thread_local Shard* current_shard = nullptr;

// The most rounds of posted tasks between two checks of the sockets, and the most time for them.
constexpr int posted_rounds = 16;
constexpr Duration posted_time = Duration::microseconds(200);
// The most time for events in a row. Their messages and responses leave together afterwards.
constexpr Duration events_time = Duration::microseconds(400);
// The most time for bulk work in a row.
constexpr Duration bulk_time = Duration::milliseconds(2);

[[noreturn]] void throw_refusal(int error, const std::string& what) {
    throw std::system_error(error, std::generic_category(), what);
}

}  // namespace

Shard::Shard(std::string name, std::shared_ptr<PolicyTime> policy_time)
    : name_(name.substr(0, 15)), policy_time_(std::move(policy_time)) {
    if (const IoStatus opened = poller_.open(); !opened.ok())
        throw_refusal(opened.error().errno_value, opened.error().message + " of " + name_);
    auto thread = start_thread(name_, [this] { main(); });
    if (!thread.ok()) throw_refusal(thread.error().errno_value, "cannot start the thread " + name_);
    thread_ = *thread;
    policy_time_->join(this);
}

Shard::~Shard() {
    ASSERT(!is_current(), "a shard is not destroyed on itself");
    policy_time_->leave(this);
    stopping_.store(true, std::memory_order_release);
    poller_.wake();
    pthread_join(thread_, nullptr);
    // A task may have run before its sender has returned from `post`.
    while (waking_count_ > 0) std::this_thread::yield();
    ASSERT(outstanding_.load(std::memory_order_acquire) == 0,
           "a shard outlives the work that will report back to it");
}

Instant Shard::steady_now() {
    return Instant::from_nanoseconds(std::chrono::duration_cast<std::chrono::nanoseconds>(
                                         std::chrono::steady_clock::now().time_since_epoch())
                                         .count());
}

Instant Shard::policy_now() const {
    return policy_time_at(steady_now());
}

Instant Shard::policy_time_at(Instant link) const {
    const Instant policy = policy_time_->at(link);
    if (!is_current()) return policy;
    if (policy > last_policy_now_) last_policy_now_ = policy;
    return last_policy_now_;
}

WallTime Shard::wall_now() const {
    const auto wall = std::chrono::duration_cast<std::chrono::nanoseconds>(
                          std::chrono::system_clock::now().time_since_epoch())
                          .count();
    const bool was_advanced = policy_time_->at(Instant()) != Instant();
    if (!was_advanced) return WallTime{wall / 1'000'000};  // Saves reading a second clock.
    const Instant link = steady_now();
    const Duration moved = policy_time_at(link) - link;
    return WallTime{(wall + moved.to_nanoseconds()) / 1'000'000};
}

Duration Shard::busy_time() const {
    timespec used = {};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return Duration::seconds(used.tv_sec) + Duration::nanoseconds(used.tv_nsec);
}

io::TimerId Shard::at(Instant when, std::function<void()> action) {
    ASSERT(is_current(), "timers are set on their shard");
    return timers_.add(when, std::move(action));
}

io::TimerId Shard::at_policy(Instant when, std::function<void()> action) {
    ASSERT(is_current(), "timers are set on their shard");
    return policy_timers_.add(when, std::move(action));
}

io::TimerId Shard::at_check(Instant when, io::PeriodicCheck check, std::function<void()> action) {
    ASSERT(is_current(), "timers are set on their shard");
    return checks_.add(when, std::move(check), std::move(action));
}

io::TimerId Shard::hold_while(std::function<bool()> condition, Duration longest) {
    ASSERT(is_current(), "holds are set on their shard");
    return checks_.add_hold(std::move(condition), longest);
}

void Shard::cancel(io::TimerId timer) {
    ASSERT(is_current(), "timers are cancelled on their shard");
    if (TimerQueue::tag_of(timer) == 0) {
        timers_.cancel(timer);
    } else if (policy_timers_.cancel(timer)) {
        checks_.forget(timer);
    }
}

void Shard::post(std::function<void()> action) {
    if (is_current()) {
        posted_.push_back(std::move(action));
        return;
    }
    {
        const std::lock_guard lock(remote_mutex_);
        remote_.push_back(std::move(action));
        remote_waiting_ = true;
        if (!sleeping_.exchange(false)) return;
        ++waking_count_;
    }
    poller_.wake();
    --waking_count_;
}

void Shard::run(std::function<void()> action) {
    if (is_current()) {
        action();
        return;
    }
    std::mutex mutex;
    std::condition_variable done;
    bool ended = false;
    post([&] {
        action();
        const std::lock_guard lock(mutex);
        ended = true;
        done.notify_one();
    });
    std::unique_lock lock(mutex);
    done.wait(lock, [&] { return ended; });
}

bool Shard::is_current() const {
    return current_shard == this;
}

bool Shard::on_any() {
    return current_shard != nullptr;
}

Poller& Shard::poller() {
    ASSERT(is_current() || stopping_, "sockets are used on their shard");
    return poller_;
}

SendBuffer& Shard::send_buffer() {
    ASSERT(is_current(), "the send buffer is the shard's own");
    return send_buffer_;
}

Shard::Survey Shard::survey() {
    Survey result;
    // The survey itself counts as one task.
    result.moved = handled_ - surveyed_ > 1 || has_work() || poller_.has_events();
    result.awaits_disk = outstanding_.load(std::memory_order_acquire) != 0;
    result.earliest_policy_timer = policy_timers_.earliest();
    // Several surveys can arrive within one turn of the loop, before it fires the due timers.
    result.moved |= result.earliest_policy_timer <= policy_now();
    result.earliest_check = checks_.earliest();
    surveyed_ = handled_;
    return result;
}

void Shard::main() {
    current_shard = this;
    io::BlockCache blocks;
    Instant requests_began = steady_now();
    while (!stopping_.load(std::memory_order_acquire)) {
        const Instant link = steady_now();
        if (timers_.earliest() <= link) handled_ += timers_.fire_due(link);
        if (!policy_timers_.empty()) {
            const Instant policy = policy_time_at(link);
            if (policy_timers_.earliest() <= policy) handled_ += policy_timers_.fire_due(policy);
        }
        run_posted();
        run_bulk(requests_began);
        send_buffer_.forget();
        if (!poller_.has_events()) collect_events();
        requests_began = steady_now();
        // A task, such as a change of faults, must precede the data that its sender caused later.
        if (remote_waiting_) run_posted();
        run_ready(steady_now() + events_time);
    }
    current_shard = nullptr;
}

void Shard::collect_events() {
    const Instant now = steady_now();
    const Instant next_timer =
        std::min(timers_.earliest(), policy_time_->link_time_of(policy_timers_.earliest()));
    // Either this thread sees the remote task, or the sender sees that it sleeps.
    sleeping_ = !has_work();
    poller_.collect(now, has_work() || remote_waiting_ ? now : next_timer);
    sleeping_ = false;
}

void Shard::run_ready(Instant until) {
    while (poller_.has_events()) {
        poller_.deliver_event();
        ++handled_;
        if (poller_.has_events() && steady_now() >= until) break;
    }
}

void Shard::take_remote() {
    if (!remote_waiting_.load(std::memory_order_acquire)) return;
    const std::lock_guard lock(remote_mutex_);
    if (posted_.empty()) {
        posted_.swap(remote_);
    } else {
        for (auto& action : remote_) posted_.push_back(std::move(action));
        remote_.clear();
    }
    remote_waiting_.store(false, std::memory_order_relaxed);
}

void Shard::run_posted() {
    take_remote();
    if (posted_.empty()) return;
    const Instant until = steady_now() + posted_time;
    for (int round = 0; round < posted_rounds; ++round) {
        running_.swap(posted_);
        for (auto& action : running_) {
            action();
            action = nullptr;  // Destroys what it holds before the next one starts.
            ++handled_;
        }
        running_.clear();
        take_remote();
        if (posted_.empty() || steady_now() >= until) return;
    }
}

void Shard::run_bulk(Instant requests_began) {
    if (bulk_.empty()) return;
    const Instant now = steady_now();
    const Instant until = now + std::min(now - requests_began, bulk_time);
    do {
        const std::coroutine_handle<> waiter = bulk_.front();
        bulk_.pop_front();
        waiter.resume();
        ++handled_;
    } while (!bulk_.empty() && steady_now() < until);
}

}  // namespace pabal::os
