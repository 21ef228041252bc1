// Reads the groups of a cluster: the committed offsets of consumer groups, and the finished jobs of
// share groups. A group or a broker that cannot be read stops no other.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "links/cluster_reader.h"
#include "metadata/topic_pattern.h"
#include "share/stored_state.h"

namespace pabal::links {

struct GroupOffset {
    Offset offset;  // -1 while a transaction is about to change it.
    LeaderEpoch epoch;
    std::string metadata;
};
using GroupOffsets = std::map<client::NamedPartition, GroupOffset>;

// A share group in one partition.
struct SeenQueue {
    share::StoredState state;  // Its state epoch is -1 while it has only the start offset.
    std::int64_t lag = -1;
};
using SeenQueues = std::map<client::NamedPartition, SeenQueue>;

struct SeenGroup {
    std::string type;  // Empty before Kafka 3.8.
    BrokerId coordinator;
    bool has_members = false;
    bool reads_other_topics = false;
    GroupOffsets offsets;
    SeenQueues queues;
    Status outcome;  // After an error, some or all partitions are missing.

    // Why only the start offsets of unfinished partitions are known; empty if all is known.
    std::string why_only_starts;
    std::int64_t unknown_finished_count = 0;  // After those start offsets; an estimate.

    bool is_share_group() const { return type == "share"; }
};

struct SeenGroups {
    std::map<std::string, SeenGroup> groups;
    Status listing;  // After an error, groups may be missing.
};

// Returns the groups that match, with their offsets or start offsets in `topics`. `cluster` has all
// topics.
io::Task<SeenGroups> read_groups(ClusterReader* reader, const SeenCluster* cluster,
                                 const metadata::TopicPattern* pattern,
                                 const std::set<std::string>* topics);

// Adds the finished jobs and the delivery counts that follow the start offsets. `allowed` keeps a
// refusal for lack of CLUSTER_ACTION, which is not provoked again: Kafka logs each as an error.
io::Task<void> read_queue_states(ClusterReader* reader, const SeenCluster* cluster,
                                 const std::set<std::string>* topics, SeenGroups* seen,
                                 Status* allowed);

}  // namespace pabal::links
