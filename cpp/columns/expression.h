// Expressions over the columns of a frame: the tree that Python builds, and its checked form, which
// computes a whole column at a time. Nulls and types behave as in Polars.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"
#include "columns/arena.h"
#include "columns/column.h"

namespace pabal::columns {

struct Expression {
    using Value = std::variant<std::monostate, bool, std::int64_t, double, std::string>;

    // "col", "lit", or the name of a function, such as "add" or "str.to_lowercase". An "option" is
    // a keyword argument of its parent, and a "field" is one of a "struct"; `value` is their name.
    std::string function;
    std::vector<Expression> arguments;
    Value value;  // The name of a column, or a literal.
    Type type;    // Of a literal, or the target of a cast.
};

// Bounds the recursion over a tree.
inline constexpr std::size_t most_expression_depth = 200;

inline Expression column_named(std::string name) {
    return {"col", {}, std::move(name), {}};
}

// Returns the expression as its user would write it. State is tagged with this text, so it must not
// change between releases.
std::string text(const Expression& expression);

// Immutable, so threads can share it.
class Computation {
public:
    // Checks names and types. `where` names the stream in errors.
    static Result<Computation> of(const Expression& expression, const Schema& schema,
                                  std::string_view where);

    const Type& type() const;
    // Returns the indexes of the columns that it reads, in order.
    const std::vector<std::size_t>& reads() const;
    // Computes a value for each row. A row that fails, as in an overflow or a cast, gets a null and
    // one entry in `errors`, which are appended in the order of the rows.
    ColumnPtr evaluate(const Frame& frame, Arena* arena, std::vector<RowError>* errors) const;

    struct Node;

private:
    std::shared_ptr<const Expression> expression_;  // The nodes point into it.
    std::shared_ptr<const Node> root_;
    std::vector<std::size_t> reads_;
};

}  // namespace pabal::columns
