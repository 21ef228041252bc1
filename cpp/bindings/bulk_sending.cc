#include "bindings/bulk_sending.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/assert.h"
#include "base/plural.h"
#include "bindings/arrow_source.h"
#include "bindings/byte_argument.h"
#include "bindings/released.h"
#include "bindings/send_arguments.h"
#include "bindings/waiting.h"
#include "embedded/producer.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using embedded::BulkDelivery;
using embedded::NewRecord;
using embedded::RecordAppender;

// The number of records that are converted and then appended under one lock.
constexpr std::size_t records_per_lock = 256;

// The headers of the records of one call. Most records have the shared ones. The others come from a
// function, which is called once for each object.
class CallHeaders {
public:
    CallHeaders(py::handle shared, py::handle complete) : complete_(complete) {
        if (!shared.is_none()) shared_.headers = shared_.held.convert(shared);
    }

    std::span<const record::RecordHeader> of(py::handle other) {
        if (!other || other.is_none()) return shared_.headers;
        Converted& converted = others_[other.ptr()];
        if (!converted.given) {
            converted.given = py::reinterpret_borrow<py::object>(other);
            converted.headers = converted.held.convert(call_python(complete_, {&other.ptr(), 1}));
        }
        return converted.headers;
    }

private:
    struct Converted {
        py::object given;  // Held, so that no other object gets its address.
        HeadersArgument held;
        std::span<const record::RecordHeader> headers;
    };

    py::handle complete_;
    Converted shared_;
    std::unordered_map<PyObject*, Converted> others_;
};

// Returns the bytes of an item. Items that are not bytes are kept in `held`.
std::optional<ByteView> item_bytes(const py::list& items, std::size_t index, const char* what,
                                   std::vector<std::unique_ptr<ByteArgument>>* held) {
    PyObject* item = PyList_GET_ITEM(items.ptr(), static_cast<Py_ssize_t>(index));
    if (PyBytes_Check(item)) [[likely]] {
        return ByteView(reinterpret_cast<const std::uint8_t*>(PyBytes_AS_STRING(item)),
                        static_cast<std::size_t>(PyBytes_GET_SIZE(item)));
    }
    auto& argument = held->emplace_back(std::make_unique<ByteArgument>());
    if (!argument->take(item, what)) throw py::error_already_set();
    return argument->view();
}

std::optional<ByteView> part_bytes(const RowRecords::Part& part, const char* what,
                                   ByteArgument* held) {
    if (!part.object) return part.bytes;
    if (!held->take(part.object.ptr(), what)) throw py::error_already_set();
    return held->view();
}

py::object object_of(const std::optional<ByteView>& bytes) {
    if (!bytes) return py::none();
    return py::bytes(reinterpret_cast<const char*>(bytes->data()), bytes->size());
}

std::optional<std::int64_t> partition_argument(const py::object& partition) {
    if (partition.is_none()) return std::nullopt;
    return integer_argument(partition.ptr(), "partition");
}

// Returns the end of an error message about the record at `index`, after `sent` records.
std::string place_of_error(std::size_t index, std::size_t sent) {
    return " (at index " + std::to_string(index) + "; the records from index " +
           std::to_string(sent) + " on were not sent)";
}

[[noreturn]] void raise_at(embedded::AppendError failure, std::size_t index) {
    failure.error.message += place_of_error(index, index);
    raise(failure);
}

void append_all(RecordAppender& appender, const std::string& topic,
                std::optional<std::int64_t> partition, std::span<const NewRecord> records,
                bool wait, BulkDelivery* delivery) {
    const auto appended =
        appender.append(topic, partition, records, wait ? block_until_change : nullptr, delivery);
    if (!appended.ok()) raise_at(appended.error(), delivery->size());
}

std::size_t result(const BulkDelivery& delivery, const py::object& timeout) {
    const Instant deadline =
        timeout.is_none()
            ? Instant::never()
            : embedded::Producer::now() + duration(seconds_argument(timeout.ptr(), "timeout"));
    if (!in_time(delivery.wait(deadline, block_until_change))) {
        raise_timeout(delivery.outages(), "not all records were acknowledged in time");
    }
    const Status outcome = delivery.outcome();
    if (outcome.ok()) return delivery.size();
    for (const auto& run : delivery.runs()) run.delivery->note_raised(run.first, run.count);
    raise(outcome.error());
}

std::string bulk_delivery_repr(const BulkDelivery& delivery) {
    const char* state = !delivery.done()          ? "pending"
                        : delivery.outcome().ok() ? "delivered"
                                                  : "failed";
    return "<pabal.BulkDelivery of " + counted(delivery.size(), "record") + " " + state + ">";
}

}  // namespace

