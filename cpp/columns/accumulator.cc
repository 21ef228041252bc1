#include "columns/accumulator.h"

#include "columns/accumulator_kinds.h"

namespace pabal::columns {

Result<std::unique_ptr<Accumulator>> Accumulator::of(std::string_view function,
                                                     const Type& argument) {
    const Kind kind = argument.kind;
    const bool is_logical = kind == Kind::null || kind == Kind::boolean;
    const bool is_number =
        is_logical || kind == Kind::integer || kind == Kind::decimal || kind == Kind::real;
    const bool is_time = kind == Kind::date || kind == Kind::time || kind == Kind::timestamp ||
                         kind == Kind::duration;
    const auto takes_only = [&](std::string_view types) {
        return Error{
            ErrorCode::invalid_request,
            std::string(function) + "() takes " + std::string(types) + ", not " + text(argument)};
    };

    if (function == "len") return counting_accumulator(Counted::len);
    if (function == "count") return counting_accumulator(Counted::count);
    if (function == "any" || function == "all") {
        if (!is_logical) return takes_only("bool");
        return counting_accumulator(function == "any" ? Counted::any : Counted::all);
    }
    if (function == "sum" || function == "std") {
        if (!is_number && kind != Kind::duration)
            return takes_only("int, Decimal, float, bool or timedelta");
        return statistic_accumulator(function == "sum" ? Statistic::sum : Statistic::std, argument);
    }
    if (function == "mean") {
        if (!is_number && !is_time)
            return takes_only("int, Decimal, float, bool, date, time, datetime or timedelta");
        return statistic_accumulator(Statistic::mean, argument);
    }
    if (function == "var") {
        if (!is_number) return takes_only("int, Decimal, float or bool");
        return statistic_accumulator(Statistic::var, argument);
    }
    if (function == "min" || function == "max") {
        if (!is_number && !is_time && kind != Kind::text && kind != Kind::bytes)
            return takes_only("numbers, bool, dates, times, timedelta, str or bytes");
        return extreme_accumulator(function == "max", argument);
    }
    if (function == "first" || function == "last")
        return end_accumulator(function == "last", false, argument);
    if (function == "first_non_null" || function == "last_non_null")
        return end_accumulator(function == "last_non_null", true, argument);
    if (function == "approx_n_unique") return sketch_accumulator(argument);
    return Error{ErrorCode::invalid_request,
                 "no aggregate '" + std::string(function) +
                     "': expected len, count, sum, mean, min, max, first, last, std, var, any, all "
                     "or approx_n_unique"};
}

}  // namespace pabal::columns
