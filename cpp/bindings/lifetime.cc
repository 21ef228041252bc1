#include "bindings/lifetime.h"

#include <fmt/format.h>
#include <pthread.h>

#include <chrono>
#include <future>
#include <set>
#include <system_error>
#include <thread>
#include <vector>

#include "bindings/waiting.h"
#include "embedded/producer.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

constexpr std::chrono::seconds longest_exit_delay(5);

// Guarded by the interpreter lock. Never freed, because objects may die while the process ends.
std::set<Lifetime*>& all_lifetimes() {
    static auto* all = new std::set<Lifetime*>;
    return *all;
}

// Returns whether Ctrl-C was pressed, and leaves it to the program. A destructor cannot raise it.
bool is_ctrl_c_pending() {
    if (PyOS_InterruptOccurred() == 0) return false;
    PyErr_SetInterrupt();
    return true;
}

}  // namespace

void Lifetime::watch_process() {
    pthread_atfork(nullptr, nullptr, [] { ++fork_count; });
    Py_AtExit(kill_survivors);
}

Lifetime::Lifetime(Kind kind) : kind_(kind) {
    all_lifetimes().insert(this);
}

Lifetime::~Lifetime() {
    if (is_inherited()) {
        [[maybe_unused]] const auto* left_to_parent = native_.release();
    } else if (native_) {
        if (kind_.drop_timeout > Duration()) await_stop(kind_.drop_timeout, is_ctrl_c_pending);
        kill();
    }
    all_lifetimes().erase(this);
}

void Lifetime::start(const std::function<Made()>& make) {
    const Status status = [&]() -> Status {
        const Released released;
        const std::lock_guard lock(mutex_);
        if (is_killed_) return {};  // The interpreter has ended, so this thread never returns.
        PABAL_TRY_ASSIGN(native_, make());
        return {};
    }();
    if (!status.ok()) raise(status.error());
}

bool Lifetime::stop(Duration timeout) {
    if (is_inherited()) return true;
    const bool is_in_time = await_stop(timeout, [] { return PyErr_CheckSignals() != 0; });
    {
        const py::error_scope interruption;
        kill();
    }
    if (PyErr_Occurred() != nullptr) throw py::error_already_set();
    return is_in_time;
}

void Lifetime::kill() {
    if (is_inherited() || is_killed_) return;
    is_stopped_ = true;
    const Released released;
    kill_without_interpreter();
}

void Lifetime::refuse() const {
    const std::string why =
        is_stopped_
            ? fmt::format("the {} is closed", kind_.noun)
            : fmt::format("this {} belongs to the parent process of a fork; create a new one",
                          kind_.noun);
    raise_unusable(why.c_str());
}

bool Lifetime::await_stop(Duration timeout, const std::function<bool()>& is_interrupted) {
    is_stopped_ = true;
    const Instant deadline = embedded::Producer::now() + timeout;
    while (!is_killed_) {
        {
            const Released released;
            std::unique_lock lock(mutex_);
            if (is_killed_) break;
            if (!stop_wait_) stop_wait_ = native_->begin_stop();
            lock.unlock();
            if (stop_wait_(between_signals)) break;
        }
        if (is_interrupted() || embedded::Producer::now() >= deadline) return false;
    }
    return true;
}

void Lifetime::kill_without_interpreter() {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
    if (native_) native_->kill();
    is_killed_ = true;
}

// The survivors belong to daemon threads, or were leaked. Killing a stream program can block
// forever on a thread that needs the interpreter, so another thread does it.
void Lifetime::kill_survivors() {
    std::vector<Lifetime*> survivors;
    for (Lifetime* lifetime : all_lifetimes()) {
        if (!lifetime->is_inherited() && !lifetime->is_killed_) survivors.push_back(lifetime);
    }
    if (survivors.empty()) return;
    std::packaged_task<void()> killing([survivors] {
        for (Lifetime* survivor : survivors) survivor->kill_without_interpreter();
    });
    const std::future<void> killed = killing.get_future();
    try {
        std::thread(std::move(killing)).detach();
    } catch (const std::system_error&) {
        return;  // The system has no thread left, and the process is ending anyway.
    }
    killed.wait_for(longest_exit_delay);
}

}  // namespace pabal::bindings
