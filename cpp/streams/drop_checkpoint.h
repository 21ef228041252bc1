// The counts of dropped rows, as a text that is committed with a task's position. So they are exact
// after a crash, and follow the task to another instance.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "streams/drops.h"

namespace pabal::streams {

struct StepDrops {
    std::string_view label;  // Finds the step again in a changed program.
    DropCounts* counts;
};

std::string drop_checkpoint(std::span<const StepDrops> steps);
// Raises the counts to those in a checkpoint.
void resume_drops(std::string_view checkpoint, std::span<const StepDrops> steps);

}  // namespace pabal::streams
