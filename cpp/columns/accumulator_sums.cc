// The accumulators that add up their rows, and so can take rows back. A partial result may hold
// more rows that were taken back than rows that were added, so its counts are signed.
#include <array>
#include <cmath>
#include <limits>

#include "columns/accumulator_kinds.h"
#include "columns/append.h"
#include "columns/exact_sum.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

constexpr const char* beyond_64_bits = "the result does not fit into 64 bits";

void append_if_it_fits(__int128_t value, Column* column, std::vector<RowError>* errors) {
    if (value < INT64_MIN || value > INT64_MAX)
        return append_failure(beyond_64_bits, column, errors);
    append_integer(static_cast<std::int64_t>(value), column);
}

// Counts rows, values, true values (any) or false values (all). Saves the signed count.
class Counts final : public GroupStates<std::int64_t> {
public:
    explicit Counts(Counted counted)
        : GroupStates(
              {counted == Counted::any || counted == Counted::all ? Kind::boolean : Kind::integer},
              true),
          counted_(counted) {}

    void add(const Input& input) override {
        each_row(input, [&](std::int64_t& count, std::size_t row) {
            if (counts(input.values, row)) count = wrapping_add(count, weight_of(input, row));
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        const std::int64_t count = reader.get_signed();
        if (reader.is_complete()) states_[group] = wrapping_add(states_[group], count);
    }

    void save(std::uint32_t group, std::string* out) override { put_signed(states_[group], out); }

    Column finish(Arena*, std::vector<RowError>*) override {
        Column column = column_of(type_.kind, states_);
        if (type_.kind == Kind::boolean) {
            for (std::int64_t& count : column.integers)
                count = counted_ == Counted::any ? count > 0 : count <= 0;
        }
        return column;
    }

private:
    bool counts(const Column* values, std::size_t row) const {
        if (counted_ == Counted::len) return true;
        if (!values->is_valid(row)) return false;
        return counted_ == Counted::count ||
               (values->integers[row] != 0) == (counted_ == Counted::any);
    }

    const Counted counted_;
};

struct IntegerSum {
    std::int64_t count = 0;
    __uint128_t sum = 0;  // In two's complement.
};

// The sum or mean of integers. Saves the signed count, and the sum as signed low + signed high *
// 2^64.
class IntegerSums final : public GroupStates<IntegerSum> {
public:
    IntegerSums(Statistic statistic, Kind argument, Type result)
        : GroupStates(std::move(result), true),
          statistic_(statistic),
          unit_(argument == Kind::date ? microseconds_per_day : 1) {}

    void check(const Column& values, std::vector<RowError>* errors) const override {
        if (type_.kind != Kind::timestamp) return;
        for (std::uint32_t row = 0; row < values.size; ++row) {
            if (is_infinite(values.integers[row]))
                errors->push_back({row, {}, "the time is infinite; filter such rows first"});
        }
    }

    void add(const Input& input) override {
        each_value(input, [&](IntegerSum& state, std::size_t row) {
            const std::int64_t weight = weight_of(input, row);
            state.count = wrapping_add(state.count, weight);
            state.sum += static_cast<__uint128_t>(__int128_t{input.values->integers[row]} * weight);
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        const std::int64_t count = reader.get_signed();
        const auto low = static_cast<__uint128_t>(reader.get_signed());
        const auto high = static_cast<__uint128_t>(reader.get_signed());
        if (!reader.is_complete()) return;
        states_[group].count = wrapping_add(states_[group].count, count);
        states_[group].sum += low + (high << 64);
    }

    void save(std::uint32_t group, std::string* out) override {
        const IntegerSum& state = states_[group];
        const auto low = static_cast<std::int64_t>(state.sum);
        put_signed(state.count, out);
        put_signed(low, out);
        put_signed(static_cast<std::int64_t>((state.sum - static_cast<__uint128_t>(low)) >> 64),
                   out);
    }

    Column finish(Arena*, std::vector<RowError>* errors) override {
        Column column = nulls(type_, 0);
        for (const IntegerSum& state : states_) {
            const auto sum = static_cast<__int128_t>(state.sum);
            if (statistic_ == Statistic::sum) {
                append_if_it_fits(sum, &column, errors);
            } else if (state.count <= 0) {
                append_null(&column);
            } else if (type_.kind == Kind::real) {
                append_real(static_cast<double>(sum) / static_cast<double>(state.count), &column);
            } else {
                const auto scaled = static_cast<__int128_t>(state.sum * unit_);
                append_if_it_fits(scaled / state.count, &column, errors);
            }
        }
        return column;
    }

private:
    const Statistic statistic_;
    const std::uint64_t unit_;  // Of the argument, in those of the result.
};

struct Moments {
    enum : std::size_t { finite, nan, infinity, negative_infinity };

    std::array<std::int64_t, 4> counts{};
    ExactSum sum;      // Of the finite values.
    ExactSum squares;  // Empty unless the statistic needs it.

    std::int64_t count() const {
        return wrapping_add(wrapping_add(counts[finite], counts[nan]),
                            wrapping_add(counts[infinity], counts[negative_infinity]));
    }

    double sum_divided_by(double divisor) const {
        constexpr double inf = std::numeric_limits<double>::infinity();
        if (counts[nan] > 0 || (counts[infinity] > 0 && counts[negative_infinity] > 0)) return NAN;
        if (counts[infinity] > 0) return inf;
        if (counts[negative_infinity] > 0) return -inf;
        const auto [significand, exponent] = sum.rounded();
        return std::ldexp(significand / divisor, exponent);
    }

    // Returns the variance of a sample, or its root. The difference in the textbook's formula,
    // (n * squares - sum^2) / (n * (n - 1)), cancels no digits here, because it is exact.
    double spread(Statistic statistic) const {
        const std::int64_t n = count();
        if (n != counts[finite]) return NAN;
        ExactSum difference;
        for (const ExactSum::Term& term : squares.terms())
            difference.add_product(term, ExactSum::Term::of(n));
        const std::vector<ExactSum::Term> terms = sum.terms();
        for (ExactSum::Term negated : terms) {
            negated.is_negative = !negated.is_negative;
            for (const ExactSum::Term& term : terms) difference.add_product(negated, term);
        }
        const auto [significand, exponent] = difference.rounded();
        const double scaled = significand / (static_cast<double>(n) * static_cast<double>(n - 1));
        return statistic == Statistic::var ? std::ldexp(scaled, exponent)
                                           : std::ldexp(std::sqrt(scaled), exponent / 2);
    }
};

// The sum or mean of reals, or the spread of any numbers. Saves the four signed counts, the sum and
// the squares.
class ExactMoments final : public GroupStates<Moments> {
public:
    ExactMoments(Statistic statistic, Kind result)
        : GroupStates({result}, true), statistic_(statistic) {}

    void add(const Input& input) override {
        const Column& values = *input.values;
        const bool is_real = values.kind == Kind::real || values.kind == Kind::decimal;
        each_value(input, [&](Moments& state, std::size_t row) {
            const std::int64_t weight = weight_of(input, row);
            const double real = is_real ? real_in(values, row) : 0;
            const std::size_t category = category_of(real);
            state.counts[category] = wrapping_add(state.counts[category], weight);
            if (category != Moments::finite) return;
            const auto term =
                is_real ? ExactSum::Term::of(real) : ExactSum::Term::of(values.integers[row]);
            auto weighted = term;
            weighted.is_negative ^= weight < 0;
            state.sum.add(weighted);
            if (is_spread()) state.squares.add_product(weighted, term);
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        PartReader reader(partial);
        Moments& state = states_[group];
        auto counts = state.counts;
        for (std::int64_t& count : counts) count = wrapping_add(count, reader.get_signed());
        const ExactSum sum = ExactSum::load(&reader);
        const ExactSum squares = ExactSum::load(&reader);
        if (!reader.is_complete()) return;
        state.counts = counts;
        state.sum.add(sum);
        state.squares.add(squares);
    }

    void save(std::uint32_t group, std::string* out) override {
        for (const std::int64_t count : states_[group].counts) put_signed(count, out);
        states_[group].sum.save(out);
        states_[group].squares.save(out);
    }

    Column finish(Arena*, std::vector<RowError>* errors) override {
        Column column = nulls(type_, 0);
        for (const Moments& state : states_) {
            if (statistic_ == Statistic::sum) {
                append_real(state.sum_divided_by(1), &column);
            } else if (state.count() < (is_spread() ? 2 : 1)) {
                append_null(&column);
            } else if (statistic_ == Statistic::mean) {
                append_real(state.sum_divided_by(static_cast<double>(state.count())), &column);
            } else if (const double spread = state.spread(statistic_); type_.kind == Kind::real) {
                append_real(spread, &column);
            } else if (spread < 0x1p63) {
                append_integer(static_cast<std::int64_t>(spread), &column);
            } else {
                append_failure(beyond_64_bits, &column, errors);
            }
        }
        return column;
    }

private:
    static double real_in(const Column& values, std::size_t row) {
        if (values.kind == Kind::real) return values.reals[row];
        return parse_real(values.texts[row]).value_or(NAN);
    }

    static std::size_t category_of(double value) {
        if (std::isfinite(value)) return Moments::finite;
        if (std::isnan(value)) return Moments::nan;
        return value > 0 ? Moments::infinity : Moments::negative_infinity;
    }

    bool is_spread() const { return statistic_ == Statistic::var || statistic_ == Statistic::std; }

    const Statistic statistic_;
};

}  // namespace

AccumulatorPtr counting_accumulator(Counted counted) {
    return std::make_unique<Counts>(counted);
}

AccumulatorPtr statistic_accumulator(Statistic statistic, const Type& argument) {
    const Kind kind = argument.kind;
    Type result{Kind::real};
    if (kind == Kind::time || kind == Kind::timestamp || kind == Kind::duration) {
        result = argument;
    } else if (kind == Kind::date) {
        result = {.kind = Kind::timestamp, .form = Form::local};
    } else if (statistic == Statistic::sum && kind != Kind::real) {
        result = {Kind::integer};
    }
    if (kind == Kind::real || statistic == Statistic::var || statistic == Statistic::std)
        return std::make_unique<ExactMoments>(statistic, result.kind);
    if (kind == Kind::decimal) return decimal_accumulator(statistic, argument);
    return std::make_unique<IntegerSums>(statistic, kind, std::move(result));
}

}  // namespace pabal::columns
