// The state of the links as one broker sees it, for DescribeConfigs and for metrics.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/metrics.h"
#include "links/status_lines.h"
#include "links/watch.h"

namespace pabal::links {

// A partition that this broker leads, of a topic that has a state of a link.
struct PartitionStatus {
    std::string topic;
    PartitionIndex index;
    std::string link;
    metadata::LinkState state;
    replication::LogBounds log;
    Offset committed;
    Offset stable;
    bool has_consent;
    std::optional<replication::PartitionCopy> copy;  // For a copy.
    std::int64_t lag_records = 0;
    std::int64_t lag_bytes = 0;  // Estimated from the size of the records so far.
    std::int64_t lag_milliseconds = 0;
    std::optional<Offset> copied_end;  // After a fail-over: where this cluster's own records begin.
    std::vector<log::ActiveProducer> open_transactions;
};

// Adds those of one shard.
void add_partition_statuses(runtime::Partitions* shard, std::vector<PartitionStatus>* statuses);

void describe(const std::string& link, const Sighting& sighting, Instant now, StatusEntries* into);
void describe_topics(const metadata::ClusterImage& image, StatusEntries* into);
// Names the linked topics of which this shard has ever compacted a replica.
void describe_compacted(runtime::Partitions* shard, StatusEntries* into);
void describe(const PartitionStatus& partition, Instant now, StatusEntries* into);

void add_lag_metrics(const std::vector<PartitionStatus>& partitions, Metrics* metrics);

}  // namespace pabal::links
