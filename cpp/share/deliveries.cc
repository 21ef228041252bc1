#include "share/deliveries.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <tuple>

#include "base/mistake.h"
#include "base/probe.h"

namespace pabal::share {
namespace {

std::string text_of(Offset offset) {
    return std::to_string(offset.value());
}

std::int32_t saturated(std::int64_t count) {
    return static_cast<std::int32_t>(std::min<std::int64_t>(count, INT32_MAX));
}

// Appends `next`, or extends the last entry by it.
void append(std::vector<Acquired>* all, Acquired next) {
    Acquired* last = all->empty() ? nullptr : &all->back();
    if (last && last->offsets.last + 1 == next.offsets.first &&
        last->delivery_count == next.delivery_count && last->was_abandoned == next.was_abandoned) {
        last->offsets.last = next.offsets.last;
    } else {
        all->push_back(next);
    }
}

// Returns when a stored delay ends. No delay is longer than a request or setting can ask for.
Instant end_of_delay(WallTime retry_at, Now now) {
    if (retry_at <= now.wall) return Instant::never();
    const std::int64_t left = retry_at.milliseconds - now.wall.milliseconds;
    return now.instant + Duration::milliseconds(saturated(left));
}

}  // namespace

Status check_acknowledgements(std::span<const Acknowledgement> acknowledgements, bool may_renew) {
    const auto invalid = [](std::string why) {
        return Error{ErrorCode::invalid_request, std::move(why)};
    };
    const auto highest = static_cast<std::int8_t>(may_renew ? Verdict::renew : Verdict::reject);
    Offset previous(-1);
    for (const auto& [first, last, verdicts, delay, is_unstarted] : acknowledgements) {
        if (first <= previous || last < first)
            return invalid("The acknowledged offsets must ascend.");
        if (verdicts.size() != 1 && std::ssize(verdicts) - 1 != last - first)
            return invalid("An acknowledgement needs one type, or one for each offset.");
        for (const std::int8_t verdict : verdicts) {
            if (verdict < 0 || verdict > highest)
                return invalid("Invalid acknowledge type " + std::to_string(verdict) + ".");
        }
        previous = last;
    }
    return Status();
}

Deliveries::Deliveries(const StoredState& stored, const Rules* rules, Tally* tally, Now now)
    : rules_(rules), tally_(tally), end_(stored.start) {
    for (const StateBatch& batch : merge(stored.batches, {}, stored.start)) {
        extend_to(batch.first);
        end_ = batch.last + 1;
        if (is_finished(batch.state) && !SABOTAGED("accept-is-forgotten-at-load")) continue;
        Run run{.offsets = {batch.first, batch.last}, .delivery_count = batch.delivery_count};
        run.cohort_size = saturated(run.offsets.size());
        if (batch.state == DeliveryState::archiving) {
            run.state = batch.state;
            run.was_rejected = batch.delivery_count < rules_->delivery_limit;
        } else {
            run.was_abandoned = batch.delivery_count > 0 && batch.retry_at == WallTime();
            run.due = end_of_delay(batch.retry_at, now);
        }
        insert(run);
    }
}

// --- runs

std::set<Offset>* Deliveries::index_for(const Run& run) {
    if (run.state == DeliveryState::acquired) return &held_;
    if (run.state == DeliveryState::archiving) return run.is_unstored ? nullptr : &letters_;
    return run.due == Instant::never() ? &free_ : nullptr;
}

void Deliveries::insert(Run run) {
    const auto continues = [](const Run& lower, const Run& upper) {
        const auto details = [](const Run& each) {
            return std::tie(each.state, each.delivery_count, each.was_abandoned, each.was_rejected,
                            each.is_unstored, each.cohort_size, each.holder, each.due);
        };
        return lower.offsets.last + 1 == upper.offsets.first && details(lower) == details(upper);
    };
    const auto next = runs_.upper_bound(run.offsets.last);
    CHECK_STATE(run.offsets.first <= run.offsets.last, "a run is not empty");
    CHECK_STATE((next == runs_.begin() || std::prev(next)->first < run.offsets.first) &&
                    (next == runs_.end() || run.offsets.last < next->second.offsets.first),
                "one-holder-per-record");
    if (next != runs_.begin() && continues(std::prev(next)->second, run))
        run.offsets.first = remove(std::prev(next)).offsets.first;
    if (next != runs_.end() && continues(run, next->second))
        run.offsets.last = remove(next).offsets.last;

    runs_.emplace(run.offsets.last, run);
    if (std::set<Offset>* index = index_for(run)) index->insert(run.offsets.last);
    if (run.due != Instant::never()) timers_.emplace(run.due, run.offsets.last);
    if (run.state == DeliveryState::acquired) held_count_ += run.offsets.size();
    unfinished_count_ += run.offsets.size();
}

Deliveries::Run Deliveries::remove(Runs::const_iterator place) {
    CHECK_STATE(place != runs_.end(), "the indexes name only runs that exist");
    const Run run = place->second;
    runs_.erase(place);
    if (std::set<Offset>* index = index_for(run)) index->erase(run.offsets.last);
    timers_.erase({run.due, run.offsets.last});
    if (run.state == DeliveryState::acquired) held_count_ -= run.offsets.size();
    unfinished_count_ -= run.offsets.size();
    CHECK_STATE(!runs_.empty() || (unfinished_count_ == 0 && held_count_ == 0 && timers_.empty()),
                "the counts and timers are those of the runs");
    return run;
}

std::vector<Deliveries::Run> Deliveries::extract(Span offsets) {
    std::vector<Run> taken;
    if (offsets.last < offsets.first) return taken;
    auto place = runs_.lower_bound(offsets.first);
    while (place != runs_.end() && place->second.offsets.first <= offsets.last)
        taken.push_back(remove(place++));
    if (taken.empty()) return taken;
    if (Run lower = taken.front(); lower.offsets.first < offsets.first) {
        lower.offsets.last = offsets.first - 1;
        taken.front().offsets.first = offsets.first;
        insert(lower);
    }
    if (Run upper = taken.back(); upper.offsets.last > offsets.last) {
        upper.offsets.first = offsets.last + 1;
        taken.back().offsets.last = offsets.last;
        insert(upper);
    }
    return taken;
}

void Deliveries::extend_to(Offset offset, std::int32_t cohort_size) {
    if (offset <= end_) return;
    insert({.offsets = {end_, offset - 1}, .cohort_size = cohort_size});
    end_ = offset;
}

void Deliveries::change(Run run, DeliveryState state, WallTime retry_at) {
    changes_.add({run.offsets.first, run.offsets.last, state, run.delivery_count, retry_at});
    // Invariant: every-record-is-finished.
    if (is_finished(state)) return;
    run.state = state;
    run.holder = 0;
    insert(run);
}

// --- acquiring

// From half of the limit on, each try halves the batch, and the last try takes one record. So one
// record that kills its consumer does not take the others with it. The numbers are Kafka's.
std::optional<std::int64_t> Deliveries::throttle(const Claim& claim, const Run& run) const {
    if (claim.is_extended && !run.was_abandoned) return std::nullopt;
    const int limit = rules_->delivery_limit;
    const int halvings = run.delivery_count + 1 - std::max(2, (limit + 1) / 2);
    if (halvings <= 0) return std::nullopt;
    if (run.delivery_count >= limit - 1) return 1;
    return std::max(run.cohort_size >> std::min(halvings, 31), 1);
}

const Deliveries::Run* Deliveries::next_free(const Claim& claim) const {
    if (const auto held = held_.lower_bound(claim.from); held != held_.end()) {
        const Run& run = must_find(runs_, *held);
        if (run.holder != claim.holder && SABOTAGED("held-records-are-offered")) return &run;
    }
    // Invariant: one-holder-per-record.
    const auto found = free_.lower_bound(claim.from);
    return found == free_.end() ? nullptr : &must_find(runs_, *found);
}

std::optional<Span> Deliveries::wanted(const Claim& claim, Offset readable_end) const {
    if (claim.room <= 0 || claim.is_closed) return std::nullopt;
    const auto limited = [&](Offset first, Offset beyond, std::int64_t most) {
        const std::int64_t size =
            std::min({std::min(beyond, readable_end) - first, most, claim.room});
        return size > 0 ? std::optional(Span{first, first + (size - 1)}) : std::nullopt;
    };
    if (const Run* run = next_free(claim)) {
        const std::optional<std::int64_t> most = throttle(claim, *run);
        if (most && !claim.acquired.empty()) return std::nullopt;
        return limited(std::max(run->offsets.first, claim.from), run->offsets.last + 1,
                       most.value_or(claim.room));
    }
    if (!claim.is_extended) return limited(end_, readable_end, rules_->window - (end_ - start()));
    return limited(
        end_, readable_end,
        std::min(rules_->window - held_count_, rules_->max_unfinished_count - unfinished_count_));
}

void Deliveries::acquire(Claim* claim, Span wanted, std::span<const LogBatch> batches,
                         Offset read_end, Instant now) {
    const bool is_new = wanted.first >= end();
    const bool is_throttled = !is_new && throttle(*claim, runs_.lower_bound(wanted.first)->second);
    Offset last = read_end - 1;
    if (!is_new) last = std::min(last, runs_.lower_bound(wanted.first)->first);
    // A stretch without records to deliver is passed as a whole.
    const auto first_batch = std::ranges::find(batches, false, &LogBatch::is_skipped);
    const Offset first_record =
        first_batch == batches.end() ? read_end : first_batch->offsets.first;
    Offset limit = wanted.last;
    if (!claim->is_exact && !is_throttled) {
        const bool goes_whole = !batches.empty() && batches.back().has_holes;
        limit = goes_whole ? last : std::max(limit, start() + (rules_->window - 1));
    }
    last = std::min(last, std::max(limit, first_record - 1));
    extend_to(last + 1, saturated(last - wanted.first + 1));

    const auto archive = [this](Span offsets) {
        for (const Run& run : extract(offsets)) change(run, DeliveryState::archived);
    };
    Offset next = wanted.first;
    for (std::size_t i = 0; i < batches.size(); ++i) {
        if (batches[i].is_skipped) continue;
        Span taken = {std::max(batches[i].offsets.first, next), batches[i].offsets.last};
        while (i + 1 < batches.size() && !batches[i + 1].is_skipped &&
               batches[i + 1].offsets.first == taken.last + 1)
            taken.last = batches[++i].offsets.last;
        taken.last = std::min(taken.last, last);
        if (taken.last < taken.first) break;
        archive({next, taken.first - 1});
        hand_out(claim, taken, now);
        next = taken.last + 1;
    }
    archive({next, last});
    claim->from = last + 1;
    claim->is_closed = is_throttled && !claim->acquired.empty();
}

void Deliveries::hand_out(Claim* claim, Span offsets, Instant now) {
    for (Run& run : extract(offsets)) {
        const auto size = static_cast<std::uint64_t>(run.offsets.size());
        tally_->delivered += size;
        if (run.delivery_count > 0) tally_->redelivered += size;
        run.state = DeliveryState::acquired;
        ++run.delivery_count;
        run.holder = claim->holder;
        run.due = now + rules_->lock_duration;
        append(&claim->acquired,
               {run.offsets, run.delivery_count, claim->is_extended && run.was_abandoned});
        insert(run);
    }
    claim->room -= offsets.size();
}

// --- acknowledging

Status Deliveries::check_held(Holder holder, const Acknowledgement& acknowledgement) const {
    const Offset last = acknowledgement.last;
    if (last < start()) return Status();
    if (last >= end_) {
        return Error{runs_.empty() ? ErrorCode::invalid_record_state : ErrorCode::invalid_request,
                     "Offset " + text_of(last) + " has not been acquired."};
    }
    if (!rules_->may_renew &&
        std::ranges::count(acknowledgement.verdicts, std::int8_t(Verdict::renew)) > 0) {
        return Error{ErrorCode::invalid_record_state,
                     "The group has share.renew.acknowledge.enable=false."};
    }
    Offset next = std::max(acknowledgement.first, start());
    for (auto place = runs_.lower_bound(next); next <= last; next = (place++)->first + 1) {
        if (place != runs_.end() && place->second.offsets.first <= next &&
            place->second.holder == holder)
            continue;
        return Error{
            ErrorCode::invalid_record_state,
            "This member does not hold offset " + text_of(next) + "; its lock may have expired."};
    }
    return Status();
}

Status Deliveries::acknowledge(Holder holder, std::span<const Acknowledgement> acknowledgements,
                               Now now) {
    for (const Acknowledgement& each : acknowledgements) PABAL_TRY(check_held(holder, each));
    for (const Acknowledgement& each : acknowledgements) {
        const auto verdicts = each.verdicts;
        for (auto from = verdicts.begin(); from != verdicts.end();) {
            const auto differs = [&](std::int8_t verdict) { return verdict != *from; };
            const auto beyond = std::find_if(from, verdicts.end(), differs);
            const Offset first = each.first + (from - verdicts.begin());
            const Offset last = beyond == verdicts.end() ? each.last : first + (beyond - from - 1);
            for (const Run& run : extract({first, last})) decide(run, Verdict{*from}, each, now);
            from = beyond;
        }
    }
    return Status();
}

void Deliveries::decide(Run run, Verdict verdict, const Acknowledgement& acknowledgement, Now now) {
    const auto size = static_cast<std::uint64_t>(run.offsets.size());
    switch (verdict) {
        case Verdict::gap: change(run, DeliveryState::archived); break;
        case Verdict::accept:
            tally_->accepted += size;
            change(run, DeliveryState::acknowledged);
            break;
        case Verdict::release:
            tally_->released += size;
            release(run, acknowledgement, now);
            break;
        case Verdict::reject:
            tally_->rejected += size;
            run.was_rejected = true;
            give_up(run);
            break;
        case Verdict::renew:
            run.due = now.instant + rules_->lock_duration;
            insert(run);
            break;
    }
}

void Deliveries::release(Run run, const Acknowledgement& acknowledgement, Now now) {
    if (acknowledgement.is_unstarted) {
        // This undoes the acquisition, which was not stored.
        --run.delivery_count;
        run.state = DeliveryState::available;
        run.holder = 0;
        run.due = Instant::never();
        return insert(run);
    }
    run.was_abandoned = false;
    const Duration delay = acknowledgement.delay.value_or(rules_->delay_after(run.delivery_count));
    if (delay <= Duration()) return take_back(run, Instant::never(), WallTime());
    take_back(run, now.instant + delay, WallTime{now.wall.milliseconds + delay.to_milliseconds()});
}

void Deliveries::abandon(Run run) {
    run.was_abandoned = true;
    take_back(run, Instant::never(), WallTime());
}

void Deliveries::take_back(Run run, Instant available_at, WallTime retry_at) {
    if (run.delivery_count >= rules_->delivery_limit) {
        tally_->exhausted += static_cast<std::uint64_t>(run.offsets.size());
        return give_up(run);
    }
    run.due = available_at;
    change(run, DeliveryState::available, retry_at);
}

void Deliveries::give_up(Run run) {
    const bool has_letter = !rules_->dead_letter_topic.empty() &&
                            (run.was_rejected || !SABOTAGED("last-try-leaves-no-dead-letter"));
    run.due = Instant::never();
    run.is_unstored = true;
    change(run, has_letter ? DeliveryState::archiving : DeliveryState::archived);
}

void Deliveries::release_all(Holder holder) {
    std::vector<Offset> own;
    for (const Offset last : held_) {
        if (must_find(runs_, last).holder == holder) own.push_back(last);
    }
    for (const Offset last : own) abandon(remove(runs_.find(last)));
}

std::int64_t Deliveries::log_starts_at(Offset log_start) {
    if (log_start <= std::max(start(), log_start_)) return 0;
    log_start_ = log_start;
    extend_to(log_start);
    std::int64_t lost_count = 0;
    for (const Run& run : extract({start(), log_start - 1})) {
        if (run.state == DeliveryState::archiving) {
            insert(run);
        } else {
            lost_count += run.offsets.size();
            change(run, DeliveryState::archived);
        }
    }
    return lost_count;
}

// --- time

Instant Deliveries::deadline() const {
    return timers_.empty() ? Instant::never() : timers_.begin()->first;
}

void Deliveries::elapsed(Instant now) {
    while (deadline() <= now) {
        Run run = remove(runs_.find(timers_.begin()->second));
        if (run.state == DeliveryState::acquired) {
            tally_->expired += static_cast<std::uint64_t>(run.offsets.size());
            abandon(run);
        } else {
            run.due = Instant::never();
            insert(run);
        }
    }
}

// --- for the share coordinator and the dead letters

std::int32_t Deliveries::finished_count() const {
    return saturated(end_ - start() - unfinished_count_);
}

StoredState Deliveries::take_changes() {
    changes_.drop_below(start());
    StoredState changes{.start = start(),
                        .finished_count = finished_count(),
                        .batches = std::exchange(changes_, {}).list()};
    for (const StateBatch& batch : changes.batches) {
        if (batch.state != DeliveryState::archiving) continue;
        for (Run& run : extract({batch.first, batch.last})) {
            run.is_unstored = false;
            insert(run);
        }
    }
    return changes;
}

StoredState Deliveries::describe() const {
    StoredState state{.start = start(), .finished_count = finished_count()};
    Offset next = start();
    const auto finished_until = [&](Offset end) {
        if (next < end) state.batches.push_back({next, end - 1, DeliveryState::acknowledged});
    };
    for (const auto& [last, run] : runs_) {
        finished_until(run.offsets.first);
        state.batches.push_back({run.offsets.first, last, run.state, run.delivery_count});
        next = last + 1;
    }
    finished_until(end_);
    return state;
}

std::optional<DeadLetters> Deliveries::dead_letters() const {
    if (letters_.empty()) return std::nullopt;
    const Run& run = must_find(runs_, *letters_.begin());
    return DeadLetters{run.offsets, run.delivery_count, run.was_rejected};
}

void Deliveries::dead_letters_written(Span offsets) {
    for (const Run& run : extract(offsets)) change(run, DeliveryState::archived);
}

}  // namespace pabal::share
