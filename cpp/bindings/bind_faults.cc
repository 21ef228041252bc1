#include <pybind11/stl.h>

#include <chrono>

#include "bindings/bind.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/fault_file.h"
#include "embedded/traffic_reader.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using broker::Fault;
using broker::FaultEffect;
using embedded::FaultFile;

// In the order of FaultEffect.
const std::vector<std::string> effect_names = {
    "",           "fail",        "lose_response", "delay_response",       "shorten_fetch",
    "hold",       "cut_clients", "delay_clients", "cut_brokers",          "delay_brokers",
    "delay_disk", "disconnect",  "rebalance",     "time_out_transaction", "count_clients"};

const std::string& name_of(FaultEffect effect) {
    return effect_names.at(static_cast<std::size_t>(effect));
}

double seconds_of(Duration time) {
    return static_cast<double>(time.to_nanoseconds()) / 1e9;
}

// Returns the Unix time, in seconds, at which the clock of the fault file's logs reads zero.
double clock_origin(const FaultFile& file) {
    const std::chrono::duration<double> now = std::chrono::system_clock::now().time_since_epoch();
    return now.count() - seconds_of(file.log_end().time - Instant());
}

Fault fault_of(const std::string& effect, const std::string& text, const py::dict& fields) {
    Fault fault;
    fault.effect =
        static_cast<FaultEffect>(std::ranges::find(effect_names, effect) - effect_names.begin());
    ASSERT(name_of(fault.effect) == effect, "the effect exists");
    fault.text = text;
    const auto read = [&]<class Field>(const char* name, Field* field) {
        if (fields.contains(name) && !fields[name].is_none()) *field = fields[name].cast<Field>();
    };
    std::int16_t error = 0;
    double delay = 0;
    read("api", &fault.api);
    read("topic", &fault.topic);
    read("partition", &fault.partition);
    read("group", &fault.group);
    read("transactional_id", &fault.transactional_id);
    read("client_id", &fault.client_id);
    read("broker", &fault.broker);
    read("selects_nodes", &fault.selects_nodes);
    read("process_group", &fault.process_group);
    read("from_records", &fault.from_records);
    read("skip", &fault.skip);
    read("times", &fault.times);
    read("error", &error);
    read("fails_whole_request", &fault.fails_whole_request);
    read("is_carried_out", &fault.is_carried_out);
    read("delay", &delay);
    read("records", &fault.records);
    read("senders", &fault.senders);
    read("receivers", &fault.receivers);
    read("is_one_way", &fault.is_one_way);
    fault.error = ErrorCode{error};
    fault.delay = duration(delay);
    return fault;
}

std::int32_t add_fault(FaultFile& file, const std::string& effect, const std::string& text,
                       const std::vector<py::dict>& rows) {
    std::vector<Fault> faults;
    for (const py::dict& row : rows) faults.push_back(fault_of(effect, text, row));
    const auto id = file.add(std::move(faults));
    if (!id.ok()) raise_unusable(id.error().message.c_str());
    return *id;
}

py::list list_faults(const FaultFile& file) {
    py::list listed;
    for (const Fault& one : file.faults())
        listed.append(py::make_tuple(one.id, name_of(one.effect), one.text, one.skip, one.times));
    return listed;
}

py::tuple logged_since(const FaultFile& file, FaultFile::Mark start, bool with_waiting) {
    if (with_waiting) start.time = Instant();
    FaultFile::Logged logged;
    {
        const Released released;
        logged = file.logged_since(start);
    }
    const double origin = clock_origin(file);
    py::list listed;
    for (const broker::LoggedRequest& one : logged.requests) {
        py::list partitions;
        for (const auto& each : one.partitions)
            partitions.append(py::make_tuple(each.topic, each.index, each.offset));
        listed.append(py::make_tuple(
            origin + seconds_of(one.received - Instant()), seconds_of(one.duration), one.broker,
            one.api, one.version, one.client_id, one.groups, one.transactional_id, one.topics,
            partitions, one.record_count, one.aborts, static_cast<int>(one.error),
            one.was_dropped ? "dropped" : name_of(one.effect), one.process.id, one.delivered,
            one.is_idempotent));
    }
    return py::make_tuple(listed, logged.is_complete);
}

