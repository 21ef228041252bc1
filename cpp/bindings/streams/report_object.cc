#include "bindings/streams/report_object.h"

#include <array>

namespace py = pybind11;
using namespace pybind11::literals;

namespace pabal::bindings {
namespace {

py::object optional_time(streams::Time time) {
    if (time == streams::no_time || time == streams::end_of_time) return py::none();
    return py::int_(time);
}

py::object optional_offset(std::int64_t offset) {
    if (offset < 0) return py::none();
    return py::int_(offset);
}

double in_seconds(Duration duration) {
    return static_cast<double>(duration.to_microseconds()) / 1e6;
}

py::dict thread_object(const application::ThreadReport& thread) {
    const application::Totals& totals = thread.totals;
    return py::dict(
        "processed"_a = totals.processed_count, "written"_a = totals.written_count,
        "restored"_a = totals.restored_count, "commits"_a = totals.commit_count,
        "aborts"_a = totals.abort_count, "commit_seconds"_a = in_seconds(totals.commit_time),
        "memory_bytes"_a = thread.memory_bytes, "busy_seconds"_a = in_seconds(thread.age),
        "last_abort"_a = thread.last_abort, "failed_commits"_a = thread.failed_commit_count);
}

py::dict task_object(const streams::Plan& plan, const application::TaskReport& task) {
    constexpr std::array roles{"active", "restoring", "standby"};
    py::list inputs;
    for (const auto& input : task.inputs) {
        inputs.append(py::dict(
            "topic"_a = plan.topics[input.topic].name, "partition"_a = input.partition,
            "position"_a = optional_offset(input.position),
            "committed"_a = optional_offset(input.committed),
            "end_offset"_a = optional_offset(input.end_offset), "is_paused"_a = input.is_paused));
    }
    py::list steps;
    for (const auto& step : task.status.steps) {
        const streams::Plan::Node& node = plan.nodes[step.node];
        const py::dict dropped;
        for (std::size_t reason = 0; reason < step.dropped.size(); ++reason)
            dropped[py::cast(streams::drop_names.at(reason))] = step.dropped.at(reason);
        const bool has_store = node.store != streams::none;
        steps.append(py::dict(
            "node"_a = step.node, "label"_a = node.step.label,
            "store"_a = has_store ? plan.stores[node.store].name : "", "rows"_a = step.rows,
            "failed"_a = dropped["failed"], "late"_a = dropped["late"], "dropped"_a = dropped,
            "time"_a = optional_time(step.time), "due"_a = optional_time(step.due)));
    }
    py::list lanes;
    for (const auto& lane : task.status.lanes) {
        lanes.append(py::dict("topic"_a = plan.topics[lane.topic].name,
                              "partition"_a = lane.partition, "time"_a = optional_time(lane.time),
                              "is_idle"_a = lane.is_idle || lane.time == streams::end_of_time));
    }
    return py::dict("part"_a = task.id.part, "partition"_a = task.id.partition,
                    "thread"_a = task.thread, "role"_a = roles[static_cast<std::size_t>(task.role)],
                    "inputs"_a = inputs, "steps"_a = steps, "lanes"_a = lanes,
                    "needs_commit"_a = task.needs_commit);
}

}  // namespace

const char* state_name(application::State state) {
    constexpr std::array names{"starting", "rebalancing", "running",
                               "stopping", "stopped",     "failed"};
    return names[static_cast<std::size_t>(state)];
}

py::dict report_object(const streams::Plan& plan, const application::Report& report) {
    py::list owners;
    for (const auto& [task, endpoint] : report.owners) {
        owners.append(
            py::dict("part"_a = task.part, "partition"_a = task.partition, "url"_a = endpoint));
    }
    py::list threads;
    for (const auto& thread : report.threads) threads.append(thread_object(thread));
    py::list tasks;
    for (const auto& task : report.tasks) tasks.append(task_object(plan, task));
    // An error may quote a path or a key that is not valid UTF-8.
    const py::object error = py::bytes(report.error).attr("decode")("utf-8", "replace");
    return py::dict("id"_a = plan.id, "state"_a = state_name(report.state), "error"_a = error,
                    "member_id"_a = report.member_id, "generation"_a = report.generation,
                    "instance_count"_a = report.instance_count, "is_newest"_a = report.is_newest,
                    "owners"_a = owners, "threads"_a = threads, "tasks"_a = tasks);
}

}  // namespace pabal::bindings
