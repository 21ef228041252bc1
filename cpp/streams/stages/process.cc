// Calls a function with state and timers for each key. The state has an entry 'r' + key with the
// time of the key's next timer and the function's state, and a timer at that time.
#include "streams/stages/stage.h"
#include "streams/timers.h"

namespace pabal::streams {
namespace {

class ProcessStage final : public Stage {
public:
    explicit ProcessStage(const Setup& setup)
        : Stage(setup), state_(*setup.state), timers_(setup.state) {}

    void accept(std::size_t, Frame rows) override {
        const auto [slots, key_of_row] =
            state_.group(entry_keys(*rows.columns[meta::key], arena()));
        call(rows, key_of_row, slots, no_time);
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress& input = inputs.front();
        if (has_finished_) return input;
        // Timers that set further timers would never end, so the end of a run fires each key once.
        has_finished_ = input.time == end_of_time;
        std::vector<State::Slot*> slots;
        for (const std::string& key :
             timers_.take_due(input.time, has_finished_ ? SIZE_MAX : rows_per_pass)) {
            slots.push_back(state_.slot("r" + key));
        }
        if (!slots.empty()) call(no_rows(), {}, slots, input.time);
        return has_finished_ ? input : delayed(input, 0);
    }

    Time due() const override { return timers_.next(); }

private:
    Frame no_rows() const {
        Frame rows;
        for (const columns::Field& field : with_meta(input().schema)) {
            rows.columns.push_back(share(columns::nulls(field.type, 0)));
        }
        return rows;
    }

    void call(const Frame& rows, const columns::Rows& key_of_row,
              const std::vector<State::Slot*>& slots, Time time) {
        if (context_.error) return;
        std::vector<std::string_view> names;
        std::vector<KeyedFunction::KeyState> states(slots.size());
        std::vector<Time> timers(slots.size(), end_of_time);  // Those that are set.
        for (std::size_t index = 0; index < slots.size(); ++index) {
            const auto& [name, entry] = *slots[index];
            names.push_back(std::string_view(name).substr(1));
            if (!entry.exists) continue;
            PartReader parts(entry.value);
            states[index].next_timer = parts.get_signed();
            states[index].state = parts.rest();
            if (time == no_time) timers[index] = states[index].next_timer;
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
        yield(std::move(results));
    }

    void store(State::Slot* slot, const KeyedFunction::KeyState& after, Time timer) {
        const std::string_view key = std::string_view(slot->first).substr(1);
        const Time next = after.state ? after.next_timer : end_of_time;
        if (next != timer && timer != end_of_time) timers_.cancel(timer, key);
        if (next != timer && next != end_of_time) timers_.set(next, key);
        if (!after.state) return state_.erase(slot);
        std::string value;
        put_signed(next, &value);
        state_.put(slot, value += *after.state);
    }

    State& state_;
    Timers timers_;
    bool has_finished_ = false;
};

}  // namespace

std::unique_ptr<Stage> make_process(const Stage::Setup& setup) {
    return std::make_unique<ProcessStage>(setup);
}

}  // namespace pabal::streams
