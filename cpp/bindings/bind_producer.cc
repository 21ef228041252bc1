#include <pybind11/stl.h>

#include <future>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "bindings/bind.h"
#include "bindings/bulk_sending.h"
#include "bindings/delivery_future.h"
#include "bindings/direct_calls.h"
#include "bindings/lifetime.h"
#include "bindings/options.h"
#include "bindings/released.h"
#include "bindings/send_arguments.h"
#include "bindings/sends.h"
#include "bindings/waiting.h"
#include "embedded/bulk_delivery.h"
#include "embedded/producer.h"
#include "embedded/producer_wait.h"
#include "embedded/record_appender.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using client::DeliveryLog;
using client::RecordAccumulator;
using OwnedProducer = Owned<embedded::Producer>;

// The longest wait for a connection attempt when the producer stops.
constexpr Duration stop_timeout = Duration::milliseconds(500);

RecordAccumulator::Options collecting_options(const py::dict& options) {
    RecordAccumulator::Options out;
    out.batch_size = option<std::size_t>(options, "batch_size");
    out.linger = milliseconds_option(options, "linger_ms");
    out.buffer_memory = option<std::size_t>(options, "buffer_memory");
    out.partitioning = option<bool>(options, "round_robin") ? client::Partitioning::round_robin
                                                            : client::Partitioning::sticky;
    if (options.contains("key_partitioner")) {
        out.key_partitioner = option<record::KeyPartitioner>(options, "key_partitioner");
    }
    out.ignore_keys = option<bool>(options, "partitioner_ignore_keys");
    return out;
}

client::Producer::Options sending_options(const std::string& bootstrap, const py::dict& options) {
    client::Producer::Options out;
    out.brokers = brokers_options(bootstrap, options);
    out.acks = option<std::int16_t>(options, "acks");
    out.idempotent = option<bool>(options, "enable_idempotence");
    out.compression = *record::compression_named(option<std::string>(options, "compression_type"));
    if (!options["compression_level"].is_none()) {
        out.compression_level = option<int>(options, "compression_level");
    }
    out.max_in_flight = option<int>(options, "max_in_flight_requests_per_connection");
    out.retries = option<int>(options, "retries");
    out.max_request_size = option<std::size_t>(options, "max_request_size");
    out.delivery_timeout = milliseconds_option(options, "delivery_timeout_ms");
    if (!options["transactional_id"].is_none()) {
        out.transactional_id = option<std::string>(options, "transactional_id");
        out.transaction_timeout = milliseconds_option(options, "transaction_timeout_ms");
    }
    return out;
}

// Topic, partition, number of records, start and end in terms of Python's time.monotonic(), and
// whether it failed.
using DeliveryEntry = std::tuple<std::string, int, int, double, double, bool>;

std::vector<DeliveryEntry> take_entries(DeliveryLog& log) {
    const auto seconds = [](Instant instant) {
        return static_cast<double>(instant.to_nanoseconds()) / 1e9;
    };
    std::vector<DeliveryEntry> entries;
    for (const DeliveryLog::Entry& entry : log.take()) {
        entries.emplace_back(*entry.topic, entry.partition.value(), entry.record_count,
                             seconds(entry.began), seconds(entry.ended), entry.failed);
    }
    return entries;
}

class Producer {
public:
    Producer(const std::string& bootstrap, const py::dict& options)
        : transactional_(!options["transactional_id"].is_none()),
          producer_(start(sending_options(bootstrap, options), collecting_options(options))),
          records_(producer_->live().records()),
          appender_(records_, {milliseconds_option(options, "max_block_ms"),
                               option<std::size_t>(options, "max_request_size")}) {}
    ~Producer() {
        if (producer_->is_inherited()) return;
        producer_.reset();
        end_callbacks();
    }

