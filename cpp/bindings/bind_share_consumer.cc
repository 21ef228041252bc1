#include <pybind11/stl.h>
#include <structmember.h>

#include <algorithm>
#include <array>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bindings/bind.h"
#include "bindings/direct_calls.h"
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

// Any number of threads may use it at once.
class ShareConsumer {
public:
    ShareConsumer(const std::string& bootstrap, const py::dict& options)
        : ShareConsumer(share_options(bootstrap, options)) {}

    // Returns objects of `kind`, a subclass of AcquiredJob, by their identities. While it waits, it
    // calls `goes_on` at short intervals, and returns none once that returns false.
    py::dict poll(const py::type& kind, double timeout, std::size_t most,
                  const py::function& goes_on) {
        const Instant deadline = embedded::Producer::now() + duration(timeout);
        client::AcquiredRecords::Poll poll(&own_records(), most, deadline);
        for (;;) {
            const Duration left = deadline - embedded::Producer::now();
            const auto taken = [&] {
                const Released released;
                return poll.take(std::min(between_signals, left));
            }();
            if (!taken.ok()) raise(taken.error());
            if (!taken->empty()) return jobs_of(kind, *taken);
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
            warn_of(outages_.get());
            if (left <= between_signals || !goes_on().cast<bool>()) return py::dict();
        }
    }
    void decide(client::Decision decision) { own_records().decide(std::move(decision)); }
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

    py::dict jobs_of(const py::type& kind, const std::vector<client::AcquiredRecord>& taken);

    // Returns the acquired records. They do not depend on the consumer's thread, so a poll or a job
    // can still finish after another thread has called `stop`.
    client::AcquiredRecords& own_records() const {
        consumer_.check_process();
        return *consumer_->records();
    }

    const std::shared_ptr<client::Outages> outages_;
    Owned<embedded::ShareConsumer> consumer_;
};

// The base of pabal.Job. It has copies, because a record keeps its whole batch in memory. None of
// its objects can refer back to it.
struct AcquiredJob {
    PyObject_HEAD client::Receipt receipt;
    ShareConsumer* consumer;
    PyObject* owner;  // Keeps `consumer` alive.
    PyObject* topic;
    PyObject* timestamp_type;
    PyObject* key;
    PyObject* value;
    PyObject* headers;
    PyObject* was_abandoned;
    PyObject* identity;
    long long offset;
    long long timestamp;
    int partition;
    int leader_epoch;
    int delivery_count;
};

PyTypeObject* job_type = nullptr;

AcquiredJob* as_job(PyObject* object) {
    return reinterpret_cast<AcquiredJob*>(object);
}

py::dict ShareConsumer::jobs_of(const py::type& kind,
                                const std::vector<client::AcquiredRecord>& taken) {
    auto* const type = reinterpret_cast<PyTypeObject*>(kind.ptr());
    if (!PyType_IsSubtype(type, job_type)) throw py::type_error("expected a kind of AcquiredJob");
    const auto bytes = [](const std::uint8_t* data, std::int32_t size) -> py::object {
        if (size < 0) return py::none();
        return py::bytes(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size));
    };
    const py::object owner = py::cast(this, py::return_value_policy::reference);
    py::dict all;
    const client::FetchedBatch* batch = nullptr;
    py::object topic, timestamp_type;
    // Consecutive jobs often have the same headers, and then share the tuple.
    std::string_view header_bytes;
    py::tuple headers;
    for (const client::AcquiredRecord& one : taken) {
        const auto attribute = [&](const char* name) -> py::object {
            return first_record(one.record, {}).attr(name);
        };
        if (batch != one.record.batch.get()) {
            batch = one.record.batch.get();
            topic = attribute("topic");
            timestamp_type = attribute("timestamp_type");
        }
        client::RecordCursor cursor(one.record);
        const client::RecordParts parts = cursor.next();
        const std::string_view own_header_bytes(reinterpret_cast<const char*>(parts.headers),
                                                reinterpret_cast<const char*>(cursor.at()));
        if (own_header_bytes != header_bytes) headers = py::tuple(attribute("headers"));
        header_bytes = own_header_bytes;
        const py::object made = owned(type->tp_alloc(type, 0));
        AcquiredJob& job = *as_job(made.ptr());
        new (&job.receipt) client::Receipt(one.receipt);
        job.consumer = this;
        job.owner = Py_NewRef(owner.ptr());
        job.topic = Py_NewRef(topic.ptr());
        job.timestamp_type = Py_NewRef(timestamp_type.ptr());
        job.key = bytes(parts.key, parts.key_size).release().ptr();
        job.value = bytes(parts.value, parts.value_size).release().ptr();
        job.headers = Py_NewRef(headers.ptr());
        job.was_abandoned = py::cast(one.receipt.was_abandoned).release().ptr();
        job.identity = identity_of(one, parts.timestamp).release().ptr();
        job.offset = parts.offset;
        job.timestamp = parts.timestamp;
        job.partition = batch->partition.value();
        job.leader_epoch = batch->leader_epoch;
        job.delivery_count = one.delivery_count;
        all[job.identity] = made;
    }
    return all;
}

