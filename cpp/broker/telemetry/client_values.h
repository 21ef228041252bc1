// The newest values that one client has sent, under the names and labels that they have on
// /metrics. They take a bounded amount of memory. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/result.h"

namespace pabal::broker {

class ClientValues {
public:
    // The lines of Prometheus' text format, by the name of their metric.
    using Lines = std::map<std::string_view, std::string>;
    // The limit for the size of a client's lines.
    static constexpr std::size_t most_bytes = std::size_t{256} << 10;

    ClientValues(std::string_view client_id, std::string_view instance_id);

    // Replaces the values by those of an OTLP message, and adds up increases. Returns how many
    // values are not supported or do not fit. INVALID_RECORD leaves the old values in place.
    Result<std::size_t> update(ByteView message);
    void add_lines(Lines* lines) const;

private:
    std::string labels_;  // Those of all values.
    // By name and further labels.
    std::map<std::pair<std::string, std::string>, double> values_;
};

}  // namespace pabal::broker
