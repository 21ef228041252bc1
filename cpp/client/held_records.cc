#include "client/held_records.h"

#include <algorithm>

#include "base/assert.h"
#include "client/brokers.h"

namespace pabal::client {
namespace {

// A lock is renewed this often within its duration, so that a renewal may be late or fail.
constexpr std::int64_t renewals_per_lock = 3;
// The pause before an acknowledgement is repeated that the broker could not store.
constexpr Duration storing_backoff = Duration::milliseconds(100);
// How long an acceptance waits for a fetch that can carry it, which saves a request for each job.
constexpr Duration acceptance_linger = Duration::milliseconds(1);

void append_run(std::vector<HeldRecords::Run>* runs, const HeldRecords::Run& run) {
    if (!runs->empty() && runs->back().type == run.type && runs->back().terms == run.terms &&
        runs->back().last + 1 == run.first) {
        runs->back().last = run.last;
    } else {
        runs->push_back(run);
    }
}

}  // namespace

Instant HeldRecords::renewal_after(Instant locked_at) const {
    return locked_at + Duration::microseconds(lock_duration_.to_microseconds() / renewals_per_lock);
}

void HeldRecords::add(const Receipt& receipt, Instant now) {
    insert({receipt, receipt.offset, now, now, renewal_after(now)});
}

void HeldRecords::add(const TopicPartition& partition, const Run& run, Instant now) {
    insert({{.partition = partition, .offset = run.first}, run.last, now, now, now, run.type});
}

void HeldRecords::insert(Held held) {
    const Key key{held.receipt.partition, held.receipt.offset};
    const auto [place, is_new] = held_.try_emplace(key);
    if (!is_new) lose(place->second, "its lock has expired");
    place->second = std::move(held);
}

void HeldRecords::decide(const Decision& decision, Instant now, std::uint64_t wish) {
    const auto found = held_.find({decision.receipt.partition, decision.receipt.offset});
    if (found == held_.end() || found->second.receipt.serial != decision.receipt.serial) {
        records_.refused(decision, "its lock has expired, or has ended with a connection");
        return;
    }
    found->second.decision = decision.type;
    found->second.terms = decision.terms;
    found->second.due = decision.type == Acknowledgement::accept ? now + acceptance_linger : now;
    found->second.wish = std::min(found->second.wish, wish);
}

void HeldRecords::renew_all(Instant now, std::uint64_t wish) {
    for (auto& [key, held] : held_) {
        if (held.due == Instant::never() && !held.sent) continue;  // Its renewals have ended.
        if (!held.sent) held.due = std::min(held.due, now);
        held.wish = std::min(held.wish, wish);
    }
}

void HeldRecords::give_back_untaken() {
    for (auto& [key, held] : held_) give_back_if_untaken(&held);
}

void HeldRecords::give_back_if_untaken(Held* held) {
    if (held->decision || !records_.withdraw(held->receipt.serial)) return;
    held->receipt.topic.reset();
    held->decision = Acknowledgement::release;
    held->terms.is_unstarted = true;
    held->due = Instant();
}

void HeldRecords::forget(const TopicPartition& partition, Offset offset) {
    const auto found = held_.find({partition, offset});
    if (found == held_.end() || found->second.decision) return;
    records_.withdraw(found->second.receipt.serial);
    held_.erase(found);
}

Instant HeldRecords::next_due() const {
    Instant next = Instant::never();
    for (const auto& [key, held] : held_) next = std::min(next, held.due);
    return next;
}

bool HeldRecords::has_decisions() const {
    return std::ranges::any_of(held_,
                               [](const auto& one) { return one.second.decision.has_value(); });
}

std::uint64_t HeldRecords::first_wish() const {
    std::uint64_t first = no_wish;
    for (const auto& [key, held] : held_) first = std::min(first, held.wish);
    return first;
}

HeldRecords::Runs HeldRecords::take_due(Instant now) {
    const Instant soon = now + acceptance_linger;
    Runs runs;
    std::optional<TopicPartition> closed;  // Its only run has to go alone.
    for (auto& [key, held] : held_) {
        if (held.due > soon || key.first == closed) continue;
        if (held.goes_alone && runs.contains(key.first)) continue;
        // A record that no poller has taken for a part of its lock is better off with another
        // member.
        if (renewal_after(held.acquired_at) <= soon) give_back_if_untaken(&held);
        held.due = Instant::never();
        if (!held.decision && held.acquired_at + longest_hold_ <= now) {
            held.wish = no_wish;
            continue;
        }
        held.sent = held.decision.value_or(Acknowledgement::renew);
        append_run(&runs[key.first], {key.second, held.last, *held.sent, held.terms});
        if (held.goes_alone) closed = key.first;
    }
    return runs;
}

void HeldRecords::answered(const TopicPartition& partition, const Status& status, Instant now) {
    const auto begin = held_.lower_bound({partition, Offset(INT64_MIN)});
    const auto end = held_.upper_bound({partition, Offset(INT64_MAX)});
    const bool was_alone =
        std::count_if(begin, end, [](const auto& one) { return one.second.sent.has_value(); }) == 1;
    for (auto at = begin; at != end;) {
        const bool has_ended = at->second.sent && take_answer(&at->second, status, was_alone, now);
        at = has_ended ? held_.erase(at) : std::next(at);
    }
}

bool HeldRecords::take_answer(Held* held, const Status& status, bool was_alone, Instant now) {
    const bool is_renewal = std::exchange(held->sent, std::nullopt) == Acknowledgement::renew;
    ASSERT(is_renewal || held->decision, "only a renewal is sent for an undecided record");
    if (!held->decision) held->wish = no_wish;
    if (status.ok()) {
        if (!is_renewal) return true;
        held->locked_at = now;
        held->goes_alone = false;
        held->due = std::min(held->due, renewal_after(now));
        return false;
    }
    const ErrorCode code = status.error().code;
    const bool may_pass = code == ErrorCode::request_timed_out ||
                          (may_succeed_later(code) && !leader_may_have_moved(code));
    if (may_pass && now < held->locked_at + lock_duration_) {
        held->due = now + storing_backoff;
        return false;
    }
    held->goes_alone = true;
    if (code == ErrorCode::invalid_record_state && !was_alone) {
        held->due = now;
        return false;
    }
    // A group may forbid renewals, and then a decision still counts until the lock expires.
    if (is_renewal && !records_.withdraw(held->receipt.serial)) return false;
    lose(*held, status.error().message);
    return true;
}

void HeldRecords::lose_all(const std::string& reason) {
    for (const auto& [key, held] : held_) lose(held, reason);
    held_.clear();
}

// The pollers hear of an undecided record when they decide on it.
void HeldRecords::lose(const Held& held, const std::string& reason) {
    if (!held.receipt.topic) return;
    if (held.decision) {
        records_.refused({held.receipt, *held.decision}, reason, held.sent == held.decision);
    } else {
        records_.withdraw(held.receipt.serial);
    }
}

}  // namespace pabal::client
