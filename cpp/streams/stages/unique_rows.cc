// Keeps the first row of each key for a while. The state has an entry 'r' + key with the timestamp
// of that row, and a timer that removes it.
#include <algorithm>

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
        const columns::Rows firsts = rows_where(rows.row_count, [&](std::uint32_t row) {
            return is_first(slots[row], numbers_in(rows, meta::timestamp)[row],
                            numbers_in(rows, meta::seen)[row]);
        });
        count(Drop::duplicate, rows.row_count - firsts.size());
        yield(take(only_needed(std::move(rows)), firsts));
    }

    Progress advance(std::span<const Progress> inputs) override {
        // The end of a run forgets nothing, so that the next run still knows the keys.
        move_time_to(inputs.front().time);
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

    bool is_first(Slot* slot, Time at, Time seen) {
        if (slot->exists() && expiry_of(*slot) > seen) return false;
        if (!slot->exists()) timers_.set(at + within_, slot->key().substr(1));
        std::string value;
        put_signed(at, &value);
        state_.put(slot, value);
        return true;
    }

    const KeyMaker maker_;
    const std::int64_t within_;
    Timers& timers_;
};

}  // namespace

std::unique_ptr<Stage> make_unique_rows(const Stage::Setup& setup) {
    return std::make_unique<UniqueStage>(setup);
}

}  // namespace pabal::streams
