// Checks each kind of step, and derives the columns and the name of its result.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "columns/accumulator.h"
#include "streams/join_columns.h"
#include "streams/keys.h"
#include "streams/planning.h"
#include "streams/record_keys.h"
#include "streams/rows.h"
#include "streams/window_shape.h"

namespace pabal::streams {
namespace {

using columns::Kind;

Error mistake(std::string message) {
    return {ErrorCode::invalid_request, std::move(message)};
}

void extend_key(Shape* shape, std::string name, Kind kind) {
    while (find_field(shape->key, name, "").ok() || find_field(shape->schema, name, "").ok())
        name += '_';
    shape->key.push_back({std::move(name), {kind}});
}

class ShapeOf {
public:
    ShapeOf(const Step& step, std::span<const Shape> inputs) : step_(step), inputs_(inputs) {}

    Result<Shape> operator()(const Source& source) const {
        Shape shape{source.schema, source.key, source.is_table, source.topic, source.key_form};
        for (const columns::Field& field : source.key) {
            if (source.key_form == KeyForm::object && !source.is_key_guessed)
                shape.key_columns.insert(field.name);
        }
        if (source.idle) PABAL_TRY(check_duration("idle", *source.idle, false));
        if (!source.time) return shape;
        PABAL_TRY_ASSIGN(const columns::Type type, type_of(*source.time, shape));
        if (type.kind == Kind::timestamp || type.kind == Kind::integer) return shape;
        return mistake(fmt::format(
            "time={} must be a datetime, or an int of milliseconds since 1970, but it is {}",
            text(*source.time), text(type)));
    }

    Result<Shape> operator()(const Select& select) const {
        Shape shape = input();
        if (!select.keeps_others) shape.schema.clear();
        for (columns::Field& part : shape.key) {
            if (select.key_names.contains(part.name)) part.name = select.key_names.at(part.name);
        }
        for (const auto& [name, expression] : select.columns) {
            PABAL_TRY_ASSIGN(const columns::Type type, type_of(expression, input()));
            if (name == "\1branch" || name == "\1headers" || name == "\1destination") continue;
            if (plain_column(expression) != name) shape.key_columns.erase(name);
            columns::Field field{name, type};
            // Stored rows that are older than a column get its default.
            if (const auto plain = plain_column(expression))
                field.default_json =
                    input().schema[*find_field(input().schema, *plain, "")].default_json;
            const auto same = std::ranges::find(shape.schema, name, &columns::Field::name);
            if (select.keeps_others && same != shape.schema.end()) {
                *same = std::move(field);
            } else {
                shape.schema.push_back(std::move(field));
            }
        }
        return shape;
    }

    Result<Shape> operator()(const Filter& filter) const {
        PABAL_TRY_ASSIGN(const columns::Type type, type_of(filter.condition, input()));
        if (type.kind == Kind::boolean) return input();
        return mistake(fmt::format("a condition must be true or false, but {} is {}",
                                   text(filter.condition), text(type)));
    }

    Result<Shape> operator()(const Explode& explode) const {
        Shape shape = input();
        PABAL_TRY_ASSIGN(const auto index, find_field(shape.schema, explode.column, shape.name));
        const columns::Type list = shape.schema[index].type;
        if (list.kind != Kind::list) {
            return mistake(
                fmt::format("explode needs a list, but '{}' is {}", explode.column, text(list)));
        }
        shape.key_columns.erase(explode.column);
        shape.schema[index] = {explode.column, list.fields.front().type};
        if (!shape.is_table) return shape;
        if (shape.key.empty()) shape.key.push_back({"key", {Kind::bytes}});
        extend_key(&shape, explode.column + "_index", Kind::integer);
        shape.key_form = KeyForm::own;
        shape.name += "-explode-" + explode.column;
        return shape;
    }

