// The descriptions of stores are kept in the cluster, so their wording must not change between
// releases.
#include <fmt/format.h>

#include "streams/keys.h"
#include "streams/planning.h"
#include "streams/rows.h"

namespace pabal::streams {
namespace {

// Keys that a source reads as columns have other bytes than those of its records.
std::string read_key_text(const Shape& input) {
    if (input.key_form == KeyForm::own) return "";
    std::string all;
    for (const columns::Field& field : input.key)
        all +=
            fmt::format("{}{}: {}", all.empty() ? "" : ", ", field.name, stored_text(field.type));
    return " with key=(" + all + ")";
}

std::string key_text(const Key& key, const Shape& input) {
    if (is_record_key(key)) return "the record's key" + read_key_text(input);
    const auto maker = KeyMaker::of(key, input);
    std::string all;
    for (std::size_t index = 0; index < key.size(); ++index) {
        all += fmt::format("{}{}: {}", index > 0 ? ", " : "", text(key[index].expression),
                           stored_text(maker->schema()[index].type));
    }
    return all;
}

std::vector<columns::Schema> key_schemas(const Plan& plan, const Plan::Node& node) {
    const auto schema_of = [&](const Key& key, std::size_t side = 0) {
        const Shape& input = input_shape(plan, node, side);
        return is_record_key(key) ? input.key : KeyMaker::of(key, input)->schema();
    };
    const Action& action = node.step.action;
    if (const Aggregate* one = aggregate_of(node.step)) return {schema_of(one->key)};
    if (const auto* one = std::get_if<Unique>(&action)) return {schema_of(one->key)};
    if (const auto* one = std::get_if<Process>(&action)) return {schema_of(one->key)};
    if (const auto* one = std::get_if<JoinTable>(&action)) return {schema_of(one->key)};
    if (const auto* one = std::get_if<JoinStreams>(&action))
        return {schema_of(one->left_key), schema_of(one->right_key, 1)};
    return {schema_of({})};
}

std::string window_text(const Window& window) {
    const std::int64_t size = window.size.to_milliseconds();
    if (window.kind == Window::Kind::none) return "";
    if (window.kind == Window::Kind::session) return fmt::format(" in sessions of {} ms", size);
    if (window.kind == Window::Kind::sliding) return fmt::format(" in the last {} ms", size);
    if (window.kind == Window::Kind::rows)
        return fmt::format(" in the last {} rows", window.row_count);
    std::string all =
        window.months > 0
            ? fmt::format(" in windows of {} months every {}", window.months, window.step_months)
            : fmt::format(" in windows of {} ms every {} ms", size, window.step.to_milliseconds());
    if (window.offset != Duration())
        all += fmt::format(" from {} ms", window.offset.to_milliseconds());
    return window.zone.empty() ? all : all + " in " + window.zone;
}

// The items of a collector cannot be converted to another type, so the text does not end with one.
std::string options_text(const Aggregation& aggregation) {
    const std::string& function = aggregation.function;
    const columns::AggregateOptions& options = aggregation.options;
    if (function == "quantile")
        return fmt::format(" at {}, {}", options.quantile, options.interpolation);
    if (function == "implode" || function == "unique") return " of all rows";
    if (options.count == 0 && options.reverse.empty()) return "";
    std::string all = fmt::format(" of {} rows", std::max<std::int64_t>(options.count, 1));
    for (const bool is_reversed : options.reverse) all += is_reversed ? ", reversed" : ", ordered";
    return all;
}

// These store values of a type that their result does not show.
std::string argument_text(const Aggregation& aggregation, const Shape& input) {
    const std::string& function = aggregation.function;
    if (function != "median" && function != "quantile" && function != "approx_n_unique" &&
        !function.ends_with("_by")) {
        return "";
    }
    const auto argument =
        columns::Computation::of(*aggregation.argument, with_meta(input.schema), "");
    return fmt::format(" (from {})", stored_text(argument->type()));
}

}  // namespace

std::string definition_of(const Aggregation& aggregation, const columns::Type& result) {
    return fmt::format("{}({}): {}{}", aggregation.function,
                       aggregation.argument ? text(*aggregation.argument) : "", stored_text(result),
                       options_text(aggregation));
}

void describe_store(const Plan& plan, Plan::Store* store) {
    const Plan::Node& node = plan.nodes[store->step];
    const Shape& input = input_shape(plan, node);
    const auto add_fields = [&](const columns::Schema& schema, const std::string& prefix = "") {
        for (columns::Field field : schema) {
            field.name = prefix + field.name;
            store->fields[field.name] = stored_text(field.type);
            store->schema.push_back(std::move(field));
        }
    };
    store->keys = key_schemas(plan, node);
    const Action& action = node.step.action;
    if (const Aggregate* aggregate = aggregate_of(node.step)) {
        store->definition = (aggregate->fold ? "a fold by " : "aggregates by ") +
                            key_text(aggregate->key, input) + window_text(aggregate->window);
        if (aggregate->fold) add_fields(aggregate->fold->schema);
        for (const Aggregation& one : aggregate->aggregations) {
            const std::size_t index = *find_field(node.shape.schema, one.name, "");
            store->fields[one.name] = definition_of(one, node.shape.schema[index].type);
            store->fields[one.name] += argument_text(one, input);
            store->schema.push_back(node.shape.schema[index]);
        }
        // A new aggregate would take back rows that it never had.
        if (changes_of(*aggregate, aggregates_table(plan, node)) != columns::Changes::added) {
            for (const auto& [name, field] : store->fields)
                store->definition += fmt::format(", {} = {}", name, field);
        }
        if (is_one_of<Over>(node.step)) {
            store->definition = "for each row, " + store->definition;
            if (goes_by_time(aggregate->window)) add_fields(input.schema);
        }
    } else if (is_one_of<Sink>(node.step)) {
        store->definition = "the keys that were written" + read_key_text(input);
    } else if (is_one_of<Explode>(node.step)) {
        store->definition = "the lengths of lists" + read_key_text(input);
    } else if (is_one_of<JoinTables>(node.step)) {
        store->definition = "updates that wait for another table" + read_key_text(input);
    } else if (const auto* unique = std::get_if<Unique>(&action)) {
        store->definition = "unique rows by " + key_text(unique->key, input);
    } else if (const auto* process = std::get_if<Process>(&action)) {
        store->definition = "objects by " + key_text(process->key, input);
        add_fields(process->state_fields);
    } else if (const auto* join = std::get_if<JoinStreams>(&action)) {
        const Shape& right = input_shape(plan, node, 1);
        store->definition = fmt::format("a join of {} with {}", key_text(join->left_key, input),
                                        key_text(join->right_key, right));
        add_fields(input.schema, "left.");
        add_fields(right.schema, "right.");
    } else if (const auto* lookup = std::get_if<JoinTable>(&action)) {
        store->definition = "rows that wait for a table, by " + key_text(lookup->key, input);
        add_fields(input.schema);
    } else if (const auto* subscribe = std::get_if<Subscribe>(&action)) {
        store->definition = "foreign keys by " + key_text(subscribe->key, input);
    } else if (is_one_of<Answer>(node.step)) {
        store->definition = "subscriptions to the rows of a table";
    } else if (const auto* foreign = std::get_if<JoinForeign>(&action)) {
        // Rows without a partner would stay as the other kind of join has left them.
        store->definition = foreign->kind == JoinKind::left ? "the rows of a left join"
                                                            : "the rows of an inner join";
    } else {
        store->definition = is_one_of<Table>(node.step)   ? "a table"
                            : is_one_of<Order>(node.step) ? "rows that wait for other partitions"
                                                          : "the rows of a grouped table";
        store->definition += read_key_text(input);
        add_fields(input.schema);
    }
}

}  // namespace pabal::streams
