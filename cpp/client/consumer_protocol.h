// The embedded consumer protocol: the data that members of a classic consumer group exchange
// through the coordinator, which does not decode it. Members send subscriptions to the leader, and
// the leader sends assignments back. The encoding is the Java client's, byte for byte. Data of
// other members may be malformed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/exported.h"
#include "client/named_partition.h"

namespace pabal::client {

enum class Assignor { range, round_robin, sticky, cooperative_sticky };

// Returns the name in partition.assignment.strategy and in JoinGroup requests.
std::string_view name_of(Assignor assignor);
PABAL_EXPORTED std::optional<Assignor> assignor_named(std::string_view name);
// Returns true if members give up only the partitions that move, instead of all of them before
// every rebalance (KIP-429).
inline bool is_cooperative(Assignor assignor) {
    return assignor == Assignor::cooperative_sticky;
}

// The subscription of one member, as the leader of the group sees it.
struct MemberSubscription {
    std::string member_id;
    std::optional<std::string> instance_id;
    std::vector<std::string> topics;
    // Its current partitions; for the sticky assignor, those of its last assignment.
    std::vector<NamedPartition> owned;
    std::int32_t generation = -1;  // The generation in which it got them.
};

// `owned` contains the member's current partitions, `before` those of its last assignment.
Bytes encode_subscription(Assignor assignor, const std::vector<std::string>& topics,
                          const std::vector<NamedPartition>& owned,
                          const std::vector<NamedPartition>& before, std::int32_t generation,
                          const std::string& rack);
// Does the same for an assignor that has user data of its own.
Bytes encode_subscription(std::vector<std::string> topics, std::vector<NamedPartition> owned,
                          std::int32_t generation, std::optional<Bytes> user_data,
                          const std::string& rack = "");
// Returns a member without topics if `bytes` are malformed.
MemberSubscription decode_subscription(Assignor assignor, const Bytes& bytes);

Bytes encode_assignment(std::vector<NamedPartition> partitions,
                        std::optional<Bytes> user_data = std::nullopt);
// Returns the partitions, sorted; none if `bytes` are malformed.
std::vector<NamedPartition> decode_assignment(const Bytes& bytes);

}  // namespace pabal::client
