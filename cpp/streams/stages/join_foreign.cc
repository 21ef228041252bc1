// Joins each row of a table with the row of another table that its foreign key names (KIP-213). The
// two rows are in different tasks, so the join has three stages, with a topic between them:
//
// 1. Beside the left table, each update subscribes to the row of its foreign key.
// 2. Beside the right table, each subscription is answered, and again whenever its row changes.
// 3. Beside the left table, each answer is joined with the newest left row, unless that has another
//    foreign key by now.
//
// The answers for one foreign key stay in order, so the last one has the newest right row. If the
// result needs its versions, the last two stages take their inputs in the order of their times, and
// read the tables as of those.
#include <algorithm>

#include "streams/change_records.h"
#include "streams/join_columns.h"
#include "streams/keys.h"
#include "streams/stages/update_order.h"

namespace pabal::streams {
namespace {

// The state has an entry 'r' + key with the foreign key of each left row, unless that is null.
class SubscribeStage final : public Stage {
public:
    explicit SubscribeStage(const Setup& setup) : Stage(setup), state_(*setup.state) {}

    void accept(std::size_t, Frame rows) override {
        const columns::Column& keys = *rows.columns[meta::key];
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        const std::vector<std::int64_t>& deleted = numbers_in(rows, meta::deleted);
        // The last stage computes the foreign key again, from what the table has stored.
        const Frame stored = new_rows(keys, times, values_of(rows).columns);
        std::vector<columns::RowError> errors;
        const columns::ColumnPtr foreign = maker_.keys(stored, KeyUse::join, arena(), &errors);
        std::erase_if(errors, [&](const auto& error) { return deleted[error.row] != 0; });
        without_failed(rows, errors);  // Their foreign keys are null.

        columns::Rows sources;
        std::vector<std::string_view> targets;
        std::vector<std::int64_t> is_cancelled;
        const std::vector<Slot*> slots = state_.slots(entry_keys(keys, arena()));
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const auto send = [&](std::string_view target, bool cancels) {
                sources.push_back(row);
                targets.push_back(target);
                is_cancelled.push_back(cancels);
            };
            Slot* slot = slots[row];
            const bool has_target = deleted[row] == 0 && foreign->is_valid(row);
            if (slot->exists() && (!has_target || slot->value() != foreign->texts[row])) {
                send(arena()->copy(slot->value()), true);
                state_.erase(slot);
            }
            if (!has_target) continue;
            if (!slot->exists()) state_.put(slot, foreign->texts[row]);
            send(foreign->texts[row], false);
        }
        Frame result = new_rows(column_of(columns::Kind::bytes, std::move(targets)),
                                take(*rows.columns[meta::timestamp], sources).integers,
                                {share(take(keys, sources))});
        result.columns[meta::deleted] =
            share(column_of(columns::Kind::boolean, std::move(is_cancelled)));
        yield(std::move(result));
    }

private:
    State& state_;
    const KeyMaker maker_ = *KeyMaker::of(action<Subscribe>().key, input());
};

// The state has an entry 's' + foreign key + left key for each subscription. A right row whose
// subscribers do not fit into one pass has an entry 'p' + key with its `Round`.
class AnswerStage final : public Stage {
public:
    explicit AnswerStage(const Setup& setup)
        : Stage(setup), state_(*setup.state), table_(static_cast<TableStage&>(*setup.inputs[1])) {
        table_.expect_reads();
        if (node_.keeps_versions)
            order_.emplace(&state_, input().schema, earlier_cells(), std::vector{&table_});
    }

    // An update of the right table is a row without a subscriber.
    void accept(std::size_t side, Frame rows) override {
        if (side == 1)
            rows =
                with_values(rows, {share(columns::nulls({columns::Kind::bytes}, rows.row_count))});
        if (order_) return order_->add(rows, {rows.columns[meta::count]});
        table_.newest(*rows.columns[meta::key]);  // Reads them from the disk at once.
        for (std::uint32_t row = 0; row < rows.row_count; ++row) handle(rows, row);
    }

