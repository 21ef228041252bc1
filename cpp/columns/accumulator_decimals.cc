// The sum and the mean of decimals. As in PostgreSQL, a sum has the largest scale among the values
// that it holds, and NaN and the infinities count only while they are among them.
#include <algorithm>
#include <array>

#include "columns/accumulator_kinds.h"
#include "columns/append.h"
#include "columns/decimal_arithmetic.h"

namespace pabal::columns {
namespace {

constexpr std::array<std::string_view, 3> decimals_without_digits = {"NaN", "Infinity",
                                                                     "-Infinity"};

// The values of one scale. Their digits add up to `low` + `high` * 2^128.
struct ScaleSum {
    int scale = 0;
    std::int64_t count = 0;
    std::int64_t high = 0;
    Int128 low = 0;

    bool is_empty() const { return count == 0 && high == 0 && low == 0; }
};

struct DecimalSum {
    std::array<std::int64_t, 3> counts_without_digits{};
    std::vector<ScaleSum> parts;  // In the order of their scales. Most sums have one.

    void add(const ScaleSum& more) {
        auto part = parts.begin();
        while (part != parts.end() && part->scale < more.scale) ++part;
        if (part == parts.end() || part->scale != more.scale)
            part = parts.insert(part, {more.scale});
        part->count = wrapping_add(part->count, more.count);
        part->high = wrapping_add(part->high, more.high);
        if (__builtin_add_overflow(part->low, more.low, &part->low))
            part->high = wrapping_add(part->high, more.low < 0 ? -1 : 1);
    }

    std::int64_t finite_count() const {
        std::int64_t count = 0;
        for (const ScaleSum& part : parts) count = wrapping_add(count, part.count);
        return count;
    }

    // Returns an empty text if all values are finite.
    std::string_view result_without_digits() const {
        const auto [nans, infinities, negative_infinities] = counts_without_digits;
        if (nans > 0 || (infinities > 0 && negative_infinities > 0)) return "NaN";
        if (infinities > 0) return "Infinity";
        return negative_infinities > 0 ? "-Infinity" : "";
    }

    std::optional<Decimal> total(int least_scale) const {
        std::optional<Decimal> sum = Decimal{0, least_scale};
        for (const ScaleSum& part : parts) {
            if (!sum || part.high != 0 || !has_at_most_38_digits(part.low)) return std::nullopt;
            if (!part.is_empty()) sum = add_decimals(*sum, {part.low, part.scale});
        }
        return sum;
    }
};

// Saves the three signed counts; and for each scale: the unsigned scale, the signed count, and the
// sum as signed + signed * 2^64 + signed * 2^128.
class DecimalSums final : public GroupStates<DecimalSum> {
public:
    DecimalSums(Statistic statistic, Type result)
        : GroupStates(std::move(result), true), statistic_(statistic) {}

    void check(const Column& values, std::vector<RowError>* errors) const override {
        for (std::uint32_t row = 0; row < values.size; ++row) {
            const std::string_view text = values.texts[row];
            if (!values.is_valid(row) || parse_decimal(text)) continue;
            if (std::ranges::count(decimals_without_digits, text) == 0)
                errors->push_back({row, {}, "a value is not a number of up to 38 digits"});
        }
    }

    void add(const Input& input) override {
        each_value(input, [&](DecimalSum& state, std::size_t row) {
            const std::string_view text = input.values->texts[row];
            const std::int64_t weight = weight_of(input, row);
            if (const auto value = parse_decimal(text)) {
                state.add({value->scale, weight, 0, weight < 0 ? -value->digits : value->digits});
                return;
            }
            for (std::size_t i = 0; i < decimals_without_digits.size(); ++i) {
                std::int64_t& count = state.counts_without_digits[i];
                if (text == decimals_without_digits[i]) count = wrapping_add(count, weight);
            }
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        DecimalSum& state = states_[group];
        auto counts = state.counts_without_digits;
        for (std::int64_t& count : counts) count = wrapping_add(count, reader.get_signed());
        merged_.clear();
        while (reader.remaining_bytes() > 0) {
            const std::uint64_t scale = reader.get_unsigned();
            reader.require(scale <= max_decimal_digits);
            ScaleSum& part = merged_.emplace_back(ScaleSum{static_cast<int>(scale)});
            part.count = reader.get_signed();
            const auto first = static_cast<__uint128_t>(reader.get_signed());
            const auto second = static_cast<__uint128_t>(reader.get_signed());
            part.low = static_cast<Int128>(first + (second << 64));
            part.high = reader.get_signed();
        }
        if (!reader.ok()) return;
        state.counts_without_digits = counts;
        for (const ScaleSum& part : merged_) state.add(part);
    }

    void save(std::uint32_t group, std::string* out) override {
        for (const std::int64_t count : states_[group].counts_without_digits)
            put_signed(count, out);
        for (const ScaleSum& part : states_[group].parts) {
            if (part.is_empty()) continue;
            const auto first = static_cast<std::int64_t>(part.low);
            const auto rest = static_cast<__uint128_t>(part.low) - static_cast<__uint128_t>(first);
            put_unsigned(static_cast<std::uint64_t>(part.scale), out);
            put_signed(part.count, out);
            put_signed(first, out);
            put_signed(static_cast<std::int64_t>(rest >> 64), out);
            put_signed(part.high, out);
        }
    }

    Column finish(Arena* arena, std::vector<RowError>* errors) override {
        Column column = nulls(type_, 0);
        for (const DecimalSum& state : states_) {
            if (const std::string_view result = state.result_without_digits(); !result.empty()) {
                append_text(result, &column);
            } else if (statistic_ == Statistic::mean && state.finite_count() <= 0) {
                append_null(&column);
            } else if (const auto digits = digits_of(state, arena)) {
                append_text(*digits, &column);
            } else {
                append_failure("the sum does not fit into " +
                                   (type_.precision == 0 ? "38 digits" : name_of(type_)),
                               &column, errors);
            }
        }
        return column;
    }

private:
    std::optional<std::string_view> digits_of(const DecimalSum& state, Arena* arena) const {
        auto result = state.total(type_.scale);
        if (result && statistic_ == Statistic::mean)
            result = divide_decimals(*result, {state.finite_count(), 0});
        if (!result) return std::nullopt;
        char buffer[max_decimal_bytes];
        // The state may be older than the scale of the type.
        return fit_decimal(arena->copy({buffer, write_decimal(buffer, *result)}), type_, arena);
    }

    const Statistic statistic_;
    std::vector<ScaleSum> merged_;  // Holds the parts until they are known to be well-formed.
};

}  // namespace

AccumulatorPtr decimal_accumulator(Statistic statistic, const Type& argument) {
    Type result{Kind::decimal};
    if (statistic == Statistic::sum && argument.precision != 0 &&
        argument.scale <= max_decimal_digits) {
        result.precision = max_decimal_digits;
        result.scale = argument.scale;
    }
    return std::make_unique<DecimalSums>(statistic, std::move(result));
}

}  // namespace pabal::columns
