// How a program hears that a log has lost records which it has already used. Its results cannot be
// taken back, so the program's `on_drop` decides whether it goes on.
#pragma once

#include <string>

#include "application/context.h"
#include "base/result.h"

namespace pabal::application {

// Returns a fatal error if the program wants to stop.
Status report_truncation(const Context& context, std::string message);

}  // namespace pabal::application
