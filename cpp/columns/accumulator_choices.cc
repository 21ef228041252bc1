// The accumulators that keep some of their values, and so cannot take rows back. Each of them saves
// nothing for a group without values.
#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <optional>
#include <tuple>

#include "columns/accumulator_kinds.h"
#include "columns/append.h"
#include "columns/binary.h"
#include "columns/decimals.h"
#include "columns/timestamps.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

// The least or greatest number. Saves its signed rank, or the sized text of a date or time.
class NumberExtremes final : public GroupStates<std::optional<std::int64_t>> {
public:
    NumberExtremes(bool is_max, const Type& type) : GroupStates(type, false), is_max_(is_max) {}

    void add(const Input& input) override {
        const Column& values = *input.values;
        each_value(input, [&](std::optional<std::int64_t>& best, std::size_t row) {
            offer(values.kind == Kind::real ? rank_of(values.reals[row]) : values.integers[row],
                  &best);
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        const std::int64_t rank = get_rank(&reader);
        reader.require(type_.kind != Kind::null);
        reader.require(type_.kind != Kind::boolean || rank == 0 || rank == 1);
        if (reader.is_complete()) offer(rank, &states_[group]);
    }

    void save(std::uint32_t group, std::string* out) override {
        if (!states_[group]) return;
        if (!saves_text()) return put_signed(*states_[group], out);
        char text[max_time_bytes];
        const auto write = type_.kind == Kind::date ? write_date : write_time;
        put_sized({text, write(text, *states_[group])}, out);
    }

    Column finish(Arena*, std::vector<RowError>*) override {
        Column column = nulls(type_, 0);
        for (const std::optional<std::int64_t>& best : states_) {
            if (!best) {
                append_null(&column);
            } else if (type_.kind == Kind::real) {
                const auto real = std::bit_cast<double>(mirror_if_negative(*best));
                append_real(std::isnan(real) ? NAN : real, &column);
            } else {
                append_integer(*best, &column);
            }
        }
        return column;
    }

private:
    bool saves_text() const { return type_.kind == Kind::date || type_.kind == Kind::time; }

    std::int64_t get_rank(PartReader* reader) const {
        if (!saves_text()) return reader->get_signed();
        const auto value =
            (type_.kind == Kind::date ? parse_date : parse_time)(reader->get_sized());
        reader->require(value.has_value());
        return value.value_or(0);
    }

    static std::int64_t mirror_if_negative(std::int64_t bits) {
        return bits < 0 ? bits ^ INT64_MAX : bits;
    }

    // Returns an integer that sorts like the real, with -0.0 before 0.0. As in Polars, NaN is the
    // result only if there is no other value.
    std::int64_t rank_of(double real) const {
        if (std::isnan(real)) return is_max_ ? INT64_MIN : INT64_MAX;
        return mirror_if_negative(std::bit_cast<std::int64_t>(real));
    }

    void offer(std::int64_t rank, std::optional<std::int64_t>* best) const {
        if (!*best || (is_max_ ? rank > **best : rank < **best)) *best = rank;
    }

    const bool is_max_;
};

// The least or greatest decimal, or text in the order of its bytes. Saves it as a sized text.
class TextExtremes final : public GroupStates<std::optional<std::string>> {
public:
    TextExtremes(bool is_max, const Type& type) : GroupStates(type, false), is_max_(is_max) {}

    void add(const Input& input) override {
        each_value(input, [&](std::optional<std::string>& best, std::size_t row) {
            offer(input.values->texts[row], &best);
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        std::optional<std::string_view> text = reader.get_sized();
        Arena arena;
        if (type_.kind == Kind::decimal) text = fit_decimal(*text, {Kind::decimal}, &arena);
        if (text && reader.is_complete() && (type_.kind == Kind::bytes || wire::is_utf8(*text)))
            offer(*text, &states_[group]);
    }

    void save(std::uint32_t group, std::string* out) override {
        if (states_[group]) put_sized(*states_[group], out);
    }

    Column finish(Arena* arena, std::vector<RowError>*) override {
        Column column = nulls(type_, 0);
        for (const std::optional<std::string>& best : states_) {
            if (best) {
                append_text(arena->copy(*best), &column);
            } else {
                append_null(&column);
            }
        }
        return column;
    }

private:
    void offer(std::string_view text, std::optional<std::string>* best) const {
        if (*best) {
            // Between equal decimals, such as 9.5 and 9.50, the text decides.
            int order = type_.kind == Kind::decimal ? order_of_decimals(text, **best) : 0;
            if (order == 0) order = text.compare(**best);
            if (is_max_ ? order <= 0 : order >= 0) return;
        }
        *best = text;
    }

    const bool is_max_;
};

struct PlacedValue {
    using Place = std::array<std::int64_t, 3>;  // Timestamp, partition and offset.

    Place place{};
    std::string item;
    std::string value;  // From `write_value`. Empty if the group has no row.
};

// The value of the first or last row. Saves the three signed parts of its
// place, the value as a sized text, and its item.
class EndValues final : public GroupStates<PlacedValue> {
public:
    EndValues(bool is_last, bool skips_nulls, const Type& type)
        : GroupStates(type, false),
          is_last_(is_last),
          skips_nulls_(skips_nulls),
          checked_(nulls(type, 0)) {}

    void add(const Input& input) override {
        std::string value;
        each_row(input, [&](PlacedValue& end, std::size_t row) {
            if (skips_nulls_ && !input.values->is_valid(row)) return;
            const PlacedValue::Place place{input.timestamps[row], input.partitions[row],
                                           input.offsets[row]};
            if (!end.value.empty() && is_beyond(end.place, place)) return;
            value.clear();
            write_value(*input.values, row, &value);
            offer(place, input.items.empty() ? "" : input.items[row], value, &end);
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        PlacedValue::Place place;
        for (std::int64_t& part : place) part = reader.get_signed();
        const std::string_view value = reader.get_sized();
        if (reader.ok() && read_value(value, &checked_))
            offer(place, reader.rest(), value, &states_[group]);
        truncate(0, &checked_);
    }

    void save(std::uint32_t group, std::string* out) override {
        const PlacedValue& end = states_[group];
        if (end.value.empty()) return;
        for (const std::int64_t part : end.place) put_signed(part, out);
        put_sized(end.value, out);
        out->append(end.item);
    }

    Column finish(Arena* arena, std::vector<RowError>*) override {
        Column column = nulls(type_, 0);
        // The empty value of a group without rows reads as a null.
        for (const PlacedValue& end : states_) read_value(arena->copy(end.value), &column);
        return column;
    }

private:
    template <class T>
    bool is_beyond(const T& a, const T& b) const {
        return is_last_ ? a > b : a < b;
    }

    void offer(const PlacedValue::Place& place, std::string_view item, std::string_view value,
               PlacedValue* end) const {
        using Rank = std::tuple<PlacedValue::Place, std::string_view, std::string_view>;
        if (end->value.empty() ||
            is_beyond(Rank(place, item, value), Rank(end->place, end->item, end->value))) {
            end->place = place;
            end->item = item;
            end->value = value;
        }
    }

    const bool is_last_;
    const bool skips_nulls_;
    Column checked_;  // Receives merged values, to find out whether they are malformed.
};

}  // namespace

AccumulatorPtr extreme_accumulator(bool is_max, const Type& argument) {
    if (storage_of(argument.kind) == Storage::texts)
        return std::make_unique<TextExtremes>(is_max, argument);
    return std::make_unique<NumberExtremes>(is_max, argument);
}

AccumulatorPtr end_accumulator(bool is_last, bool skips_nulls, const Type& argument) {
    return std::make_unique<EndValues>(is_last, skips_nulls, argument);
}

}  // namespace pabal::columns
