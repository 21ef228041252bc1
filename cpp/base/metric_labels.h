// The labels of a metric in Prometheus' text format.
#pragma once

#include <string>
#include <string_view>

namespace pabal {

// Appends `name="value"` to a list of labels. `name` must be a valid name.
inline void append_label(std::string* labels, std::string_view name, std::string_view value) {
    if (!labels->empty()) *labels += ',';
    *labels += name;
    *labels += "=\"";
    for (const char c : value) {
        if (c == '\\' || c == '"' || c == '\n') *labels += '\\';
        *labels += c == '\n' ? 'n' : c;
    }
    *labels += '"';
}

}  // namespace pabal
