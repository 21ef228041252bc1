#include "bindings/streams/python_functions.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "bindings/released.h"
#include "bindings/streams/column_types.h"
#include "bindings/streams/frame_object.h"
#include "bindings/streams/locked.h"
#include "streams/rows.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// The key, in the state of a thread, of the exception that has stopped a task.
constexpr const char* interruption_key = "pabal.streams.interruption";

py::dict thread_values() {
    return py::reinterpret_borrow<py::dict>(PyThreadState_GetDict());
}

// Takes a list of `Failure`s of pabal.streams._functions.calls.
std::vector<streams::FunctionError> function_errors(const py::object& failures) {
    std::vector<streams::FunctionError> errors;
    for (const py::handle failure : failures) {
        const auto text = [&](const char* name) { return failure.attr(name).cast<std::string>(); };
        errors.push_back(
            {{failure.attr("row").cast<std::uint32_t>(), text("field"), text("message")},
             text("exception"),
             text("trace")});
    }
    return errors;
}

// An opened `Call` or `KeyedCall`: the Python callable that handles the batches of one step.
class OpenCall {
public:
    explicit OpenCall(py::handle call)
        : label_(call.attr("label").cast<std::string>()),
          schema_(streams::with_meta(schema_from(call.attr("columns")))),
          is_passed_(schema_.size(), true),
          run_(shared_object(call.attr("open")())) {
        const auto record_columns = call.attr("record_columns").cast<std::vector<std::string>>();
        for (std::size_t index = 0; index < streams::meta::count; ++index) {
            is_passed_[index] = std::ranges::count(record_columns, schema_[index].name) > 0;
        }
    }

    // Returns the columns that the function reads. Needs no interpreter lock.
    OwnedFrame input(columns::Frame rows) const {
        if (rows.row_count == 0) rows.columns.resize(schema_.size());
        ASSERT(rows.columns.size() == schema_.size(), "a function was made for other columns");
        for (std::size_t index = 0; index < schema_.size(); ++index) {
            if (!is_passed_[index]) {
                rows.columns[index] = nullptr;
            } else if (!rows.columns[index]) {
                rows.columns[index] =
                    columns::share(columns::nulls(schema_[index].type, rows.row_count));
            }
        }
        return owned_copy(schema_, rows);
    }

    py::object run(const py::tuple& arguments) const {
        return call_python(*run_, {PySequence_Fast_ITEMS(arguments.ptr()), arguments.size()});
    }

    // Runs `action` with the interpreter lock. The callable reports the failures of rows in its
    // result, so an exception means that the task cannot go on. Returns the reason in that case.
    template <class Action>
    std::optional<std::string> with_lock(Action action) const {
        const Locked locked;
        try {
            action();
            return std::nullopt;
        } catch (const py::error_already_set& error) {
            if (error.trace()) PyException_SetTraceback(error.value().ptr(), error.trace().ptr());
            thread_values()[interruption_key] = error.value();
            const std::string_view text = error.what();
            return label_ + " cannot go on: " + std::string(text.substr(0, text.find("\n\nAt:")));
        } catch (const std::exception& error) {
            return label_ + " cannot go on: " + error.what();
        }
    }

private:
    std::string label_;
    columns::Schema schema_;
    std::vector<bool> is_passed_;
    std::shared_ptr<const py::object> run_;
};

columns::Frame result_values(const py::object& frame, columns::Arena* arena) {
    if (frame.is_none()) return {};
    return copy_into(frame.cast<const OwnedFrame&>().frame, arena);
}

std::vector<streams::Time> times_of(const columns::Frame& rows, std::size_t column) {
    if (rows.row_count > 0 && rows.columns[column]) return rows.columns[column]->integers;
    return std::vector(rows.row_count, streams::no_time);
}

class PythonFunction final : public streams::Function {
public:
    explicit PythonFunction(py::handle call) : call_(call) {}

    Outcome call(const columns::Frame& rows, columns::Arena* arena) override {
        OwnedFrame input = call_.input(rows);
        Outcome outcome;
        outcome.stop_reason = call_.with_lock([&] {
            const py::object result = call_.run(py::make_tuple(std::move(input)));
            outcome.values = result_values(result.attr("values"), arena);
            outcome.sources = result.attr("sources").cast<columns::Rows>();
            outcome.errors = function_errors(result.attr("failures"));
        });
        return outcome;
    }

private:
    OpenCall call_;
};

class PythonKeyedFunction final : public streams::KeyedFunction {
public:
    explicit PythonKeyedFunction(py::handle call)
        : call_(call), key_(schema_from(call.attr("key"))) {}

    Outcome call(const columns::Frame& rows, const columns::Rows& key_of_row,
                 const columns::Frame& keys, std::vector<KeyState>* states, streams::Time time,
                 columns::Arena* arena) override {
        OwnedFrame input = call_.input(rows);
        OwnedFrame key_values = owned_copy(key_, keys);
        Outcome outcome;
        outcome.stop_reason = call_.with_lock([&] {
            py::list saved;
            for (const KeyState& key : *states) {
                saved.append(key.state ? py::object(py::bytes(*key.state)) : py::none());
            }
            const py::tuple places =
                py::make_tuple(key_of_row, times_of(rows, streams::meta::timestamp),
                               times_of(rows, streams::meta::seen));
            const py::object result = call_.run(
                py::make_tuple(std::move(input), places, std::move(key_values), saved, time));
            outcome.values = result_values(result.attr("values"), arena);
            outcome.keys = result.attr("keys").cast<columns::Rows>();
            outcome.sources = result.attr("sources").cast<columns::Rows>();
            outcome.timestamps = result.attr("timestamps").cast<std::vector<streams::Time>>();
            outcome.errors = function_errors(result.attr("failures"));
            outcome.timer_errors = function_errors(result.attr("timer_failures"));
            const py::list changed = result.attr("states"), timers = result.attr("next_timers");
            for (std::size_t key = 0; key < states->size(); ++key) {
                (*states)[key] = {changed[key].cast<std::optional<std::string>>(),
                                  timers[key].cast<streams::Time>()};
            }
        });
        return outcome;
    }

private:
    OpenCall call_;
    columns::Schema key_;  // Empty if the function does not read the key.
};

}  // namespace

std::shared_ptr<streams::Function> function_from(py::handle call) {
    return std::make_shared<PythonFunction>(call);
}

std::shared_ptr<streams::KeyedFunction> keyed_function_from(py::handle call) {
    return std::make_shared<PythonKeyedFunction>(call);
}

void raise_interruption() {
    const py::object error = thread_values().attr("pop")(interruption_key, py::none());
    if (error.is_none()) return;
    PyErr_SetObject(py::type::of(error).ptr(), error.ptr());
    throw py::error_already_set();
}

}  // namespace pabal::bindings
