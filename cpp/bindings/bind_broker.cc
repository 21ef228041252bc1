#include <pybind11/stl.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <future>
#include <memory>
#include <mutex>

#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/broker.h"
#include "embedded/fault_file.h"
#include "embedded/producer.h"
#include "os/crash_report.h"
#include "os/policy_time.h"
#include "os/socket_owner.h"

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

// How long a call waits for another thread to resume a paused broker.
constexpr Duration pause_patience = Duration::seconds(30);
// For how long the clock moves before signals and pauses are looked at.
constexpr Duration step_time = Duration::milliseconds(250);

// The time that the brokers of one cluster share. A step of it waits for all their shards, so it
// must not overlap with a pause.
class World {
public:
    // Makes `advance` wait while it exists. The constructor waits for the step that is running.
    class Standstill {
    public:
        explicit Standstill(std::shared_ptr<World> world) : world_(std::move(world)) {
            const Released released;
            ++world_->standstill_count_;
            const std::lock_guard lock(world_->stepping_);
        }
        ~Standstill() {
            --world_->standstill_count_;
            world_->resumed_.notify_all();
        }
        Standstill(const Standstill&) = delete;
        Standstill& operator=(const Standstill&) = delete;

    private:
        std::shared_ptr<World> world_;
    };

    // Advances in steps, so that Ctrl-C and pauses are handled in between.
    void advance(double by, bool skips_checks) {
        os::Advance advance(duration(by));
        advance.skips_checks = skips_checks;
        while (advance.left > Duration()) {
            const Instant began = embedded::Producer::now();
            while (!try_step(&advance)) {
                if (PyErr_CheckSignals() != 0) throw py::error_already_set();
                if (embedded::Producer::now() - began > pause_patience)
                    raise_unusable("a broker is paused: resume it before advancing");
            }
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
        }
    }
    const std::shared_ptr<os::PolicyTime>& time() const { return time_; }

private:
    bool try_step(os::Advance* advance) {
        const Released released;
        std::unique_lock lock(stepping_);
        const std::chrono::milliseconds turn(between_signals.to_milliseconds());
        if (!resumed_.wait_for(lock, turn, [this] { return standstill_count_ == 0; })) return false;
        time_->proceed(advance, embedded::Producer::now() + step_time);
        return true;
    }

    std::shared_ptr<os::PolicyTime> time_ = std::make_shared<os::PolicyTime>();
    std::mutex stepping_;
    std::condition_variable resumed_;
    std::atomic<int> standstill_count_ = 0;
};

[[noreturn]] void raise_late(const char* message) {
    PyErr_SetString(PyExc_TimeoutError, message);
    throw py::error_already_set();
}

class Broker {
public:
    Broker(const std::map<std::string, std::string>& properties, std::shared_ptr<World> world,
           bool temporary, std::optional<std::string> cluster_id, bool joins,
           std::shared_ptr<embedded::FaultFile> faults)
        : world_(std::move(world)), broker_({"broker"}, [&] {
              embedded::BrokerOptions options;
              options.temporary = temporary;
              options.policy_time = world_->time();
              options.faults = std::move(faults);
              options.cluster_id = std::move(cluster_id);
              options.no_initial_controllers = joins;
              return embedded::Broker::make(properties, Logger(log_), std::move(options));
          }) {}

    // Waits until clients are served. Kills the broker if that fails.
    void wait(double timeout) {
        broker_.check();
        try {
            if (!wait_until_ready(started_, timeout))
                raise_late("the broker did not become ready in time");
            if (!started_.get().ok()) raise(started_.get().error());
        } catch (...) {
            kill();
            throw;
        }
    }

