// The form in which DescribeConfigs returns what a broker knows about links.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace pabal::links {

// Entries with a name, and a value of KEY=VALUE lines.
using StatusEntries = std::vector<std::pair<std::string, std::string>>;

class Lines {
public:
    void add(std::string_view key, std::string_view value) {
        text.append(key).append("=");
        // An entry is a string of the protocol, and has one line for each key.
        for (const char c : value.substr(0, 4096)) text += c == '\n' ? ' ' : c;
        text += '\n';
    }
    void add(std::string_view key, std::int64_t value) { add(key, std::to_string(value)); }
    void add(std::string_view key, Offset value) { add(key, value.value()); }
    void add_age(std::string_view key, std::optional<Instant> then, Instant now) {
        if (then) add(key, (now - *then).to_microseconds());
    }

    std::string text;
};

}  // namespace pabal::links
