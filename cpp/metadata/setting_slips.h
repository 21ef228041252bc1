// Finds misspelt settings about access, retention, replication and directories. A server ignores an
// unknown name, as Kafka does, but the defaults of these settings can lose or expose records. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/exported.h"
#include "metadata/properties.h"

namespace pabal::metadata {

// Returns the setting of those kinds that an unknown name probably stands for, or "".
PABAL_EXPORTED std::string meant_setting(std::string_view name);

// Returns a text that names each slip and its likely spelling, or "". A slip does not count if the
// right name has the same value.
std::string describe_slips(const Properties& properties);

}  // namespace pabal::metadata
