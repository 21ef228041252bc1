// The topics that coordinators keep their state in.
#pragma once

#include <string_view>

namespace pabal::runtime {

inline bool is_internal_topic(std::string_view name) {
    return name == "__consumer_offsets" || name == "__transaction_state" ||
           name == "__share_group_state";
}

}  // namespace pabal::runtime