    PyObject* send(SendArguments* arguments, bool wait) {
        prepare_send();
        arguments->convert(appender_);
        const embedded::NewRecord& record = arguments->record();
        auto appended = appender_.append(arguments->topic(), arguments->partition(), record,
                                         wait ? block_until_change : nullptr);
        if (!appended.ok()) raise(appended.error());
        note_sent(appended->delivery, appended->index, 1, wait);
        return make_future(std::move(appended->delivery), appended->index,
                           record.timestamp.milliseconds);
    }
    embedded::BulkDelivery send_many(const std::string& topic, const py::list& values,
                                     const std::optional<py::list>& keys,
                                     const py::object& partition,
                                     const std::optional<py::list>& timestamps, bool wait,
                                     const py::object& headers) {
        prepare_send();
        embedded::BulkDelivery delivery;
        send_lists(appender_, topic, values, keys, partition, timestamps, headers, wait, {},
                   py::none(), &delivery);
        return noted(std::move(delivery), wait);
    }
    // These two are for `Topic.write`, which has a producer of its own and checks the delivery.
    void send_chunk(const std::string& topic, const py::list& values,
                    const std::optional<py::list>& keys, const py::object& partition,
                    const std::optional<py::list>& timestamps, const py::object& headers,
                    const std::optional<py::list>& other_headers, const py::object& complete,
                    embedded::BulkDelivery* delivery) {
        prepare_send();
        send_lists(appender_, topic, values, keys, partition, timestamps, headers, true,
                   other_headers, complete, delivery);
    }
    // Stops, and returns false, once a record of this producer has failed. A flush reports it.
    bool send_run(const std::string& topic, RowRecords* rows, const py::object& partition,
                  const py::object& headers, const py::object& complete,
                  embedded::BulkDelivery* delivery) {
        const auto may_go_on = [this] {
            prepare_send();
            return records_->totals(records_->lock()).failed_count == 0;
        };
        return bindings::send_run(appender_, topic, rows, partition, headers, complete, may_go_on,
                                  delivery);
    }
    // Returns the timestamp of a record without one, which follows the clock of a local cluster.
    std::int64_t now() const { return appender_.now().milliseconds; }
    embedded::BulkDelivery send_arrow(const std::string& topic, const py::object& data,
                                      const py::object& partition, bool wait) {
        prepare_send();
        return noted(bindings::send_arrow(appender_, topic, data, partition, wait), wait);
    }
    // Returns the `Sends` of the calling thread with this producer. They end with the thread.
    py::object thread_sends() {
        if (!py::hasattr(threads_, "sends")) threads_.attr("sends") = Sends();
        return threads_.attr("sends");
    }

    // Returns the `Sends` of all threads and tasks, without the failures that a flush has taken
    // while `is_attended` was true.
    py::object all_sends() const { return all_sends_object_; }
    // Whether the program gets the error of a flush.
    bool is_attended = true;

    // Notes that the failures so far are being raised to the work that is running.
    void excuse_failures() {
        thread_sends().cast<Sends*>()->excuse(records_.get());
        if (transactional_) return;
        if (Sends* sends = current_sends()) sends->excuse(records_.get());
    }

    // Lets the native `send` stand in for the method of `owner`, until its class gets another one.
    void stand_in_for(const py::object& owner) {
        owner_ = py::weakref(py::handle(owner));
        owner_class_ = py::type::of(owner);
        method_ = owner_class_.attr(method_name_);
    }
    // Returns that other method, such as a mock, bound to the owner; null if there is none.
    py::object replacement() const {
        auto* type = reinterpret_cast<PyTypeObject*>(owner_class_.ptr());
        PyObject* found = _PyType_Lookup(type, method_name_.ptr());
        if (found == method_.ptr() || found == nullptr) [[likely]] {
            return {};
        }
        auto method = py::reinterpret_borrow<py::object>(found);
        const py::object owner = owner_();
        if (owner.is_none()) return {};
        if (Py_TYPE(found)->tp_descr_get == nullptr) return method;
        return method.attr("__get__")(owner, owner_class_);
    }

    void follow(std::shared_ptr<os::PolicyTime> time) { appender_.follow(std::move(time)); }

    std::size_t partitions(const std::string& topic, bool wait) {
        producer_->check();
        const auto count = appender_.partition_count(topic, wait ? block_until_change : nullptr);
        if (!count.ok()) raise(count.error());
        return *count;
    }

    // Makes the partitioner wait for new metadata before it chooses in this topic again.
    void forget_partitions(const std::string& name) {
        const auto lock = records_->lock();
        const auto topic = records_->topic(lock, name);
        if (topic.ok()) topic.value()->available.clear();
    }

