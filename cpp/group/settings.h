// The broker settings for groups, read once at startup.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "metadata/access_policy.h"

namespace pabal::group {

// Of streams groups (KIP-1071). A group may have values of its own within the limits.
struct StreamsSettings {
    std::int32_t heartbeat_interval_ms = 1'000;
    std::int32_t min_heartbeat_interval_ms = 1;
    std::int32_t max_heartbeat_interval_ms = 15'000;
    std::int32_t session_timeout_ms = 45'000;
    std::int32_t min_session_timeout_ms = 1;
    std::int32_t max_session_timeout_ms = 60'000;
    std::int32_t initial_rebalance_delay_ms = 0;
    std::int32_t standby_count = 0;
    std::int32_t max_standby_count = 2;
    std::vector<std::string> rack_tags;  // The client tags in which the copies of a task differ.
    std::size_t max_size = INT32_MAX;
};

// Of share groups (KIP-932). A group may have values of its own within the limits.
struct ShareSettings {
    std::int32_t heartbeat_interval_ms = 1'000;
    std::int32_t min_heartbeat_interval_ms = 1;
    std::int32_t max_heartbeat_interval_ms = 15'000;
    std::int32_t session_timeout_ms = 45'000;
    std::int32_t min_session_timeout_ms = 1;
    std::int32_t max_session_timeout_ms = 60'000;
    std::size_t max_size = 200;
    // How long beyond the heartbeat interval a member has to reconnect. Zero: its whole session.
    Duration reconnect_timeout;
};

struct Settings {
    std::int32_t min_session_timeout_ms = 6'000;
    std::int32_t max_session_timeout_ms = 1'800'000;
    std::size_t max_size = INT32_MAX;
    Duration initial_rebalance_delay;
    // A new member is removed if its first generation does not begin within this time. The client
    // then joins again.
    Duration new_member_join_timeout = Duration::seconds(300);
    // Without an initial rebalance delay, the first generation waits at most this long for members
    // that were given a member id and have not joined with it yet (KIP-394).
    Duration pending_join_wait = Duration::seconds(3);
    std::size_t offset_metadata_max_bytes = 4'096;
    Duration offsets_retention = Duration::seconds(7 * 24 * 3600);
    // The consumer group protocol (KIP-848). A heartbeat response that reports no change is
    // delayed, but for less than the heartbeat interval.
    std::int32_t consumer_heartbeat_interval_ms = 1'000;
    std::int32_t consumer_min_heartbeat_interval_ms = 1;
    std::int32_t consumer_max_heartbeat_interval_ms = 15'000;
    std::int32_t consumer_session_timeout_ms = 45'000;
    std::int32_t consumer_min_session_timeout_ms = 1;
    std::int32_t consumer_max_session_timeout_ms = 60'000;
    // How long beyond the heartbeat interval a member has to reconnect. Zero: its whole session.
    Duration consumer_reconnect_timeout;
    std::size_t consumer_max_size = INT32_MAX;
    // The first one is the default.
    std::vector<std::string> consumer_assignors = {"uniform", "range"};
    // Whether a classic group with members may become a consumer group, and the other way round
    // (KIP-848).
    bool may_upgrade = true;
    bool may_downgrade = true;
    StreamsSettings streams;
    ShareSettings share;
    // With an authorizer, regular expressions match only topics that their subscribers may see.
    std::optional<metadata::AccessPolicy> access;
};

}  // namespace pabal::group
