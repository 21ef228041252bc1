// The members that a group has lost only because a test has advanced the clock. In real time they
// would still be members, so the expiry of offsets counts them. A value.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/time.h"

namespace pabal::group {

struct AbsentMembers {
    bool are_connected = false;
    // The topics with offsets to which none of the connected ones subscribes.
    std::set<std::string> unread_topics;
    // When one of them was last connected. A classic group counts as empty only from then on.
    WallTime last_connected;
};

using AbsentMembersByGroup = std::map<std::string, AbsentMembers>;

}  // namespace pabal::group
