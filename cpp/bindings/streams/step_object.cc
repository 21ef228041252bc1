#include "bindings/streams/step_object.h"

#include <pybind11/stl.h>

#include <array>
#include <string>

#include "bindings/streams/column_types.h"
#include "bindings/streams/expression_object.h"
#include "bindings/streams/locked.h"
#include "bindings/streams/python_functions.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

std::vector<streams::NamedExpression> named_expressions(const py::object& pairs) {
    std::vector<streams::NamedExpression> named;
    for (const py::handle pair : pairs) {
        named.push_back(
            {pair[py::int_(0)].cast<std::string>(), expression_from(pair[py::int_(1)])});
    }
    return named;
}

class StepOptions {
public:
    explicit StepOptions(py::handle step) : options_(step.attr("options")) {}

    py::object operator[](const char* name) const { return options_[name]; }
    bool has(const char* name) const { return !(*this)[name].is_none(); }
    bool flag(const char* name) const { return (*this)[name].cast<bool>(); }
    // Like `flag`, for an option that a step may lack.
    bool is_set(const char* name) const { return options_.contains(name) && flag(name); }
    std::string text(const char* name) const { return (*this)[name].cast<std::string>(); }

    Duration duration(const char* name) const {
        return Duration::microseconds((*this)[name].cast<std::int64_t>());
    }

    std::optional<Duration> optional_duration(const char* name) const {
        return has(name) ? std::optional(duration(name)) : std::nullopt;
    }
    std::int64_t number(const char* name) const { return (*this)[name].cast<std::int64_t>(); }

    std::vector<streams::NamedExpression> expressions(const char* name) const {
        return named_expressions((*this)[name]);
    }

    // Returns new names by their old ones, or none if the step lacks the option.
    std::map<std::string, std::string> renamed(const char* name) const {
        if (!options_.contains(name)) return {};
        return (*this)[name].cast<std::map<std::string, std::string>>();
    }

    std::shared_ptr<streams::Function> function(const char* name) const {
        return has(name) ? function_from((*this)[name]) : nullptr;
    }

    streams::JoinKind join_kind() const {
        const std::string how = text("how");
        if (how == "inner") return streams::JoinKind::inner;
        return how == "left" ? streams::JoinKind::left : streams::JoinKind::full;
    }

    record::KeyPartitioner partitioner() const {
        if (!options_.contains("partitioner")) return record::KeyPartitioner::murmur2;
        return (*this)["partitioner"].cast<record::KeyPartitioner>();
    }

private:
    py::dict options_;
};

std::function<std::string(std::string_view)> key_check_from(py::object check) {
    return [shared = shared_object(std::move(check))](std::string_view key) -> std::string {
        const Locked locked;
        try {
            return (*shared)(py::bytes(key)).cast<std::string>();
        } catch (const py::error_already_set& error) {
            return error.what();
        }
    };
}

streams::Source source_action(const StepOptions& options, py::handle deserializer) {
    streams::Source source;
    source.topic = options.text("topic");
    source.schema = schema_from(options["schema"]);
    source.format = format_from(options["format"]);
    if (!deserializer.is_none()) source.deserializer = function_from(deserializer);
    if (options.has("time")) source.time = expression_from(options["time"]);
    source.needs_zone = options.is_set("needs_zone");
    source.idle = options.optional_duration("idle");
    source.is_table = options.flag("is_table");
    source.is_global = options.flag("is_global");
    source.repartitions = options.flag("repartitions");
    source.key = schema_from(options["key"]);
    if (!source.key.empty()) {
        source.key_form =
            options.flag("names_key") ? streams::KeyForm::object : streams::KeyForm::value;
    }
    source.is_key_guessed = !options.flag("is_key_declared");
    if (options.is_set("needs_one_spelling")) {
        source.spelling_error = options.text("spelling_error");
        source.example_key = options.text("example_key");
        source.check_first_key = key_check_from(options["check_first_key"]);
    }
    source.exact_columns = options["exact_columns"].cast<std::vector<std::size_t>>();
    source.needs_all_members = options.is_set("needs_all_members");
    source.unused_times = options["unused_times"].cast<std::vector<std::size_t>>();
    source.translator = options.function("translator");
    using Translation = streams::Source::Translation;
    const std::string translation = options.text("translation");
    source.translation = translation == "all"           ? Translation::all
                         : translation == "new_columns" ? Translation::new_columns
                                                        : Translation::foreign;
    return source;
}

streams::Call call_action(const StepOptions& options, py::handle call) {
    streams::Call action{function_from(call), std::nullopt, options.flag("serializes"),
                         options.is_set("yields_many")};
    if (const py::object result = call.attr("result"); !result.is_none()) {
        action.schema = schema_from(result.attr("schema"));
    }
    return action;
}

streams::Window window_from(const StepOptions& options) {
    using Kind = streams::Window::Kind;
    const std::string kind = options.text("window");
    if (kind == "rows") return {.kind = Kind::rows, .row_count = options.number("row_count")};
    return {.kind = kind == "session"   ? Kind::session
                    : kind == "sliding" ? Kind::sliding
                                        : Kind::fixed,
            .size = options.duration("size"),
            .step = options.duration("step"),
            .grace = options.duration("grace"),
            .late_topic = options.text("late_topic"),
            .months = options.number("months"),
            .step_months = options.number("step_months"),
            .offset = options.duration("offset"),
            .zone = options.text("zone")};
}

