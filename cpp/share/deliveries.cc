#include "share/deliveries.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "base/probe.h"

namespace pabal::share {
namespace {

std::string text_of(Offset offset) {
    return std::to_string(offset.value());
}

std::int32_t saturated(std::int64_t count) {
    return static_cast<std::int32_t>(std::min<std::int64_t>(count, INT32_MAX));
}

// Appends `batch`, or extends the last one by it.
void append(std::vector<StateBatch>* batches, StateBatch batch) {
    StateBatch* last = batches->empty() ? nullptr : &batches->back();
    if (last && last->last + 1 == batch.first && last->state == batch.state &&
        last->delivery_count == batch.delivery_count) {
        last->last = batch.last;
    } else {
        batches->push_back(batch);
    }
}

}  // namespace

Status check_acknowledgements(std::span<const Acknowledgement> acknowledgements, bool may_renew) {
    const auto invalid = [](std::string why) {
        return Error{ErrorCode::invalid_request, std::move(why)};
    };
    const auto highest = static_cast<std::int8_t>(may_renew ? Verdict::renew : Verdict::reject);
    Offset previous(-1);
    for (const auto& [first, last, verdicts] : acknowledgements) {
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

Deliveries::Deliveries(const StoredState& stored, const Rules* rules, Tally* tally)
    : rules_(rules), tally_(tally), start_(stored.start) {
    for (const StateBatch& batch : merge(stored.batches, {}, start_)) {
        extend_to(batch.first);
        Run& run = runs_.emplace_back();
        run.offsets = {batch.first, batch.last};
        run.delivery_count = batch.delivery_count;
        run.cohort_size = saturated(run.offsets.size());
        run.was_rejected = batch.delivery_count < rules_->delivery_limit;
        if (is_finished(batch.state) || batch.state == DeliveryState::archiving)
            run.state = batch.state;
        if (SABOTAGED("accept-is-forgotten-at-load")) run.state = DeliveryState::available;
    }
    tidy();
}

// --- runs

std::size_t Deliveries::index_of(Offset offset) const {
    const auto is_before = [offset](const Run& run) { return run.offsets.last < offset; };
    return static_cast<std::size_t>(std::ranges::partition_point(runs_, is_before) - runs_.begin());
}

std::size_t Deliveries::split_at(Offset offset) {
    const std::size_t index = index_of(offset);
    if (index == runs_.size() || runs_[index].offsets.first >= offset) return index;
    Run lower = runs_[index];
    lower.offsets.last = offset - 1;
    runs_[index].offsets.first = offset;
    runs_.insert(runs_.begin() + static_cast<std::ptrdiff_t>(index), lower);
    return index + 1;
}

std::span<Deliveries::Run> Deliveries::cut(Span offsets) {
    if (offsets.last < offsets.first) return {};
    const std::size_t first = split_at(offsets.first);
    const std::size_t beyond = split_at(offsets.last + 1);
    return std::span(runs_).subspan(first, beyond - first);
}

void Deliveries::extend_to(Offset offset, std::int32_t cohort_size) {
    if (offset > end())
        runs_.push_back({.offsets = {end(), offset - 1}, .cohort_size = cohort_size});
}

void Deliveries::tidy() {
    const auto details = [](const Run& run) {
        return std::tie(run.state, run.delivery_count, run.is_changed, run.was_rejected,
                        run.cohort_size, run.holder, run.due);
    };
    std::size_t kept_count = 0;
    for (const Run& run : runs_) {
        // Invariant: every-record-is-finished.
        if (kept_count == 0 && is_finished(run.state)) {
            start_ = run.offsets.last + 1;
        } else if (kept_count > 0 && details(runs_[kept_count - 1]) == details(run)) {
            runs_[kept_count - 1].offsets.last = run.offsets.last;
        } else {
            runs_[kept_count++] = run;
        }
    }
    runs_.resize(kept_count);
}

void Deliveries::change(Run* run, DeliveryState state) {
    run->state = state;
    run->holder = 0;
    run->due = Instant::never();
    run->is_changed = has_changes_ = true;
    if (!is_finished(state)) return;
    // Finished runs join their neighbours whatever their past.
    run->cohort_size = 0;
    run->was_rejected = false;
}

// --- acquiring

// From half of the limit on, each try halves the batch, and the last try takes one record. So one
// record that kills its consumer does not take the others with it. The numbers are Kafka's.
std::optional<std::int64_t> Deliveries::throttle(const Run& run) const {
    const int limit = rules_->delivery_limit;
    const int halvings = run.delivery_count + 1 - std::max(2, (limit + 1) / 2);
    if (halvings <= 0) return std::nullopt;
    if (run.delivery_count >= limit - 1) return 1;
    return std::max(run.cohort_size >> std::min(halvings, 31), 1);
}

std::optional<Span> Deliveries::wanted(const Claim& claim, Offset readable_end) const {
    if (claim.room <= 0 || claim.is_closed) return std::nullopt;
    const auto limited = [&](Offset first, Offset beyond, std::int64_t most) {
        const std::int64_t size = std::min(std::min(beyond, readable_end) - first, most);
        return size > 0 ? std::optional(Span{first, first + (size - 1)}) : std::nullopt;
    };
    for (const Run& run : std::span(runs_).subspan(index_of(claim.from))) {
        // Invariant: one-holder-per-record.
        const bool is_free = run.state == DeliveryState::available && run.due == Instant::never();
        const bool is_stolen = run.state == DeliveryState::acquired && run.holder != claim.holder &&
                               SABOTAGED("held-records-are-offered");
        if (!is_free && !is_stolen) continue;
        const std::optional<std::int64_t> most = throttle(run);
        if (most && !claim.acquired.empty()) return std::nullopt;
        return limited(std::max(run.offsets.first, claim.from), run.offsets.last + 1,
                       std::min(claim.room, most.value_or(claim.room)));
    }
    return limited(end(), readable_end, std::min(claim.room, rules_->window - (end() - start_)));
}

void Deliveries::acquire(Claim* claim, Span wanted, std::span<const LogBatch> batches,
                         Offset read_end, Instant now) {
    const bool is_new = wanted.first >= end();
    const bool is_throttled = !is_new && throttle(runs_[index_of(wanted.first)]);
    Offset last = read_end - 1;
    if (!is_new) last = std::min(last, runs_[index_of(wanted.first)].offsets.last);
    // A stretch without records to deliver is passed as a whole.
    const auto first_batch = std::ranges::find(batches, false, &LogBatch::is_skipped);
    const Offset first_record =
        first_batch == batches.end() ? read_end : first_batch->offsets.first;
    Offset limit = wanted.last;
    if (!claim->is_exact && !is_throttled) {
        const bool goes_whole = !batches.empty() && batches.back().has_holes;
        limit = goes_whole ? last : std::max(limit, start_ + (rules_->window - 1));
    }
    last = std::min(last, std::max(limit, first_record - 1));
    extend_to(last + 1, saturated(last - wanted.first + 1));

    const auto archive = [this](Span offsets) {
        for (Run& run : cut(offsets)) change(&run, DeliveryState::archived);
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
    tidy();
}

void Deliveries::hand_out(Claim* claim, Span offsets, Instant now) {
    for (Run& run : cut(offsets)) {
        const auto size = static_cast<std::uint64_t>(run.offsets.size());
        tally_->delivered += size;
        if (run.delivery_count > 0) tally_->redelivered += size;
        run.state = DeliveryState::acquired;
        ++run.delivery_count;
        run.holder = claim->holder;
        run.due = now + rules_->lock_duration;
        append(&claim->acquired,
               {run.offsets.first, run.offsets.last, run.state, run.delivery_count});
    }
    claim->room -= offsets.size();
}

// --- acknowledging

Status Deliveries::check_held(Holder holder, const Acknowledgement& acknowledgement) const {
    const auto& [first, last, verdicts] = acknowledgement;
    if (last < start_) return Status();
    if (last >= end()) {
        return Error{runs_.empty() ? ErrorCode::invalid_record_state : ErrorCode::invalid_request,
                     "Offset " + text_of(last) + " has not been acquired."};
    }
    if (!rules_->may_renew && std::ranges::count(verdicts, std::int8_t(Verdict::renew)) > 0) {
        return Error{ErrorCode::invalid_record_state,
                     "The group has share.renew.acknowledge.enable=false."};
    }
    for (const Run& run : std::span(runs_).subspan(index_of(first))) {
        if (run.offsets.first > last) break;
        if (run.holder == holder) continue;
        return Error{ErrorCode::invalid_record_state,
                     "This member does not hold offset " +
                         text_of(std::max(first, run.offsets.first)) +
                         "; its lock may have expired."};
    }
    return Status();
}

Status Deliveries::acknowledge(Holder holder, std::span<const Acknowledgement> acknowledgements,
                               Instant now) {
    for (const Acknowledgement& each : acknowledgements) PABAL_TRY(check_held(holder, each));
    for (const auto& [first, last, verdicts] : acknowledgements) {
        if (verdicts.size() == 1) {
            decide({first, last}, Verdict{verdicts.front()}, now);
            continue;
        }
        for (auto from = verdicts.begin(); from != verdicts.end();) {
            const auto differs = [&](std::int8_t verdict) { return verdict != *from; };
            const auto beyond = std::find_if(from, verdicts.end(), differs);
            decide({first + (from - verdicts.begin()), first + (beyond - verdicts.begin() - 1)},
                   Verdict{*from}, now);
            from = beyond;
        }
    }
    tidy();
    return Status();
}

void Deliveries::decide(Span offsets, Verdict verdict, Instant now) {
    for (Run& run : cut({std::max(offsets.first, start_), offsets.last})) {
        const auto size = static_cast<std::uint64_t>(run.offsets.size());
        switch (verdict) {
            case Verdict::gap: change(&run, DeliveryState::archived); break;
            case Verdict::accept:
                tally_->accepted += size;
                change(&run, DeliveryState::acknowledged);
                break;
            case Verdict::release: {
                tally_->released += size;
                const Duration delay = rules_->delay_after(run.delivery_count);
                take_back(&run, delay > Duration() ? now + delay : Instant::never());
                break;
            }
            case Verdict::reject:
                tally_->rejected += size;
                run.was_rejected = true;
                give_up(&run);
                break;
            case Verdict::renew: run.due = now + rules_->lock_duration; break;
        }
    }
}

void Deliveries::take_back(Run* run, Instant available_at) {
    run->was_rejected = false;
    if (run->delivery_count >= rules_->delivery_limit) {
        tally_->exhausted += static_cast<std::uint64_t>(run->offsets.size());
        return give_up(run);
    }
    change(run, DeliveryState::available);
    run->due = available_at;
}

void Deliveries::give_up(Run* run) {
    const bool has_letter = !rules_->dead_letter_topic.empty() &&
                            (run->was_rejected || !SABOTAGED("last-try-leaves-no-dead-letter"));
    change(run, has_letter ? DeliveryState::archiving : DeliveryState::archived);
}

void Deliveries::release_all(Holder holder) {
    for (Run& run : runs_) {
        if (run.holder == holder) take_back(&run, Instant::never());
    }
    tidy();
}

std::int64_t Deliveries::log_starts_at(Offset log_start) {
    if (log_start <= start_) return 0;
    extend_to(log_start);
    std::int64_t lost_count = 0;
    for (Run& run : cut({start_, log_start - 1})) {
        if (is_finished(run.state) || run.state == DeliveryState::archiving) continue;
        lost_count += run.offsets.size();
        change(&run, DeliveryState::archived);
    }
    tidy();
    return lost_count;
}

// --- time

Instant Deliveries::deadline() const {
    Instant earliest = Instant::never();
    for (const Run& run : runs_) earliest = std::min(earliest, run.due);
    return earliest;
}

void Deliveries::elapsed(Instant now) {
    for (Run& run : runs_) {
        if (run.due > now) continue;
        run.due = Instant::never();
        if (run.state != DeliveryState::acquired) continue;
        tally_->expired += static_cast<std::uint64_t>(run.offsets.size());
        take_back(&run, Instant::never());
    }
    tidy();
}

// --- for the share coordinator and the dead letters

std::int32_t Deliveries::finished_count() const {
    std::int64_t count = 0;
    for (const Run& run : runs_) count += is_finished(run.state) ? run.offsets.size() : 0;
    return saturated(count);
}

StoredState Deliveries::take_changes() {
    StoredState changes{.start = start_, .finished_count = finished_count()};
    for (Run& run : runs_) {
        if (!std::exchange(run.is_changed, false)) continue;
        StateBatch batch{run.offsets.first, run.offsets.last, run.state, run.delivery_count};
        if (run.state == DeliveryState::acquired) {
            // It was released, and has been acquired again since.
            batch.state = DeliveryState::available;
            --batch.delivery_count;
        }
        append(&changes.batches, batch);
    }
    has_changes_ = false;
    tidy();
    return changes;
}

StoredState Deliveries::describe() const {
    StoredState state{.start = start_, .finished_count = finished_count()};
    for (const Run& run : runs_)
        append(&state.batches,
               {run.offsets.first, run.offsets.last, run.state, run.delivery_count});
    return state;
}

std::optional<DeadLetters> Deliveries::dead_letters() const {
    for (const Run& run : runs_) {
        if (run.state == DeliveryState::archiving && !run.is_changed)
            return DeadLetters{run.offsets, run.delivery_count, run.was_rejected};
    }
    return std::nullopt;
}

void Deliveries::dead_letters_written(Span offsets) {
    for (Run& run : cut(offsets)) change(&run, DeliveryState::archived);
    tidy();
}

}  // namespace pabal::share
