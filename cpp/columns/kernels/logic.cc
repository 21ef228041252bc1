// Comparisons, three-valued logic, and the functions that choose among several values.

#include <algorithm>
#include <cmath>

#include "columns/append.h"
#include "columns/decimals.h"
#include "columns/kernels/call.h"

namespace pabal::columns {
namespace {

std::vector<Term*> arguments_of(Term* term) {
    std::vector<Term*> arguments;
    for (Term& argument : term->arguments) arguments.push_back(&argument);
    return arguments;
}

Result<Type> ordered_type_of(std::span<Term* const> terms) {
    PABAL_TRY_ASSIGN(const Type common, common_type_of(terms));
    if (!is_ordered(common.kind))
        return refusal("values of type " + text(common) + " cannot be compared");
    return common.kind == Kind::null ? Type{Kind::boolean} : common;
}

// Widens all arguments to one type that has an order. It is the result's, unless that has one.
Status check_comparable(Term* term) {
    PABAL_TRY_ASSIGN(const Type common, ordered_type_of(arguments_of(term)));
    const bool is_result = term->type.kind == any_kind;
    for (Term& argument : term->arguments) {
        if (is_result || argument.type.kind != common.kind) widen(common, &argument);
    }
    if (is_result) term->type = common;
    return {};
}

// As texts, decimals would have another order, so texts beside them are read as decimals.
Status check_ordered(Term* term) {
    const auto is_decimal = [](const Term& argument) {
        return argument.type.kind == Kind::decimal;
    };
    if (std::ranges::none_of(term->arguments, is_decimal)) return check_comparable(term);
    for (Term& argument : term->arguments) {
        if (argument.type.kind != Kind::text) continue;
        const auto* constant = argument.literal<std::string>();
        if (constant == nullptr) {
            PABAL_TRY(convert({Kind::decimal}, &argument));
        } else if (Arena arena; !fit_decimal(*constant, {Kind::decimal}, &arena)) {
            return refusal(abbreviated(literal_text(*constant, Kind::text)) + " is not a decimal");
        }
    }
    return check_comparable(term);
}

ColumnPtr round_to_float32(Call& call) {
    const auto values = call.reals(0);
    return call.map([&](std::size_t row) -> double { return static_cast<float>(values[row]); });
}

// As in Polars, a constant beside a 32-bit float has 32 bits too, so that `share == 0.1` can hold.
template <Status (*check)(Term*)>
Status check_comparison(Term* term) {
    const auto is_float32 = [](const Term& side) { return side.type.form == Form::float32; };
    const auto fits = [&](const Term& side) { return is_float32(side) || side.is_constant; };
    const bool has_32_bits = std::ranges::any_of(term->arguments, is_float32) &&
                             std::ranges::all_of(term->arguments, fits);
    PABAL_TRY(check(term));
    if (!has_32_bits) return {};
    for (Term& side : term->arguments)
        side = wrapped(std::move(side), {Kind::real}, round_to_float32);
    return {};
}

// `outcomes` has the results for less, equal and greater.
ColumnPtr compare_arguments(Call& call, std::array<bool, 3> outcomes) {
    const auto compare = [&](auto a, auto b) {
        return call.map([&](std::size_t row) { return outcomes[order_of(a[row], b[row]) + 1]; });
    };
    const Kind kind = call.argument(0).kind;
    if (kind == Kind::decimal) {
        const auto a = call.texts(0), b = call.texts(1);
        return call.map(
            [&](std::size_t row) { return outcomes[order_of_decimals(a[row], b[row]) + 1]; });
    }
    if (kind == Kind::real) return compare(call.reals(0), call.reals(1));
    if (kind == Kind::text || kind == Kind::bytes) return compare(call.texts(0), call.texts(1));
    return compare(call.integers(0), call.integers(1));
}

template <bool if_less, bool if_equal, bool if_greater>
ColumnPtr comparison(Call& call) {
    return compare_arguments(call, {if_less, if_equal, if_greater});
}

// One `decisive` argument decides the result even if the other is null: false for "and", true for
// "or".
template <bool decisive>
ColumnPtr connective(Call& call) {
    const auto a = call.integers(0), b = call.integers(1);
    if (call.argument(0).valid.empty() && call.argument(1).valid.empty())
        return call.map(
            [&](std::size_t row) { return decisive ? a[row] | b[row] : a[row] & b[row]; });
    return call.map_with_nulls([&](std::size_t row) -> bool {
        const bool has_a = !call.is_null(0, row), has_b = !call.is_null(1, row);
        if ((has_a && a[row] == decisive) || (has_b && b[row] == decisive)) return decisive;
        if (!has_a || !has_b) return call.null(row);
        return !decisive;
    });
}

ColumnPtr invert_booleans(Call& call) {
    const auto values = call.integers(0);
    return call.map([&](std::size_t row) { return values[row] == 0; });
}

template <bool if_null>
ColumnPtr test_for_nulls(Call& call) {
    return call.map_with_nulls([&](std::size_t row) { return call.is_null(0, row) == if_null; });
}

// The constants of `is_in`, sorted.
struct Members {
    Arena arena;
    Column values;
};

constexpr auto is_before = [](auto a, auto b) { return order_of(a, b) < 0; };

bool is_decimal_before(std::string_view a, std::string_view b) {
    return order_of_decimals(a, b) < 0;
}

Status check_members(Term* term) {
    PABAL_TRY_ASSIGN(const Type common, ordered_type_of(arguments_of(term)));
    const auto members = std::make_shared<Members>(Members{.values = nulls(common, 0)});
    Column& values = members->values;
    const Frame one_row{.row_count = 1};
    Evaluation evaluation{&one_row, &members->arena};
    for (Term& member : std::span(term->arguments).subspan(1)) {
        if (member.written->function != "lit") return refusal("the values must be constants");
        widen(common, &member);
        const ColumnPtr value = compute_term(member, {}, &evaluation);
        if (value->is_valid(0)) append_row(*value, 0, &values);
    }
    if (!evaluation.errors.empty()) return refusal(evaluation.errors[0].message);
    std::ranges::sort(values.integers);
    std::ranges::sort(values.reals, is_before);
    if (common.kind == Kind::decimal) {
        std::ranges::sort(values.texts, is_decimal_before);
    } else {
        std::ranges::sort(values.texts, is_before);
    }
    term->prepared = members;
    term->arguments.resize(1);
    widen(common, &term->arguments[0]);
    return {};
}

ColumnPtr find_members(Call& call) {
    const auto find = [&](auto values, const auto& sorted, auto is_less) {
        return call.map([&](std::size_t row) {
            return std::binary_search(sorted.begin(), sorted.end(), values[row], is_less);
        });
    };
    const Column& members = call.prepared<Members>().values;
    const Kind kind = members.kind;
    if (kind == Kind::decimal) return find(call.texts(0), members.texts, is_decimal_before);
    if (kind == Kind::real) return find(call.reals(0), members.reals, is_before);
    if (storage_of(kind) == Storage::texts) return find(call.texts(0), members.texts, is_before);
    return find(call.integers(0), members.integers, is_before);
}

// For each row, the column that has its result, or null for a null.
using Choices = std::vector<const Column*>;

ColumnPtr chosen_values(const Call& call, const Choices& choices) {
    Column result = nulls(call.term().type, 0);
    reserve(choices.size(), &result);
    for (std::size_t row = 0; row < choices.size(); ++row) {
        if (choices[row] == nullptr) {
            append_null(&result);
        } else {
            append_row(*choices[row], position_in(*choices[row], row), &result);
        }
    }
    return share(std::move(result));
}

RowMask open_rows(const Call& call) {
    RowMask rows(call.size());
    for (std::size_t row = 0; row < rows.size(); ++row) rows[row] = call.is_open(row);
    return rows;
}

// The arguments are pairs of a condition and a value, and optionally a last value.
Status check_when(Term* term) {
    std::vector<Term>& arguments = term->arguments;
    const auto is_condition = [&](std::size_t i) { return i % 2 == 0 && i + 1 < arguments.size(); };
    std::vector<Term*> values;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const Type& type = arguments[i].type;
        if (!is_condition(i)) {
            values.push_back(&arguments[i]);
        } else if (type.kind != Kind::boolean && type.kind != Kind::null) {
            return refusal("a condition must be bool, not " + text(type));
        }
    }
    PABAL_TRY_ASSIGN(term->type, common_type_of(values));
    for (std::size_t i = 0; i < arguments.size(); ++i)
        widen(is_condition(i) ? Type{Kind::boolean} : term->type, &arguments[i]);
    term->is_lazy = true;
    return {};
}

ColumnPtr choose_by_conditions(Call& call) {
    const std::size_t count = call.term().arguments.size();
    RowMask remaining = open_rows(call);
    Choices choices(call.size());
    std::vector<ColumnPtr> branches;
    for (std::size_t i = 0; i < count; i += 2) {
        RowMask selected = remaining;
        if (i + 1 < count) {
            const ColumnPtr condition = call.compute(i, remaining);
            const Operand is_met(condition->integers);  // A null has the entry 0.
            for (std::size_t row = 0; row < selected.size(); ++row) selected[row] &= is_met[row];
        }
        branches.push_back(call.compute(std::min(i + 1, count - 1), selected));
        for (std::size_t row = 0; row < selected.size(); ++row) {
            if (selected[row] == 0) continue;
            choices[row] = branches.back().get();
            remaining[row] = 0;
        }
    }
    return chosen_values(call, choices);
}

Status check_coalesce(Term* term) {
    PABAL_TRY_ASSIGN(term->type, common_type_of(arguments_of(term)));
    for (Term& argument : term->arguments) widen(term->type, &argument);
    term->is_lazy = true;
    return {};
}

ColumnPtr choose_first_valid(Call& call) {
    RowMask remaining = open_rows(call);
    Choices choices(call.size());
    std::vector<ColumnPtr> candidates;
    for (std::size_t i = 0; i < call.term().arguments.size(); ++i) {
        const Column& candidate = *candidates.emplace_back(call.compute(i, remaining));
        for (std::size_t row = 0; row < remaining.size(); ++row) {
            if (remaining[row] == 0 || !candidate.is_valid(position_in(candidate, row))) continue;
            choices[row] = &candidate;
            remaining[row] = 0;
        }
    }
    return chosen_values(call, choices);
}

int order_in_row(const Column& a, const Column& b, std::size_t row) {
    return order_of(a, position_in(a, row), b, position_in(b, row));
}

bool is_nan_in_row(const Column& column, std::size_t row) {
    return column.kind == Kind::real && std::isnan(column.reals[position_in(column, row)]);
}

// `better` is -1 for the minimum and 1 for the maximum. Any number is better than NaN.
template <int better>
ColumnPtr choose_extreme(Call& call) {
    Choices choices(call.size());
    for (std::size_t i = 0; i < call.arguments().size(); ++i) {
        const Column& candidate = call.argument(i);
        for (std::size_t row = 0; row < choices.size(); ++row) {
            const Column*& best = choices[row];
            if (call.is_null(i, row)) continue;
            if (best == nullptr || is_nan_in_row(*best, row) ||
                (!is_nan_in_row(candidate, row) && order_in_row(candidate, *best, row) == better)) {
                best = &candidate;
            }
        }
    }
    return chosen_values(call, choices);
}

ColumnPtr choose_within_bounds(Call& call) {
    const Column &value = call.argument(0), &lower = call.argument(1), &upper = call.argument(2);
    Choices choices(call.size(), &value);
    for (std::size_t row = 0; row < choices.size(); ++row) {
        if (call.is_null(0, row) || is_nan_in_row(value, row)) continue;
        if (!call.is_null(1, row) && order_in_row(value, lower, row) < 0) {
            choices[row] = &lower;
        } else if (!call.is_null(2, row) && order_in_row(value, upper, row) > 0) {
            choices[row] = &upper;
        }
    }
    return chosen_values(call, choices);
}

}  // namespace

