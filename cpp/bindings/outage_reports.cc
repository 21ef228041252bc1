#include "bindings/outage_reports.h"

#include "bindings/released.h"
#include "embedded/producer.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

thread_local bool is_logging = false;

struct Logging {
    Logging() { is_logging = true; }
    ~Logging() { is_logging = false; }
};

}  // namespace

void warn_of(client::Outages* outages) {
    const Instant now = embedded::Producer::now();
    const auto warning = outages->take_warning(now);
    if (warning && !is_interpreter_ending()) outages->events().warn("retrying: " + *warning);
    // A log handler may call a client. If that call logged too, each wait would begin another one,
    // for as long as the outage lasts. Its events stay pending instead.
    if (!outages->events().has_pending() || is_logging || is_left_behind()) return;
    const Logging logging;
    for (const auto& [is_warning, message] : outages->events().take(now)) {
        // Routine events go to a separate logger, so that a program with many clients can silence
        // them and still see the warnings.
        const char* name = is_warning ? "pabal" : "pabal.client";
        const py::object log = imported("logging", "getLogger")(name);
        // A broker's message need not be valid UTF-8.
        const py::object line = py::bytes(message).attr("decode")("utf-8", "replace");
        log.attr(is_warning ? "warning" : "info")("%s", line);
    }
}

void raise_timeout(const client::Outages& outages, std::string message) {
    const std::string explained = outages.explain(std::move(message), embedded::Producer::now());
    PyErr_SetString(PyExc_TimeoutError, explained.c_str());
    throw py::error_already_set();
}

}  // namespace pabal::bindings
