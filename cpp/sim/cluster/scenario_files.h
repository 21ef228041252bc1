// The scenarios of tests/core/sim, compiled into the program, so that it has them wherever it is
// installed.
#pragma once

#include <span>
#include <string_view>

namespace pabal::sim {

struct ScenarioFile {
    std::string_view name;
    std::string_view content;
};

// Ordered by name.
std::span<const ScenarioFile> scenario_files();

}  // namespace pabal::sim
