// An aggregate that is computed from a sorted bag of items, such as a median, a list or a number of
// distinct values. The collector makes the items and reads them. Its owner keeps them, since there
// can be more than fit into memory, and may take them back. Items are stored, so their form must
// not change between releases.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "columns/accumulator.h"

namespace pabal::columns {

// What an aggregate takes besides its argument.
struct AggregateOptions {
    std::int64_t count = 0;  // Of top_k and bottom_k.
    double quantile = 0.5;
    std::string interpolation = "linear";
    // For each column by which values are ordered: whether its order is the opposite.
    std::vector<bool> reverse;
};

// How the rows of a group change.
enum class Changes {
    added,
    slid,      // They are taken back as they were added.
    replaced,  // They are taken back without their places in `Accumulator::Input`.
};

class Collector {
public:
    struct Bag {
        std::int64_t size = 0;  // The number of different items.
        // Visits them in order, with the number of their copies, until `visit` returns false.
        using Visit = std::function<bool(std::string_view item, std::int64_t count)>;
        std::function<void(const Visit& visit)> scan;
    };

    // Returns null for a function that an `Accumulator` computes with these changes. The argument
    // of one that gives a list or ends in "_by" is a structure of the value and the ordering
    // columns.
    static Result<std::unique_ptr<Collector>> of(std::string_view function, const Type& argument,
                                                 const AggregateOptions& options, Changes changes);
    virtual ~Collector() = default;

    virtual Type type() const = 0;
    // Returns true if the result does not depend on the number of copies.
    virtual bool ignores_copies() const { return false; }
    // Returns how many of the first items the result depends on.
    virtual std::int64_t items_needed() const { return INT64_MAX; }

    // Calls `add` for each row that has a group and an item.
    using Add = std::function<void(std::size_t row, std::string_view item)>;
    virtual void make_items(const Accumulator::Input& input, const Add& add) const = 0;
    // Returns the items in the partial result that an accumulator has saved up to format 3.
    virtual std::vector<std::string> items_in(std::string_view /*partial*/) const { return {}; }
    // Appends the result of a group. If it fails, appends a null and returns the reason.
    virtual std::optional<std::string> append_result(const Bag& bag, Arena* arena,
                                                     Column* results) const = 0;
};

// In collector_distinct.cc.
std::unique_ptr<Collector> distinct_collector(const Type& argument);

}  // namespace pabal::columns
