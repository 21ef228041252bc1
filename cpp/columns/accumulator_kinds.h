// The implementations of `Accumulator`, between which `Accumulator::of` chooses after it has
// checked the type of the argument.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "columns/accumulator.h"
#include "columns/binary_parts.h"

namespace pabal::columns {

using AccumulatorPtr = std::unique_ptr<Accumulator>;

enum class Counted { len, count, any, all };
enum class Statistic { sum, mean, var, std };

// In accumulator_sums.cc. These can subtract.
AccumulatorPtr counting_accumulator(Counted counted);
AccumulatorPtr statistic_accumulator(Statistic statistic, const Type& argument);

// In accumulator_decimals.cc. Computes a sum or a mean, and can subtract.
AccumulatorPtr decimal_accumulator(Statistic statistic, const Type& argument);

// In accumulator_choices.cc.
AccumulatorPtr extreme_accumulator(bool is_max, const Type& argument);
AccumulatorPtr end_accumulator(bool is_last, bool skips_nulls, const Type& argument);

// In accumulator_sketch.cc.
AccumulatorPtr sketch_accumulator(const Type& argument);

inline std::int64_t weight_of(const Accumulator::Input& input, std::size_t row) {
    return input.weights.empty() ? 1 : input.weights[row];
}

// Appends the null of a result that does not fit.
inline void append_failure(std::string message, Column* column, std::vector<RowError>* errors) {
    errors->push_back({static_cast<std::uint32_t>(column->size), {}, std::move(message)});
    append_null(column);
}

// An accumulator that keeps a `State` for each group.
template <class State>
class GroupStates : public Accumulator {
public:
    Type type() const final { return type_; }
    bool can_subtract() const final { return can_subtract_; }
    void reset(std::size_t group_count) final { states_.assign(group_count, State{}); }

protected:
    GroupStates(Type type, bool can_subtract)
        : type_(std::move(type)), can_subtract_(can_subtract) {}

    // Calls `visit(state, row)` for each row that has a group.
    template <class Visit>
    void each_row(const Input& input, Visit visit) {
        ASSERT(can_subtract_ || input.weights.empty(), "only some aggregates take weights");
        for (std::size_t row = 0; row < input.groups.size(); ++row)
            if (input.groups[row] != no_row) visit(states_[input.groups[row]], row);
    }

    // Like `each_row`, but skips nulls.
    template <class Visit>
    void each_value(const Input& input, Visit visit) {
        each_row(input, [&](State& state, std::size_t row) {
            if (input.values->is_valid(row)) visit(state, row);
        });
    }

    const Type type_;
    std::vector<State> states_;

private:
    const bool can_subtract_;
};

}  // namespace pabal::columns
