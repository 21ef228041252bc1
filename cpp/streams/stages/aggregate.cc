// Aggregates without a window. The state has an entry 'r' + key for each key. The result is a table
// with one update for each changed key and commit, or one for each row if a join needs its
// versions. A group is deleted when the last row of an aggregated table has left it, or when its
// time to live is over. A total has its group even without rows.
#include <algorithm>

#include "streams/stages/expiry.h"
#include "streams/stages/groups.h"

namespace pabal::streams {
namespace {

class AggregateStage final : public GroupingStage {
public:
    explicit AggregateStage(const Setup& setup) : GroupingStage(setup) {
        if (aggregate_.ttl) {
            expiry_.emplace(&state_, add_timers('e'), *aggregate_.ttl);
        } else {
            forget_expiry(&state_);
        }
    }

    void accept(std::size_t, Frame given) override {
        const Frame rows = with_arguments(std::move(given));
        if (!expiry_) return update(rows);
        for (const Life& life : lives_in(rows)) {
            expire(life.ended);
            update(take(rows, life.rows));
        }
    }

    Progress advance(std::span<const Progress> inputs) override {
        if (expiry_) expire(expiry_->take_expired(inputs.front(), rows_per_pass()));
        if (expiry_ && expiry_->has_more()) context_.has_more = true;
        // A run that stops at the end need not write a total of no rows before the real one.
        if (may_lack_total_ && (!context_.options.stops_at_end || inputs.front().is_finished))
            add_missing_total();
        if (yields_each_row()) return inputs.front();
        if (context_.is_flushing) yield_changes();
        return deferral_.behind(inputs.front(), !context_.is_flushing && !state_.changes().empty());
    }

private:
    // The n-th has the rows that come after their key has expired n times within the batch.
    struct Life {
        std::vector<Slot*> ended;
        columns::Rows rows;
    };

    bool yields_each_row() const { return node_.is_eager && !aggregate_.fold; }

    void update(const Frame& rows) {
        const auto keys = entry_keys(*rows.columns[meta::key], arena());
        if (yields_each_row()) {
            yield_running_totals(rows, state_.slots(keys));
        } else {
            update_entries(rows, state_.group(keys));
        }
    }

    // Invariant: report-equal-or-said.
    void add_missing_total() {
        may_lack_total_ = false;
        std::vector<columns::RowError> ignored;  // Its key is a constant.
        const columns::ColumnPtr key =
            KeyMaker::of(aggregate_.key, input())->keys({1, {}}, KeyUse::group, arena(), &ignored);
        if (context_.partition_for(input_topic(), key->texts[0]) != context_.id.partition) return;
        Slot* slot = state_.slot(prefixed("r", key->texts[0], arena()));
        if (slot->exists()) return;
        reset(1);
        move_time_to(0);  // Later steps must not take it for newer than a total of rows.
        begin(0);
        state_.put(slot, save(0));
        if (yields_each_row()) yield_results(key->texts, latest());
    }

    // Returns the repartition topic that gathers the rows of a total.
    std::size_t input_topic() const {
        const Plan::Node* node = &node_;
        while (!is_one_of<Receive>(node->step)) node = &plan().nodes[node->step.inputs[0]];
        return node->topic;
    }

    std::vector<Life> lives_in(const Frame& rows) {
        const auto [slots, groups] = state_.group(entry_keys(*rows.columns[meta::key], arena()));
        std::vector<Time> expiries(slots.size());
        std::ranges::transform(slots, expiries.begin(), [&](const Slot* slot) {
            return slot->exists() ? expiry_->expiry_of(*slot) : no_time;
        });
        std::vector<std::size_t> life_of_group(slots.size());
        std::vector<Life> lives(1);
        columns::Rows late;  // They would make a group that has expired already.
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const std::uint32_t group = groups[row];
            const Time time = numbers_in(rows, meta::timestamp)[row];
            const Time seen = numbers_in(rows, meta::seen)[row];
            if (expiries[group] != no_time && expiries[group] <= seen) {
                lives.resize(std::max(lives.size(), ++life_of_group[group] + 1));
                lives[life_of_group[group]].ended.push_back(slots[group]);
                expiries[group] = no_time;
            }
            if (expiries[group] == no_time) {
                if (expiry_->expiry_of(time) <= seen) {
                    late.push_back(row);
                    continue;
                }
                expiry_->watch(*slots[group], time);
            }
            expiries[group] = std::max(expiries[group], expiry_->expiry_of(time));
            lives[life_of_group[group]].rows.push_back(row);
        }
        drop(Drop::late, rows, late);
        return lives;
    }

    void expire(std::span<Slot* const> slots) {
        std::vector<std::string_view> keys;
        std::vector<Time> times;
        for (Slot* slot : slots) {
            if (!slot->exists()) continue;
            keys.push_back(slot->key().substr(1));
            times.push_back(expiry_->expiry_of(*slot));
            discard(slot->value());
            state_.erase(slot);
        }
        yield(deletions(std::move(keys), std::move(times)));
    }

    void yield_changes() {
        // `remove` adds the entry of the time to the changes, so they are copied.
        std::vector<Slot*> changes = state_.changes();
        std::erase_if(changes, [](const Slot* slot) {
            return !slot->exists() || !slot->key().starts_with('r');
        });
        // The columns of all changes would not fit into the processor's cache.
        for (std::span<Slot*> rest = changes; !rest.empty();) {
            const std::span<Slot*> slots = rest.first(std::min(rest.size(), most_rows_per_pass));
            rest = rest.subspan(slots.size());
            reset(slots.size());
            std::vector<std::string_view> keys;
            for (Slot* slot : slots) {
                const auto group = static_cast<std::uint32_t>(keys.size());
                load(group, slot->value());
                if (is_empty(group)) remove(slot, group);
                keys.push_back(slot->key().substr(1));
            }
            yield_results(std::move(keys), latest());
        }
    }

    // Each row is a group of its own, into which the total before it is merged.
    void yield_running_totals(const Frame& rows, std::span<Slot* const> slots) {
        const columns::Rows groups = rows_where(rows.row_count, [](std::uint32_t) { return true; });
        reset(rows.row_count);
        add(rows, groups);
        for (const std::uint32_t row : groups) {
            if (slots[row]->exists()) {
                load(row, slots[row]->value());
            } else {
                begin(row);
            }
            state_.put(slots[row], save_running(row));
            if (is_empty(row)) remove(slots[row], row);
        }
        yield_results(rows.columns[meta::key]->texts, latest());
    }

    std::optional<Expiry> expiry_;
    Deferral deferral_;
    bool may_lack_total_ = aggregate_.is_total;
};

}  // namespace

std::unique_ptr<Stage> make_aggregate(const Stage::Setup& setup) {
    return std::make_unique<AggregateStage>(setup);
}

}  // namespace pabal::streams
