// The functions that expressions can call. Each is one or more rows of a table, with the types that
// it takes and a kernel that computes a whole column. This folder has a file for each subject.
#pragma once

#include <algorithm>
#include <array>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "columns/expression.h"

namespace pabal::columns {

class Call;
using Kernel = ColumnPtr (*)(Call& call);

// A part of an expression whose types are checked.
struct Computation::Node {
    const Expression* written = nullptr;  // Owned by the computation.
    std::vector<Node> arguments;          // Without the options.
    Type type;
    Kernel kernel = nullptr;  // Null for a column.
    std::size_t column = 0;
    bool is_constant = true;               // It reads no column.
    bool is_lazy = false;                  // The kernel computes the arguments itself.
    std::shared_ptr<const void> prepared;  // By the check for the kernel, e.g. a compiled pattern.

    // Returns the value of a literal of this type, or null for any other node.
    template <class T>
    const T* literal() const {
        return written->function == "lit" ? std::get_if<T>(&written->value) : nullptr;
    }

    template <class T>
    T option(std::string_view name, T otherwise) const {
        const T* value = std::get_if<T>(find_option(name));
        return value != nullptr ? *value : otherwise;
    }
    const Expression::Value* find_option(std::string_view name) const;
};
using Term = Computation::Node;

// In the table, a type that is left to `Operation::check`.
inline constexpr Kind any_kind = Kind::null;

struct Parameters {
    constexpr Parameters(std::initializer_list<Kind> given) : count(given.size()) {
        std::copy(given.begin(), given.end(), kinds.begin());
    }

    std::array<Kind, 3> kinds{};
    std::size_t count;
};
inline constexpr Parameters one_or_more = {};

// The first row of a name to whose parameters the arguments can be widened is used.
struct Operation {
    std::string_view name;
    Parameters parameters;
    Kind result;
    Kernel kernel;
    // Checks what the kinds do not express, and completes the term. The message of its error
    // follows "cannot compute ...: ".
    Status (*check)(Term* term) = nullptr;
};

std::span<const Operation> arithmetic_operations();
std::span<const Operation> cast_operations();
std::span<const Operation> decimal_operations();
std::span<const Operation> json_operations();
std::span<const Operation> logic_operations();
std::span<const Operation> nested_operations();
std::span<const Operation> pattern_operations();
std::span<const Operation> text_operations();
std::span<const Operation> time_operations();
std::span<const Operation> time_arithmetic_operations();
std::span<const Operation> time_text_operations();

inline Error refusal(std::string reason) {
    return {ErrorCode::invalid_request, std::move(reason)};
}

inline Type list_type(Type item) {
    return {Kind::list, {{"item", std::move(item)}}};
}

// Returns the type to which both can be widened: a null to any type, a boolean to an integer, that
// to a decimal, that to a real, a date to a timestamp, and lists and structures by their parts.
Result<Type> common_type(const Type& a, const Type& b);
// Like `common_type`, but constants first take the type of the other terms, if they can.
Result<Type> common_type_of(std::span<Term* const> terms);
// Converts a term to a type that `common_type` has returned for it.
void widen(const Type& type, Term* term);
// Returns the narrowest type of decimals for the values of a boolean, integer or decimal term.
Type as_decimal_type(const Term& term);
// Converts a term as `cast` does.
Status convert(const Type& type, Term* term);
// Returns a term that computes `argument`, and then calls `kernel` for it.
Term wrapped(Term argument, Type type, Kernel kernel);

// Returns a value as Python writes it.
std::string literal_text(const Expression::Value& value, Kind kind);
// Cuts a text that is too long for an error message.
std::string abbreviated(std::string text);

}  // namespace pabal::columns
