// The collectors that put values into an order. An item is the sort keys, the value as
// `write_value` writes it, and the size of that in four bytes.
#include "columns/collector.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "columns/append.h"
#include "columns/binary.h"
#include "columns/binary_parts.h"
#include "columns/kernels/call.h"
#include "columns/numbers.h"
#include "columns/sort_keys.h"

namespace pabal::columns {
namespace {

struct Ordering {
    enum class By { value, columns, place };
    By by = By::value;
    bool is_descending = false;
    // The argument is a structure of the value and the ordering columns. A null one is skipped.
    bool is_boxed = false;
    bool skips_nulls = false;  // Rows whose value, or whose first ordering column, is null.
    bool nan_is_last = false;
    bool has_places = false;  // Earlier rows come first among equal ones.
    std::vector<bool> reverse = {};
};

std::string_view value_in(std::string_view item) {
    const std::size_t end = item.size() - sizeof(std::uint32_t);
    const auto size = load_big_endian<std::uint32_t>(as_bytes(item).data() + end);
    return item.substr(end - size, size);
}

class OrderedValues : public Collector {
public:
    explicit OrderedValues(Ordering ordering) : ordering_(std::move(ordering)) {}

    void make_items(const Accumulator::Input& input, const Add& add) const final {
        const Column& values = ordering_.is_boxed ? input.values->children[0] : *input.values;
        const Column& first_key =
            ordering_.by == Ordering::By::columns ? input.values->children[1] : values;
        std::string item;
        for (std::size_t row = 0; row < input.groups.size(); ++row) {
            if (input.groups[row] == no_row) continue;
            if (ordering_.is_boxed && !input.values->is_valid(row)) continue;
            if (ordering_.skips_nulls && (first_key.kind == Kind::null || !first_key.is_valid(row)))
                continue;
            item.clear();
            if (ordering_.nan_is_last && first_key.kind == Kind::real)
                item.push_back(std::isnan(first_key.reals[row]) ? '\1' : '\0');
            if (ordering_.by == Ordering::By::value)
                put_sort_key(values, row, ordering_.is_descending, &item);
            put_keys(input, row, &item);
            const std::size_t begin = item.size();
            write_value(values, row, &item);
            std::array<std::uint8_t, sizeof(std::uint32_t)> size{};
            store_big_endian(size.data(), static_cast<std::uint32_t>(item.size() - begin));
            add(row, item.append(as_text(size)));
        }
    }

private:
    void put_keys(const Accumulator::Input& input, std::size_t row, std::string* item) const {
        const bool is_descending = ordering_.is_descending;
        for (std::size_t key = 0; key < ordering_.reverse.size(); ++key) {
            put_sort_key(input.values->children[1 + key], row,
                         is_descending != ordering_.reverse[key], item);
        }
        if (!ordering_.has_places) return;
        const std::size_t begin = item->size();
        put_sortable(input.timestamps[row], item);
        put_sortable(input.partitions[row], item);
        put_sortable(input.offsets[row], item);
        put_sortable_text(input.items.empty() ? "" : input.items[row], item);
        if (ordering_.by == Ordering::By::place && is_descending) invert_from(begin, item);
    }

    const Ordering ordering_;
};

class FirstValue final : public OrderedValues {
public:
    FirstValue(Ordering ordering, Type type)
        : OrderedValues(std::move(ordering)), type_(std::move(type)) {}

    Type type() const override { return type_; }
    bool ignores_copies() const override { return true; }
    std::int64_t items_needed() const override { return 1; }

    std::optional<std::string> append_result(const Bag& bag, Arena* arena,
                                             Column* results) const override {
        if (bag.size == 0) append_null(results);
        bag.scan([&](std::string_view item, std::int64_t) {
            read_value(arena->copy(value_in(item)), results);
            return false;
        });
        return std::nullopt;
    }

private:
    const Type type_;
};

class ValueList final : public OrderedValues {
public:
    ValueList(Ordering ordering, Type item, std::int64_t most, bool is_distinct = false)
        : OrderedValues(std::move(ordering)),
          item_(std::move(item)),
          most_(most),
          is_distinct_(is_distinct) {}

