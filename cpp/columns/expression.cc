#include "columns/expression.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "columns/append.h"
#include "columns/decimals.h"
#include "columns/kernels/call.h"

namespace pabal::columns {
namespace {

constexpr std::string_view aggregate_names[] = {"all",      "any",         "approx_n_unique",
                                                "bottom_k", "bottom_k_by", "count",
                                                "first",    "implode",     "last",
                                                "len",      "max",         "max_by",
                                                "mean",     "median",      "min",
                                                "min_by",   "n_unique",    "quantile",
                                                "std",      "sum",         "top_k",
                                                "top_k_by", "unique",      "var"};

ColumnPtr literal_kernel(Call& call) {
    const Expression::Value& value = call.term().written->value;
    Column column = nulls(call.term().type, 0);
    if (const auto* boolean = std::get_if<bool>(&value)) {
        append_integer(*boolean, &column);
    } else if (const auto* integer = std::get_if<std::int64_t>(&value)) {
        append_integer(*integer, &column);
    } else if (const auto* real = std::get_if<double>(&value)) {
        append_real(*real, &column);
    } else if (const auto* bytes = std::get_if<std::string>(&value)) {
        std::string_view kept = call.arena()->copy(*bytes);  // The result may outlive the term.
        if (column.kind == Kind::decimal)
            kept = fit_decimal(kept, call.term().type, call.arena()).value_or(kept);
        append_text(kept, &column);
    } else {
        append_null(&column);
    }
    return share(std::move(column));
}

Result<Term> literal_term(const Expression& literal) {
    Term term{.written = &literal, .type = literal.type, .kernel = literal_kernel};
    const auto* digits = term.literal<std::string>();
    if (digits == nullptr || term.type.kind != Kind::decimal) return term;
    if (Arena arena; !fit_decimal(*digits, {Kind::decimal}, &arena))
        return refusal(abbreviated(text(literal)) + " is not a decimal that a column can hold");
    term.type = narrowest_decimal_type(*digits);
    return term;
}

std::vector<const Operation*> operations_named(std::string_view name) {
    std::vector<const Operation*> found;
    for (const auto table :
         {arithmetic_operations(), decimal_operations(), time_arithmetic_operations(),
          cast_operations(), logic_operations(), nested_operations(), json_operations(),
          pattern_operations(), text_operations(), time_operations(), time_text_operations()}) {
        for (const Operation& operation : table) {
            if (operation.name == name) found.push_back(&operation);
        }
    }
    return found;
}

bool fits_parameter(const Type& type, Kind parameter) {
    if (parameter == any_kind || parameter == type.kind) return true;
    if (!is_ordered(parameter)) return false;
    const auto common = common_type(type, Type{parameter});
    return common.ok() && common->kind == parameter;
}

bool fits_parameters(const std::vector<Term>& arguments, const Parameters& parameters) {
    if (parameters.count == one_or_more.count) return !arguments.empty();
    if (parameters.count != arguments.size()) return false;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        if (!fits_parameter(arguments[i].type, parameters.kinds[i])) return false;
    }
    return true;
}

bool has_argument_of(Kind kind, const Term& term) {
    return std::ranges::any_of(term.arguments,
                               [&](const Term& argument) { return argument.type.kind == kind; });
}

// Returns the operations of the term's name, in the order in which they are tried. Decimals stay
// exact where they can, but integers alone do not become decimals: their quotient is a real.
std::vector<const Operation*> candidates_for(const Term& term) {
    std::vector<const Operation*> operations = operations_named(term.written->function);
    if (has_argument_of(Kind::decimal, term)) {
        std::ranges::stable_partition(operations, [](const Operation* operation) {
            return std::ranges::count(operation->parameters.kinds, Kind::decimal) != 0;
        });
    }
    return operations;
}

// Returns e.g. "a, b or c".
std::string enumeration(const std::vector<std::string>& items, std::string_view last_separator) {
    std::string all;
    for (std::size_t i = 0; i < items.size(); ++i) {
        if (i > 0) all += i + 1 == items.size() ? last_separator : ", ";
        all += items[i];
    }
    return all;
}

std::string parameters_text(const Parameters& parameters) {
    if (parameters.count == one_or_more.count) return "an argument";
    std::vector<std::string> names;
    for (const Kind kind : std::span(parameters.kinds).first(parameters.count)) {
        names.push_back(kind == any_kind          ? "a value"
                        : kind == Kind::list      ? "a list"
                        : kind == Kind::structure ? "a structure"
                                                  : text(Type{kind}));
    }
    return names.size() == 1 ? names[0] : "(" + enumeration(names, ", ") + ")";
}

// Chooses the operation for a term whose arguments are checked.
Status resolve_operation(Term* term) {
    std::vector<std::string> expected;
    for (const Operation* operation : candidates_for(*term)) {
        const Parameters& parameters = operation->parameters;
        if (!fits_parameters(term->arguments, parameters)) {
            expected.push_back(parameters_text(parameters));
            continue;
        }
        for (std::size_t i = 0; i < parameters.count; ++i) {
            const Kind kind = parameters.kinds[i];
            Term& argument = term->arguments[i];
            if (kind == any_kind || kind == argument.type.kind) continue;
            widen(kind == Kind::decimal ? as_decimal_type(argument) : Type{kind}, &argument);
        }
        term->type =
            operation->result == Kind::list ? list_type({Kind::text}) : Type{operation->result};
        term->kernel = operation->kernel;
        return operation->check != nullptr ? operation->check(term) : Status();
    }
    if (!expected.empty()) return refusal("expected " + enumeration(expected, " or "));
    for (const char* prefix : {"cum_", "rolling", "shift", "forward_fill", "over"}) {
        if (term->written->function.starts_with(prefix))
            return refusal("it sees other rows of a stream; compute it with with_columns first");
    }
    return refusal("there is no such function");
}

bool is_deeper_than(const Expression& expression, std::size_t depth) {
    return depth == 0 || std::ranges::any_of(expression.arguments, [&](const Expression& argument) {
               return is_deeper_than(argument, depth - 1);
           });
}

// Turns expressions into terms, and notes the columns that they read.
struct TermChecker {
    const Schema& schema;
    std::string_view where;
    std::vector<std::size_t> reads;