    Progress advance(std::span<const Progress> inputs) override {
        Progress both = watermark_.combine(inputs);
        if (has_rounds_) continue_rounds();
        if (order_) both = handle_in_order(both);
        if (has_rounds_) context_.has_more = true;
        Answers answers = std::exchange(answers_, {});
        Frame rows =
            new_rows(bytes_column(std::move(answers.subscribers)), std::move(answers.times),
                     {share(bytes_column(std::move(answers.keys))),
                      share(bytes_column(std::move(answers.rows)))});
        rows.columns[meta::change] =
            share(column_of(columns::Kind::integer, std::move(answers.changes)));
        yield(std::move(rows));
        return deferral_.behind(both, has_rounds_);
    }

    Time due() const override {
        if (has_rounds_) return context_.now;
        return order_ ? order_->due() : end_of_time;
    }

private:
    // An answer counts as this much besides its right row, which limits their number too.
    static constexpr std::size_t answer_bytes = 1024;
    static constexpr std::size_t bytes_per_pass = most_rows_per_pass * answer_bytes;

    // Answers all subscribers of a right row, in the order of their keys.
    struct Round {
        Time time = no_time;
        // The row has changed again. Starting over at once might never reach the last subscribers.
        bool repeats = false;
        std::string next;  // The first subscriber that has no answer yet.
    };

    struct Answers {
        std::vector<std::string_view> subscribers, keys, rows;
        std::vector<Time> times;
        std::vector<std::int64_t> changes;
        std::size_t bytes = 0;
    };

    // A round has to end before the next update, which may be for the same row.
    Progress handle_in_order(const Progress& both) {
        const Frame rows =
            order_->release(has_rounds_ ? Progress() : both, rows_per_pass(), arena());
        std::uint32_t row = 0;
        while (row < rows.row_count && !has_rounds_) handle(rows, row++);
        if (row < rows.row_count) order_->put_back(row);
        return order_->finish(both, &context_.has_more);
    }

    void handle(const Frame& rows, std::uint32_t row) {
        const std::string_view key = bytes_in(*rows.columns[meta::key], row);
        Time time = numbers_in(rows, meta::timestamp)[row];
        if (order_) time = order_->place(key, time);
        if (!rows.columns[meta::count]->is_valid(row)) return start_round(key, time);
        const std::string_view subscriber = bytes_in(*rows.columns[meta::count], row);
        Slot* slot = state_.slot(subscribers_of(key).append(subscriber));
        if (numbers_in(rows, meta::deleted)[row] != 0) return state_.erase(slot);
        if (!slot->exists()) state_.put(slot, "1");
        answer(subscriber, key, right_row(key, time), time);
    }

    TableStage::Version right_row(std::string_view key, Time time) {
        const TableStage::Version newest = table_.newest(key);
        return (order_ ? table_.as_of(key, newest, time, arena()) : newest).unless_marked(marks_);
    }

    static std::string subscribers_of(std::string_view key) {
        std::string prefix = "s";
        put_sized(key, &prefix);
        return prefix;
    }

    static Round round_in(std::string_view value) {
        PartReader parts(value);
        return {parts.get_signed(), parts.get_signed() != 0, std::string(parts.rest())};
    }

    void store(std::string_view key, const Round& round) {
        std::string value;
        put_signed(round.time, &value);
        put_signed(round.repeats, &value);
        state_.put(prefixed("p", key, arena()), value + round.next);
        has_rounds_ = true;
    }

    void answer(std::string_view subscriber, std::string_view key, const TableStage::Version& row,
                Time time) {
        answers_.subscribers.push_back(subscriber);
        answers_.keys.push_back(key);
        answers_.rows.push_back(row.exists ? row.cells : std::string_view());
        answers_.times.push_back(order_ ? time : std::max(time, row.time));
        answers_.changes.push_back(row.is_first || !row.exists ? first_change : later_change);
        answers_.bytes += answer_bytes + row.cells.size();
    }

    // Returns true if the round has reached its last subscriber.
    bool answer_subscribers(std::string_view key, Round* round) {
        const TableStage::Version row = right_row(key, round->time);
        const std::string prefix = subscribers_of(key);
        bool is_done = true;
        state_.scan(prefix, prefix + round->next, [&](std::string_view entry, std::string_view) {
            const std::string_view subscriber = entry.substr(prefix.size());
            is_done = answers_.bytes < bytes_per_pass;
            if (is_done) {
                answer(prefixed("", subscriber, arena()), key, row, round->time);
            } else {
                round->next = subscriber;
            }
            return is_done;
        });
        return is_done;
    }