    Result<Shape> operator()(const Merge&) const {
        if (!std::ranges::all_of(inputs_, &Shape::is_table)) PABAL_TRY(require_streams());
        std::set<std::string> names;
        for (const Shape& other : inputs_) {
            const auto is_same = [](const columns::Field& a, const columns::Field& b) {
                return a.name == b.name && a.type == b.type;
            };
            if (!std::ranges::is_permutation(input().schema, other.schema, is_same)) {
                return mistake(fmt::format(
                    "merged {} need the same columns, but {} has ({}) and {} has ({}); "
                    "use select to make them equal",
                    input().is_table ? "tables" : "streams", input().name,
                    columns_text(input().schema), other.name, columns_text(other.schema)));
            }
            names.insert(other.name);
        }
        Shape shape{input().schema, {}, input().is_table, ""};
        const auto has_same_key = [&](const Shape& other) {
            return other.key_form == input().key_form &&
                   columns_text(other.key) == columns_text(input().key);
        };
        if (shape.is_table) {
            const bool has_bytes = std::ranges::any_of(inputs_, is_opaque, &Shape::key);
            extend_key(&shape, "merge_key", has_bytes ? Kind::bytes : Kind::text);
            extend_key(&shape, "merge_index", Kind::integer);
            shape.history = std::ranges::max_element(inputs_, {}, &Shape::history)->history;
        } else if (input().key_form != KeyForm::own && std::ranges::all_of(inputs_, has_same_key)) {
            shape.key = input().key;
            shape.key_form = input().key_form;
        }
        for (const std::string& name : names)
            shape.name += (shape.name.empty() ? "" : "-and-") + name;
        return shape;
    }

    Result<Shape> operator()(const WithKey& with_key) const {
        PABAL_TRY(require_streams());
        return keyed_for_join(with_key.key, input());
    }

    Result<Shape> operator()(const Call& call) const {
        Shape shape = input();
        if (call.schema) shape.schema = *call.schema;
        if (call.schema) shape.key_columns.clear();
        return shape;
    }

    Result<Shape> operator()(const ToStream&) const {
        Shape shape = input();
        shape.is_table = shape.has_deletions = false;
        return shape;
    }

    Result<Shape> operator()(const Aggregate& aggregate) const {
        const Window& window = aggregate.window;
        PABAL_TRY_ASSIGN(Shape shape, keyed(aggregate.key, input()));
        shape.schema = shape.key;
        shape.is_table = window.kind == Window::Kind::none;
        shape.name += "-by" + names_in(aggregate.key);
        if (!shape.is_table || aggregate.fold) PABAL_TRY(require_streams());
        for (const columns::Field& field : shape.key) shape.key_columns.insert(field.name);
        shape.history = usual_history;
        shape.ttl = aggregate.ttl;
        if (aggregate.ttl) PABAL_TRY(check_duration("ttl", *aggregate.ttl, false));
        if (aggregate.ttl && (input().is_table || !shape.is_table)) {
            return mistake(input().is_table ? "the groups of a table last as long as their rows; "
                                              "give ttl= to the table instead"
                                            : "a window ends by itself, so it takes no ttl=");
        }
        if (!shape.is_table) {
            PABAL_TRY_ASSIGN(const std::string suffix, check_window(aggregate));
            shape.name += suffix;
            shape.has_deletions = window.kind == Window::Kind::session && aggregate.emits_updates;
            const columns::Type bound{.kind = Kind::timestamp, .zone = window.zone};
            shape.schema.push_back({"window_start", bound});
            shape.schema.push_back({"window_end", bound});
        }
        if (aggregate.fold) {
            const columns::Schema& fields = aggregate.fold->schema;
            shape.schema.insert(shape.schema.end(), fields.begin(), fields.end());
        }
        return with_results(std::move(shape), aggregate);
    }

    Result<Shape> operator()(const Over& over) const {
        PABAL_TRY(require_streams());
        PABAL_TRY(keyed(over.aggregate.key, input()));
        PABAL_TRY(check_window(over.aggregate));
        return with_results(input(), over.aggregate);
    }

    Result<Shape> operator()(const Unique& unique) const {
        PABAL_TRY(require_streams());
        PABAL_TRY(check_duration("within", unique.within, false));
        PABAL_TRY(keyed(unique.key, input()));
        Shape shape = input();
        shape.name += "-unique" + names_in(unique.key);
        return shape;
    }

    Result<Shape> operator()(const Process& process) const {
        PABAL_TRY(require_streams());
        PABAL_TRY_ASSIGN(Shape shape, keyed(process.key, input()));
        shape.schema = process.schema;
        shape.name += "-by" + names_in(process.key) + "-process";
        return shape;
    }

    Result<Shape> operator()(const Table& table) const {
        if (table.history) PABAL_TRY(check_duration("history", *table.history, true));
        Shape shape = input();
        if (table.ttl) PABAL_TRY(check_duration("ttl", *table.ttl, false));
        shape.is_table = true;
        shape.history = table.history;
        if (table.ttl) shape.ttl = std::min(*table.ttl, shape.ttl.value_or(*table.ttl));
        return shape;
    }

