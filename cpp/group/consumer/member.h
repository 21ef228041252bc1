// A member of a ConsumerGroup: its metadata from the heartbeats, and its progress towards the
// target assignment.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "group/consumer/assignment.h"
#include "group/effects.h"
#include "group/heartbeat.h"
#include "wire/records/consumer_group_member_metadata_value.h"

namespace pabal::group {

struct ConsumerMember {
    std::string id;
    std::optional<std::string> instance_id;
    std::optional<std::string> rack_id;
    std::string client_id;
    std::string client_host;
    std::string principal;  // Not in the log: empty until the first heartbeat to this coordinator.
    std::int32_t rebalance_timeout_ms = -1;
    std::vector<std::string> topic_names;  // Sorted.
    std::string pattern;                   // A regular expression for topic names, or empty.
    std::optional<std::string> server_assignor;
    // Set if the member uses the classic protocol (KIP-848).
    std::optional<wire::ConsumerGroupMemberMetadataValue::ClassicMemberMetadata> classic;

    std::int32_t epoch = 0;
    std::int32_t previous_epoch = -1;
    MemberState state = MemberState::stable;
    Assignment assigned;
    Assignment pending_revocation;  // Owned until the member confirms the revocation.
    // Has to revoke even the partitions that it gets again. Not in the log.
    bool must_revoke_all = false;
    // The epoch in which each partition was assigned to the member (KIP-1251).
    std::map<TopicPartition, std::int32_t> assignment_epochs;

    // The end of the session, and of the time to confirm a revocation.
    Instant expires = Instant::never();
    Instant revoke_by = Instant::never();
    // Until then, a classic member has to send JoinGroup after it was asked to join again, and
    // SyncGroup after it has joined.
    Instant join_by = Instant::never();
    Instant sync_by = Instant::never();
    CallId delayed_heartbeat = 0;               // 0 if there is none.
    Instant last_heartbeat = Instant::never();  // Link time.

    // Returns when the member is removed, unless it sends the request that is due.
    Instant deadline() const { return std::min({expires, revoke_by, join_by, sync_by}); }
};

}  // namespace pabal::group
