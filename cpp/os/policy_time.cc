#include "os/policy_time.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <thread>

#include "base/assert.h"
#include "io/hold.h"
#include "os/shard.h"

namespace pabal::os {
namespace {

// Three rounds, because work that starts during the first one is only visible in the third.
constexpr int quiet_rounds = 3;
// Clients can keep a cluster busy forever, so the wait is limited. Disk work gets more time.
constexpr auto longest_traffic = std::chrono::milliseconds(20);
constexpr auto longest_disk_work = std::chrono::seconds(5);

}  // namespace

// Running every check on three brokers takes about four seconds for each day, in which clients and
// elections make progress. An advance waits no longer than that for unrest.
Advance::Advance(Duration by)
    : left(by), patience(Duration::nanoseconds(by.to_nanoseconds() / 20'000)) {}

Instant PolicyTime::link_time_of(Instant policy) const {
    if (frozen_.load(std::memory_order_acquire) != 0 || policy == Instant::never()) {
        return Instant::never();
    }
    return policy + Duration::nanoseconds(-offset_.load(std::memory_order_acquire));
}

void PolicyTime::join(Shard* shard) {
    const std::lock_guard lock(shards_mutex_);
    shards_.push_back(shard);
}

void PolicyTime::leave(Shard* shard) {
    const std::lock_guard lock(shards_mutex_);
    std::erase(shards_, shard);
}

void PolicyTime::on_each_shard(const std::function<void(Shard*)>& visit) {
    const std::lock_guard shards_lock(shards_mutex_);
    std::mutex mutex;
    std::condition_variable done;
    std::size_t missing = shards_.size();
    for (Shard* shard : shards_) {
        shard->post([&, shard] {
            const std::lock_guard lock(mutex);
            visit(shard);
            if (--missing == 0) done.notify_one();
        });
    }
    std::unique_lock lock(mutex);
    done.wait(lock, [&] { return missing == 0; });
}

ShardSurvey PolicyTime::survey() {
    ShardSurvey all;
    on_each_shard([&](Shard* shard) {
        const ShardSurvey one = shard->survey();
        all.moved = all.moved || one.moved;
        all.awaits_disk = all.awaits_disk || one.awaits_disk;
        all.earliest_policy_timer = std::min(all.earliest_policy_timer, one.earliest_policy_timer);
        all.earliest_check = std::min(all.earliest_check, one.earliest_check);
    });
    return all;
}

ShardSurvey PolicyTime::drain() {
    const auto start = std::chrono::steady_clock::now();
    for (int quiet = 0;;) {
        ShardSurvey all = survey();
        quiet = all.moved || all.awaits_disk ? 0 : quiet + 1;
        if (quiet == quiet_rounds) return all;
        const auto elapsed = std::chrono::steady_clock::now() - start;
        if (elapsed >= longest_disk_work || (elapsed >= longest_traffic && !all.awaits_disk)) {
            all.moved = true;
            return all;
        }
        if (all.awaits_disk && !all.moved) {
            std::this_thread::sleep_for(std::chrono::microseconds(100));
        }
    }
}

Instant PolicyTime::next_step(Instant standing, Instant end, Advance* advance) {
    const Instant began = Shard::steady_now();
    const ShardSurvey all = drain();
    const Instant next = std::min(all.earliest_policy_timer, end);
    if (!advance->skips_checks || next != all.earliest_check) return next;

    Duration longest = all.moved ? io::longest_unrest : Duration();
    on_each_shard(
        [&](Shard* shard) { longest = std::max(longest, shard->checks().longest_hold()); });
    // A hold that asks for more than any unrest gets it, however short the advance is.
    const bool may_wait = longest > io::longest_unrest || advance->patience > Duration();
    if (longest == Duration()) {
        advance->unrest = Duration();
    } else if (advance->unrest < longest && may_wait) {
        const auto pause = std::clamp<std::int64_t>(advance->unrest.to_milliseconds() / 4, 1, 50);
        std::this_thread::sleep_for(std::chrono::milliseconds(pause));
        const Duration waited = Shard::steady_now() - began;
        advance->unrest = advance->unrest + waited;
        advance->patience = advance->patience - waited;
        return standing;
    }

    on_each_shard([&](Shard* shard) { shard->checks().put_off(end); });
    const Instant needed = std::min(drain().earliest_policy_timer, end);
    on_each_shard([&](Shard* shard) { shard->checks().resume_at(needed); });
    return needed;
}

void PolicyTime::advance(Duration by) {
    Advance whole(by);
    proceed(&whole, Instant::never());
}

void PolicyTime::proceed(Advance* advance, Instant deadline) {
    ASSERT(!Shard::on_any(), "policy time is advanced from outside of the shards");
    const std::lock_guard lock(advancing_);
    if (advance->left <= Duration()) return;
    Instant standing = at(Shard::steady_now());
    const Instant end = standing + advance->left;
    frozen_.store(standing.to_nanoseconds(), std::memory_order_release);
    do {
        standing = std::max(standing, next_step(standing, end, advance));
        frozen_.store(standing.to_nanoseconds(), std::memory_order_release);
    } while (standing < end && Shard::steady_now() < deadline);
    advance->left = end - standing;
    drain();
    offset_.store((standing - Shard::steady_now()).to_nanoseconds(), std::memory_order_release);
    frozen_.store(0, std::memory_order_release);
    drain();  // Wakes the shards, so that they use the new offset for their alarms.
}

}  // namespace pabal::os
