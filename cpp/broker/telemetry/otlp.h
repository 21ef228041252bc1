// Reads the metrics that clients send: a MetricsData message of OpenTelemetry's protocol, in
// Protocol Buffers. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"

namespace pabal::broker {

using AttributeValue = std::variant<std::string_view, bool, std::int64_t, double>;

// One value of a metric. Its texts point into the message.
struct DataPoint {
    enum class Kind : std::uint8_t {
        current,      // A gauge or a total.
        increase,     // What a total has gained since the last push.
        unsupported,  // A histogram or summary, with lists or bytes as attributes, or too many.
    };

    std::string_view metric;
    // Those of the client, such as its group, and then its own, such as a topic.
    std::vector<std::pair<std::string_view, AttributeValue>> attributes;
    Kind kind = Kind::current;
    double value = 0;
};

// Calls `visit` for each point. Returns false if the message is malformed, maybe after some calls.
bool read_otlp_metrics(ByteView message, const std::function<void(const DataPoint&)>& visit);

}  // namespace pabal::broker
