// Joins two streams. Each row waits for partners while its window is open, and a timer of its key
// closes that. Two rows make a pair only if neither's window had closed by the other's "@seen", so
// the pairs do not depend on which row is read first.
#include <algorithm>
#include <array>

#include "streams/cells.h"
#include "streams/join_columns.h"
#include "streams/keys.h"
#include "streams/stages/stage.h"
#include "streams/stages/waiting_rows.h"

namespace pabal::streams {
namespace {

constexpr std::string_view joined_number_key = "n";
// Stands for a bound that is missing. It is longer than any two times are apart, and sums with it
// do not overflow.
constexpr std::int64_t unbounded = INT64_MAX / 4;

// Collects stored rows of one side in a frame.
class StoredRows {
public:
    StoredRows(const RowLayout* layout, columns::Arena* arena) : reader_(layout), arena_(*arena) {}

    std::size_t size() const { return keys_.size(); }
    void add(std::string_view key, const WaitingRow& row) {
        reader_.read_row(arena_.copy(row.cells));
        keys_.push_back(key);
        times_.push_back(row.time);
        seen_.push_back(row.seen);
    }
    Frame finish() && {
        Frame rows = std::move(reader_).finish();
        rows.columns[meta::key] = share(column_of(columns::Kind::bytes, std::move(keys_)));
        rows.columns[meta::timestamp] =
            share(column_of(columns::Kind::timestamp, std::move(times_)));
        rows.columns[meta::seen] = share(column_of(columns::Kind::timestamp, std::move(seen_)));
        return rows;
    }

private:
    RowReader reader_;
    columns::Arena& arena_;
    std::vector<std::string_view> keys_;
    std::vector<Time> times_;
    std::vector<Time> seen_;
};

class JoinStreamsStage final : public TimedStage {
public:
    explicit JoinStreamsStage(const Setup& setup)
        : TimedStage(setup),
          join_(action<JoinStreams>()),
          grace_(join_.grace.to_microseconds()),
          reach_{bound(join_.after), bound(join_.before)},
          delays_{delay_of(0), delay_of(1)},
          layouts_{layout_of(0), layout_of(1)},
          right_columns_(right_columns(node_.step.action, input(0), input(1))),
          timers_(*add_timers()),
          earlier_(&state_, collections(), {keeps_unmatched(0), keeps_unmatched(1)}) {
        state_.expect_reads();
        if (const auto stored = state_.get(joined_number_key))
            next_number_ = PartReader(*stored).get_signed();
    }

    void accept(std::size_t side, Frame given) override {
        const Frame rows = without_late(std::move(given), delays_.at(side), side);
        if (delays_.at(1 - side) != unbounded) report_partly_late(rows, grace_, side);
        const auto [slots, key_of_row] =
            state_.group(entry_keys(*rows.columns[meta::key], arena()));
        std::vector<WaitingRows> keys = read(slots);

        // All scans come before the first new row, which a scan would have to sort in.
        StoredRows partners(&layouts_.at(1 - side), arena());
        columns::Rows paired;
        std::vector<bool> is_matched(rows.row_count);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            if (key_of_row[row] == columns::no_row) continue;
            find_partners(1 - side, numbers_in(rows, meta::timestamp)[row],
                          numbers_in(rows, meta::seen)[row], &keys[key_of_row[row]], &partners);
            is_matched[row] = partners.size() > paired.size();
            paired.resize(partners.size(), row);
        }
        columns::Rows keyless;
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            if (key_of_row[row] == columns::no_row) {
                keyless.push_back(row);
            } else {
                keep(side, rows, row, is_matched[row], &keys[key_of_row[row]]);
            }
        }
        for (const WaitingRows& key : keys) key.store(&state_);
        std::string number;
        put_signed(next_number_, &number);
        state_.put(joined_number_key, number);

        std::array<Frame, 2> sides;
        sides.at(side) = take(rows, paired);
        sides.at(1 - side) = std::move(partners).finish();
        yield_pairs(sides[0], sides[1]);
        yield_unmatched(side, take(rows, keyless));
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress both = watermark_.combine(inputs);
        move_time_to(both.last_time());
        // At the end of a run, an inner join has nothing to yield, and keeps its rows for the next.
        const bool stays_open = both.time == end_of_time && join_.kind == JoinKind::inner;
        const Time limit = stays_open ? time() : std::max(both.time, time());
        if (timers_.is_due(limit)) close(limit);
        if (join_.kind != JoinKind::inner) return delayed(both, longest_finite_delay());
        if (timers_.is_due(limit)) context_.has_more = true;
        return both;
    }

    Time due() const override {
        return join_.kind == JoinKind::inner ? end_of_time : timers_.next();
    }

private:
    static std::int64_t bound(std::optional<Duration> duration) {
        return duration ? duration->to_microseconds() : unbounded;
    }

    std::int64_t longest_finite_delay() const {
        std::int64_t longest = 0;
        for (const std::int64_t reach : reach_) {
            if (reach != unbounded) longest = std::max(longest, reach);
        }
        return longest + grace_;
    }

    // Returns how long the window of a row stays open.
    std::int64_t delay_of(std::size_t side) const {
        return reach_.at(side) == unbounded ? unbounded : longest_finite_delay();
    }

    RowLayout layout_of(std::size_t side) const {
        std::vector<bool> kept(meta::count + input(side).schema.size(), true);
        std::fill_n(kept.begin(), meta::count, false);
        if (side == 0 || join_.kind == JoinKind::full) {
            for (const std::size_t part :
                 {meta::topic, meta::partition, meta::offset, meta::headers})
                kept[part] = true;
            kept[meta::item] = plan().nodes[node_.step.inputs[side]].needed[meta::item];
        }
        return {with_meta(input(side).schema), kept, earlier_cells(side == 0 ? "left." : "right.")};
    }