    void start_round(std::string_view key, Time time) {
        const auto stored = has_rounds_ ? state_.get(prefixed("p", key, arena())) : std::nullopt;
        Round round = stored ? round_in(*stored) : Round();
        round.time = std::max(round.time, time);
        round.repeats = !round.next.empty();
        if (stored || !answer_subscribers(key, &round)) store(key, round);
    }

    // The rounds take turns, so that a row with many subscribers does not hold up the others.
    void continue_rounds() {
        std::vector<std::string_view> entries;
        const auto collect = [&](std::string_view entry, std::string_view) {
            entries.push_back(arena()->copy(entry));
            return entries.size() < most_rows_per_pass;
        };
        state_.scan("p", next_turn_, collect);
        if (entries.empty()) state_.scan("p", next_turn_ = "p", collect);
        has_rounds_ = !entries.empty();
        for (const std::string_view entry : entries) {
            if (answers_.bytes >= bytes_per_pass) break;
            next_turn_ = std::string(entry) + '\0';
            const std::string_view key = entry.substr(1);
            Round round = round_in(*state_.get(entry));
            if (!answer_subscribers(key, &round)) {
                store(key, round);
            } else if (round.repeats) {
                store(key, {round.time});
            } else {
                state_.erase(entry);
            }
        }
    }

    State& state_;
    TableStage& table_;
    const FailureMarks marks_{node_.step.checks, 1};
    std::optional<UpdateOrder> order_;
    Answers answers_;         // Of this pass.
    bool has_rounds_ = true;  // False if the state is known to have none.
    std::string next_turn_ = "p";
    Watermark watermark_{plan().beat};
    Deferral deferral_;
};

// The state has an entry 'r' + key with the timestamp of each row of the result. A later table
// would ignore an update whose timestamp goes back, as it could when a row gets an older partner.
// For keys without a row, `time` is that of the latest deletion.
class JoinForeignStage final : public TimedStage {
public:
    explicit JoinForeignStage(const Setup& setup)
        : TimedStage(setup),
          table_(static_cast<TableStage&>(*setup.inputs[0])),
          right_(right_shape()),
          right_columns_(right_columns(node_.step.action, input(), right_)),
          left_layout_(table_.layout()),
          right_layout_(right_.schema, std::vector<bool>(right_.schema.size(), true),
                        earlier_cells()) {
        table_.expect_reads();
        if (node_.keeps_versions)
            order_.emplace(&state_, input(1).schema, earlier_cells(), std::vector{&table_});
    }

    void accept(std::size_t side, Frame rows) override {
        if (side == 0) {
            // A deletion and a row whose foreign key is null get no answer.
            const auto nothing = share(columns::nulls({columns::Kind::bytes}, rows.row_count));
            rows = with_values(std::move(rows), {nothing, nothing});
        }
        if (order_) return order_->add(rows, values_of(rows).columns);
        resolve(rows);
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress both = watermark_.combine(inputs);
        if (!order_) return both;
        const Frame rows = order_->release(both, rows_per_pass(), arena());
        if (rows.row_count > 0) resolve(rows);
        return order_->finish(both, &context_.has_more);
    }

    Time due() const override { return order_ ? order_->due() : end_of_time; }

private:
    const Shape& right_shape() const {
        const Plan::Node* node = &plan().nodes[node_.step.inputs[1]];
        while (!is_one_of<Answer>(node->step)) node = &plan().nodes[node->step.inputs[0]];
        return input_shape(plan(), *node, 1);
    }

