// The rows of cpp/schema/configs.table for the settings pabal.link*. They are apart from
// config_table(), because only metadata/links.cc checks them, and because they are described only
// where they are set.
#pragma once

#include <span>

#include "wire/config_table.h"

namespace pabal::wire {

// In a row's name, NAME stands for the name of a link, and a final * for any text.
std::span<const ConfigRow> link_config_table();

}  // namespace pabal::wire
