// Parses timestamps by a format such as "%d.%m.%Y %H:%M", whatever the locale.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace pabal::columns {

class TimeFormat {
public:
    static Result<TimeFormat> of(std::string_view format);

    // Returns microseconds since 1970. A time without an offset is in UTC.
    std::optional<std::int64_t> parse(std::string_view text) const;

private:
    std::string format_;  // Each '%' is followed by one of "YymbBdHMSfz%".
};

}  // namespace pabal::columns
