// Copies groups from the source of a link to this cluster: their settings, and their progress in
// the topics that are being copied, at most up to this cluster's high watermark. A group with
// members here is left alone, and progress is never taken back.
#pragma once

#include <map>
#include <set>
#include <string>

#include "links/cluster_reader.h"
#include "links/finding.h"
#include "metadata/broker_config.h"
#include "metadata/topic_pattern.h"

namespace pabal::links {

// The answers of the source that rarely change, so that most rounds do not ask for them.
struct GroupMemory {
    std::map<std::string, Result<SeenSettings>> settings;
    Status may_read_states;
    Instant next_renewal;  // In policy time: when the unchanged offsets are committed again.
};

struct GroupCopy {
    io::Ports* ports;
    ClusterReader* source;
    const SeenCluster* source_cluster;
    ClusterReader* home;  // This cluster.
    const metadata::ConfigView* home_settings;
    const metadata::TopicPattern* pattern;
    std::set<std::string> topics;
    GroupMemory* memory;
};

// Adds what is to be said about single groups to `findings`. An error means that groups may have
// been missed; the others are copied all the same.
io::Task<Status> copy_groups(GroupCopy copy, Findings* findings);

}  // namespace pabal::links
