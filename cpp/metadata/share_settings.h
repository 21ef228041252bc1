// The settings of share groups whose values the table of settings cannot check.
#pragma once

#include <optional>
#include <string_view>

#include "base/result.h"
#include "base/time.h"

namespace pabal::metadata {

// Returns the age in a share.auto.offset.reset of the form by_duration:PnDTnHnMn.nS (KIP-1106).
std::optional<Duration> parse_start_age(std::string_view value);
// INVALID_CONFIG. Accepts any other setting of a group.
Status validate_share_setting(std::string_view name, std::string_view value);

}  // namespace pabal::metadata