    Result<Shape> operator()(const JoinTable& join) const {
        if (input().is_table || !inputs_[1].is_table) {
            return mistake(step_.label + " needs a stream on the left and a table on the right");
        }
        if (join.kind == JoinKind::full) {
            return mistake("a stream is joined with a table by how='inner' or 'left', not 'full'");
        }
        if (inputs_[1].has_expiring_parts && inputs_[1].history) {
            return mistake(step_.label +
                           " cannot tell what a join or aggregate of a table with ttl= was at the "
                           "time of a row; look up that table itself, or see the newest rows with "
                           "table(name, history=None)");
        }
        PABAL_TRY(check_duration("wait", join.wait, true));
        PABAL_TRY_ASSIGN(Shape shape, keyed_for_join(join.key, input()));
        PABAL_TRY(check_keys_can_match(shape, inputs_[1]));
        return joined(std::move(shape), join);
    }

    Result<Shape> operator()(const JoinStreams& join) const {
        PABAL_TRY(require_streams());
        PABAL_TRY(check_bounds(join));
        PABAL_TRY(check_duration("grace", join.grace, true));
        PABAL_TRY_ASSIGN(Shape shape, keyed_for_join(join.left_key, input()));
        PABAL_TRY_ASSIGN(const Shape right, keyed_for_join(join.right_key, inputs_[1]));
        PABAL_TRY(check_keys_can_match(shape, right));
        return joined(std::move(shape), join);
    }

    Result<Shape> operator()(const JoinTables& join) const {
        if (!input().is_table || !inputs_[1].is_table) {
            return mistake(step_.label + " needs two tables");
        }
        PABAL_TRY(check_keys_can_match(input(), inputs_[1]));
        return joined(input(), join);
    }

    Result<Shape> operator()(const JoinForeign& join) const {
        if (!input().is_table || !inputs_[1].is_table) {
            return mistake(step_.label + " needs two tables");
        }
        if (join.kind == JoinKind::full) {
            return mistake(
                "tables are joined on a foreign key by how='inner' or 'left', not 'full': the "
                "result has the keys of the left table");
        }
        PABAL_TRY_ASSIGN(const Shape foreign, keyed(join.key, input()));
        PABAL_TRY(check_keys_can_match(foreign, inputs_[1]));
        return joined(input(), join);
    }

    Result<Shape> operator()(const Sink& sink) const {
        if (sink.topic.empty() && may_delete(input())) {
            return mistake(step_.label +
                           " cannot tell the topic of a deletion; filter the rows for each topic");
        }
        if (sink.format == columns::Format::json || input().schema.size() == 1) return input();
        return mistake(fmt::format("{} writes one column, but {} has ({})", step_.label,
                                   input().name, columns_text(input().schema)));
    }

    Result<Shape> operator()(const Send&) const { return input(); }
    Result<Shape> operator()(const Receive&) const { return input(); }
    Result<Shape> operator()(const Order&) const { return input(); }
    Result<Shape> operator()(const Retract&) const { return (*this)(ToStream()); }
    Result<Shape> operator()(const Subscribe&) const {
        return Shape{{{"left key", {Kind::bytes}}}};
    }
    Result<Shape> operator()(const Answer&) const {
        return Shape{{{"foreign key", {Kind::bytes}}, {"right row", {Kind::bytes}}}};
    }

private:
    const Shape& input() const { return inputs_.front(); }

    Status require_streams() const {
        const auto table = std::ranges::find_if(inputs_, &Shape::is_table);
        if (table == inputs_.end()) return {};
        return mistake(fmt::format("{} needs a stream, but {} is a table; call to_stream() first",
                                   step_.label, table->name));
    }

    static Result<columns::Type> type_of(const columns::Expression& expression,
                                         const Shape& shape) {
        PABAL_TRY_ASSIGN(const auto computation,
                         columns::Computation::of(expression, with_meta(shape.schema), shape.name));
        return computation.type();
    }

    Result<Shape> with_results(Shape shape, const Aggregate& aggregate) const {
        const columns::Changes changes = changes_of(aggregate, input().is_table);
        for (const Aggregation& aggregation : aggregate.aggregations) {
            columns::Type argument;
            if (aggregation.argument) {
                PABAL_TRY_ASSIGN(argument, type_of(*aggregation.argument, input()));
            }
            const auto type = result_type(aggregation, argument, changes);
            if (!type.ok()) {
                return mistake(
                    fmt::format("cannot compute '{}': {}", aggregation.name, type.error().message));
            }
            shape.schema.push_back({aggregation.name, *type});
        }
        return shape;
    }

