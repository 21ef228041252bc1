#include <pybind11/stl.h>

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/options.h"
#include "bindings/released.h"
#include "bindings/streams/report_object.h"
#include "bindings/streams/table_page.h"
#include "bindings/waiting.h"
#include "embedded/application.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

application::Settings application_settings(const std::string& bootstrap, const py::dict& options) {
    application::Settings out;
    out.brokers = brokers_options(bootstrap, options);
    out.state_directory = option<std::string>(options, "state_dir");
    out.history = option<std::string>(options, "history");
    out.commit_log = option<std::string>(options, "commit_log");
    out.endpoint = option<std::string>(options, "url");
    out.thread_count = option<std::size_t>(options, "num_stream_threads");
    out.standby_count = option<std::size_t>(options, "num_standby_replicas");
    out.is_exactly_once = option<std::string>(options, "processing_guarantee") != "at_least_once";
    out.commit_interval = milliseconds_option(options, "commit_interval_ms");
    out.transaction_timeout = milliseconds_option(options, "transaction_timeout_ms");
    out.session_timeout = milliseconds_option(options, "session_timeout_ms");
    out.tombstone_retention = milliseconds_option(options, "delete_retention_ms");
    out.memory_bytes = option<std::size_t>(options, "memory");
    out.max_record_bytes = option<std::size_t>(options, "max_request_size");
    out.compression = *record::compression_named(option<std::string>(options, "compression_type"));
    const auto reset = option<std::string>(options, "auto_offset_reset");
    if (reset == "latest") out.reset_to = client::Assigned::log_end;
    if (reset == "none") out.reset_to = client::Assigned::no_reset;
    out.stops_at_end = option<bool>(options, "stops_at_end");
    out.closes_windows = option<bool>(options, "closes_windows");
    out.smaller_record_limits =
        option<std::map<std::size_t, std::size_t>>(options, "record_limits");
    using Retentions = std::map<std::size_t, std::int64_t>;
    for (const auto& [topic, milliseconds] : option<Retentions>(options, "tombstone_retentions"))
        out.source_tombstone_retention[topic] = Duration::milliseconds(milliseconds);
    return out;
}

// Every call that may wait for a thread of the application releases the interpreter lock, which
// those threads take for the user's functions.
class ApplicationObject {
public:
    ApplicationObject(const streams::Layout& layout, const std::string& bootstrap,
                      const py::dict& options)
        : ApplicationObject(layout, application_settings(bootstrap, options)) {}

    const char* wait_until_ended(double timeout) {
        const embedded::Application& running = usable();
        const Released released;
        return state_name(running.wait_until_ended(duration(timeout)));
    }

    bool stop(double timeout) {
        application_.check_process();
        return application_.stop(duration(timeout));
    }

    void set_paused(std::size_t topic, bool is_paused) {
        if (topic >= plan().topics.size()) throw py::index_error("the plan has no such topic");
        usable().set_paused(topic, is_paused);
    }

    // Returns a page of table_page.h, or the reason why there is none.
    py::object read(std::size_t store, std::int32_t partition, std::string key,
                    std::optional<std::size_t> limit, double timeout) {
        if (!plan().stores.at(store).is_queryable) throw py::index_error("the store is no table");
        if (application_.is_stopped()) return py::str("moving");
        auto future = application_.live().ask({store, partition, std::move(key), limit});
        if (!wait_until_ready(future, timeout)) return py::str("busy");
        const application::Answer answer = future.get();
        using Kind = application::Answer::Kind;
        if (answer.kind == Kind::rows) return table_page(plan(), store, answer.rows);
        return py::str(answer.kind == Kind::restoring ? "restoring" : "moving");
    }

    std::optional<std::string> owner_of(std::size_t part, std::int32_t partition) {
        return usable().owner_of({part, partition});
    }

    py::dict report() { return report_object(plan(), usable().report()); }
    std::shared_ptr<client::Outages> outages() const { return outages_; }

private:
    ApplicationObject(const streams::Layout& layout, application::Settings settings)
        : outages_(settings.brokers.outages), application_({"instance", Duration::seconds(5)}, [&] {
              return embedded::Application::start(layout, std::move(settings));
          }) {}

    // Reports and states can still be read after a stop.
    const embedded::Application& usable() const {
        application_.check_process();
        return *application_;
    }
    const streams::Plan& plan() { return *usable().layout().plan; }

    const std::shared_ptr<client::Outages> outages_;
    Owned<embedded::Application> application_;
};

}  // namespace

void bind_application(py::module_& module) {
    bind_table_pages(module);
    py::class_<ApplicationObject>(module, "Application")
        .def(py::init<const streams::Layout&, const std::string&, const py::dict&>(),
             py::arg("layout"), py::arg("bootstrap_servers"), py::arg("options"))
        .def("wait_until_ended", &ApplicationObject::wait_until_ended, py::arg("timeout"))
        .def("stop", &ApplicationObject::stop, py::arg("timeout"))
        .def("set_paused", &ApplicationObject::set_paused, py::arg("topic"), py::arg("is_paused"))
        .def("read", &ApplicationObject::read, py::arg("store"), py::arg("partition"),
             py::arg("key"), py::arg("limit"), py::arg("timeout"))
        .def("owner_of", &ApplicationObject::owner_of, py::arg("part"), py::arg("partition"))
        .def_property_readonly("outages", &ApplicationObject::outages)
        .def("report", &ApplicationObject::report);
}

}  // namespace pabal::bindings
