// Checks the steps of a stream processing program and plans it. Python can read the plan.
#include <pybind11/stl.h>

#include <array>

#include "bindings/bind.h"
#include "bindings/streams/column_types.h"
#include "bindings/streams/locked.h"
#include "bindings/streams/step_object.h"
#include "bindings/value_error.h"
#include "streams/plan.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using streams::Failure;
using streams::Layout;
using streams::Plan;
using streams::Shape;

// pybind11 cannot hold a pointer to const. The cast is safe, because `_core.Plan` only reads.
std::shared_ptr<Plan> plan_object(const std::shared_ptr<const Plan>& plan) {
    return std::const_pointer_cast<Plan>(plan);
}

// Returns the getter of an index, which gives None for `streams::none`.
template <class T>
auto index_or_none(std::size_t T::* index) {
    return [index](const T& owner) {
        return owner.*index == streams::none ? std::nullopt : std::optional(owner.*index);
    };
}

// Returns the getter of a field that only the failure of a source record has.
template <class T>
auto of_source_record(T Failure::* field) {
    return [field](const Failure& failure) {
        return failure.topic.empty() ? std::nullopt : std::optional(failure.*field);
    };
}

// Returns the getter of a text that may quote a record, and so may be any bytes.
auto lenient_text(std::string (*text_of)(const Failure&)) {
    return [text_of](const Failure& failure) -> py::object {
        return py::bytes(text_of(failure)).attr("decode")("utf-8", "replace");
    };
}

std::function<bool(const Failure&)> failure_handler(py::object on_failure) {
    return [handler = shared_object(std::move(on_failure))](const Failure& failure) {
        const Locked locked;
        try {
            return (*handler)(Failure(failure)).ptr() != Py_False;
        } catch (py::error_already_set& error) {
            error.discard_as_unraisable(*handler);
            return false;
        }
    };
}

std::shared_ptr<Plan> plan_program(std::string id, const py::list& steps,
                                   std::vector<std::vector<std::size_t>> inputs,
                                   std::string dead_letters, py::object on_failure) {
    streams::Program program{
        std::move(id), {}, std::move(dead_letters), failure_handler(std::move(on_failure))};
    for (std::size_t index = 0; index < steps.size(); ++index) {
        program.steps.push_back(step_from(steps[index]));
        program.steps.back().inputs = std::move(inputs.at(index));
    }
    return plan_object(or_value_error(streams::make_plan(std::move(program))));
}

using GivenHistory = std::map<std::string, std::pair<bool, std::vector<std::string>>>;

std::shared_ptr<Plan> continued(const Plan& plan, const std::map<std::string, GivenHistory>& given,
                                bool keeps_digits) {
    std::map<std::string, Plan::History> histories;
    for (const auto& [store, fields] : given) {
        for (const auto& [name, one] : fields) histories[store][name] = {one.first, one.second};
    }
    return plan_object(streams::continue_plan(plan, std::move(histories), keeps_digits));
}

Shape shape_of_step(py::handle given, const std::vector<Shape>& inputs) {
    streams::Step step = step_from(given);
    for (std::size_t input = 0; input < inputs.size(); ++input) step.inputs.push_back(input);
    return or_value_error(streams::shape_of(step, inputs));
}

void bind_failure(py::module_& module) {
    py::class_<Failure>(module, "Failure", py::is_final(),
                        "A record that a step could not handle, or the first of several that it "
                        "has dropped. `on_error` and `on_drop` get one.")
        .def_property_readonly(
            "reason", [](const Failure& f) { return streams::drop_names.at(index_of(f.reason)); },
            "``failed``, ``late``, ``partly_late``, ``outdated`` or ``lost``.")
        .def_readonly("count", &Failure::count, "The number of rows that it stands for.")
        .def_readonly("_needs_letter", &Failure::needs_letter)
        .def_readonly("step", &Failure::step, "The step, e.g. ``map(invoice)``.")
        .def_property_readonly("topic", of_source_record(&Failure::topic),
                               "None if the row has no source record, as a window's result.")
        .def_property_readonly("partition", of_source_record(&Failure::partition))
        .def_property_readonly("offset", of_source_record(&Failure::offset))
        .def_readonly("field", &Failure::field, "Empty if no single field is at fault.")
        .def_property_readonly("message", lenient_text([](const Failure& f) { return f.message; }))
        .def_readonly("exception", &Failure::exception, "The class that a function raised.")
        .def_property_readonly("trace", lenient_text([](const Failure& f) { return f.trace; }))
        .def("__repr__", lenient_text(&streams::text));
}

