// What the heartbeats of consumer groups (KIP-848), streams groups (KIP-1071) and share groups
// (KIP-932) have in common: their sender, special epochs, the states of members, the group's own
// settings, and the reasons to refuse them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/time.h"
#include "group/effects.h"

namespace pabal::metadata {
class ClusterImage;
}

namespace pabal::group {

// Special values of member_epoch in a request.
inline constexpr std::int32_t join_epoch = 0;
inline constexpr std::int32_t leave_epoch = -1;
inline constexpr std::int32_t leave_static_epoch = -2;

// OffsetCommit has the member epoch from this version on.
inline constexpr int first_commit_version_with_epochs = 9;

// The client that sent a heartbeat.
struct Caller {
    CallId call = 0;
    std::string client_id;
    std::string client_host;
    Instant received;  // Link time.
    std::string principal{};
};

// The numbers are those in the records of consumer groups.
enum class MemberState : std::int8_t {
    stable = 0,      // Has the target assignment of its member epoch.
    unrevoked = 1,   // Has to revoke partitions or tasks, and has not confirmed it yet.
    unreleased = 2,  // Waits for partitions or tasks that other members have to revoke.
};

// Returns the group's own value of a setting, limited to the range that this broker allows, or else
// `otherwise`.
std::int32_t group_setting(const metadata::ClusterImage& image, const std::string& group,
                           std::string_view name, std::int32_t otherwise, std::int32_t least,
                           std::int32_t most);

// Returns how long a heartbeat without news is held back. librdkafka abandons one that gets no
// response within the interval.
inline Duration heartbeat_delay(std::int32_t interval_ms) {
    return Duration::milliseconds(interval_ms * 3 / 4);
}

// Checks the fields of a heartbeat of a consumer or streams group, except for the member id.
template <class Request>
Status check_heartbeat_fields(const Request& request) {
    const auto invalid = [](const char* why) { return Error{ErrorCode::invalid_request, why}; };
    if (request.group_id.empty()) return invalid("GroupId can't be empty.");
    if (request.instance_id && request.instance_id->empty())
        return invalid("InstanceId can't be empty.");
    if (request.rack_id && request.rack_id->empty()) return invalid("RackId can't be empty.");
    if (request.member_epoch == join_epoch && request.rebalance_timeout_ms == -1)
        return invalid("RebalanceTimeoutMs must be provided in first request.");
    if (request.member_epoch == leave_static_epoch && !request.instance_id)
        return invalid("InstanceId can't be null.");
    if (request.member_epoch < leave_static_epoch) return invalid("MemberEpoch is invalid.");
    return Status();
}

Error unknown_member(const std::string& member, const std::string& group);
Error unknown_instance(const std::string& instance);
// `holder` is the member that has the instance id.
Error fenced_instance(const std::string& member, const std::string& instance,
                      const std::string& holder);
Error unreleased_instance(const std::string& member, const std::string& instance,
                          const std::string& holder);
Error fenced_epoch(std::int32_t sent, std::int32_t expected);
// `type` is "consumer", "streams" or "share".
Error group_is_full(std::string_view type, std::size_t max_size);

}  // namespace pabal::group
