// Arithmetic on integers, reals and durations.

#include <cmath>
#include <functional>

#include "columns/kernels/call.h"
#include "columns/kernels/rounding.h"

namespace pabal::columns {
namespace {

// Each returns false if the result does not fit.
bool checked_add(std::int64_t a, std::int64_t b, std::int64_t* result) {
    return !__builtin_add_overflow(a, b, result);
}
bool checked_subtract(std::int64_t a, std::int64_t b, std::int64_t* result) {
    return !__builtin_sub_overflow(a, b, result);
}
bool checked_multiply(std::int64_t a, std::int64_t b, std::int64_t* result) {
    return !__builtin_mul_overflow(a, b, result);
}

template <auto checked>
ColumnPtr on_integers(Call& call) {
    const auto a = call.integers(0), b = call.integers(1);
    return call.map([&](std::size_t row) -> std::int64_t {
        std::int64_t result = 0;
        if (!checked(a[row], b[row], &result)) return call.overflow(row);
        return result;
    });
}

template <auto function>
ColumnPtr on_reals(Call& call) {
    const auto a = call.reals(0), b = call.reals(1);
    return call.map([&](std::size_t row) -> double { return function(a[row], b[row]); });
}

template <auto function>
ColumnPtr on_real(Call& call) {
    const auto a = call.reals(0);
    return call.map([&](std::size_t row) -> double { return function(a[row]); });
}

ColumnPtr first_argument(Call& call) {
    return call.arguments()[0];
}

// A division of integers by zero gives null, as in Polars.
ColumnPtr divide_integers(Call& call) {
    const auto dividends = call.integers(0), divisors = call.integers(1);
    return call.map([&](std::size_t row) -> std::int64_t {
        const std::int64_t a = dividends[row], b = divisors[row];
        if (b == 0) return call.null(row);
        if (a == INT64_MIN && b == -1) return call.overflow(row);
        return a / b - (a % b != 0 && (a < 0) != (b < 0));
    });
}

ColumnPtr modulo_integers(Call& call) {
    const auto dividends = call.integers(0), divisors = call.integers(1);
    return call.map([&](std::size_t row) -> std::int64_t {
        const std::int64_t b = divisors[row];
        if (b == 0) return call.null(row);
        const std::int64_t rest = b == -1 ? 0 : dividends[row] % b;
        return rest != 0 && (rest < 0) != (b < 0) ? rest + b : rest;
    });
}

double real_modulo(double a, double b) {
    const double rest = std::fmod(a, b);
    if (rest == 0) return std::copysign(0.0, b);
    return (rest < 0) != (b < 0) ? rest + b : rest;
}

// Agrees with `real_modulo`, which rounding down `a / b` would not: 1 // 0.1 is 9.
double real_floor_divide(double a, double b) {
    if (b == 0 || !std::isfinite(a)) return a / b;
    const double rest = std::fmod(a, b);
    return std::round((a - rest) / b) - (rest != 0 && (rest < 0) != (b < 0));
}

ColumnPtr power_of_integers(Call& call) {
    const auto bases = call.integers(0), exponents = call.integers(1);
    return call.map([&](std::size_t row) -> std::int64_t {
        std::int64_t base = bases[row], exponent = exponents[row], result = 1;
        if (exponent < 0) return call.fail(row, "the exponent is negative; cast the base to float");
        for (; exponent > 0; exponent /= 2) {
            if (exponent % 2 == 1 && !checked_multiply(result, base, &result))
                return call.overflow(row);
            if (exponent > 1 && !checked_multiply(base, base, &base)) return call.overflow(row);
        }
        return result;
    });
}

template <bool only_negatives>
ColumnPtr negate_integers(Call& call) {
    const auto values = call.integers(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        if (values[row] == INT64_MIN) return call.overflow(row);
        return only_negatives && values[row] > 0 ? values[row] : -values[row];
    });
}

// Multiplies or divides without rounding, and drops the fraction. The magnitude of the result must
// be about 1 to 2^64. A long double would not do: on Apple's processors it is a double.
__int128_t scaled_exactly(std::int64_t value, double factor, bool divides) {
    int exponent = 0;
    const auto mantissa = static_cast<std::int64_t>(std::frexp(factor, &exponent) * 0x1p53);
    exponent -= 53;
    __int128_t numerator = value, denominator = 1;
    (divides ? denominator : numerator) *= mantissa;
    (divides == (exponent > 0) ? denominator : numerator) *= __int128_t{1} << std::abs(exponent);
    return numerator / denominator;
}

// Multiplies or divides a duration by a real. As in Polars, parts of a microsecond are dropped.
template <bool divides>
ColumnPtr scale_durations(Call& call) {
    const std::size_t duration = call.argument(0).kind == Kind::duration ? 0 : 1;
    const auto durations = call.integers(duration);
    const auto factors = call.reals(1 - duration);
    return call.map([&](std::size_t row) -> std::int64_t {
        const auto length = static_cast<double>(durations[row]);
        const double scaled = divides ? length / factors[row] : length * factors[row];
        if (std::isnan(scaled)) return call.fail(row, "the result is not a number");
        if (std::abs(length) < 0x1p53 && std::abs(scaled) < 0x1p53)
            return static_cast<std::int64_t>(scaled);
        if (std::abs(scaled) < 0.5) return 0;
        if (std::abs(scaled) > 0x1p64) return call.overflow(row);
        // A double would lose microseconds.
        const __int128_t exact = scaled_exactly(durations[row], factors[row], divides);
        if (exact > INT64_MAX || exact < -INT64_MAX) return call.overflow(row);
        return static_cast<std::int64_t>(exact);
    });
}

ColumnPtr ratio_of_durations(Call& call) {
    const auto a = call.integers(0), b = call.integers(1);
    return call.map(
        [&](std::size_t row) { return static_cast<double>(a[row]) / static_cast<double>(b[row]); });
}

Status check_decimals(Term* term) {
    const auto* decimals = term->arguments[1].literal<std::int64_t>();
    if (decimals == nullptr || *decimals < 0)
        return refusal("decimals must be an int of 0 or more");
    PABAL_TRY_ASSIGN(const Rounding rounding, rounding_of(*term));
    term->prepared = std::make_shared<const Rounding>(rounding);
    return {};
}

ColumnPtr round_reals(Call& call) {
    const auto values = call.reals(0);
    const double scale = std::pow(10.0, static_cast<double>(call.integers(1)[0]));
    const auto rounding = call.prepared<Rounding>();
    const auto whole = [&](double value) {
        if (rounding == Rounding::half_to_even) return std::nearbyint(value);
        return rounding == Rounding::to_zero ? std::trunc(value) : std::round(value);
    };
    return call.map([&](std::size_t row) {
        const double rounded = whole(values[row] * scale) / scale;
        return std::isfinite(rounded) ? rounded : values[row];
    });
}

ColumnPtr find_nans(Call& call) {
    const auto values = call.reals(0);
    return call.map([&](std::size_t row) { return std::isnan(values[row]); });
}

double real_abs(double x) {
    return std::abs(x);
}
double real_floor(double x) {
    return std::floor(x);
}
double real_ceil(double x) {
    return std::ceil(x);
}
double real_sqrt(double x) {
    return std::sqrt(x);
}
double real_exp(double x) {
    return std::exp(x);
}
double real_log(double x) {
    return std::log(x);
}
double real_log_to_base(double x, double base) {
    return std::log(x) / std::log(base);
}
double real_power(double base, double exponent) {
    return std::pow(base, exponent);
}

}  // namespace

