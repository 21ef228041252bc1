// Which columns of its second input a join yields.
#pragma once

#include <vector>

#include "streams/program.h"

namespace pabal::streams {

// Returns their indexes in `right.schema`. The key's columns are left out, because the first input
// has them. `action` is one of the three joins.
std::vector<std::size_t> right_columns(const Action& action, const Shape& left, const Shape& right);

}  // namespace pabal::streams
