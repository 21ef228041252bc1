// Waits that release the interpreter lock, and errors of the core as Python exceptions.
#pragma once

#include <pybind11/pybind11.h>

#include <chrono>
#include <future>

#include "base/result.h"
#include "base/time.h"
#include "bindings/outage_reports.h"
#include "bindings/released.h"
#include "client/record_accumulator.h"
#include "embedded/producer_wait.h"
#include "embedded/record_appender.h"

namespace pabal::bindings {

// The interval at which waits check for Ctrl-C.
inline constexpr Duration between_signals = Duration::milliseconds(50);

// Raises the exception class of pabal.errors for this code, with the message.
[[noreturn]] void raise(const Error& error);
// Raises the exception for a record that was not appended.
[[noreturn]] void raise(const embedded::AppendError& error);
// Raises RuntimeError because the client can no longer be used.
[[noreturn]] void raise_unusable(const char* why);

// Waits for `future`. Other Python threads can run and Ctrl-C is handled meanwhile. Lasting
// `outages` are logged.
template <class Future>
auto wait_for(Future& future, client::Outages* outages = nullptr) {
    constexpr std::chrono::milliseconds turn(between_signals.to_milliseconds());
    for (;;) {
        {
            const Released released;
            if (future.wait_for(turn) == std::future_status::ready) break;
        }
        if (PyErr_CheckSignals() != 0) throw pybind11::error_already_set();
        if (outages != nullptr) warn_of(outages);
    }
    return future.get();
}

// Does the same with a timeout. Returns false if it passed first.
template <class Future>
bool wait_until_ready(const Future& future, double seconds) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
    constexpr std::chrono::milliseconds turn(between_signals.to_milliseconds());
    for (;;) {
        {
            const Released released;
            if (future.wait_for(turn) == std::future_status::ready) return true;
        }
        if (PyErr_CheckSignals() != 0) throw pybind11::error_already_set();
        if (std::chrono::steady_clock::now() >= limit) return false;
    }
}

// The `BlockUntilChange` of Python threads. Other Python threads can run and Ctrl-C is handled
// meanwhile.
bool block_until_change(client::RecordAccumulator& records, std::uint64_t seen, Duration limit);
// Returns false if the deadline passed first. Raises the exception that interrupted the wait.
bool in_time(embedded::Waited waited);

Duration duration(double seconds);
// Converts the argument `name`, a timedelta or seconds of at least 0. Raises TypeError or
// ValueError.
double seconds_argument(PyObject* given, const char* name);
// Converts a whole number within range. Raises TypeError or ValueError, which name the argument.
std::int64_t integer_argument(PyObject* given, const char* name);

}  // namespace pabal::bindings