    Result<Term> check(const Expression& expression) {
        const std::string& function = expression.function;
        if (function == "col") return check_column(expression);
        if (function == "field") return check(expression.arguments[0]);
        if (function == "lit") return literal_term(expression);
        if (std::ranges::count(aggregate_names, function) != 0) {
            return refusal(abbreviated(text(expression)) +
                           " is an aggregate; use it in group_by(...).agg(...)");
        }
        if (function == "filter") {
            return refusal(abbreviated(text(expression)) +
                           " must be followed directly by an aggregate such as .sum(); to drop "
                           "rows, call filter on the stream");
        }
        return check_call(expression);
    }

    Result<Term> check_column(const Expression& expression) {
        PABAL_TRY_ASSIGN(const std::size_t index,
                         find_field(schema, std::get<std::string>(expression.value), where));
        reads.push_back(index);
        return Term{.written = &expression,
                    .type = schema[index].type,
                    .column = index,
                    .is_constant = false};
    }

    Result<Term> check_call(const Expression& expression) {
        Term term{.written = &expression};
        std::vector<std::string> types;
        for (const Expression& argument : expression.arguments) {
            if (argument.function == "option") continue;
            PABAL_TRY_ASSIGN(Term checked, check(argument));
            term.is_constant &= checked.is_constant;
            types.push_back(text(checked.type));
            term.arguments.push_back(std::move(checked));
        }
        if (const Status status = resolve_operation(&term); !status.ok()) {
            return refusal("cannot compute " + abbreviated(text(expression)) + " from " +
                           abbreviated(enumeration(types, " and ")) + " in " + std::string(where) +
                           ": " + status.error().message);
        }
        return term;
    }
};

}  // namespace

Result<Computation> Computation::of(const Expression& expression, const Schema& schema,
                                    std::string_view where) {
    if (is_deeper_than(expression, most_expression_depth))
        return refusal("expression in " + std::string(where) + " is nested too deeply");
    Computation computation;
    computation.expression_ = std::make_shared<const Expression>(expression);
    TermChecker checker{schema, where};
    PABAL_TRY_ASSIGN(Term root, checker.check(*computation.expression_));
    computation.root_ = std::make_shared<const Term>(std::move(root));
    std::ranges::sort(checker.reads);
    std::ranges::unique_copy(checker.reads, std::back_inserter(computation.reads_));
    return computation;
}

const Type& Computation::type() const {
    return root_->type;
}

const std::vector<std::size_t>& Computation::reads() const {
    return reads_;
}

ColumnPtr Computation::evaluate(const Frame& frame, Arena* arena,
                                std::vector<RowError>* errors) const {
    if (frame.row_count == 0) return share(nulls(type(), 0));
    Evaluation evaluation{&frame, arena};
    ColumnPtr result = expanded(compute_term(*root_, {}, &evaluation), frame.row_count);
    if (evaluation.errors.empty()) return result;

    // A function such as `fill_null` may have given a failed row a value again.
    std::vector<RowError*> first_errors(frame.row_count);
    for (RowError& error : evaluation.errors) {
        if (first_errors[error.row] == nullptr) first_errors[error.row] = &error;
    }
    Rows rows(frame.row_count, no_row);
    for (std::uint32_t row = 0; row < frame.row_count; ++row) {
        if (first_errors[row] == nullptr) {
            rows[row] = row;
        } else {
            errors->push_back(std::move(*first_errors[row]));
        }
    }
    return share(take(*result, rows));
}

}  // namespace pabal::columns
