#include "columns/kernels/operation.h"

#include <utility>

#include "columns/decimals.h"
#include "columns/kernels/call.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

bool is_numeric(Kind kind) {
    return kind == Kind::boolean || kind == Kind::integer || kind == Kind::decimal ||
           kind == Kind::real;
}

bool has_day(Kind kind) {
    return kind == Kind::date || kind == Kind::timestamp;
}

Type decimal_type_for(const Type& exact) {
    if (exact.kind == Kind::decimal) return exact;
    int precision = exact.kind == Kind::integer ? 19 : 1;
    if (exact.form == Form::int16) precision = 5;
    if (exact.form == Form::int32) precision = 10;
    return {.kind = Kind::decimal, .precision = precision};
}

Type common_decimal_type(const Type& a, const Type& b) {
    const int scale = std::max(a.scale, b.scale);
    const int precision = std::max(a.precision - a.scale, b.precision - b.scale) + scale;
    const int most = std::max({max_decimal_digits, a.precision, b.precision});
    if (a.precision == 0 || b.precision == 0 || precision > most) return {Kind::decimal};
    return {.kind = Kind::decimal, .precision = precision, .scale = scale};
}

Type common_numeric_type(const Type& a, const Type& b) {
    if (a.kind == Kind::real || b.kind == Kind::real) return {Kind::real};
    if (a.kind != Kind::decimal && b.kind != Kind::decimal) return {Kind::integer};
    return common_decimal_type(decimal_type_for(a), decimal_type_for(b));
}

Result<Type> common_timestamp_type(const Type& a, const Type& b) {
    if (a.kind == Kind::date) return b;
    if (b.kind == Kind::date) return a;
    if (a.form != b.form && a.zone != b.zone) {
        return refusal("one datetime is in " + a.zone + b.zone +
                       ", and the other has no time zone; give it one with dt.replace_time_zone");
    }
    return Type{Kind::timestamp};
}

// Returns the type that a constant has beside values of the type `others`.
Type type_of_constant(const Term& constant, const Type& others) {
    const Kind kind = constant.type.kind;
    if (kind == Kind::timestamp && others.kind == kind) return others;
    if (kind == Kind::integer && others.kind == Kind::decimal) return as_decimal_type(constant);
    const auto* written = constant.literal<std::string>();
    if (kind != Kind::text || written == nullptr) return constant.type;
    if (others.kind == Kind::date && parse_date(*written)) return others;
    if (others.kind == Kind::time && parse_time(*written)) return others;
    Arena arena;
    if (others.kind == Kind::decimal && fit_decimal(*written, {Kind::decimal}, &arena))
        return narrowest_decimal_type(*written);
    return constant.type;
}

// `prepared` has a term for each child, which reads the only column of a frame.
ColumnPtr widen_children(Call& call) {
    const ColumnPtr given = expanded(call.arguments()[0], call.size());
    Column result = *given;
    for (std::size_t i = 0; i < result.children.size(); ++i) {
        const Frame frame{given->children[i].size, {ColumnPtr(given, &given->children[i])}};
        Evaluation evaluation{&frame, call.arena()};
        const Term& child = call.prepared<std::vector<Term>>()[i];
        result.children[i] = *expanded(compute_term(child, {}, &evaluation), frame.row_count);
        for (const RowError& error : evaluation.errors) {
            const auto next = std::ranges::upper_bound(given->offsets, error.row);
            const auto row = static_cast<std::size_t>(
                given->kind == Kind::list ? next - given->offsets.begin() - 1 : error.row);
            if (call.is_open(row)) call.fail(row, "a part of it does not fit its new type");
        }
    }
    return share(std::move(result));
}

}  // namespace

const Expression::Value* Computation::Node::find_option(std::string_view name) const {
    for (const Expression& argument : written->arguments) {
        if (argument.function == "option" && std::get<std::string>(argument.value) == name)
            return &argument.arguments[0].value;
    }
    return nullptr;
}

Result<Type> common_type(const Type& a, const Type& b) {
    if (a.kind == Kind::null) return b;
    if (b.kind == Kind::null || a == b) return a;
    if (is_numeric(a.kind) && is_numeric(b.kind)) return common_numeric_type(a, b);
    if (has_day(a.kind) && has_day(b.kind)) return common_timestamp_type(a, b);
    const auto same_name = [&](const Field& x, const Field& y) {
        return a.kind == Kind::list || x.name == y.name;
    };
    if (a.kind != b.kind || !std::ranges::equal(a.fields, b.fields, same_name))
        return refusal(text(a) + " and " + text(b) + " have no common type; cast one of them");
    Type common{a.kind};
    for (std::size_t i = 0; i < a.fields.size(); ++i) {
        PABAL_TRY_ASSIGN(Type part, common_type(a.fields[i].type, b.fields[i].type));
        common.fields.push_back({a.fields[i].name, std::move(part)});
    }
    return common;
}

Result<Type> common_type_of(std::span<Term* const> terms) {
    const auto can_adapt = [](const Term* term) {
        const Kind kind = term->type.kind;
        return term->written->function == "lit" &&
               (kind == Kind::integer || kind == Kind::text || kind == Kind::timestamp);
    };
    Type others;
    for (const Term* term : terms) {
        if (can_adapt(term)) continue;
        PABAL_TRY_ASSIGN(others, common_type(others, term->type));
    }
    Type common;
    for (const Term* term : terms) {
        const Type type = can_adapt(term) ? type_of_constant(*term, others) : term->type;
        PABAL_TRY_ASSIGN(common, common_type(common, type));
    }
    return common;
}

void widen(const Type& type, Term* term) {
    if (term->type == type) return;
    if (term->type.fields.empty()) {
        const Status status = convert(type, term);
        ASSERT(status.ok(), "a type can be converted to a common type");
        return;
    }
    std::vector<Term> children;
    for (std::size_t i = 0; i < type.fields.size(); ++i) {
        Term& child = children.emplace_back(
            Term{.written = term->written, .type = term->type.fields[i].type});
        widen(type.fields[i].type, &child);
        child.is_constant = false;
    }
    *term = wrapped(std::move(*term), type, widen_children);
    term->prepared = std::make_shared<const std::vector<Term>>(std::move(children));
}

Type as_decimal_type(const Term& term) {
    const auto* integer = term.literal<std::int64_t>();
    return integer != nullptr ? narrowest_decimal_type(std::to_string(*integer))
                              : decimal_type_for(term.type);
}

Term wrapped(Term argument, Type type, Kernel kernel) {
    Term term{.written = argument.written,
              .type = std::move(type),
              .kernel = kernel,
              .is_constant = argument.is_constant};
    term.arguments.push_back(std::move(argument));
    return term;
}

}  // namespace pabal::columns