    Type type() const override { return list_type(item_); }
    bool ignores_copies() const override { return is_distinct_; }
    std::int64_t items_needed() const override { return most_; }

    std::optional<std::string> append_result(const Bag& bag, Arena* arena,
                                             Column* results) const override {
        std::int64_t left = most_;
        std::size_t bytes = 0;
        std::string previous;  // Values with the same sort key are equal, as 0.0 and -0.0 are.
        bag.scan([&](std::string_view item, std::int64_t count) {
            const std::string_view value = arena->copy(value_in(item));
            const std::string_view key =
                item.substr(0, item.size() - value.size() - sizeof(std::uint32_t));
            if (is_distinct_) count = std::exchange(previous, key) == key ? 0 : 1;
            for (; count > 0 && left > 0 && bytes <= most_built_value_bytes; --count, --left) {
                read_value(value, results->children.data());
                bytes += value.size();
            }
            return left > 0 && bytes <= most_built_value_bytes;
        });
        if (bytes <= most_built_value_bytes) {
            finish_list(results);
            return std::nullopt;
        }
        truncate(results->size, results);
        append_null(results);
        return "the list would have more than 16 MiB; use top_k, or a shorter window";
    }

private:
    const Type item_;
    const std::int64_t most_;
    const bool is_distinct_;
};

class Quantiles final : public OrderedValues {
public:
    Quantiles(Type argument, AggregateOptions options)
        : OrderedValues({.skips_nulls = true}),
          argument_(std::move(argument)),
          options_(std::move(options)) {}

    Type type() const override { return is_time() ? argument_ : Type{Kind::real}; }

    std::optional<std::string> append_result(const Bag& bag, Arena* arena,
                                             Column* results) const override {
        if (bag.size == 0) {
            append_null(results);
            return std::nullopt;
        }
        std::int64_t total = 0;
        bag.scan([&](std::string_view, std::int64_t count) { return (total += count) > 0; });
        const double rank = rank_among(total);
        Column both = nulls(argument_, 0);
        const std::array ranks = {std::floor(rank), std::ceil(rank)};
        total = 0;
        bag.scan([&](std::string_view item, std::int64_t count) {
            total += count;
            while (both.size < 2 && ranks.at(both.size) < static_cast<double>(total))
                read_value(arena->copy(value_in(item)), &both);
            return both.size < 2;
        });
        const double share = rank - ranks[0];
        if (is_time()) {
            const auto distance =
                static_cast<double>(__int128_t{both.integers[1]} - both.integers[0]);
            append_integer(
                static_cast<std::int64_t>(both.integers[0] +
                                          static_cast<__int128_t>(std::round(distance * share))),
                results);
        } else {
            const double lower = real_in(both, 0);
            const double upper = real_in(both, 1);
            append_real(lower == upper ? lower : lower + (upper - lower) * share, results);
        }
        return std::nullopt;
    }

private:
    bool is_time() const {
        return argument_.kind == Kind::timestamp || argument_.kind == Kind::duration;
    }

    // Returns the position of the result among the sorted values. It may lie between two.
    double rank_among(std::int64_t total) const {
        const double rank = options_.quantile * static_cast<double>(total - 1);
        if (options_.interpolation == "nearest") return std::round(rank);
        if (options_.interpolation == "lower") return std::floor(rank);
        if (options_.interpolation == "higher") return std::ceil(rank);
        if (options_.interpolation == "midpoint") return (std::floor(rank) + std::ceil(rank)) / 2;
        return rank;
    }

    static double real_in(const Column& column, std::size_t row) {
        if (column.kind == Kind::real) return column.reals[row];
        if (column.kind != Kind::decimal) return static_cast<double>(column.integers[row]);
        return parse_real(column.texts[row]).value_or(NAN);
    }

