// What the source of a link has besides the records that are copied: other topics, the ends of
// topics that have failed over, groups, ACLs, users and quotas. The brokers only read and show it;
// python/pabal/admin/_links/coverage.py decides what is left behind.
#pragma once

#include <optional>
#include <string>

#include "links/cluster_reader.h"
#include "links/status_lines.h"

namespace pabal::links {

struct Inventory {
    std::optional<Instant> read_at;  // When the reading began.
    std::string errors;              // Lines for the parts that the source has refused.
    StatusEntries entries;
};

// Reads the source of `link`, whose pattern is `topics`. `source` has all topics. Returns nothing
// after a failure that may pass, so that the last reading outlives the source.
io::Task<std::optional<Inventory>> read_inventory(ClusterReader* reader, const SeenCluster* source,
                                                  const metadata::ClusterImage* image,
                                                  std::string link, std::string topics);

void describe(const std::string& link, const Inventory& inventory, Instant now,
              StatusEntries* into);

}  // namespace pabal::links
