#include "columns/kernels/operation.h"

#include <utility>

#include "columns/kernels/call.h"

namespace pabal::columns {
namespace {

bool is_numeric(Kind kind) {
    return kind == Kind::boolean || kind == Kind::integer || kind == Kind::real;
}

Column widened(Column column, const Type& type) {
    if (column.kind == Kind::null) return nulls(type, column.size);
    if (type.kind == Kind::real && column.kind != Kind::real) {
        column.reals.assign(column.integers.begin(), column.integers.end());
        column.integers = {};
    }
    column.kind = type.kind;
    for (std::size_t i = 0; i < column.children.size(); ++i)
        column.children[i] = widened(std::move(column.children[i]), type.fields[i].type);
    return column;
}

ColumnPtr widen_kernel(Call& call) {
    return share(widened(call.argument(0), call.term().type));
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
    if (b.kind == Kind::null) return a;
    if (is_numeric(a.kind) && is_numeric(b.kind)) return Type{std::max(a.kind, b.kind)};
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

void widen(const Type& type, Term* term) {
    if (term->type != type) *term = wrapped(std::move(*term), type, widen_kernel);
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
