// The failures that a client is retrying, as Python's callers see them: in the log and in the
// messages of time-outs. All functions need the interpreter lock.
#pragma once

#include <string>

#include "client/outages.h"

namespace pabal::bindings {

// Logs the client's events, and a warning if a failure lasts. Callers do this while they wait.
void warn_of(client::Outages* outages);
// Raises TimeoutError with `message` and its cause.
[[noreturn]] void raise_timeout(const client::Outages& outages, std::string message);

}  // namespace pabal::bindings