    Result<columns::Type> result_type(const Aggregation& aggregation, const columns::Type& argument,
                                      columns::Changes changes) const {
        const std::string& function = aggregation.function;
        PABAL_TRY_ASSIGN(const auto collector,
                         columns::Collector::of(function, argument, aggregation.options, changes));
        if (collector) return collector->type();
        PABAL_TRY_ASSIGN(const auto accumulator, columns::Accumulator::of(function, argument));
        if (changes == columns::Changes::added || accumulator->can_subtract())
            return accumulator->type();
        return mistake(fmt::format(
            "{}() cannot take back a row of the table {} that is replaced; use max_by or min_by "
            "with a column, or call to_stream() first to aggregate all updates",
            function, input().name));
    }

    static Status check_bounds(const JoinStreams& join) {
        for (const auto& bound : {join.before, join.after}) {
            if (bound) PABAL_TRY(check_duration("within", *bound, true));
        }
        if ((join.kind == JoinKind::inner || join.after) &&
            (join.kind != JoinKind::full || join.before))
            return {};
        return mistake(
            "a row that waits for ever is never known to have no match; give within= a bound, or "
            "use how='inner'");
    }

    static Result<Shape> keyed(const Key& key, Shape shape) {
        PABAL_TRY_ASSIGN(const KeyMaker maker, KeyMaker::of(key, shape));
        shape.key = maker.schema();
        shape.key_form = KeyForm::own;
        if (!is_record_key(key)) shape.key_columns.clear();
        for (const auto& [name, expression] : key) {
            if (plain_column(expression) == name) shape.key_columns.insert(name);
        }
        return shape;
    }

    // The record's key keeps the columns that its source has read.
    static Result<Shape> keyed_for_join(const Key& key, const Shape& shape) {
        if (is_record_key(key) && shape.key_form != KeyForm::own) return shape;
        return keyed(key, shape);
    }

    Shape joined(Shape shape, const auto& join) const {
        const Shape& right = inputs_[1];
        // A default does not hold for the rows that lack a side.
        for (columns::Field& field : shape.schema) {
            if (join.kind == JoinKind::full) field.default_json.reset();
        }
        for (const std::size_t index : right_columns(step_.action, input(), right)) {
            columns::Field field{right.schema[index].name, right.schema[index].type};
            if (join.kind == JoinKind::inner) field.default_json = right.schema[index].default_json;
            if (find_field(input().schema, field.name, "").ok()) field.name += join.suffix;
            // Each of several tables may have a column with the name of the key.
            while (shape.key_columns.contains(right.schema[index].name) && !join.suffix.empty() &&
                   find_field(shape.schema, field.name, "").ok()) {
                field.name += join.suffix;
            }
            shape.schema.push_back(std::move(field));
        }
        shape.name += "-join-" + right.name;
        if (shape.is_table) shape.history = std::max(shape.history, right.history);
        shape.ttl.reset();
        return shape;
    }

    const Step& step_;
    std::span<const Shape> inputs_;
};

}  // namespace

std::string names_in(const Key& key) {
    std::string names;
    for (const NamedExpression& part : key) names += "-" + part.name;
    return key.empty() ? "-key" : names;
}

Result<Shape> shape_of(const Step& step, std::span<const Shape> inputs) {
    PABAL_TRY_ASSIGN(Shape shape, std::visit(ShapeOf(step, inputs), step.action));
    std::set<std::string_view> names;
    for (const columns::Field& field : shape.schema) {
        if (field.name.starts_with(columns::hidden_mark)) {
            return mistake(
                fmt::format("{} cannot have a column '{}': names that begin with U+0001 "
                            "are reserved",
                            step.label, field.name));
        }
        if (!names.insert(field.name).second) {
            return mistake(
                fmt::format("{} would have two columns '{}'; give one of them another "
                            "name",
                            step.label, field.name));
        }
    }
    if (!shape.is_table) shape.ttl.reset();
    const bool combines = is_one_of<Aggregate, Merge, JoinTables, JoinForeign>(step);
    const auto expires = [&](const Shape& input) {
        return input.has_expiring_parts || (combines && input.ttl);
    };
    shape.has_expiring_parts = shape.is_table && std::ranges::any_of(inputs, expires);
    if (!is_one_of<Aggregate>(step) && (shape.is_table || !passes_deletions(step)))
        shape.has_deletions = false;
    if (!step.name.empty() && !is_one_of<Over>(step)) shape.name = step.name;
    return shape;
}

}  // namespace pabal::streams