streams::Aggregate aggregate_action(const StepOptions& options, py::handle fold) {
    streams::Aggregate aggregate;
    aggregate.key = options.expressions("key");
    if (options.has("window")) aggregate.window = window_from(options);
    aggregate.emits_updates = options.flag("emits_updates");
    aggregate.ttl = options.optional_duration("ttl");
    aggregate.is_total = options.is_set("is_total");
    for (const py::handle given : options["aggregations"]) {
        streams::Aggregation& aggregation = aggregate.aggregations.emplace_back();
        aggregation.name = given.attr("name").cast<std::string>();
        aggregation.function = given.attr("function").cast<std::string>();
        if (const py::object argument = given.attr("argument"); !argument.is_none()) {
            aggregation.argument = expression_from(argument);
        }
        aggregation.options = {given.attr("k").cast<std::int64_t>(),
                               given.attr("quantile").cast<double>(),
                               given.attr("interpolation").cast<std::string>(),
                               given.attr("reverse").cast<std::vector<bool>>()};
    }
    if (!fold.is_none()) {
        const py::object result = fold.attr("result");
        aggregate.fold = {keyed_function_from(fold), schema_from(result.attr("schema")),
                          format_from(result.attr("format"))};
    }
    return aggregate;
}

streams::Action action_from(py::handle step) {
    const auto kind = step.attr("kind").cast<std::string>();
    const py::object call = step.attr("call");
    const StepOptions options(step);
    if (kind == "source") return source_action(options, call);
    if (kind == "select") {
        return streams::Select{options.expressions("columns"), options.flag("keeps_others"),
                               options.renamed("key_names")};
    }
    if (kind == "filter") return streams::Filter{expression_from(options["condition"])};
    if (kind == "explode") {
        return streams::Explode{options.text("column"), options.is_set("keeps_empty")};
    }
    if (kind == "merge") return streams::Merge{};
    if (kind == "with_key") return streams::WithKey{options.expressions("key")};
    if (kind == "call") return call_action(options, call);
    if (kind == "to_stream") return streams::ToStream{};
    if (kind == "aggregate") return aggregate_action(options, call);
    if (kind == "over") return streams::Over{aggregate_action(options, call)};
    if (kind == "unique") {
        return streams::Unique{options.expressions("key"), options.duration("within")};
    }
    if (kind == "process") {
        return streams::Process{options.expressions("key"), keyed_function_from(call),
                                schema_from(call.attr("result").attr("schema")),
                                schema_from(call.attr("state_fields"))};
    }
    if (kind == "table") {
        return streams::Table{options.optional_duration("history"),
                              options.optional_duration("ttl")};
    }
    if (kind == "join_table") {
        return streams::JoinTable{options.expressions("key"), options.join_kind(),
                                  options.duration("wait"), options.text("suffix")};
    }
    if (kind == "join_streams") {
        return streams::JoinStreams{options.expressions("left_key"),
                                    options.expressions("right_key"),
                                    options.join_kind(),
                                    options.optional_duration("before"),
                                    options.optional_duration("after"),
                                    options.duration("grace"),
                                    options.text("late_topic"),
                                    options.text("suffix")};
    }
    if (kind == "join_foreign") {
        return streams::JoinForeign{options.expressions("key"), options.join_kind(),
                                    options.text("suffix")};
    }
    if (kind == "join_tables") {
        return streams::JoinTables{options.join_kind(), options.text("suffix"),
                                   options.is_set("pairs_nulls")};
    }
    if (kind == "sink") {
        using Names = std::vector<std::string>;
        return streams::Sink{options.text("topic"),
                             format_from(options["format"]),
                             call.is_none() ? nullptr : function_from(call),
                             options["topics"].cast<Names>(),
                             options["row_key"].cast<std::optional<Names>>(),
                             options.text("detailed_types"),
                             options.partitioner()};
    }
    throw py::value_error("unknown kind of step: " + kind);
}

}  // namespace

streams::Step step_from(py::handle step) {
    std::vector<streams::KeyCheck> checks;
    for (const py::handle check : step.attr("options").attr("get")("checks", py::tuple())) {
        checks.push_back(
            {check.attr("side").cast<std::size_t>(), named_expressions(check.attr("columns")),
             check.attr("message").cast<std::string>()});
    }
    return {action_from(step),
            {},
            step.attr("label").cast<std::string>(),
            step.attr("name").cast<std::string>(),
            std::move(checks)};
}

std::string_view kind_of(const streams::Action& action) {
    // In the order of the variant.
    static constexpr std::array names = {
        "source", "select",     "filter",       "explode",     "merge",        "with_key",
        "call",   "to_stream",  "aggregate",    "over",        "unique",       "process",
        "table",  "join_table", "join_streams", "join_tables", "join_foreign", "sink",
        "send",   "receive",    "order",        "retract",     "subscribe",    "answer"};
    static_assert(names.size() == std::variant_size_v<streams::Action>);
    return names[action.index()];
}

}  // namespace pabal::bindings
