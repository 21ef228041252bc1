// The topology of a streams application (KIP-1071), and what it means in a cluster: how many tasks
// there are, and which repartition and changelog topics they need.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "wire/records/streams_group_topology_value.h"
#include "wire/streams_group_heartbeat.h"

namespace pabal::metadata {
class ClusterImage;
}

namespace pabal::group {

using Topology = wire::StreamsGroupTopologyValue;
using StreamsStatus = wire::StreamsGroupHeartbeatResponse::Status;

// The numbers are those of the protocol.
enum class StatusCode : std::int8_t {
    stale_topology = 0,
    missing_source_topics = 1,
    incorrectly_partitioned_topics = 2,
    missing_internal_topics = 3,
    shutdown_application = 4,
    assignment_delayed = 5,
    missing_client_tags = 6,
};

inline StreamsStatus streams_status(StatusCode code, std::string detail) {
    return {static_cast<std::int8_t>(code), std::move(detail)};
}

// Converts the topology of a request; the subtopologies are sorted by id.
Topology topology_from_wire(const wire::StreamsGroupHeartbeatRequest::Topology& sent);

// Checks what does not depend on the cluster. Errors: STREAMS_INVALID_TOPOLOGY, and INVALID_REQUEST
// for regular expressions, which Kafka 4.4 does not support either.
Status check_topology(const Topology& topology);

// Returns the topics that a subtopology reads, including repartition topics.
std::set<std::string> input_topics(const Topology::Subtopology& subtopology);

// Returns all topics that the subtopologies of a request, record or response name.
template <class Subtopologies>
std::set<std::string> named_topics(const Subtopologies& subtopologies) {
    std::set<std::string> names;
    for (const auto& each : subtopologies) {
        names.insert(each.source_topics.begin(), each.source_topics.end());
        names.insert(each.repartition_sink_topics.begin(), each.repartition_sink_topics.end());
        for (const auto& topic : each.repartition_source_topics) names.insert(topic.name);
        for (const auto& topic : each.state_changelog_topics) names.insert(topic.name);
    }
    return names;
}

// A topology applied to the topics of a cluster.
struct TaskLayout {
    // Why no tasks can be assigned. Without it, the topology is ready.
    std::optional<StreamsStatus> problem;
    // The internal topics to create, with their numbers of partitions.
    std::vector<Topology::TopicInfo> missing_topics;
    // Both are empty unless the topology is ready.
    std::map<std::string, std::int32_t> partition_counts;  // By topic.
    std::map<std::string, std::int32_t> task_counts;       // By subtopology.
    std::int64_t metadata_hash = 0;                        // See metadata_hash.h.
};

TaskLayout lay_out(const Topology& topology, const metadata::ClusterImage& image);

}  // namespace pabal::group
