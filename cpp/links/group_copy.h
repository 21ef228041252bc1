// Copies committed offsets from the source of a link to this cluster's coordinators: those of
// topics that are being copied, at most up to this cluster's high watermark. The coordinator
// refuses them for a group with members, and keeps an offset that is larger. Of a share group, only
// the start offsets are copied.
#pragma once

#include <map>
#include <set>
#include <string>

#include "links/cluster_reader.h"
#include "links/finding.h"

namespace pabal::links {

struct GroupCopy {
    ClusterReader* home;  // This cluster.
    const metadata::TopicPattern* pattern;
    std::set<std::string> topics;
    std::map<std::string, GroupOffsets> at_source;
};

// Returns what is to be said about single groups.
io::Task<Result<Findings>> copy_groups(GroupCopy copy);

}  // namespace pabal::links