    // Failures since the last call: topic, partition, error code, message, number of records.
    using Failures = std::vector<std::tuple<std::string, int, int, std::string, std::size_t>>;
    // Returns nothing if the timeout passed first.
    std::optional<Failures> flush(std::optional<double> timeout) {
        producer_->check();
        const Instant deadline =
            timeout ? embedded::Producer::now() + duration(*timeout) : Instant::never();
        if (!in_time(embedded::flush(*records_, deadline, block_until_change))) return std::nullopt;
        return take_failures();
    }
    // The same for an event loop, which asks `has_flushed` about the returned mark.
    std::uint64_t begin_flush() {
        producer_->check();
        return records_->flush(records_->lock());
    }
    bool has_flushed(std::uint64_t mark) { return records_->ended_before(records_->lock(), mark); }
    Failures take_failures() {
        const auto lock = records_->lock();
        Failures out;
        for (auto& failure : records_->take_failures(lock)) {
            out.emplace_back(*failure.topic, failure.partition.value(),
                             static_cast<int>(failure.error.code), failure.error.message,
                             failure.record_count);
        }
        // No further record can fail under the lock.
        if (is_attended && !out.empty()) all_sends_->excuse(records_.get());
        return out;
    }
    void report_to(const std::shared_ptr<DeliveryLog>& log) {
        const auto lock = records_->lock();
        records_->report_to(lock, log);
    }
    std::size_t outstanding() {
        auto lock = records_->lock();
        return records_->outstanding_records(lock);
    }
    py::dict counts() {
        auto lock = records_->lock();
        const RecordAccumulator::Totals totals = records_->totals(lock);
        const std::size_t record_count = records_->outstanding_records(lock);
        const std::size_t used_bytes = records_->used_bytes(lock);
        lock.unlock();
        py::dict out;
        out["records"] = totals.record_count;
        out["bytes"] = totals.size_bytes;
        out["batches"] = totals.batch_count;
        out["retries"] = totals.retry_count;
        out["failed_records"] = totals.failed_count;
        out["buffered_records"] = record_count;
        out["buffered_bytes"] = used_bytes;
        return out;
    }
    std::vector<std::string> topics() {
        const auto lock = records_->lock();
        return records_->topic_names(lock);
    }

    // For producers with a transactional id.
    void init_transactions(double timeout) {
        ended(producer_->live().init_transactions(duration(timeout)));
    }
    // Topic, partition, offset, leader epoch, metadata.
    using Positions = std::vector<std::tuple<std::string, int, std::int64_t, int, std::string>>;
    void send_positions(const std::string& group, const std::string& member, int generation,
                        const Positions& positions, double timeout) {
        client::GroupPositions out;
        out.group = group;
        out.member_id = member;
        out.generation = generation;
        for (const auto& [topic, partition, offset, epoch, metadata] : positions) {
            out.positions.push_back(
                {topic, PartitionIndex(partition), Offset(offset), LeaderEpoch(epoch), metadata});
        }
        ended(producer_->live().send_positions(std::move(out), duration(timeout)));
    }
    void give_transaction_up() { producer_->live().give_transaction_up(); }
    void end_transaction(bool commit, double timeout, bool is_repeated) {
        ended(producer_->live().end_transaction(commit, duration(timeout), is_repeated));
    }

    int descriptor() const { return producer_->live().notice().descriptor(); }
    bool stopped() const { return producer_->is_stopped(); }
    std::shared_ptr<client::Outages> outages() const { return records_->options().outages; }
    // Calls the callbacks of deliveries that have ended.
    void drain() {
        if (producer_->is_inherited()) return;
        if (!stopped()) producer_->live().notice().clear();
        run_callbacks(*records_);
    }
    void set_hook(py::object hook) { set_callback_hook(records_.get(), std::move(hook)); }

    void stop() {
        if (producer_->is_inherited()) return;
        try {
            producer_->stop(stop_timeout);
        } catch (const py::error_already_set&) {
            end_callbacks();
            throw;
        }
        end_callbacks();
    }

private:
    static std::unique_ptr<OwnedProducer> start(client::Producer::Options sending,
                                                RecordAccumulator::Options collecting) {
        return std::make_unique<OwnedProducer>(Lifetime::Kind{"producer", stop_timeout}, [&] {
            return std::make_unique<embedded::Producer>(std::move(sending), collecting);
        });
    }
    void end_callbacks() {
        run_callbacks(*records_);
        forget_callback_hook(records_.get());
    }

