// Keeps the first row of each key for a while. The state has an entry 'r' + key with the timestamp
// of that row, and a timer that removes it. A row that may repeat a forgotten one is partly late.
#include <algorithm>
#include <cstdlib>

#include "streams/keys.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

class UniqueStage final : public TimedStage {
public:
    explicit UniqueStage(const Setup& setup)
        : TimedStage(setup),
          maker_(*KeyMaker::of(action<Unique>().key, input())),
          within_(action<Unique>().within.to_microseconds()),
          timers_(*add_timers()) {}

    void accept(std::size_t, Frame rows) override {
        std::vector<columns::RowError> errors;
        rows.columns.push_back(maker_.keys(rows, KeyUse::group, arena(), &errors));
        maker_.reject_nulls(*rows.columns.back(), &errors);
        rows = without_failed(std::move(rows), errors);
        const std::vector<Slot*> slots = state_.slots(entry_keys(*rows.columns.back(), arena()));
        columns::Rows doubtful;
        const columns::Rows firsts = rows_where(rows.row_count, [&](std::uint32_t row) {
            Slot* slot = slots[row];
            const Time at = numbers_in(rows, meta::timestamp)[row];
            const Time now = horizon(at, numbers_in(rows, meta::seen)[row]);
            const Time kept_at = slot->exists() ? expiry_of(*slot) - within_ : no_time;
            const bool is_known = slot->exists() && kept_at + within_ > now;
            if (is_known && std::abs(at - kept_at) < within_) return false;
            if (at + within_ <= now || (is_known && kept_at > at)) doubtful.push_back(row);
            if (at > kept_at) keep(slot, at);
            return true;
        });
        drop(Drop::partly_late, rows, doubtful);
        count(Drop::duplicate, rows.row_count - firsts.size());
        yield(take(only_needed(std::move(rows)), firsts));
    }

    Progress advance(std::span<const Progress> inputs) override {
        // The end of a run forgets nothing, so that the next run still knows the keys.
        move_time_to(inputs.front().last_time());
        if (context_.options.stops_at_end && !inputs.front().is_finished) return inputs.front();
        for (Slot* slot : take_due_slots(&timers_, time(), most_rows_per_pass)) {
            if (!slot->exists()) continue;
            // A changed program may keep keys for longer.
            if (const Time expiry = expiry_of(*slot); expiry > time()) {
                timers_.set(expiry, slot->key().substr(1));
            } else {
                state_.erase(slot);
            }
        }
        if (timers_.is_due(time())) context_.has_more = true;
        return inputs.front();
    }

private:
    Time expiry_of(const Slot& slot) const {
        return PartReader(slot.value()).get_signed() + within_;
    }

    // Returns the time after which keys must expire to count for a row. A run that stops at the end
    // keeps all keys until then, for rows that are further out of order than `within_`.
    Time horizon(Time at, Time seen) {
        first_seen_ = std::min(first_seen_, seen);
        if (!context_.options.stops_at_end || at + within_ > seen) return seen;
        return context_.options.is_first_start ? no_time : first_seen_;
    }

    void keep(Slot* slot, Time at) {
        if (!slot->exists()) timers_.set(at + within_, slot->key().substr(1));
        std::string value;
        put_signed(at, &value);
        state_.put(slot, value);
    }

    const KeyMaker maker_;
    const std::int64_t within_;
    Timers& timers_;
    Time first_seen_ = end_of_time;  // The smallest "@seen" of this run.
};

}  // namespace

std::unique_ptr<Stage> make_unique_rows(const Stage::Setup& setup) {
    return std::make_unique<UniqueStage>(setup);
}

}  // namespace pabal::streams
