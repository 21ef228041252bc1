// The passes that make a plan of a program, in their order.
#pragma once

#include "base/result.h"
#include "streams/plan.h"

namespace pabal::streams {

// Creates the nodes, topics and stores, with the steps that repartition and order rows.
Result<Plan> arrange_steps(const Program& program);
// Says which columns each node has to yield.
void prune_columns(Plan* plan);
// Describes a store, so that a changed program can be compared with it.
void describe_store(const Plan& plan, Plan::Store* store);

// Returns the shape of a node's input.
inline const Shape& input_shape(const Plan& plan, const Plan::Node& node, std::size_t side = 0) {
    return plan.nodes[node.step.inputs[side]].shape;
}

// Returns true if the node's action is one of these.
template <class... Actions>
bool is_one_of(const Step& step) {
    return (std::holds_alternative<Actions>(step.action) || ...);
}

// Returns true if the step takes the deletions in a stream; see `Shape::has_deletions`.
inline bool passes_deletions(const Step& step) {
    if (const auto* call = std::get_if<Call>(&step.action)) return call->serializes;
    return is_one_of<Select, Filter, WithKey, Table, Sink, Send, Receive>(step);
}

inline bool may_delete(const Shape& shape) {
    return shape.is_table || shape.has_deletions;
}

inline bool goes_by_time(const Window& window) {
    return window.kind != Window::Kind::none && window.kind != Window::Kind::rows;
}

// Returns a key as a part of a name, such as "-shop-day".
std::string names_in(const Key& key);
// Returns true if the node joins a table with `Source::is_global`.
bool reads_global_table(const Plan::Node& node);
// Returns the aggregate of an `Aggregate` or an `Over`, or else null.
const Aggregate* aggregate_of(const Step& step);
// Returns how the rows change that such a step aggregates.
columns::Changes changes_of(const Aggregate& aggregate, bool is_of_table);
// Returns true if the `Aggregate` has a table as its input.
bool aggregates_table(const Plan& plan, const Plan::Node& node);
// Returns the function of an aggregation with its argument and its type.
std::string definition_of(const Aggregation& aggregation, const columns::Type& result);

}  // namespace pabal::streams