    // A program that only sends never waits, so its failures are logged here.
    void prepare_send() const {
        producer_->check();
        client::Outages* outages = records_->options().outages.get();
        if (outages->events().has_pending()) [[unlikely]] {
            warn_of(outages);
        }
    }
    // The commit of a transaction answers for its records. A caller that cannot wait is an event
    // loop, whose thread does not tell its tasks apart.
    void note_sent(const std::shared_ptr<client::Delivery>& delivery, std::uint32_t first,
                   std::uint32_t count, bool can_wait) {
        if (transactional_) return;
        all_sends_->add(delivery, first, count);
        if (Sends* sends = current_sends()) sends->add(delivery, first, count);
        if (!can_wait) return;
        const std::uint64_t thread = PyThreadState_Get()->id;
        if (thread != last_thread_) [[unlikely]] {
            last_thread_object_ = thread_sends();
            last_thread_sends_ = last_thread_object_.cast<Sends*>();
            last_thread_ = thread;
        }
        last_thread_sends_->add(delivery, first, count);
    }
    embedded::BulkDelivery noted(embedded::BulkDelivery sent, bool can_wait) {
        for (const auto& run : sent.runs()) note_sent(run.delivery, run.first, run.count, can_wait);
        return sent;
    }

    void ended(std::future<Status> call) const {
        const Status status = wait_for(call, outages().get());
        if (!status.ok()) raise(status.error());
    }

    const bool transactional_;
    std::unique_ptr<OwnedProducer> producer_;
    std::shared_ptr<RecordAccumulator> records_;
    embedded::RecordAppender appender_;

    py::object all_sends_object_ = py::cast(Sends());
    Sends* all_sends_ = all_sends_object_.cast<Sends*>();
    py::object threads_ = py::module_::import("_thread").attr("_local")();
    // The thread that sent last, and its `thread_sends`. Python never reuses these ids.
    std::uint64_t last_thread_ = UINT64_MAX;
    py::object last_thread_object_;
    Sends* last_thread_sends_ = nullptr;

    py::object method_name_ = py::reinterpret_steal<py::object>(PyUnicode_InternFromString("send"));
    py::object owner_;  // A weak reference.
    py::object owner_class_;
    py::object method_;
};

// An object that lives while the program can send with a producer. The garbage collector does not
// track it, so it outlives the finalizers of a cycle, which may still send.
struct Lease {};

// What a native `send` keeps alive.
struct Held {
    std::shared_ptr<Producer> producer;
    py::object lease;
};

constexpr const char* capsule_name = "pabal.producer";

PyObject* send_with(PyObject* capsule, PyObject* const* args, Py_ssize_t count, PyObject* names,
                    bool wait, bool stands_in = false) {
    return guarded([&]() -> PyObject* {
        const auto* held = static_cast<Held*>(PyCapsule_GetPointer(capsule, capsule_name));
        if (held == nullptr) return nullptr;
        if (const py::object other = stands_in ? held->producer->replacement() : py::object()) {
            return PyObject_Vectorcall(other.ptr(), args, static_cast<std::size_t>(count), names);
        }
        SendArguments arguments(args, count, names);
        return held->producer->send(&arguments, wait);
    });
}

PyObject* send_waiting(PyObject* self, PyObject* const* args, Py_ssize_t count, PyObject* names) {
    return send_with(self, args, count, names, true);
}
PyObject* send_for_owner(PyObject* self, PyObject* const* args, Py_ssize_t count, PyObject* names) {
    return send_with(self, args, count, names, true, true);
}
PyObject* send_at_once(PyObject* self, PyObject* const* args, Py_ssize_t count, PyObject* names) {
    return send_with(self, args, count, names, false);
}

PyMethodDef send_definition = {
    "send", erased(send_waiting), METH_FASTCALL | METH_KEYWORDS,
    "send(topic, value=None, *, key=None, partition=None, timestamp=None, headers=None)\n--\n\n"
    "Send one record; returns its DeliveryFuture."};
PyMethodDef stand_in_definition = {"send", erased(send_for_owner), METH_FASTCALL | METH_KEYWORDS,
                                   send_definition.ml_doc};
