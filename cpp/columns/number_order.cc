#include "columns/number_order.h"

#include <algorithm>
#include <cstdint>

#include "columns/numbers.h"

namespace pabal::columns {
namespace {

// A number as sign * 0.digits * 10^exponent. The digits start with 1 to 9 and may contain a point.
struct Significand {
    explicit Significand(std::string_view text) : sign(text[0] == '-' ? -1 : 1) {
        constexpr std::int64_t huge = INT64_MAX / 4;
        text.remove_prefix(sign < 0);
        if (text[0] == 'I') {
            exponent = INT64_MAX;
            return;
        }
        std::size_t point = text.npos, first = text.npos, end = 0;
        for (; end < text.size() && text[end] <= '9'; ++end) {
            if (text[end] == '.') point = end;
            if (text[end] > '0') first = std::min(first, end);
        }
        if (first == text.npos) {
            sign = 0;
            return;
        }
        point = std::min(point, end);
        digits = text.substr(first, end - first);
        exponent = static_cast<std::int64_t>(point - first) + (first > point);
        if (end == text.size()) return;
        const std::int64_t beyond = text[end + 1] == '-' ? -huge : huge;
        exponent += std::clamp(parse_integer(text.substr(end + 1)).value_or(beyond), -huge, huge);
    }

    char take_digit() {
        if (digits.starts_with('.')) digits.remove_prefix(1);
        if (digits.empty()) return '0';
        const char digit = digits[0];
        digits.remove_prefix(1);
        return digit;
    }

    int sign;
    std::int64_t exponent = 0;
    std::string_view digits;
};

// Returns the number of digits before the point; 0 for a number with a sign, an exponent or a name.
std::size_t whole_digit_count(std::string_view text) {
    std::size_t count = text.size();
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] > '9' || text[at] == '-') return 0;
        if (text[at] == '.') count = at;
    }
    return count;
}

}  // namespace

std::partial_ordering order_of_numbers(std::string_view left, std::string_view right) {
    // The whole parts decide most comparisons. JSON has no leading zeros.
    const std::size_t count = whole_digit_count(left), other_count = whole_digit_count(right);
    if (count > 0 && other_count > 0) {
        if (count != other_count) return count <=> other_count;
        for (std::size_t at = 0; at < count; ++at) {
            if (left[at] != right[at]) return left[at] <=> right[at];
        }
    }
    if (left[0] == 'N' || right[0] == 'N') return std::partial_ordering::unordered;
    Significand a(left), b(right);
    if (a.sign != b.sign) return a.sign <=> b.sign;
    std::strong_ordering order = a.exponent <=> b.exponent;
    while (order == 0 && !(a.digits.empty() && b.digits.empty()))
        order = a.take_digit() <=> b.take_digit();
    return a.sign < 0 ? 0 <=> order : order;
}

}  // namespace pabal::columns
