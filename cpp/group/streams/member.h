// A member of a StreamsGroup, which is one thread of an application's process: its metadata from
// the heartbeats, and its progress towards the target assignment.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "base/time.h"
#include "group/heartbeat.h"
#include "group/streams/tasks.h"
#include "wire/records/streams_group_member_metadata_value.h"

namespace pabal::group {

struct StreamsMember {
    wire::StreamsGroupMemberMetadataValue metadata;
    Tasks target;

    // What a record of the current assignment has.
    struct Progress {
        std::int32_t epoch = join_epoch;
        std::int32_t previous_epoch = join_epoch;
        MemberState state = MemberState::stable;
        Tasks assigned;
        Tasks pending_revocation;  // Owned until the member confirms the revocation.
        // The epoch in which each active task of these was assigned to the member (KIP-1251).
        std::map<TaskId, std::int32_t> assignment_epochs;

        bool operator==(const Progress&) const = default;
    };
    Progress current;

    // The rest is not in the log. The sums of the offsets in each task's changelogs: how far the
    // member's local state reaches, and where the changelogs end.
    std::map<TaskId, Offset> offsets;
    std::map<TaskId, Offset> end_offsets;
    // The member knows the endpoints of another coordinator, whose epochs mean nothing here.
    bool was_loaded = false;
    // The end of the session, which begins after the first heartbeat, and of the time to confirm a
    // revocation.
    Instant expires = Instant::never();
    Instant revoke_by = Instant::never();

    Instant deadline() const { return std::min(expires, revoke_by); }
};

}  // namespace pabal::group
