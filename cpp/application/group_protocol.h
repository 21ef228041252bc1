// The data that the instances of an application exchange through their group. They are consumer
// subscriptions and assignments, so that Kafka's tools show owners and lag; the rest is user data.
// Later versions only append fields. Data of other members may be malformed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "application/assignor.h"
#include "base/bytes.h"

namespace pabal::application {

// The name of the assignor in JoinGroup requests.
inline constexpr std::string_view protocol_name = "pabal-streams";

// What the leader tells one member.
struct Assignment {
    Share share;
    std::vector<Peer> peers;               // All members.
    std::map<TaskId, std::size_t> owners;  // Indexes into `peers`.
};

Bytes encode_candidate(const Candidate& candidate, std::int32_t generation);
std::optional<Candidate> decode_candidate(const Bytes& subscription);

// Returns the encoded assignment of each of the members.
std::vector<Bytes> encode_assignments(std::span<const Candidate> members,
                                      std::span<const Share> shares);
std::optional<Assignment> decode_assignment(const Bytes& assignment);

}  // namespace pabal::application
