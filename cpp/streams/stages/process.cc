// Calls a function with state and timers for each key. The state has an entry 'r' + key with the
// time of the key's next timer and the function's state, and a timer at that time or before.
// The entry 'e' says how far the end of a run has got, until a row or a run without an end follows.
#include <algorithm>

#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

constexpr std::string_view end_key = "e";  // The first entry that is left; empty if none is.
constexpr std::string_view first_entry = "r";

class ProcessStage final : public Stage {
public:
    explicit ProcessStage(const Setup& setup)
        : Stage(setup), state_(*setup.state), timers_(*add_timers()) {
        unfinished_ = state_.get(end_key).value_or(first_entry);
        if (!context_.options.stops_at_end) forget_end();
    }

    void accept(std::size_t, Frame rows) override {
        forget_end();
        const auto [slots, key_of_row] =
            state_.group(entry_keys(*rows.columns[meta::key], arena()));
        call(rows, key_of_row, slots, no_time);
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress& input = inputs.front();
        const std::vector<Slot*> slots =
            input.time == end_of_time ? take_unfinished() : take_due(input.time);
        if (!slots.empty()) call(no_rows(), {}, slots, input.time);
        if (input.time != end_of_time) return delayed(input, 0);
        if (unfinished_.empty() || timers_.next() == end_of_time) return input;
        context_.has_more = true;
        return input.held_at(shifted(timers_.next(), -1));
    }

    Time due() const override { return timers_.next(); }

private:
    static Time timer_in(std::string_view value) { return PartReader(value).get_signed(); }

    void forget_end() {
        if (std::exchange(unfinished_, first_entry) != first_entry) state_.erase(end_key);
    }

    std::vector<Slot*> take_due(Time time) {
        std::vector<Slot*> slots = take_due_slots(&timers_, time, rows_per_pass());
        std::erase_if(slots, [&](const Slot* slot) {
            const Time timer = slot->exists() ? timer_in(slot->value()) : end_of_time;
            if (timer > time && timer != end_of_time) timers_.set(timer, slot->key().substr(1));
            return timer > time;
        });
        return slots;
    }

    // Timers that set further timers would never end, so the end of a run fires each key once,
    // also if the run is repeated after a crash.
    std::vector<Slot*> take_unfinished() {
        if (unfinished_.empty() || timers_.next() == end_of_time) return {};
        const std::string from = std::exchange(unfinished_, "");
        std::vector<std::string_view> keys;
        state_.scan(first_entry, from, [&](std::string_view key, std::string_view value) {
            if (keys.size() == rows_per_pass()) {
                unfinished_ = key;
            } else if (timer_in(value) != end_of_time) {
                keys.push_back(arena()->copy(key));
            }
            return unfinished_.empty();
        });
        state_.put(end_key, unfinished_);
        std::vector<Slot*> slots = state_.slots(keys);
        std::ranges::stable_sort(slots, {},
                                 [](const Slot* slot) { return timer_in(slot->value()); });
        return slots;
    }

    Frame no_rows() const {
        Frame rows;
        for (const columns::Field& field : with_meta(input().schema)) {
            rows.columns.push_back(share(columns::nulls(field.type, 0)));
        }
        return rows;
    }

    void call(const Frame& rows, const columns::Rows& key_of_row, const std::vector<Slot*>& slots,
              Time time) {
        if (context_.error) return;
        std::vector<std::string_view> names;
        std::vector<KeyedFunction::KeyState> states(slots.size());
        std::vector<Time> timers(slots.size(), end_of_time);  // Those that are set.
        for (std::size_t index = 0; index < slots.size(); ++index) {
            names.push_back(slots[index]->key().substr(1));
            if (!slots[index]->exists()) continue;
            PartReader parts(slots[index]->value());
            states[index].next_timer = parts.get_signed();
            states[index].state = parts.rest();
            if (time == no_time || time == end_of_time) timers[index] = states[index].next_timer;
        }
        const columns::Column keys = column_of(columns::Kind::bytes, names);
        const Frame key_values = decode_keys(node_.shape.key, keys, arena());
        auto outcome =
            action<Process>().function->call(rows, key_of_row, key_values, &states, time, arena());
        if (outcome.stop_reason) return stop(*outcome.stop_reason);

        for (const FunctionError& error : outcome.errors) fail(rows, error, input().schema);
        if (!outcome.timer_errors.empty()) {
            const Frame failed =
                new_rows(keys, std::vector<Time>(slots.size()), key_values.columns);
            for (const FunctionError& error : outcome.timer_errors)
                fail(failed, error, node_.shape.key);
        }
        for (std::size_t index = 0; index < slots.size(); ++index)
            store(slots[index], states[index], timers[index]);

        Frame results = new_rows(take(keys, outcome.keys), std::move(outcome.timestamps),
                                 outcome.values.columns);
        for (const std::size_t column :
             {meta::topic, meta::partition, meta::offset, meta::headers}) {
            results.columns[column] = share(take(*rows.columns[column], outcome.sources));
        }
        std::vector<Time> seen = numbers_in(results, meta::seen);
        for (std::size_t result = 0; result < seen.size(); ++result) {
            const std::uint32_t source = outcome.sources[result];
            if (source != columns::no_row) seen[result] = numbers_in(rows, meta::seen)[source];
        }
        results.columns[meta::seen] = share(column_of(columns::Kind::timestamp, std::move(seen)));
        if (node_.needed[meta::item]) {
            results.columns[meta::item] =
                numbered_items(rows.columns[meta::item].get(), outcome.sources, arena());
        }
        yield(std::move(results));
    }

    void store(Slot* slot, const KeyedFunction::KeyState& after, Time timer) {
        const Time next = after.state ? after.next_timer : end_of_time;
        timers_.set_by(next, slot->key().substr(1), &timer);
        if (!after.state) return state_.erase(slot);
        std::string value;
        put_signed(next, &value);
        state_.put(slot, value += *after.state);
    }

    State& state_;
    Timers& timers_;
    std::string unfinished_;  // The value of the entry 'e', or `first_entry` without one.
};

}  // namespace

std::unique_ptr<Stage> make_process(const Stage::Setup& setup) {
    return std::make_unique<ProcessStage>(setup);
}

}  // namespace pabal::streams
