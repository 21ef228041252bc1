// Computes one aggregate, such as a sum, for the groups of a batch. Its partial result for a group
// can be saved and merged into a group of a later batch. The result does not depend on the order in
// which rows are added and partial results are merged. Partial results are stored, so their form
// must not change between releases.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "columns/arena.h"
#include "columns/column.h"

namespace pabal::columns {

class Accumulator {
public:
    // The rows of a batch. Each span has an entry for each row.
    struct Input {
        const Column* values = nullptr;         // Null for "len".
        std::span<const std::uint32_t> groups;  // Rows with `no_row` are skipped.
        // The order of the rows for "first" and "last". `items` and then the value break a tie.
        std::span<const std::int64_t> timestamps, partitions, offsets;
        // 1 to add a row, -1 to take an earlier one back. Empty if all rows are added.
        std::span<const std::int64_t> weights;
        // The order of the rows that come from one record. May be empty.
        std::span<const std::string_view> items;
    };

    // `function` is one of len, count, sum, mean, min, max, first, last, std, var, any, all and
    // approx_n_unique, or first_non_null or last_non_null; collector.h has further ones. Nulls and
    // empty groups behave as in Polars. The error says which types the function takes.
    static Result<std::unique_ptr<Accumulator>> of(std::string_view function, const Type& argument);
    virtual ~Accumulator() = default;

    virtual Type type() const = 0;
    // Returns true if `Input::weights` may be given.
    virtual bool can_subtract() const = 0;

    // Appends an error for each value that cannot be aggregated, such as an infinite timestamp in a
    // mean. Their rows must not be added.
    virtual void check(const Column& /*values*/, std::vector<RowError>* /*errors*/) const {}

    // Starts over with this many empty groups.
    virtual void reset(std::size_t group_count) = 0;
    virtual void add(const Input& input) = 0;
    // Merges a result of `save`, without keeping a view of it. Ignores malformed bytes.
    virtual void merge(std::uint32_t group, std::string_view partial) = 0;
    // Appends the partial result of a group.
    virtual void save(std::uint32_t group, std::string* out) = 0;
    // Returns a row for each group. A result that does not fit its type is a null with an entry in
    // `errors`. The partial result stays exact, so later rows can bring it back into range.
    virtual Column finish(Arena* arena, std::vector<RowError>* errors) = 0;
};

}  // namespace pabal::columns
