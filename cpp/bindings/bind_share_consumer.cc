#include <pybind11/stl.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/options.h"
#include "bindings/record_object.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/producer.h"
#include "embedded/share_consumer.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

client::ShareConsumer::Options share_options(const std::string& bootstrap,
                                             const py::dict& options) {
    client::ShareConsumer::Options out;
    out.brokers = brokers_options(bootstrap, options);
    out.brokers.create_topics = option<bool>(options, "allow_auto_create_topics");
    out.group_id = option<std::string>(options, "group_id");
    out.topics = option<std::vector<std::string>>(options, "topics");
    out.rack = option<std::string>(options, "client_rack");
    out.max_bytes = option<std::int32_t>(options, "fetch_max_bytes");
    out.max_wait = milliseconds_option(options, "fetch_max_wait_ms");
    out.check_crcs = option<bool>(options, "check_crcs");
    out.longest_hold = milliseconds_option(options, "longest_hold_ms");
    out.max_poll_interval = milliseconds_option(options, "max_poll_interval_ms");
    return out;
}

// Returns a record's place, and what tells it from one that has replaced it there. They are bytes,
// because Python remembers their hash.
py::bytes identity_of(const client::AcquiredRecord& one, std::int64_t timestamp) {
    const client::Receipt& receipt = one.receipt;
    const std::array<std::int64_t, 5> parts{
        static_cast<std::int64_t>(std::hash<TopicId>{}(receipt.partition.topic)),
        receipt.partition.partition.value(), receipt.offset.value(), one.record.batch->leader_epoch,
        timestamp};
    return {reinterpret_cast<const char*>(parts.data()), sizeof parts};
}

// Returns the `_Delivery` of _core.pyi for each record. It has copies, because a record keeps its
// whole batch in memory.
py::list deliveries(const std::vector<client::AcquiredRecord>& taken) {
    const py::str topic("topic"), timestamp_type("timestamp_type"), headers("headers");
    const auto bytes = [](const std::uint8_t* data, std::int32_t size) -> py::object {
        if (size < 0) return py::none();
        return py::bytes(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size));
    };
    py::list all;
    const client::FetchedBatch* batch = nullptr;
    py::object batch_topic, batch_timestamp_type;
    for (const client::AcquiredRecord& one : taken) {
        const py::object record = first_record(one.record, {});
        const auto [own_batch, parts] = record_parts(record);
        if (std::exchange(batch, own_batch) != own_batch) {
            batch_topic = record.attr(topic);
            batch_timestamp_type = record.attr(timestamp_type);
        }
        const py::capsule receipt(new client::Receipt(one.receipt), nullptr, [](PyObject* ended) {
            delete static_cast<client::Receipt*>(PyCapsule_GetPointer(ended, nullptr));
        });
        all.append(
            py::make_tuple(batch_topic, batch->partition.value(), parts.offset, parts.timestamp,
                           batch_timestamp_type, batch->leader_epoch,
                           bytes(parts.key, parts.key_size), bytes(parts.value, parts.value_size),
                           parts.header_count == 0 ? py::tuple() : py::tuple(record.attr(headers)),
                           one.delivery_count, one.receipt.was_abandoned,
                           identity_of(one, parts.timestamp), receipt));
    }
    return all;
}

// Any number of threads may use it at once.
class ShareConsumer {
public:
    ShareConsumer(const std::string& bootstrap, const py::dict& options)
        : ShareConsumer(share_options(bootstrap, options)) {}

    // While it waits, it calls `goes_on` at short intervals, and returns an empty list once that
    // returns false.
    py::list poll(double timeout, std::size_t most, const py::function& goes_on) {
        const Instant deadline = embedded::Producer::now() + duration(timeout);
        client::AcquiredRecords::Poll poll(&own_records(), most, deadline);
        for (;;) {
            const Duration left = deadline - embedded::Producer::now();
            const auto taken = [&] {
                const Released released;
                return poll.take(std::min(between_signals, left));
            }();
            if (!taken.ok()) raise(taken.error());
            if (!taken->empty()) return deliveries(*taken);
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
            warn_of(outages_.get());
            if (left <= between_signals || !call_with(goes_on).cast<bool>()) return py::list();
        }
    }
    void decide(const py::capsule& receipt, std::int8_t type, std::int32_t delay_ms) {
        own_records().decide({*receipt.get_pointer<client::Receipt>(),
                              static_cast<client::Acknowledgement>(type),
                              {.delay_ms = delay_ms}});
    }
    void give_back(const py::capsule& receipt) {
        own_records().decide({*receipt.get_pointer<client::Receipt>(),
                              client::Acknowledgement::release,
                              {.is_unstarted = true}});
    }
    void renew() { own_records().request_renewal(); }
    std::uint64_t last_wish() { return own_records().last_wish(); }
    std::uint64_t last_settled() { return own_records().last_settled(); }
    bool await_settled(std::uint64_t wish, double timeout) {
        client::AcquiredRecords& records = own_records();
        const Released released;
        return records.await_settled(wish, duration(timeout));
    }
    std::uint64_t refused_count() { return own_records().refused_count(); }
    std::vector<std::string> take_warnings() { return own_records().take_warnings(); }
    std::shared_ptr<client::Outages> outages() const { return outages_; }

    // `patience` is the longest wait for brokers, in seconds.
    void stop(double patience) { consumer_.stop(duration(patience)); }

private:
    explicit ShareConsumer(client::ShareConsumer::Options options)
        : outages_(options.brokers.outages), consumer_({"queue", Duration::seconds(5)}, [&] {
              return std::make_unique<embedded::ShareConsumer>(std::move(options));
          }) {}

    // Returns the acquired records. They do not depend on the consumer's thread, so a poll or a job
    // can still finish after another thread has called `stop`.
    client::AcquiredRecords& own_records() const {
        consumer_.check_process();
        return *consumer_->records();
    }

    const std::shared_ptr<client::Outages> outages_;
    Owned<embedded::ShareConsumer> consumer_;
};

}  // namespace

void bind_share_consumer(py::module_& module) {
    py::class_<ShareConsumer>(module, "ShareConsumer")
        .def(py::init<const std::string&, const py::dict&>(), py::arg("bootstrap_servers"),
             py::arg("options"))
        .def("poll", &ShareConsumer::poll, py::arg("timeout"), py::arg("most"), py::arg("goes_on"))
        .def("decide", &ShareConsumer::decide)
        .def("give_back", &ShareConsumer::give_back)
        .def("renew", &ShareConsumer::renew)
        .def("last_wish", &ShareConsumer::last_wish)
        .def("last_settled", &ShareConsumer::last_settled)
        .def("await_settled", &ShareConsumer::await_settled, py::arg("wish"), py::arg("timeout"))
        .def("refused_count", &ShareConsumer::refused_count)
        .def("take_warnings", &ShareConsumer::take_warnings)
        .def_property_readonly("outages", &ShareConsumer::outages)
        .def("stop", &ShareConsumer::stop, py::arg("patience"));
}

}  // namespace pabal::bindings
