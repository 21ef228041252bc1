#include <pybind11/stl.h>

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "bindings/fork_mark.h"
#include "bindings/module.h"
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
                      const py::dict& options) {
        auto settings = application_settings(bootstrap, options);
        outages_ = settings.brokers.outages;
        auto started = [&] {
            const Released released;
            return embedded::Application::start(layout, std::move(settings));
        }();
        if (!started.ok()) raise(started.error());
        application_ = std::move(*started);
    }
    ~ApplicationObject() {
        if (fork_count_ != fork_count()) {
            static_cast<void>(application_.release());
            return;
        }
        const Released released;
        application_.reset();
    }

    const char* wait_until_ended(double timeout) {
        embedded::Application& running = usable();
        const Released released;
        return state_name(running.wait_until_ended(duration(timeout)));
    }

    // Ctrl-C ends the wait as the timeout would.
    bool stop(double timeout) {
        embedded::Application& running = usable();
        auto stopped = std::async(std::launch::async, &embedded::Application::stop, &running,
                                  duration(timeout));
        try {
            return wait_for(stopped);
        } catch (const py::error_already_set&) {
            const Released released;
            running.stop(Duration());
            stopped.wait();
            throw;
        }
    }

    void set_paused(std::size_t topic, bool is_paused) {
        if (topic >= plan().topics.size()) throw py::index_error("the plan has no such topic");
        usable().set_paused(topic, is_paused);
    }

    // Returns a page of table_page.h, or the reason why there is none.
    py::object read(std::size_t store, std::int32_t partition, std::string key,
                    std::optional<std::size_t> limit, double timeout) {
        if (!plan().stores.at(store).is_queryable) throw py::index_error("the store is no table");
        auto future = usable().ask({store, partition, std::move(key), limit});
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
    embedded::Application& usable() {
        if (fork_count_ != fork_count()) {
            raise_unusable("this instance belongs to the parent process of a fork");
        }
        return *application_;
    }
    const streams::Plan& plan() { return *usable().layout().plan; }

    const unsigned fork_count_ = fork_count();
    std::unique_ptr<embedded::Application> application_;
    std::shared_ptr<client::Outages> outages_;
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