    bool keeps_unmatched(std::size_t side) const {
        return join_.kind == JoinKind::full || (join_.kind == JoinKind::left && side == 0);
    }

    std::vector<WaitingRows> read(std::span<Slot* const> slots) {
        earlier_.move(slots);
        std::vector<WaitingRows> keys;
        keys.reserve(slots.size());
        for (Slot* slot : slots) keys.emplace_back(slot, collections());
        return keys;
    }

    void keep(std::size_t side, const Frame& rows, std::uint32_t row, bool is_matched,
              WaitingRows* key) {
        const Time at = numbers_in(rows, meta::timestamp)[row];
        cells_.clear();
        layouts_.at(side).write_row(rows, row, &cells_);
        key->put(side, {at, next_number_++, is_matched, numbers_in(rows, meta::seen)[row], cells_});
        close_by(side, at, key);
    }

    void close_by(std::size_t side, Time at, WaitingRows* key) {
        if (delays_.at(side) != unbounded)
            timers_.set_by(at + delays_.at(side) + 1, key->entry(), key->timer());
    }

    // `side` is that of the partners.
    void find_partners(std::size_t side, Time at, Time seen, WaitingRows* key,
                       StoredRows* partners) {
        const Time from = std::max(at - reach_.at(side), std::max(seen, time()) - delays_.at(side));
        std::vector<WaitingRow> newly_matched;
        key->scan(side, from, [&](const WaitingRow& partner) {
            if (partner.time > at + reach_.at(1 - side)) return false;
            if (at + delays_.at(1 - side) < partner.seen) return true;
            partners->add(key->key(), partner);
            if (!partner.is_matched) {
                newly_matched.push_back({partner.time, partner.number, true, partner.seen,
                                         arena()->copy(partner.cells)});
            }
            return true;
        });
        for (const WaitingRow& partner : newly_matched) key->put(side, partner);
    }

    void close(Time limit) {
        std::vector<std::string_view> entries = timers_.take_due(limit, rows_per_pass());
        for (std::string_view& entry : entries) {
            if (!entry.starts_with('r')) entry = arena()->copy(EarlierRows::entry_of_timer(entry));
        }
        std::array unmatched = {StoredRows(layouts_.data(), arena()),
                                StoredRows(&layouts_[1], arena())};
        std::size_t left = std::max(rows_per_pass(), entries.size());
        for (WaitingRows& key : read(state_.group(entries).slots)) {
            if (*key.timer() <= limit) *key.timer() = end_of_time;
            for (const std::size_t side : {0, 1}) {
                std::optional<Time> next;
                key.erase_while(side, [&](const WaitingRow& row) {
                    const std::int64_t delay = delays_.at(side);
                    if (delay == unbounded || row.time + delay >= limit || left == 0) {
                        next = row.time;
                        return false;
                    }
                    --left;
                    move_time_to(row.time + delay + 1);
                    if (row.is_matched) return true;
                    if (keeps_unmatched(side)) {
                        unmatched.at(side).add(key.key(), row);
                    } else {
                        count(Drop::unmatched, 1);
                    }
                    return true;
                });
                if (next) close_by(side, *next, &key);
            }
            key.store(&state_);
        }
        store_time();
        for (const std::size_t side : {0, 1})
            yield_unmatched(side, std::move(unmatched.at(side)).finish());
    }

    // A pair has the record of its left row, and the later time of the two.
    void yield_pairs(Frame left, const Frame& right) {
        for (const std::size_t column : {meta::timestamp, meta::seen}) {
            std::vector<Time> later = numbers_in(left, column);
            std::ranges::transform(later, numbers_in(right, column), later.begin(),
                                   std::ranges::max);
            left.columns[column] = share(column_of(columns::Kind::timestamp, std::move(later)));
        }
        for (const std::size_t index : right_columns_)
            left.columns.push_back(right.columns[meta::count + index]);
        yield(std::move(left));
    }

    void yield_unmatched(std::size_t side, Frame rows) {
        if (!keeps_unmatched(side)) return count(Drop::unmatched, rows.row_count);
        if (side == 0) return yield(std::move(rows));
        std::vector<columns::ColumnPtr> values(input(0).schema.size());
        // The result has the key's columns only once, under their names on the left.
        for (std::size_t part = 0; part < std::min(join_.left_key.size(), join_.right_key.size());
             ++part) {
            const auto to = find_field(
                input(0).schema, plain_column(join_.left_key[part].expression).value_or("\1"), "");
            const auto from = find_field(
                input(1).schema, plain_column(join_.right_key[part].expression).value_or("\1"), "");
            if (to.ok() && from.ok() && input(0).schema[*to].type == input(1).schema[*from].type) {
                values[*to] = rows.columns[meta::count + *from];
            }
        }
        for (const std::size_t index : right_columns_)
            values.push_back(rows.columns[meta::count + index]);
        yield(with_values(std::move(rows), values));
    }

    const JoinStreams& join_;
    const std::int64_t grace_;
    // By side: how much later than a row its partners may be, and how long its window stays open.
    const std::array<std::int64_t, 2> reach_;
    const std::array<std::int64_t, 2> delays_;
    const std::array<RowLayout, 2> layouts_;
    const std::vector<std::size_t> right_columns_;
    Timers& timers_;
    EarlierRows earlier_;
    Watermark watermark_{plan().beat};
    std::int64_t next_number_ = 0;
    std::string cells_;
};

}  // namespace

std::unique_ptr<Stage> make_join_streams(const Stage::Setup& setup) {
    return std::make_unique<JoinStreamsStage>(setup);
}

}  // namespace pabal::streams