void bind_parts_of_plan(py::module_& module) {
    py::class_<Shape>(module, "Shape", py::is_final())
        .def_property_readonly("schema", [](const Shape& s) { return schema_object(s.schema); })
        .def_property_readonly("key", [](const Shape& s) { return schema_object(s.key); })
        .def_property_readonly("is_key_read",
                               [](const Shape& s) { return s.key_form != streams::KeyForm::own; })
        .def_property_readonly(
            "is_key_object", [](const Shape& s) { return s.key_form == streams::KeyForm::object; })
        .def_readonly("is_table", &Shape::is_table)
        .def_property_readonly("history",
                               [](const Shape& s) {
                                   return s.history ? std::optional(s.history->to_microseconds())
                                                    : std::nullopt;
                               })
        .def_readonly("keeps_digits", &Shape::keeps_digits)
        .def_readonly("name", &Shape::name);

    py::class_<Plan::Topic>(module, "PlanTopic", py::is_final())
        .def_readonly("name", &Plan::Topic::name)
        .def_property_readonly("kind",
                               [](const Plan::Topic& topic) {
                                   static constexpr std::array names = {"source", "sink",
                                                                        "repartition", "changelog"};
                                   return names.at(static_cast<std::size_t>(topic.kind));
                               })
        .def_readonly("is_table", &Plan::Topic::is_table)
        .def_readonly("needs_default_hash", &Plan::Topic::needs_default_hash);

    py::class_<Plan::Store>(module, "PlanStore", py::is_final())
        .def_readonly("name", &Plan::Store::name)
        .def_readonly("step", &Plan::Store::step)
        .def_property_readonly("changelog", index_or_none(&Plan::Store::changelog))
        .def_readonly("is_queryable", &Plan::Store::is_queryable)
        .def_readonly("definition", &Plan::Store::definition)
        .def_readonly("fields", &Plan::Store::fields)
        .def_property_readonly("schema",
                               [](const Plan::Store& s) { return schema_object(s.schema); })
        .def_property_readonly("keys", [](const Plan::Store& store) {
            py::list keys;
            for (const columns::Schema& key : store.keys) keys.append(schema_object(key));
            return keys;
        });

    py::class_<Plan::Node>(module, "PlanNode", py::is_final())
        .def_property_readonly("kind", [](const Plan::Node& n) { return kind_of(n.step.action); })
        .def_property_readonly("label", [](const Plan::Node& n) { return n.step.label; })
        .def_property_readonly("inputs", [](const Plan::Node& n) { return n.step.inputs; })
        .def_readonly("shape", &Plan::Node::shape)
        .def_property_readonly("written", index_or_none(&Plan::Node::written))
        .def_readonly("part", &Plan::Node::part)
        .def_property_readonly("topic", index_or_none(&Plan::Node::topic))
        .def_readonly("topics", &Plan::Node::topics)
        .def_property_readonly(
            "has_own_times",
            [](const Plan::Node& n) {
                const auto* source = std::get_if<streams::Source>(&n.step.action);
                return source && source->time && text(*source->time) != "record.processing_time";
            })
        .def_readonly("keeps_versions", &Plan::Node::keeps_versions)
        .def_property_readonly("late_topic", index_or_none(&Plan::Node::late_topic))
        .def_property_readonly("store", index_or_none(&Plan::Node::store));

    py::class_<Plan::Part>(module, "PlanPart", py::is_final())
        .def_readonly("nodes", &Plan::Part::nodes)
        .def_readonly("topics", &Plan::Part::topics)
        .def_readonly("stores", &Plan::Part::stores)
        .def_readonly("is_global", &Plan::Part::is_global);
}

}  // namespace

void bind_plan(py::module_& module) {
    bind_failure(module);
    bind_parts_of_plan(module);

    py::class_<Plan, std::shared_ptr<Plan>>(module, "Plan", py::is_final())
        .def_readonly("id", &Plan::id)
        .def_readonly("nodes", &Plan::nodes)
        .def_readonly("topics", &Plan::topics)
        .def_readonly("stores", &Plan::stores)
        .def_readonly("parts", &Plan::parts)
        .def_property_readonly("dead_letters", index_or_none(&Plan::dead_letters))
        .def_readonly("fingerprint", &Plan::fingerprint)
        .def("__repr__", [](const Plan& plan) { return "<pabal.Plan of " + plan.id + ">"; });

    py::class_<Layout>(module, "Layout", py::is_final())
        .def_property_readonly("plan", [](const Layout& l) { return plan_object(l.plan); })
        .def_readonly("partitions", &Layout::partitions)
        .def_readonly("tasks", &Layout::tasks);

    module.attr("NULL_GROUP_KEY") = py::bytes(columns::null_group_key);
    module.def("shape_of", &shape_of_step, py::arg("step"), py::arg("inputs"));
    module.def("make_plan", &plan_program, py::arg("id"), py::arg("steps"), py::arg("inputs"),
               py::arg("dead_letters"), py::arg("on_failure"));
    module.def("continue_plan", &continued, py::arg("plan"), py::arg("histories"),
               py::arg("keeps_digits"));
    module.def("stored_text", [](py::handle type) { return stored_text(type_from(type)); });
    module.def("stored_type", [](std::string_view text) -> py::object {
        const auto type = columns::stored_type(text);
        return type ? type_object(*type) : py::none();
    });
    module.def(
        "lay_out",
        [](std::shared_ptr<Plan> plan, const std::map<std::string, std::int32_t>& existing) {
            return or_value_error(streams::lay_out(std::move(plan), existing));
        },
        py::arg("plan").none(false), py::arg("existing"));
}

}  // namespace pabal::bindings