py::tuple facts_since(const FaultFile& file, std::uint64_t start) {
    // In the order of ClientFact::Kind.
    static const std::vector<std::string> kinds = {"member",  "transactional", "uncommitted",
                                                   "fetched", "written",       "inspected"};
    const FaultFile::Facts facts = file.facts_since(start);
    const double origin = clock_origin(file);
    py::list listed;
    for (const auto& [position, fact] : facts.by_position) {
        listed.append(py::make_tuple(origin + seconds_of(fact.time - Instant()), position,
                                     kinds.at(static_cast<std::size_t>(fact.kind)), fact.process.id,
                                     fact.process.group, fact.client_id, fact.name, fact.member,
                                     fact.topics, fact.pattern, fact.topic_id.value().text(),
                                     fact.partition, fact.offset));
    }
    return py::make_tuple(listed, facts.is_complete, facts.next);
}

// Returns each step as its kind, its time on the steady clock, and the fields of that kind.
py::list take_traffic(embedded::TrafficReader& reader) {
    using enum broker::Traffic::Kind;
    std::vector<broker::Traffic> steps;
    {
        const Released released;
        steps = reader.take();
    }
    py::list listed;
    for (const broker::Traffic& step : steps) {
        const auto add = [&](const char* kind, const auto&... fields) {
            listed.append(py::make_tuple(kind, seconds_of(step.time - Instant()), fields...));
        };
        const auto connection = [&] {
            return py::make_tuple(step.broker, step.broker_process, step.connection);
        };
        const auto sender = [&] {
            return py::make_tuple(connection(), step.process, step.client_id);
        };
        const auto place = [&] { return py::make_tuple(step.topic, step.records.partition); };
        const auto& [_, epoch, begin, end, bound, first_stamp, last_stamp] = step.records;
        const double last_time = seconds_of(step.last_time - Instant());
        switch (step.kind) {
            case led: add("led", place(), epoch, bound, end); break;
            case written:
                add("written", last_time, place(), epoch, bound, begin, end,
                    first_stamp.milliseconds, last_stamp.milliseconds);
                break;
            case acknowledged: add("acknowledged", place(), epoch, begin, end); break;
            case fetched: add("fetched", last_time, sender(), place(), begin, end, bound); break;
            case committed:
                add("committed", sender(), step.group, step.member, step.transactional_id, place(),
                    end);
                break;
            case transaction_committed:
            case transaction_aborted:
                add("transaction_ended", step.transactional_id, step.kind == transaction_committed);
                break;
            case heard: add("heard", sender(), step.group, step.member); break;
            case left: add("left", step.group, step.member); break;
            case assigned:
            case holds:
                add(step.kind == holds ? "holds" : "assigned", sender(), step.group, step.member,
                    step.topics, step.partitions);
                break;
            case hung_up:
            case disconnected: add("closed", connection(), step.kind == hung_up); break;
        }
    }
    return listed;
}

}  // namespace

void bind_faults(py::module_& module) {
    const py::class_<FaultFile::Mark> mark(module, "LogMark");
    py::class_<FaultFile, std::shared_ptr<FaultFile>>(module, "FaultFile")
        .def(py::init([](int descriptor, const std::string& name) {
            auto file = FaultFile::map(descriptor, name);
            if (!file.ok()) raise(file.error());
            return *file;
        }))
        .def("add", &add_fault)
        .def("remove", &FaultFile::remove)
        .def("faults", &list_faults)
        .def("counted", &FaultFile::counted)
        .def("confirmed", &FaultFile::confirmed)
        .def("skip_syncs", &FaultFile::skip_syncs)
        .def("log_end", &FaultFile::log_end)
        .def("log_start", &FaultFile::log_start)
        .def("start_log", &FaultFile::start_log)
        .def("logged_since", &logged_since)
        .def("facts_since", &facts_since)
        .def("facts_end", &FaultFile::facts_end)
        .def("identify_processes", &FaultFile::identify_processes)
        .def("set_listener", &FaultFile::set_listener)
        .def("forget_connections", &FaultFile::forget_connections);
    py::class_<embedded::TrafficReader>(module, "TrafficReader")
        .def(py::init<std::shared_ptr<FaultFile>>())
        .def("take", &take_traffic)
        .def("is_complete", &embedded::TrafficReader::is_complete);
}

}  // namespace pabal::bindings
