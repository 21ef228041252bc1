// Runs a plan on topics in memory and on virtual time, for pabal.streams.TestDriver.
#include <pybind11/stl.h>

#include <tuple>

#include "base/varint.h"
#include "bindings/bind.h"
#include "bindings/released.h"
#include "bindings/streams/frame_object.h"
#include "bindings/streams/python_functions.h"
#include "bindings/streams/report_object.h"
#include "bindings/streams/table_page.h"
#include "client/record_cursor.h"
#include "columns/headers.h"
#include "streams/driver.h"
#include "streams/record_keys.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using streams::Driver;
using Bytes = std::optional<std::string>;
using Headers = std::vector<std::pair<std::string, Bytes>>;
// Key, value, headers, timestamp and partition.
using GivenRecord = std::tuple<Bytes, Bytes, Headers, std::int64_t, std::int32_t>;

std::string encoded_headers(const Headers& headers) {
    std::vector<columns::Header> views;
    for (const auto& [name, value] : headers)
        views.push_back({name, value ? *value : std::string_view()});
    return columns::changed_headers({}, {}, views);
}

py::list decoded_headers(const std::string& encoded) {
    py::list headers;
    if (encoded.empty()) return headers;
    const auto* begin = reinterpret_cast<const std::uint8_t*>(encoded.data());
    const std::uint8_t* end = begin + encoded.size();
    client::RecordParts parts;
    parts.headers = read_varint(begin, end, parts.header_count);
    const auto bytes = [](const std::uint8_t* data, std::int32_t size) -> py::object {
        if (size < 0) return py::none();
        return py::bytes(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size));
    };
    client::for_each_header(parts, end, [&](auto* name, auto name_size, auto* value, auto size) {
        headers.append(py::make_tuple(bytes(name, name_size), bytes(value, size)));
    });
    return headers;
}

py::object bytes_object(const Bytes& bytes) {
    return bytes ? py::object(py::bytes(*bytes)) : py::none();
}

[[noreturn]] void raise_driver_error(const char* error_class, const Error& error) {
    const py::object message = py::bytes(error.message).attr("decode")("utf-8", "replace");
    py::set_error(py::module_::import("builtins").attr(error_class), message);
    throw py::error_already_set();
}

class DriverObject {
public:
    DriverObject(std::shared_ptr<streams::Plan> plan, std::int32_t partitions,
                 std::map<std::string, std::int32_t> topic_partitions, std::int64_t now,
                 std::optional<std::uint64_t> seed, bool crashes, bool sorts_by_time) {
        auto started = Driver::start(
            std::move(plan),
            {partitions, std::move(topic_partitions), {now}, seed, crashes, sorts_by_time});
        if (!started) raise_driver_error("ValueError", started.error());
        driver_ = std::move(*started);
    }

    // Runs tasks without the interpreter lock. Raises RuntimeError if one of them has stopped.
    void run(const std::function<Status(Driver&)>& action) {
        Driver& driver = idle();
        is_running_ = true;
        const Status status = [&] {
            const Released released;
            return action(driver);
        }();
        is_running_ = false;
        raise_interruption();
        if (!status) raise_driver_error("RuntimeError", status.error());
    }

    Driver& idle() {
        if (is_running_) {
            throw std::runtime_error(
                "the test driver is in use: call it from one thread, and not from the program's "
                "functions");
        }
        return *driver_;
    }

    void append(const std::string& topic, std::vector<GivenRecord> given) {
        std::vector<Driver::StoredRecord> records;
        for (auto& [key, value, headers, timestamp, partition] : given) {
            records.push_back(
                {std::move(key), std::move(value), encoded_headers(headers), timestamp, partition});
        }
        const Status status = idle().append(topic, std::move(records));
        if (!status) raise_driver_error("ValueError", status.error());
    }