std::span<const Operation> logic_operations() {
    using enum Kind;
    constexpr Kind any = any_kind;
    constexpr auto check_equality = check_comparison<check_comparable>;
    constexpr auto check_order = check_comparison<check_ordered>;
    static constexpr Operation table[] = {
        {"equal", {any, any}, boolean, comparison<false, true, false>, check_equality},
        {"not_equal", {any, any}, boolean, comparison<true, false, true>, check_equality},
        {"less", {any, any}, boolean, comparison<true, false, false>, check_order},
        {"less_equal", {any, any}, boolean, comparison<true, true, false>, check_order},
        {"greater", {any, any}, boolean, comparison<false, false, true>, check_order},
        {"greater_equal", {any, any}, boolean, comparison<false, true, true>, check_order},
        {"and", {boolean, boolean}, boolean, connective<false>},
        {"or", {boolean, boolean}, boolean, connective<true>},
        {"not", {boolean}, boolean, invert_booleans},
        {"is_null", {any}, boolean, test_for_nulls<true>},
        {"is_not_null", {any}, boolean, test_for_nulls<false>},
        {"is_in", one_or_more, boolean, find_members, check_members},
        {"when", one_or_more, any, choose_by_conditions, check_when},
        {"coalesce", one_or_more, any, choose_first_valid, check_coalesce},
        {"fill_null", {any, any}, any, choose_first_valid, check_coalesce},
        {"min_horizontal", one_or_more, any, choose_extreme<-1>, check_ordered},
        {"max_horizontal", one_or_more, any, choose_extreme<1>, check_ordered},
        {"clip", {any, any, any}, any, choose_within_bounds, check_ordered},
    };
    return table;
}

}  // namespace pabal::columns