PyObject* send_decision(PyObject* self, client::Acknowledgement type, client::ReleaseTerms terms) {
    return guarded([&] {
        as_job(self)->consumer->decide({as_job(self)->receipt, type, terms});
        Py_RETURN_NONE;
    });
}

PyObject* job_decide(PyObject* self, PyObject* const* arguments, Py_ssize_t count) {
    if (count != 2) return PyErr_Format(PyExc_TypeError, "expected a type and a delay");
    const auto type = static_cast<client::Acknowledgement>(PyLong_AsLong(arguments[0]));
    const auto delay_ms = static_cast<std::int32_t>(PyLong_AsLong(arguments[1]));
    return PyErr_Occurred() ? nullptr : send_decision(self, type, {.delay_ms = delay_ms});
}

PyObject* job_give_back(PyObject* self, PyObject*) {
    return send_decision(self, client::Acknowledgement::release, {.is_unstarted = true});
}

PyObject* job_take_lock_of(PyObject* self, PyObject* later) {
    if (!PyObject_TypeCheck(later, job_type)) {
        return PyErr_Format(PyExc_TypeError, "expected an AcquiredJob");
    }
    as_job(self)->receipt = as_job(later)->receipt;
    as_job(self)->delivery_count = as_job(later)->delivery_count;
    Py_RETURN_NONE;
}

void job_free(PyObject* self) {
    PyTypeObject* type = Py_TYPE(self);
    AcquiredJob& ended = *as_job(self);
    ended.receipt.~Receipt();
    for (PyObject* part : {ended.topic, ended.timestamp_type, ended.key, ended.value, ended.headers,
                           ended.was_abandoned, ended.identity, ended.owner}) {
        Py_XDECREF(part);
    }
    type->tp_free(self);
    Py_DECREF(type);
}

void bind_acquired_job(py::module_& module) {
    static PyMemberDef members[] = {
        {"topic", T_OBJECT_EX, offsetof(AcquiredJob, topic), READONLY, nullptr},
        {"partition", T_INT, offsetof(AcquiredJob, partition), READONLY, nullptr},
        {"offset", T_LONGLONG, offsetof(AcquiredJob, offset), READONLY, nullptr},
        {"timestamp", T_LONGLONG, offsetof(AcquiredJob, timestamp), READONLY, nullptr},
        {"timestamp_type", T_OBJECT_EX, offsetof(AcquiredJob, timestamp_type), READONLY, nullptr},
        {"leader_epoch", T_INT, offsetof(AcquiredJob, leader_epoch), READONLY, nullptr},
        {"delivery_count", T_INT, offsetof(AcquiredJob, delivery_count), READONLY, nullptr},
        {"_sent_key", T_OBJECT_EX, offsetof(AcquiredJob, key), READONLY, nullptr},
        {"_sent_value", T_OBJECT_EX, offsetof(AcquiredJob, value), READONLY, nullptr},
        {"_sent_headers", T_OBJECT_EX, offsetof(AcquiredJob, headers), READONLY, nullptr},
        {"_was_abandoned", T_OBJECT_EX, offsetof(AcquiredJob, was_abandoned), READONLY, nullptr},
        {"_identity", T_OBJECT_EX, offsetof(AcquiredJob, identity), READONLY, nullptr},
        {}};
    static PyMethodDef methods[] = {{"_decide", erased(job_decide), METH_FASTCALL, nullptr},
                                    {"_give_back", job_give_back, METH_NOARGS, nullptr},
                                    {"_take_lock_of", job_take_lock_of, METH_O, nullptr},
                                    {}};
    static PyType_Slot slots[] = {{Py_tp_members, members},
                                  {Py_tp_methods, methods},
                                  {Py_tp_dealloc, reinterpret_cast<void*>(job_free)},
                                  {}};
    static PyType_Spec spec = {
        "pabal._core.AcquiredJob", sizeof(AcquiredJob), 0,
        Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE | Py_TPFLAGS_DISALLOW_INSTANTIATION, slots};
    PyObject* const type = owned(PyType_FromSpec(&spec)).release().ptr();  // Never freed.
    job_type = reinterpret_cast<PyTypeObject*>(type);
    module.attr("AcquiredJob") = py::handle(type);
}

}  // namespace

void bind_share_consumer(py::module_& module) {
    bind_acquired_job(module);
    py::class_<ShareConsumer>(module, "ShareConsumer")
        .def(py::init<const std::string&, const py::dict&>(), py::arg("bootstrap_servers"),
             py::arg("options"))
        .def("poll", &ShareConsumer::poll)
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
