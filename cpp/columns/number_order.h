// Compares numbers by their digits, so that neither size nor precision is limited.
#pragma once

#include <compare>
#include <string_view>

namespace pabal::columns {

// Both texts are numbers that `JsonCursor` accepts. NaN is unordered.
std::partial_ordering order_of_numbers(std::string_view left, std::string_view right);

}  // namespace pabal::columns
