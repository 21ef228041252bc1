// Goes from the sinks to the sources and notes which columns each step reads. Other columns are
// never decoded, copied or sent. Steps that store whole rows keep every column, so that a changed
// program finds the ones that it newly reads.
#include <algorithm>

#include "streams/planning.h"
#include "streams/rows.h"

namespace pabal::streams {
namespace {

class Needs {
public:
    Needs(Plan* plan, const Plan::Node& node) : plan_(*plan), node_(node) {}

    void operator()(const Source&) {}
    void operator()(const Select& select) {
        const columns::Schema schema = with_meta(node_.shape.schema);
        for (std::size_t index = 0; index < schema.size(); ++index) {
            if (!node_.needed[index]) continue;
            const std::string& name = schema[index].name;
            const auto computed = std::ranges::find(select.columns, name, &NamedExpression::name);
            need(computed != select.columns.end() ? computed->expression
                                                  : columns::column_named(name));
        }
    }
    void operator()(const Filter& filter) {
        pass_on();
        need(filter.condition);
    }
    void operator()(const Explode& explode) {
        pass_on();
        need(columns::column_named(explode.column));
    }
    void operator()(const Merge&) {
        const columns::Schema schema = with_meta(node_.shape.schema);
        for (std::size_t side = 0; side < node_.step.inputs.size(); ++side) {
            for (std::size_t index = 0; index < schema.size(); ++index) {
                if (node_.needed[index]) need(columns::column_named(schema[index].name), side);
            }
        }
    }
    void operator()(const WithKey& with_key) { pass_on_with(with_key.key); }
    void operator()(const Call&) {
        pass_on(meta::count);
        need_value();
        input()[meta::headers] = true;
    }
    void operator()(const ToStream&) { pass_on(); }
    void operator()(const Aggregate& aggregate) {
        for (const Aggregation& aggregation : aggregate.aggregations) {
            if (aggregation.argument) need(*aggregation.argument);
        }
        input()[meta::item] = true;
        const bool writes_late_rows = node_.late_topic != none || plan_.dead_letters != none;
        const bool has_late_rows = aggregate.ttl || goes_by_time(aggregate.window);
        if (aggregate.fold || (has_late_rows && writes_late_rows)) need_record();
        if (aggregates_table(plan_, node_)) input()[meta::deleted] = true;
    }
    void operator()(const Over& over) {
        pass_on(input().size());
        // A later version of the program may read further columns of the rows that wait.
        if (goes_by_time(over.aggregate.window)) need_value();
        need(over.aggregate.key);
        (*this)(over.aggregate);
    }
    void operator()(const Unique& unique) { pass_on_with(unique.key); }
    void operator()(const Process&) {
        need_record();
        input()[meta::item] = node_.needed[meta::item] || input()[meta::item];
    }
    void operator()(const Table&) {
        need_value();
        if (input_shape(plan_, node_).is_table) input()[meta::change] = true;
        if (node_.orders_by_time && plan_.dead_letters != none) need_record();
        if (node_.is_eager) pass_on(meta::count);
        if (reads_source_table()) input()[meta::unchanged] = true;
    }
    void operator()(const JoinTable& join) {
        pass_on(input().size());
        if (reads_global_table(node_)) need(join.key);
    }
    void operator()(const JoinStreams&) {
        need_record(0);
        need_record(1);
        input()[meta::item] = node_.needed[meta::item] || input()[meta::item];
    }
    void operator()(const JoinTables&) {
        need_value(0);
        need_value(1);
    }
    void operator()(const Sink& sink) {
        need_record();
        if (sink.topic.empty()) input()[meta::destination] = true;
    }
    void operator()(const Send& send) { pass_on_with(send.key); }
    void operator()(const Receive&) { pass_on(); }
    void operator()(const Order&) {
        pass_on();
        input()[meta::item] = true;
    }
    void operator()(const Retract&) { need_value(); }
    void operator()(const Subscribe&) { need_value(); }
    void operator()(const Answer&) {
        need_value();
        input()[meta::deleted] = true;
    }
    void operator()(const JoinForeign&) {
        need_value(1);
        if (node_.keeps_versions) input(1)[meta::change] = true;
    }

private:
    std::vector<bool>& input(std::size_t side = 0) {
        return plan_.nodes[node_.step.inputs[side]].needed;
    }

    bool reads_source_table() const {
        const Plan::Node* at = &plan_.nodes[node_.step.inputs[0]];
        while (is_one_of<Send, Receive>(at->step)) at = &plan_.nodes[at->step.inputs[0]];
        return is_one_of<Source>(at->step) && at->shape.is_table;
    }

    void pass_on(std::size_t count = SIZE_MAX) {
        for (std::size_t index = 0; index < std::min(count, node_.needed.size()); ++index) {
            if (node_.needed[index]) input()[index] = true;
        }
    }
    void pass_on_with(const Key& key) {
        pass_on();
        need(key);
    }
    void need(const Key& key) {
        for (const NamedExpression& part : key) need(part.expression);
    }
    void need(const columns::Expression& expression, std::size_t side = 0) {
        const columns::Schema schema = with_meta(input_shape(plan_, node_, side).schema);
        const auto computation = columns::Computation::of(expression, schema, "");
        for (const std::size_t index : computation->reads()) input(side)[index] = true;
    }
    void need_value(std::size_t side = 0) {
        std::fill(input(side).begin() + meta::count, input(side).end(), true);
    }
    void need_record(std::size_t side = 0) {
        need_value(side);
        input(side)[meta::headers] = true;
    }

    Plan& plan_;
    const Plan::Node& node_;
};

}  // namespace

void prune_columns(Plan* plan) {
    for (Plan::Node& node : plan->nodes) {
        node.needed.assign(meta::count + node.shape.schema.size(), false);
        std::fill_n(node.needed.begin(), meta::headers, true);
        node.needed[meta::deleted] = may_delete(node.shape);
    }
    for (auto node = plan->nodes.rbegin(); node != plan->nodes.rend(); ++node) {
        std::visit(Needs(plan, *node), node->step.action);
    }
    // Only some steps make several rows of a record.
    std::vector<bool> has_items(plan->nodes.size());
    for (std::size_t index = 0; index < plan->nodes.size(); ++index) {
        Plan::Node& node = plan->nodes[index];
        const auto has = [&](std::size_t input) { return has_items[input]; };
        has_items[index] = is_one_of<Explode, Call, Process>(node.step) ||
                           std::ranges::any_of(node.step.inputs, has);
        if (!has_items[index]) node.needed[meta::item] = false;
    }
}

}  // namespace pabal::streams
