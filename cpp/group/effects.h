// What the group state machines ask of their caller: records to append, and responses to send once
// these and all earlier records are committed.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/time.h"
#include "record/key_value.h"
#include "wire/consumer_group_heartbeat.h"
#include "wire/heartbeat.h"
#include "wire/join_group.h"
#include "wire/share_group_heartbeat.h"
#include "wire/sync_group.h"

namespace pabal::group {

// Identifies a request whose response may be delayed. The caller uses each id once.
using CallId = std::uint64_t;

// The time of a request; the state machines have no clock.
struct Moment {
    Instant now;    // Policy time.
    WallTime wall;  // For timestamps in records.
};

struct Reply {
    CallId call = 0;
    std::variant<wire::JoinGroupResponse, wire::SyncGroupResponse, wire::HeartbeatResponse,
                 wire::ConsumerGroupHeartbeatResponse, wire::ShareGroupHeartbeatResponse>
        response;
};

struct Effects {
    std::vector<record::KeyValue> records;
    std::vector<Reply> replies;
    // Share groups that have chores for the share coordinators.
    std::vector<std::string> with_chores;
};

}  // namespace pabal::group
