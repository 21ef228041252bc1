#include "os/periodic_checks.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace pabal::os {

Instant PeriodicChecks::Check::run(std::int64_t index) const {
    return next_run + Duration::nanoseconds(index * period.to_nanoseconds());
}

std::int64_t PeriodicChecks::Check::count_runs_until(Instant time) const {
    return time < next_run ? 0 : (time - next_run).to_nanoseconds() / period.to_nanoseconds() + 1;
}

io::TimerId PeriodicChecks::add(Instant when, io::PeriodicCheck check,
                                std::function<void()> action) {
    ASSERT(check.period > Duration(), "a periodic check has a period");
    const auto timer = std::make_shared<io::TimerId>();
    *timer = timers_->add(when, [this, timer, action = std::move(action)] {
        checks_.erase(*timer);
        action();
    });
    checks_.emplace(*timer, Check{std::move(check), when});
    return *timer;
}

io::TimerId PeriodicChecks::add_hold(std::function<bool()> condition, Duration longest) {
    const io::TimerId timer = timers_->add(Instant::never(), nullptr);
    holds_.emplace(timer, Hold{std::move(condition), longest});
    return timer;
}

void PeriodicChecks::forget(io::TimerId timer) {
    checks_.erase(timer);
    holds_.erase(timer);
}

Duration PeriodicChecks::longest_hold() const {
    Duration longest;
    for (const auto& [timer, hold] : holds_)
        if (hold.longest > longest && hold.condition()) longest = hold.longest;
    return longest;
}

Instant PeriodicChecks::earliest() const {
    Instant first = Instant::never();
    for (const auto& [timer, check] : checks_) first = std::min(first, check.next_run);
    return first;
}

void PeriodicChecks::put_off(Instant end) {
    for (const auto& [timer, check] : checks_)
        io::detach(put_off(timer, check.count_runs_until(end) - 1));
}

// A binary search among `run_count` runs. It begins with the last, as most checks have no work.
io::Task<void> PeriodicChecks::put_off(io::TimerId timer, std::int64_t run_count) {
    const std::uint64_t resume_count = resume_count_;
    Check* check = &checks_.at(timer);
    const auto has_work = check->has_work;  // The check may be cancelled while it answers.
    for (std::int64_t index = run_count - 1; check->needless_count < run_count;
         index = (check->needless_count + run_count) / 2) {
        // Rounds up, since the run reads a wall clock that has a fraction of a millisecond.
        const std::int64_t ahead = (check->run(index) - clock_->policy_now()).to_milliseconds() + 1;
        const WallTime then{clock_->wall_now().milliseconds + ahead};
        bool is_needed = false;
        if (has_work) {
            is_needed = co_await has_work(then);
        }
        if (resume_count != resume_count_ || !checks_.contains(timer)) break;
        if (is_needed) {
            run_count = index;
        } else {
            check->needless_count = index + 1;
            timers_->move(timer, check->run(index + 1));
        }
    }
}

void PeriodicChecks::resume_at(Instant time) {
    ++resume_count_;
    for (auto& [timer, check] : checks_) {
        const std::int64_t earlier_count = check.count_runs_until(time + Duration::nanoseconds(-1));
        check.next_run = check.run(std::min(std::exchange(check.needless_count, 0), earlier_count));
        timers_->move(timer, check.next_run);
    }
}

}  // namespace pabal::os