    void stop(double timeout) {
        prepare_end();
        if (!broker_.stop(duration(timeout)))
            raise_late("the broker did not shut down in time, and was killed");
    }
    void kill() {
        prepare_end();
        broker_.kill();
    }
    void pause() {
        broker_.check();
        auto standstill = std::make_unique<World::Standstill>(world_);
        std::shared_future<void> held = broker_.live().pause();
        standstill_ = std::move(standstill);
        wait_for(held);
    }
    void resume() {
        broker_.live().resume();
        standstill_.reset();
    }
    void apply_faults() {
        if (running()) broker_.live().apply_faults();
    }
    bool running() const { return broker_.is_usable(); }
    // Empty until the broker has started.
    std::string cluster_id() const {
        broker_.check_process();
        return broker_->has_started() ? broker_->cluster_id() : "";
    }
    std::string metrics() {
        std::future<std::string> text = broker_.live().metrics();
        if (!wait_until_ready(text, static_cast<double>(pause_patience.to_milliseconds()) / 1000)) {
            if (standstill_) raise_unusable("the broker is paused: call resume() first");
            raise_late("the broker did not report its metrics within 30 s");
        }
        return text.get();
    }
    std::vector<std::string> log_lines() const { return log_.lines(); }

private:
    void prepare_end() {
        if (!broker_.is_stopped()) broker_.check_process();
        standstill_.reset();
    }

    LogTail log_;  // Must outlive the broker.
    const std::shared_ptr<World> world_;
    std::unique_ptr<World::Standstill> standstill_;  // Set while the broker is paused.
    Owned<embedded::Broker> broker_;
    std::shared_future<Status> started_ = broker_.live().start();
};

}  // namespace

void bind_broker(py::module_& module) {
    module.def("unknown_setting", &embedded::unknown_setting, py::arg("name"));
    module.def("report_crashes", [](int descriptor, std::string directory, std::string advice) {
        os::report_crashes({descriptor, std::move(directory), std::move(advice)});
    });
    using HostAndPort = std::pair<std::string, std::uint16_t>;
    module.def("socket_user_refusal", [](const HostAndPort& local, const HostAndPort& peer) {
        const IoStatus user =
            os::check_socket_user({local.first, local.second}, {peer.first, peer.second});
        return user.ok() ? std::nullopt : std::optional(user.error().message);
    });
    module.def("begin_interpreter_end", &begin_interpreter_end);
    module.def("is_left_behind", &is_left_behind);
    module.def("steady_now", [] {
        return static_cast<double>(embedded::Producer::now().to_nanoseconds()) / 1e9;
    });
    py::class_<os::PolicyTime, std::shared_ptr<os::PolicyTime>>(module, "PolicyTime")
        .def_property_readonly("ahead", [](const os::PolicyTime& time) {
            const Instant link = embedded::Producer::now();
            return static_cast<double>((time.at(link) - link).to_nanoseconds()) / 1e9;
        });
    py::class_<World, std::shared_ptr<World>>(module, "World")
        .def(py::init<>())
        .def_property_readonly("time", &World::time)
        .def("advance", &World::advance, py::arg("by"), py::arg("skips_checks") = true);
    py::class_<Broker>(module, "Broker")
        .def(py::init<const std::map<std::string, std::string>&, std::shared_ptr<World>, bool,
                      std::optional<std::string>, bool, std::shared_ptr<embedded::FaultFile>>(),
             py::arg("properties"), py::arg("world").none(false), py::arg("temporary"),
             py::arg("cluster_id"), py::arg("joins") = false, py::arg("faults") = py::none())
        .def("wait", &Broker::wait, py::arg("timeout"))
        .def("pause", &Broker::pause)
        .def("resume", &Broker::resume)
        .def("apply_faults", &Broker::apply_faults)
        .def("stop", &Broker::stop, py::arg("timeout"))
        .def("kill", &Broker::kill)
        .def_property_readonly("running", &Broker::running)
        .def_property_readonly("cluster_id", &Broker::cluster_id)
        .def("metrics", &Broker::metrics)
        .def("log_lines", &Broker::log_lines);
}

}  // namespace pabal::bindings
