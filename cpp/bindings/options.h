// The settings of a client from the Python package, which has validated and completed them.
#pragma once

#include <pybind11/pybind11.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/time.h"
#include "client/brokers.h"
#include "io/network.h"

namespace pabal::bindings {

// Parses "host:port,host:port", with brackets around IPv6 addresses. Raises ValueError if it is
// malformed.
std::vector<io::Address> parse_bootstrap(const std::string& servers);

// Returns the settings that producers and consumers share.
client::Brokers::Options brokers_options(const std::string& bootstrap,
                                         const pybind11::dict& options);

template <class T>
T option(const pybind11::dict& options, const char* name) {
    return pybind11::cast<T>(options[name]);
}

inline Duration milliseconds_option(const pybind11::dict& options, const char* name) {
    // Kafka's users write Long.MAX_VALUE for "no limit", which would overflow in a deadline.
    constexpr double century_ms = 100 * 365.25 * 86'400'000;
    const double milliseconds = std::min(option<double>(options, name), century_ms);
    return Duration::microseconds(static_cast<std::int64_t>(milliseconds * 1000));
}

// Converts connections.max.idle.ms, of which 0 (librdkafka) and -1 (Java) mean no limit.
Duration idle_limit(double seconds);

}  // namespace pabal::bindings
