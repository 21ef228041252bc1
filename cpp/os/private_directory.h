// Keeps the other users of the machine out of a directory.
#pragma once

#include <string>

#include "base/result.h"

namespace pabal::os {

// Takes all permissions from others, and from the group unless it may write: a node whose user id
// changes, as in some containers, reaches its files through the group.
IoStatus make_private(const std::string& directory);

}  // namespace pabal::os