    const Type argument_;
    const AggregateOptions options_;
};

Result<std::unique_ptr<Collector>> quantiles(std::string_view function, const Type& argument,
                                             const AggregateOptions& options) {
    for (const Kind kind : {Kind::null, Kind::boolean, Kind::integer, Kind::decimal, Kind::real,
                            Kind::timestamp, Kind::duration}) {
        if (argument.kind == kind)
            return std::unique_ptr<Collector>(std::make_unique<Quantiles>(argument, options));
    }
    return refusal(std::string(function) + "() takes numbers, datetime or timedelta, not " +
                   text(argument));
}

// For top_k, bottom_k, max, min, and those with "_by".
Result<std::unique_ptr<Collector>> extremes(std::string_view function, const Type& argument,
                                            const AggregateOptions& options, Changes changes) {
    const bool has_columns = function.ends_with("_by");
    const bool is_list = function.starts_with("top_k") || function.starts_with("bottom_k");
    const bool is_boxed = has_columns || is_list;
    const Type& value = is_boxed ? argument.fields[0].type : argument;
    const Schema keys = has_columns ? Schema(argument.fields.begin() + 1, argument.fields.end())
                                    : Schema{{"", value}};
    for (const Field& key : keys) {
        if (has_sort_key(key.type.kind)) continue;
        return refusal(std::string(function) + "() cannot order by " + text(key.type));
    }
    const Ordering ordering{
        .by = has_columns ? Ordering::By::columns : Ordering::By::value,
        .is_descending = function.starts_with("top_k") || function.starts_with("max"),
        .is_boxed = is_boxed,
        .skips_nulls = !is_list,
        .nan_is_last = !is_list,
        .has_places = has_columns && changes != Changes::replaced,
        .reverse = options.reverse};
    if (is_list)
        return std::unique_ptr<Collector>(
            std::make_unique<ValueList>(ordering, value, options.count));
    return std::unique_ptr<Collector>(std::make_unique<FirstValue>(ordering, value));
}

std::unique_ptr<Collector> end_value(std::string_view function, const Type& argument) {
    const Ordering ordering{.by = Ordering::By::place,
                            .is_descending = function.starts_with("last"),
                            .skips_nulls = function.ends_with("_non_null"),
                            .has_places = true};
    return std::make_unique<FirstValue>(ordering, argument);
}

std::unique_ptr<Collector> all_values(const Type& value, Changes changes) {
    // The rows of a table have no order of their own.
    const bool sorts = changes == Changes::replaced && has_sort_key(value.kind);
    const Ordering ordering{.by = sorts ? Ordering::By::value : Ordering::By::place,
                            .is_boxed = true,
                            .has_places = changes != Changes::replaced};
    return std::make_unique<ValueList>(ordering, value, INT64_MAX);
}

}  // namespace

Result<std::unique_ptr<Collector>> Collector::of(std::string_view function, const Type& argument,
                                                 const AggregateOptions& options, Changes changes) {
    const auto is_one_of = [&](std::initializer_list<std::string_view> names) {
        return std::ranges::find(names, function) != names.end();
    };
    const bool takes_back = changes != Changes::added;
    if (function == "n_unique" || (function == "approx_n_unique" && takes_back))
        return distinct_collector(argument);
    if (is_one_of({"median", "quantile"})) return quantiles(function, argument, options);
    if (is_one_of({"top_k", "top_k_by", "bottom_k", "bottom_k_by", "max_by", "min_by"}) ||
        (takes_back && is_one_of({"max", "min"}))) {
        return extremes(function, argument, options, changes);
    }
    if (changes == Changes::slid && is_one_of({"first", "last", "first_non_null", "last_non_null"}))
        return end_value(function, argument);
    if (function == "implode") return all_values(argument.fields[0].type, changes);
    if (function != "unique") return std::unique_ptr<Collector>();
    const Type& value = argument.fields[0].type;
    if (!has_sort_key(value.kind)) return refusal("unique() cannot order " + text(value));
    return std::unique_ptr<Collector>(
        std::make_unique<ValueList>(Ordering{.is_boxed = true}, value, INT64_MAX, true));
}

}  // namespace pabal::columns
