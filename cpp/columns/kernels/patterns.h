// Regular expressions for code that has no columns.
#pragma once

#include <functional>
#include <string_view>

#include "base/result.h"

namespace pabal::columns {

// Returns a test for whether a text contains a match of a pattern, as `str.contains` reads it.
Result<std::function<bool(std::string_view)>> pattern_test(std::string_view pattern);

}  // namespace pabal::columns
