// What a link has to say about one topic or group.
#pragma once

#include <map>
#include <string>

namespace pabal::links {

struct Finding {
    enum class Kind {
        pending,  // The link is working on it.
        problem,  // It is not copied until somebody acts.
        note,     // It is left as it is, on purpose.
    };
    Kind kind;
    std::string text;

    bool operator==(const Finding&) const = default;
};

using Findings = std::map<std::string, Finding>;  // By the name of the topic or group.

}  // namespace pabal::links