PyMethodDef send_at_once_definition = {
    "send_at_once", erased(send_at_once), METH_FASTCALL | METH_KEYWORDS,
    "send_at_once(topic, value=None, *, key=None, partition=None, timestamp=None, headers=None)\n"
    "--\n\nLike send(), but raises BlockingIOError instead of waiting."};

// Returns a function that is bound to the producer only, which makes calls as cheap as possible.
py::object bound(const std::shared_ptr<Producer>& producer, PyMethodDef* definition,
                 py::object lease = {}) {
    auto* held = new Held{.producer = producer, .lease = std::move(lease)};
    auto capsule =
        py::reinterpret_steal<py::object>(PyCapsule_New(held, capsule_name, [](PyObject* dying) {
            delete static_cast<Held*>(PyCapsule_GetPointer(dying, capsule_name));
        }));
    if (!capsule) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(PyCFunction_NewEx(definition, capsule.ptr(), nullptr));
}

}  // namespace

void bind_producer(py::module_& module) {
    SendArguments::intern_names();
    bind_delivery_future(module);
    bind_bulk_delivery(module);
    bind_sends(module);
    py::class_<DeliveryLog, std::shared_ptr<DeliveryLog>>(module, "DeliveryLog")
        .def(py::init<>())
        .def("take", &take_entries);
    py::class_<Lease>(module, "Lease").def(py::init<>());
    py::class_<Producer, std::shared_ptr<Producer>>(module, "Producer")
        .def(py::init<const std::string&, const py::dict&>(), py::arg("bootstrap_servers"),
             py::arg("options"))
        .def_property_readonly(
            "send",
            [](const std::shared_ptr<Producer>& self) { return bound(self, &send_definition); })
        .def_property_readonly("send_at_once",
                               [](const std::shared_ptr<Producer>& self) {
                                   return bound(self, &send_at_once_definition);
                               })
        .def("stand_in_for_send",
             [](const std::shared_ptr<Producer>& self, const py::object& owner, py::object lease) {
                 self->stand_in_for(owner);
                 return bound(self, &stand_in_definition, std::move(lease));
             })
        .def("thread_sends", &Producer::thread_sends)
        .def("all_sends", &Producer::all_sends)
        .def_readwrite("is_attended", &Producer::is_attended)
        .def("excuse_failures", &Producer::excuse_failures)
        .def("counts", &Producer::counts)
        .def("send_many", &Producer::send_many, py::arg("topic"), py::arg("values"),
             py::arg("keys"), py::arg("partition"), py::arg("timestamps"), py::arg("wait") = true,
             py::arg("headers") = py::none())
        .def("send_chunk", &Producer::send_chunk)
        .def("now", &Producer::now)
        .def("send_run", &Producer::send_run)
        .def("send_arrow", &Producer::send_arrow, py::arg("topic"), py::arg("data"),
             py::arg("partition"), py::arg("wait") = true)
        .def("follow", &Producer::follow, py::arg("time"))
        .def("partitions", &Producer::partitions, py::arg("topic"), py::arg("wait") = true)
        .def("forget_partitions", &Producer::forget_partitions, py::arg("topic"))
        .def("flush", &Producer::flush, py::arg("timeout"))
        .def("begin_flush", &Producer::begin_flush)
        .def("has_flushed", &Producer::has_flushed)
        .def("take_failures", &Producer::take_failures)
        .def("report_to", &Producer::report_to, py::arg("log"))
        .def("init_transactions", &Producer::init_transactions, py::arg("timeout"))
        .def("send_positions", &Producer::send_positions, py::arg("group"), py::arg("member"),
             py::arg("generation"), py::arg("positions"), py::arg("timeout"))
        .def("give_transaction_up", &Producer::give_transaction_up)
        .def("end_transaction", &Producer::end_transaction, py::arg("commit"), py::arg("timeout"),
             py::arg("is_repeated") = false)
        .def_property_readonly("outstanding", &Producer::outstanding)
        .def_property_readonly("topics", &Producer::topics)
        .def_property_readonly("descriptor", &Producer::descriptor)
        .def_property_readonly("stopped", &Producer::stopped)
        .def_property_readonly("outages", &Producer::outages)
        .def("drain", &Producer::drain)
        .def("set_hook", &Producer::set_hook, py::arg("hook"))
        .def("stop", &Producer::stop);
}

}  // namespace pabal::bindings
