#include "base/double_text.h"

#include <cerrno>
#include <clocale>
#include <cmath>
#include <cstdlib>
#include <string>
#if __has_include(<xlocale.h>)
#include <xlocale.h>
#endif

namespace pabal {

std::optional<double> parse_double_with_strtod(std::string_view text) {
    // strtod would also take leading blanks, a plus sign and hexadecimal numbers.
    if (text.empty() || text.find_first_of("+ \t\n\v\f\r") == 0) return std::nullopt;
    if (text.find_first_of("xX") != text.npos) return std::nullopt;
    static const locale_t with_point = newlocale(LC_ALL_MASK, "C", nullptr);
    const std::string terminated(text);
    char* rest = nullptr;
    errno = 0;
    const double value = strtod_l(terminated.c_str(), &rest, with_point);
    // ERANGE is also set for subnormal numbers, which are valid.
    const bool is_out_of_range = errno == ERANGE && (value == 0 || std::isinf(value));
    if (is_out_of_range || rest != terminated.c_str() + terminated.size()) return std::nullopt;
    return value;
}

}  // namespace pabal