    // Returns the left row for each of these, with the time of its result.
    Frame left_rows(const Frame& rows) {
        const columns::Column& keys = *rows.columns[meta::key];
        RowReader reader(&left_layout_);
        std::vector<Time> times = numbers_in(rows, meta::timestamp);
        std::vector<std::int64_t> deleted;
        std::vector<std::int64_t> changes;
        for (std::size_t row = 0; TableStage::Version version : table_.newest(keys)) {
            if (order_) {
                times[row] = order_->place(keys.texts[row], times[row]);
                version = table_.as_of(keys.texts[row], version, times[row], arena());
            } else {
                times[row] = std::max(times[row], version.time);
            }
            const bool is_first =
                order_ && version.is_first &&
                (times[row] == version.time || numbers_in(rows, meta::change)[row] == first_change);
            reader.read_row(version.cells);
            deleted.push_back(!version.exists);
            changes.push_back(is_first ? first_change : later_change);
            ++row;
        }
        Frame left = new_rows(keys, std::move(times), std::move(reader).finish().columns);
        left.columns[meta::deleted] = share(column_of(columns::Kind::boolean, std::move(deleted)));
        left.columns[meta::change] = share(column_of(columns::Kind::integer, std::move(changes)));
        return left;
    }

    // Each row has a partner, and the foreign key that this belongs to.
    void resolve(const Frame& rows) {
        const columns::Column& keys = *rows.columns[meta::key];
        const columns::Column& answered = *rows.columns[meta::count];
        const columns::Column& partners = *rows.columns[meta::count + 1];
        const std::vector<Slot*> slots = state_.slots(entry_keys(keys, arena()));
        const Frame left = left_rows(rows);
        std::vector<columns::RowError> ignored;  // The first stage reports them.
        const columns::ColumnPtr foreign = maker_.keys(left, KeyUse::join, arena(), &ignored);
        RowReader reader(&right_layout_);
        std::vector<Time> times;
        std::vector<std::int64_t> deleted;
        const columns::Rows kept = rows_where(rows.row_count, [&](std::uint32_t row) {
            const bool has_left = numbers_in(left, meta::deleted)[row] == 0;
            const bool has_foreign = has_left && foreign->is_valid(row);
            if (has_foreign != answered.is_valid(row)) return false;
            if (has_foreign && foreign->texts[row] != answered.texts[row]) return false;
            const bool exists =
                has_left && (partners.is_valid(row) || join_.kind == JoinKind::left);
            if (!exists && !slots[row]->exists()) return false;
            times.push_back(
                note_result(slots[row], exists, numbers_in(left, meta::timestamp)[row]));
            deleted.push_back(!exists);
            reader.read_row(bytes_in(partners, row));
            return true;
        });
        Frame result =
            new_rows(take(keys, kept), std::move(times), take(values_of(left), kept).columns);
        const Frame right = std::move(reader).finish();
        for (const std::size_t index : right_columns_)
            result.columns.push_back(right.columns[index]);
        result.columns[meta::deleted] =
            share(column_of(columns::Kind::boolean, std::move(deleted)));
        result.columns[meta::change] = share(take(*left.columns[meta::change], kept));
        yield(std::move(result));
    }

    // Returns the timestamp of the result, which is not below `earliest`.
    Time note_result(Slot* slot, bool exists, Time earliest) {
        const Time before = slot->exists() ? PartReader(slot->value()).get_signed() : time();
        const Time result = std::max(before, earliest);
        if (!exists) {
            state_.erase(slot);
            move_time_to(result);
            store_time();
        } else if (!slot->exists() || result != before) {
            std::string value;
            put_signed(result, &value);
            state_.put(slot, value);
        }
        return result;
    }

    const JoinForeign& join_ = action<JoinForeign>();
    const KeyMaker maker_ = *KeyMaker::of(join_.key, input());
    TableStage& table_;
    const Shape& right_;
    const std::vector<std::size_t> right_columns_;
    const RowLayout left_layout_;
    const RowLayout right_layout_;
    std::optional<UpdateOrder> order_;
    Watermark watermark_{plan().beat};
};

}  // namespace

std::unique_ptr<Stage> make_join_foreign(const Stage::Setup& setup) {
    if (is_one_of<Subscribe>(setup.node->step)) return std::make_unique<SubscribeStage>(setup);
    if (is_one_of<Answer>(setup.node->step)) return std::make_unique<AnswerStage>(setup);
    return std::make_unique<JoinForeignStage>(setup);
}

}  // namespace pabal::streams