std::span<const Operation> arithmetic_operations() {
    using enum Kind;
    static constexpr Operation table[] = {
        {"add", {integer, integer}, integer, on_integers<checked_add>},
        {"add", {real, real}, real, on_reals<std::plus{}>},
        {"add", {duration, duration}, duration, on_integers<checked_add>},
        {"subtract", {integer, integer}, integer, on_integers<checked_subtract>},
        {"subtract", {real, real}, real, on_reals<std::minus{}>},
        {"subtract", {duration, duration}, duration, on_integers<checked_subtract>},
        {"multiply", {integer, integer}, integer, on_integers<checked_multiply>},
        {"multiply", {real, real}, real, on_reals<std::multiplies{}>},
        {"multiply", {duration, integer}, duration, on_integers<checked_multiply>},
        {"multiply", {integer, duration}, duration, on_integers<checked_multiply>},
        {"multiply", {duration, real}, duration, scale_durations<false>},
        {"multiply", {real, duration}, duration, scale_durations<false>},
        {"divide", {real, real}, real, on_reals<std::divides{}>},
        {"divide", {duration, integer}, duration, divide_integers},
        {"divide", {duration, real}, duration, scale_durations<true>},
        {"divide", {duration, duration}, real, ratio_of_durations},
        {"floor_divide", {integer, integer}, integer, divide_integers},
        {"floor_divide", {real, real}, real, on_reals<real_floor_divide>},
        {"floor_divide", {duration, integer}, duration, divide_integers},
        {"floor_divide", {duration, duration}, integer, divide_integers},
        {"modulo", {integer, integer}, integer, modulo_integers},
        {"modulo", {real, real}, real, on_reals<real_modulo>},
        {"modulo", {duration, duration}, duration, modulo_integers},
        {"pow", {integer, integer}, integer, power_of_integers},
        {"pow", {real, real}, real, on_reals<real_power>},
        {"negate", {integer}, integer, negate_integers<false>},
        {"negate", {real}, real, on_real<std::negate{}>},
        {"negate", {duration}, duration, negate_integers<false>},
        {"abs", {integer}, integer, negate_integers<true>},
        {"abs", {real}, real, on_real<real_abs>},
        {"abs", {duration}, duration, negate_integers<true>},
        {"round", {integer, integer}, integer, first_argument, check_decimals},
        {"round", {real, integer}, real, round_reals, check_decimals},
        {"floor", {integer}, integer, first_argument},
        {"floor", {real}, real, on_real<real_floor>},
        {"ceil", {integer}, integer, first_argument},
        {"ceil", {real}, real, on_real<real_ceil>},
        {"sqrt", {real}, real, on_real<real_sqrt>},
        {"exp", {real}, real, on_real<real_exp>},
        {"log", {real}, real, on_real<real_log>},
        {"log", {real, real}, real, on_reals<real_log_to_base>},
        {"is_nan", {real}, boolean, find_nans},
    };
    return table;
}

}  // namespace pabal::columns