    py::list read(const std::string& topic, std::size_t start) {
        const std::vector<Driver::StoredRecord>& records = idle().read(topic);
        py::list found;
        for (std::size_t index = start; index < records.size(); ++index) {
            const Driver::StoredRecord& record = records[index];
            found.append(py::make_tuple(bytes_object(record.key), bytes_object(record.value),
                                        decoded_headers(record.headers), record.timestamp,
                                        record.partition, record.offset));
        }
        return found;
    }

    // Returns the row of `key`, or with a `limit` the rows from `key` on.
    py::tuple page(std::size_t store, std::int32_t partition, const std::string& key,
                   std::optional<std::size_t> limit) {
        const streams::Layout& layout = idle().layout();
        const streams::Plan& plan = *layout.plan;
        const std::size_t part = plan.nodes[plan.stores.at(store).step].part;
        if (!plan.stores[store].is_queryable || partition < 0 || partition >= layout.tasks[part]) {
            throw py::index_error("the plan has no such partition of a table");
        }
        streams::Task& task = driver_->task({part, partition});
        columns::Arena arena;
        return table_page(
            plan, store,
            limit ? task.scan(store, key, *limit, &arena) : task.get(store, key, &arena));
    }

    // Describes the tasks as a running instance does.
    py::dict report() {
        const streams::Layout& layout = idle().layout();
        application::Report report;
        for (std::size_t part = 0; part < layout.tasks.size(); ++part) {
            for (streams::TaskId id{part, 0}; id.partition < layout.tasks[part]; ++id.partition) {
                report.tasks.push_back({.id = id,
                                        .role = application::Role::active,
                                        .status = driver_->task(id).status()});
            }
        }
        return report_object(*layout.plan, report);
    }

private:
    std::unique_ptr<Driver> driver_;
    bool is_running_ = false;
};

py::list encoded_keys(const OwnedFrame& rows) {
    columns::Arena arena;
    const columns::Column keys = columns::encode_keys(rows.schema, rows.frame, &arena);
    py::list encoded;
    for (std::size_t row = 0; row < keys.size; ++row) {
        encoded.append(keys.is_valid(row) ? py::object(py::bytes(keys.texts[row])) : py::none());
    }
    return encoded;
}

}  // namespace

void bind_driver(py::module_& module) {
    py::class_<DriverObject>(module, "Driver", py::is_final())
        .def(py::init<std::shared_ptr<streams::Plan>, std::int32_t,
                      std::map<std::string, std::int32_t>, std::int64_t,
                      std::optional<std::uint64_t>, bool, bool>(),
             py::arg("plan").none(false), py::arg("partitions"), py::arg("topic_partitions"),
             py::arg("now"), py::arg("seed"), py::arg("crashes"), py::arg("sorts_by_time") = false)
        .def("append", &DriverObject::append)
        .def("process", [](DriverObject& self) { self.run(&Driver::process); })
        .def("settle", [](DriverObject& self) { self.run(&Driver::settle); })
        .def("finish", [](DriverObject& self) { self.run(&Driver::finish); })
        .def("crash", [](DriverObject& self) { self.idle().crash(); })
        .def("advance",
             [](DriverObject& self, std::int64_t milliseconds) {
                 self.run(
                     [&](Driver& d) { return d.advance(Duration::milliseconds(milliseconds)); });
             })
        .def(
            "replace",
            [](DriverObject& self, std::shared_ptr<streams::Plan> plan) {
                self.run([&](Driver& d) { return d.replace(plan); });
            },
            py::arg("plan").none(false))
        .def("now", [](DriverObject& self) { return self.idle().wall_time().milliseconds; })
        .def("layout", [](DriverObject& self) { return streams::Layout(self.idle().layout()); })
        .def("read", &DriverObject::read)
        .def("page", &DriverObject::page)
        .def("report", &DriverObject::report);
    module.def("encode_keys", &encoded_keys);
    module.def("has_other_spelling",
               [](const std::vector<std::string_view>& keys, std::string_view example) {
                   return streams::find_other_spelling(keys, example).has_value();
               });
    module.def("encode_headers",
               [](const Headers& headers) { return py::bytes(encoded_headers(headers)); });
}

}  // namespace pabal::bindings
