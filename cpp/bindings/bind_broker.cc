#include <pybind11/stl.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <mutex>

#include "bindings/module.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/broker.h"
#include "embedded/fault_file.h"
#include "embedded/producer.h"
#include "os/crash_report.h"
#include "os/policy_time.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// The last log lines of a broker, for error messages and bug reports. Never calls into Python.
class LogTail final : public LogSink {
public:
    LogTail() : LogSink(LogLevel::info) {}

    void write(LogLevel, std::string_view line) override {
        std::lock_guard lock(mutex_);
        if (lines_.size() == capacity) lines_.pop_front();
        lines_.emplace_back(line);
    }
    std::vector<std::string> lines() const {
        std::lock_guard lock(mutex_);
        return {lines_.begin(), lines_.end()};
    }

private:
    static constexpr std::size_t capacity = 500;
    mutable std::mutex mutex_;
    std::deque<std::string> lines_;
};

// The time that the brokers of one cluster share.
class World {
public:
    // Advances in steps, so that Ctrl-C is handled in between: a year takes about a minute.
    void advance(double by) {
        Duration left = duration(by);
        do {
            const Duration step = std::min(left, Duration::seconds(6 * 3600));
            {
                const Released released;
                time_->advance(step);
            }
            left = left - step;
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
        } while (left > Duration());
    }
    const std::shared_ptr<os::PolicyTime>& time() const { return time_; }

private:
    std::shared_ptr<os::PolicyTime> time_ = std::make_shared<os::PolicyTime>();
};

class Broker {
public:
    Broker(const std::map<std::string, std::string>& properties, const World& world, bool temporary,
           std::optional<std::string> cluster_id, bool joins,
           std::shared_ptr<embedded::FaultFile> faults)
        : pid_(getpid()), log_(std::make_unique<LogTail>()) {
        {
            const Released released;
            embedded::BrokerOptions options;
            options.temporary = temporary;
            options.policy_time = world.time();
            options.faults = std::move(faults);
            options.cluster_id = std::move(cluster_id);
            options.no_initial_controllers = joins;
            auto made = embedded::Broker::make(properties, Logger(*log_), std::move(options));
            if (made.ok()) {
                broker_ = std::move(*made);
            } else {
                refused_ = made.error();
            }
        }
        if (!broker_) raise(refused_);
        started_ = broker_->start();
    }
    // Waits until clients are served.
    void wait(double timeout) {
        bool ready = false;
        try {
            ready = wait_until_ready(started_, timeout);
        } catch (...) {
            kill();
            throw;
        }
        if (!ready) {
            kill();
            PyErr_SetString(PyExc_TimeoutError, "the broker did not become ready in time");
            throw py::error_already_set();
        }
        const Status status = started_.get();
        if (!status.ok()) {
            kill();
            raise(status.error());
        }
    }
    ~Broker() {
        // In a forked child, the broker's threads do not exist, so it cannot be stopped.
        if (pid_ != getpid()) static_cast<void>(broker_.release());
        if (broker_) {
            const Released released;
            broker_.reset();
        }
    }

    void stop(double timeout) {
        check_process();
        if (!broker_) return;
        if (started_.valid()) {
            // The start was never awaited. If it is still running or has failed, there is nothing
            // to shut down cleanly.
            const bool is_ready =
                started_.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
            if (!is_ready || !started_.get().ok()) {
                kill();
                return;
            }
        }
        auto stopped = broker_->stop();
        if (!wait_until_ready(stopped, timeout)) {
            kill();
            PyErr_SetString(PyExc_TimeoutError,
                            "the broker did not shut down in time, and was killed");
            throw py::error_already_set();
        }
        const Released released;
        broker_.reset();
    }
    void kill() {
        check_process();
        if (!broker_) return;
        const Released released;
        broker_->kill();
        broker_.reset();
    }
    void pause() {
        const std::shared_future<void> held = live().pause();
        const Released released;
        held.wait();
    }
    void resume() { live().resume(); }
    void apply_faults() {
        if (running()) broker_->apply_faults();
    }
    bool running() const { return broker_ && pid_ == getpid(); }
    int port() const { return live().listeners().front().port; }
    std::string cluster_id() const { return live().cluster_id(); }
    std::string metrics() const {
        const Released released;
        return live().metrics();
    }
    std::vector<std::string> log_lines() const { return log_->lines(); }

private:
    void check_process() const {
        if (pid_ == getpid()) return;
        PyErr_SetString(PyExc_RuntimeError,
                        "this broker belongs to the parent process of a fork; start a new one");
        throw py::error_already_set();
    }
    embedded::Broker& live() const {
        check_process();
        if (!broker_) {
            raise_unusable("the broker is not running");
        }
        return *broker_;
    }

    pid_t pid_;
    std::unique_ptr<LogTail> log_;  // Must outlive the broker.
    std::unique_ptr<embedded::Broker> broker_;
    std::future<Status> started_;
    Error refused_;
};

}  // namespace

void bind_broker(py::module_& module) {
    module.def("unknown_setting", &embedded::unknown_setting, py::arg("name"));
    module.def("report_crashes", [](int descriptor, std::string directory, std::string advice) {
        os::report_crashes({descriptor, std::move(directory), std::move(advice)});
    });
    module.def("begin_interpreter_end", &begin_interpreter_end);
    module.def("is_left_behind", &is_left_behind);
    py::class_<os::PolicyTime, std::shared_ptr<os::PolicyTime>>(module, "PolicyTime")
        .def_property_readonly("ahead", [](const os::PolicyTime& time) {
            const Instant link = embedded::Producer::now();
            return static_cast<double>((time.at(link) - link).to_nanoseconds()) / 1e9;
        });
    py::class_<World>(module, "World")
        .def(py::init<>())
        .def_property_readonly("time", &World::time)
        .def("advance", &World::advance, py::arg("by"));
    py::class_<Broker>(module, "Broker")
        .def(py::init<const std::map<std::string, std::string>&, const World&, bool,
                      std::optional<std::string>, bool, std::shared_ptr<embedded::FaultFile>>(),
             py::arg("properties"), py::arg("world"), py::arg("temporary"), py::arg("cluster_id"),
             py::arg("joins") = false, py::arg("faults") = py::none())
        .def("wait", &Broker::wait, py::arg("timeout"))
        .def("pause", &Broker::pause)
        .def("resume", &Broker::resume)
        .def("apply_faults", &Broker::apply_faults)
        .def("stop", &Broker::stop, py::arg("timeout"))
        .def("kill", &Broker::kill)
        .def_property_readonly("running", &Broker::running)
        .def_property_readonly("port", &Broker::port)
        .def_property_readonly("cluster_id", &Broker::cluster_id)
        .def("metrics", &Broker::metrics)
        .def("log_lines", &Broker::log_lines);
}

}  // namespace pabal::bindings