void send_lists(RecordAppender& appender, const std::string& topic, const py::list& values,
                const std::optional<py::list>& keys, const py::object& partition,
                const std::optional<py::list>& timestamps, const py::object& headers, bool wait,
                const std::optional<py::list>& other_headers, const py::object& complete,
                BulkDelivery* delivery) {
    const std::size_t count = values.size();
    ASSERT((!keys || keys->size() == count) && (!timestamps || timestamps->size() == count),
           "keys and timestamps have the length of values");
    std::vector<NewRecord> records;
    CallHeaders all_headers(headers, complete);
    // A list has a partition for each record.
    const bool has_partitions = PyList_CheckExact(partition.ptr());
    const std::size_t step = has_partitions ? 1 : records_per_lock;
    for (std::size_t begin = 0; begin < count; begin += step) {
        const std::size_t end = std::min(count, begin + step);
        const auto where =
            partition_argument(has_partitions ? py::object(py::list(partition)[begin]) : partition);
        std::vector<std::unique_ptr<ByteArgument>> held;
        const WallTime now = appender.now();
        records.resize(end - begin);
        for (std::size_t index = begin; index < end; ++index) {
            NewRecord& record = records[index - begin];
            try {
                record.value = item_bytes(values, index, "value", &held);
                if (keys) record.key = item_bytes(*keys, index, "key", &held);
                record.timestamp = now;
                record.headers =
                    all_headers.of(other_headers ? (*other_headers)[index].ptr() : nullptr);
                if (timestamps) {
                    PyObject* time =
                        PyList_GET_ITEM(timestamps->ptr(), static_cast<Py_ssize_t>(index));
                    record.timestamp = timestamp_argument(time, "a timestamp");
                }
            } catch (const py::error_already_set& error) {
                const auto text =
                    std::string(py::str(error.value())) + place_of_error(index, begin);
                if (error.matches(PyExc_TypeError)) throw py::type_error(text);
                if (error.type().ptr() == PyExc_ValueError) throw py::value_error(text);
                throw;
            }
        }
        append_all(appender, topic, where, records, wait, delivery);
    }
}

bool send_run(RecordAppender& appender, const std::string& topic, RowRecords* rows,
              const py::object& partition, const py::object& headers, const py::object& complete,
              const std::function<bool()>& may_go_on, BulkDelivery* delivery) {
    const auto given = partition_argument(partition);
    CallHeaders all_headers(headers, complete);
    while (may_go_on()) {
        const RowRecords::Encoded* const row = rows->next();
        if (row == nullptr) return true;
        ByteArgument value;
        ByteArgument key;
        const WallTime time = row->time < 0 ? appender.now() : WallTime{row->time};
        const NewRecord record{part_bytes(row->value, "value", &value),
                               part_bytes(row->key, "key", &key), time,
                               all_headers.of(rows->other_headers())};
        const auto where = row->partition < 0 ? given : std::optional<std::int64_t>(row->partition);
        const auto appended = appender.append(topic, where, record, block_until_change);
        if (!appended.ok()) raise_at(appended.error(), rows->count());
        delivery->add(appended->delivery, appended->index);
        rows->count_taken();
    }
    return false;
}

BulkDelivery send_arrow(RecordAppender& appender, const std::string& topic, const py::object& data,
                        const py::object& partition, bool wait) {
    const bool asks = PyCallable_Check(partition.ptr()) != 0;
    const std::size_t step = asks ? 1 : records_per_lock;
    auto where = asks ? std::nullopt : partition_argument(partition);
    ArrowSource source(data);
    BulkDelivery delivery;
    std::vector<NewRecord> records;
    std::vector<std::vector<record::RecordHeader>> headers(records_per_lock);
    while (source.next()) {
        const std::size_t count = source.size();
        for (std::size_t begin = 0; begin < count; begin += step) {
            const std::size_t end = std::min(count, begin + step);
            const WallTime now = appender.now();
            records.resize(end - begin);
            for (std::size_t index = begin; index < end; ++index) {
                const auto timestamp = source.timestamp(index).value_or(now.milliseconds);
                source.headers(index, &headers[index - begin]);
                records[index - begin] = {source.value(index), source.key(index),
                                          WallTime{timestamp}, headers[index - begin]};
            }
            if (asks) {
                const py::object chosen =
                    partition(object_of(records[0].key), object_of(records[0].value));
                where = partition_argument(chosen);
            }
            append_all(appender, topic, where, records, wait, &delivery);
        }
    }
    return delivery;
}

void bind_bulk_delivery(py::module_& module) {
    py::class_<BulkDelivery>(module, "BulkDelivery",
                             "The delivery of the records that were sent with one call.")
        .def("result", &result, py::arg("timeout") = py::none())
        .def("done", &BulkDelivery::done)
        .def("joined", &BulkDelivery::joined, py::arg("other"))
        .def("__reduce__",
             [](const BulkDelivery&) -> py::object {
                 throw py::type_error(
                     "a delivery cannot be pickled: it waits for a producer of this process; pass "
                     "its result()");
             })
        .def("__len__", &BulkDelivery::size)
        .def("__repr__", &bulk_delivery_repr)
        .attr("__module__") = "pabal";
    module.def("ordered_delivery", [] {
        BulkDelivery delivery;
        delivery.keep_order();
        return delivery;
    });
    module.def("unacknowledged", [](const BulkDelivery& delivery) {
        py::list found;
        for (const auto& [position, code] : delivery.unacknowledged())
            found.append(py::make_tuple(position, static_cast<int>(code)));
        return found;
    });
}

}  // namespace pabal::bindings
