#include "streams/plan.h"

#include <algorithm>
#include <set>

#include "base/crc32c.h"
#include "streams/disjoint_sets.h"
#include "streams/planning.h"

namespace pabal::streams {
namespace {

constexpr Duration longest_beat = Duration::seconds(1);
constexpr Duration shortest_beat = Duration::milliseconds(50);

void cut_into_parts(Plan* plan) {
    DisjointSets connected(plan->nodes.size());
    std::map<std::size_t, std::size_t> first_reader;  // By topic. A partition has one position.
    for (std::size_t index = 0; index < plan->nodes.size(); ++index) {
        const Plan::Node& node = plan->nodes[index];
        if (is_one_of<Source, Receive>(node.step)) {
            connected.unite(index, first_reader.emplace(node.topic, index).first->second);
        } else if (reads_global_table(node)) {
            connected.unite(index, node.step.inputs[0]);
        } else {
            for (const std::size_t input : node.step.inputs) connected.unite(index, input);
        }
    }
    for (std::size_t index = 0; index < plan->nodes.size(); ++index) {
        Plan::Node& node = plan->nodes[index];
        const std::size_t first = connected.find(index);
        node.part = first == index ? plan->parts.size() : plan->nodes[first].part;
        Plan::Part& part = first == index ? plan->parts.emplace_back() : plan->parts[node.part];
        part.nodes.push_back(index);
        if (node.store != none) part.stores.push_back(node.store);
        if (is_one_of<Source, Receive>(node.step) && first_reader[node.topic] == index) {
            part.topics.push_back(node.topic);
        }
        const auto* source = std::get_if<Source>(&node.step.action);
        const auto* aggregate = std::get_if<Aggregate>(&node.step.action);
        if (source && source->is_global) part.is_global = true;
        const auto* sink = std::get_if<Sink>(&node.step.action);
        if (is_one_of<Call, Process>(node.step) || (sink && sink->key_serializer) ||
            (aggregate && aggregate->fold) ||
            (source && (source->deserializer || source->translation == Source::Translation::all))) {
            part.calls_functions = true;
        }
    }
}

void mark_calls_at_commit(Plan* plan) {
    std::vector<bool> is_deferred(plan->nodes.size());
    for (std::size_t index = 0; index < plan->nodes.size(); ++index) {
        const Plan::Node& node = plan->nodes[index];
        if (is_one_of<Receive>(node.step)) continue;
        const auto* aggregate = std::get_if<Aggregate>(&node.step.action);
        const auto* sink = std::get_if<Sink>(&node.step.action);
        const std::size_t read_count =
            is_one_of<JoinTable>(node.step) ? 1 : node.step.inputs.size();
        for (const std::size_t input : std::span(node.step.inputs).first(read_count))
            is_deferred[index] = is_deferred[index] || is_deferred[input];
        const bool calls = is_one_of<Call, Process>(node.step) || (sink && sink->key_serializer) ||
                           (aggregate && aggregate->fold);
        if (calls && is_deferred[index]) plan->parts[node.part].calls_at_commit = true;
        if (aggregate ? node.shape.is_table || aggregate->emits_updates
                      : is_one_of<Table>(node.step))
            is_deferred[index] = true;
    }
}

bool needs_all_rows(const Step& step) {
    const Aggregate* aggregate = aggregate_of(step);
    const auto* table = std::get_if<Table>(&step.action);
    if (aggregate == nullptr) return is_one_of<Unique, JoinStreams>(step) || (table && table->ttl);
    return aggregate->ttl || goes_by_time(aggregate->window);
}

void mark_uses_of_time(Plan* plan) {
    for (auto node = plan->nodes.rbegin(); node != plan->nodes.rend(); ++node) {
        const Step& step = node->step;
        const auto* aggregate = std::get_if<Aggregate>(&step.action);
        const auto* table = std::get_if<Table>(&step.action);
        node->needs_all_rows = node->needs_all_rows || needs_all_rows(step);
        node->is_timed = node->is_timed || node->needs_all_rows ||
                         is_one_of<Process, Order>(step) ||
                         (is_one_of<JoinTable>(step) && !reads_global_table(*node));
        // The timestamps of an aggregate's updates never go back, whatever its rows have.
        if (aggregate) node->compares_times = false;
        node->compares_times = node->compares_times || node->is_timed || (table && table->history);
        for (const std::size_t index : step.inputs) {
            Plan::Node& input = plan->nodes[index];
            if (plan->parts[input.part].is_global) continue;
            input.is_timed = input.is_timed || node->is_timed;
            input.compares_times = input.compares_times || node->compares_times;
            // The rows of a look-up have the time of its stream.
            if (!is_one_of<JoinTable>(step) || index == step.inputs[0])
                input.needs_all_rows = input.needs_all_rows || node->needs_all_rows;
        }
    }
}

// Time follows the clock by default only where that cannot make a row late.
void choose_idle_times(Plan* plan) {
    for (Plan::Node& node : plan->nodes) {
        auto* source = std::get_if<Source>(&node.step.action);
        if (source == nullptr || source->idle) continue;
        const bool has_clock_time = source->time && text(*source->time) == "record.processing_time";
        if (has_clock_time || !node.needs_all_rows) source->idle = longest_beat;
    }
}

// Adds the node and all nodes from which its rows come.
void add_upstream(const Plan& plan, std::size_t node, bool crosses_topics,
                  std::set<std::size_t>* nodes) {
    const Step& step = plan.nodes[node].step;
    if (!nodes->insert(node).second || (is_one_of<Receive>(step) && !crosses_topics)) return;
    for (const std::size_t input : step.inputs) add_upstream(plan, input, crosses_topics, nodes);
}

// A topic from which a joined table is made is never paused, or two joins could wait for each
// other.
void let_streams_wait_for_tables(Plan* plan) {
    std::vector<std::size_t> joins;
    std::set<std::size_t> feeding_tables;
    for (std::size_t index = 0; index < plan->nodes.size(); ++index) {
        const Plan::Node& node = plan->nodes[index];
        if (!is_one_of<JoinTable>(node.step) || reads_global_table(node)) continue;
        joins.push_back(index);
        add_upstream(*plan, node.step.inputs[1], true, &feeding_tables);
    }
    std::set<std::size_t> table_topics;
    for (const std::size_t index : feeding_tables) table_topics.insert(plan->nodes[index].topic);
    for (const std::size_t join : joins) {
        std::set<std::size_t> stream;
        add_upstream(*plan, plan->nodes[join].step.inputs[0], false, &stream);
        for (const std::size_t index : stream) {
            Plan::Node& node = plan->nodes[index];
            if (is_one_of<Source, Receive>(node.step) && !table_topics.contains(node.topic)) {
                node.waits_for.push_back(join);
            }
        }
    }
}

// Returns true if the step yields one row at most for each row, and would not count a row twice.
bool passes_on(const Step& step) {
    if (const auto* call = std::get_if<Call>(&step.action)) return !call->yields_many;
    return is_one_of<Source, Select, Filter, Merge, WithKey, ToStream, Table, JoinTable, Send,
                     Receive, Order>(step);
}

void mark_unused_topics(Plan* plan) {
    std::multiset<std::size_t> read_nodes;
    std::multiset<std::size_t> read_topics;
    for (const Plan::Node& node : plan->nodes) {
        read_nodes.insert(node.step.inputs.begin(), node.step.inputs.end());
        if (is_one_of<Source>(node.step)) read_topics.insert(node.topic);
    }
    for (Plan::Node& node : plan->nodes) {
        if (is_one_of<Source>(node.step) && read_topics.count(node.topic) == 1)
            node.unused_topics = {plan->topics[node.topic].name};
        for (const std::size_t index : node.step.inputs) {
            const Plan::Node& input = plan->nodes[index];
            if (read_nodes.count(index) == 1 && passes_on(input.step))
                node.unused_topics.insert(input.unused_topics.begin(), input.unused_topics.end());
        }
    }
}

Duration beat_of(const Plan& plan) {
    Duration beat = longest_beat;
    for (const Plan::Node& node : plan.nodes) {
        const auto* source = std::get_if<Source>(&node.step.action);
        if (source && source->idle) beat = std::min(beat, *source->idle);
    }
    return std::max(beat, shortest_beat);
}

std::uint32_t fingerprint_of(const Plan& plan) {
    // An instance of an earlier format could misread the rows, so it gives up its tasks.
    std::string all = "format 4;";
    for (const Plan::Part& part : plan.parts) {
        for (const std::size_t topic : part.topics) all += plan.topics[topic].name + ",";
        for (const std::size_t index : part.stores) {
            const Plan::Store& store = plan.stores[index];
            all += store.name + "=" + store.definition + ",";
            for (const auto& [name, field] : store.fields) all += name + ":" + field + ",";
        }
        all += ";";
    }
    return crc32c(as_bytes(all));
}

}  // namespace

bool reads_global_table(const Plan::Node& node) {
    return is_one_of<JoinTable>(node.step) && node.store == none;
}

const Aggregate* aggregate_of(const Step& step) {
    const auto* over = std::get_if<Over>(&step.action);
    return over != nullptr ? &over->aggregate : std::get_if<Aggregate>(&step.action);
}

columns::Changes changes_of(const Aggregate& aggregate, bool is_of_table) {
    const Window::Kind kind = aggregate.window.kind;
    if (kind == Window::Kind::sliding || kind == Window::Kind::rows) return columns::Changes::slid;
    return is_of_table ? columns::Changes::replaced : columns::Changes::added;
}

bool aggregates_table(const Plan& plan, const Plan::Node& node) {
    const Plan::Node* input = &plan.nodes[node.step.inputs[0]];
    while (input->written == none && !is_one_of<Retract>(input->step)) {
        input = &plan.nodes[input->step.inputs[0]];
    }
    return is_one_of<Retract>(input->step);
}

Result<std::shared_ptr<const Plan>> make_plan(Program program) {
    PABAL_TRY_ASSIGN(Plan plan, arrange_steps(program));
    plan.id = std::move(program.id);
    plan.on_failure = std::move(program.on_failure);
    cut_into_parts(&plan);
    prune_columns(&plan);
    mark_calls_at_commit(&plan);
    mark_uses_of_time(&plan);
    choose_idle_times(&plan);
    let_streams_wait_for_tables(&plan);
    mark_unused_topics(&plan);
    for (Plan::Store& store : plan.stores) describe_store(plan, &store);
    plan.beat = beat_of(plan);
    plan.fingerprint = fingerprint_of(plan);
    return std::make_shared<const Plan>(std::move(plan));
}

std::shared_ptr<const Plan> continue_plan(Plan plan, std::map<std::string, Plan::History> histories,
                                          bool keeps_digits) {
    for (Plan::Store& store : plan.stores) store.history = std::move(histories[store.name]);
    for (Plan::Node& node : plan.nodes) node.shape.keeps_digits = keeps_digits;
    return std::make_shared<const Plan>(std::move(plan));
}

}  // namespace pabal::streams
