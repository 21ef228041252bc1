// Checks the windows and the other lengths of time in a program.
#pragma once

#include <string>

#include "base/result.h"
#include "streams/program.h"

namespace pabal::streams {

// The limits keep sums of times far from an overflow.
Status check_duration(const char* name, Duration duration, bool may_be_zero);
// Returns the end of the store's name.
Result<std::string> check_window(const Aggregate& aggregate);

}  // namespace pabal::streams
