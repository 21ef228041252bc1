// LeaveGroup for one member, in all versions. From version 3 on, the request has a list of members
// (KIP-345).
#pragma once

#include <string>

#include "wire/leave_group.h"

namespace pabal::client {

struct LeaveGroup : wire::LeaveGroupRequest {
    std::string member;

    void fill(int version) {
        constexpr int first_version_with_members = 3;
        if (version < first_version_with_members) {
            member_id = member;
        } else {
            members.emplace_back().member_id = member;
        }
    }
};

}  // namespace pabal::client
