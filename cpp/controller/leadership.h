// Leader elections and changes of the in-sync replicas when a broker joins, leaves or loses a
// directory, and later corrections: electing leaders that were missing, and returning to preferred
// leaders. Pure: each function adds the PartitionChangeRecords that are needed. If no replica is in
// sync any more, `config` decides whether another one may lead (unclean.leader.election.enable).
#pragma once

#include <set>
#include <vector>

#include "base/ids.h"
#include "controller/log_reports.h"
#include "controller/outcome.h"
#include "metadata/record.h"
#include "wire/elect_leaders.h"

namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
}  // namespace pabal::metadata

namespace pabal::controller {

// Handles a broker that was fenced or unregistered: it leads nothing and leaves the in-sync
// replicas wherever there are others. If it was the last one, the partition has no leader;
// partition_change.h describes which replicas can lead it later. With `lost_its_end`, its logs may
// have lost their end, so it is not eligible either.
void broker_left(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                 BrokerId broker, bool lost_its_end, std::vector<metadata::Record>& records);

// Handles a broker that is about to shut down: other brokers take over the partitions that they can
// lead. It continues with the rest until it is fenced.
void broker_leaves(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                   BrokerId broker, std::vector<metadata::Record>& records);

// Handles a suspended broker that partitions rely on: others lead where they can, and it stays in
// sync where they are fewer than min.insync.replicas.
void broker_steps_back(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                       BrokerId broker, std::vector<metadata::Record>& records);
// Returns whether a partition would have no leader, or too few in-sync replicas, because `broker`
// is fenced.
bool is_relied_on(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                  BrokerId broker);
// Returns whether a partition has too few in-sync replicas to commit or to survive the loss of its
// leader, and `broker` could become one.
bool is_missed(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
               BrokerId broker);

// Handles a broker that was unfenced: it leads partitions without a leader for which it is in sync.
void broker_came(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                 BrokerId broker, std::vector<metadata::Record>& records);

// Handles a broker whose new process has replaced a dead one: it leaves and joins in one step, so
// that each partition changes only once. Partitions that it continues to lead start a new leader
// epoch, because it may have lost the end of its log. It then gives up partitions of which other
// replicas may have more.
void broker_restarted(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                      BrokerId broker, bool lost_its_end, std::vector<metadata::Record>& records);

// Handles a broker that has lost these directories: its replicas there are no longer in sync, as if
// it had left those partitions.
void directories_lost(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                      BrokerId broker, const std::set<DirectoryId>& directories,
                      std::vector<metadata::Record>& records);

// Returns whether another broker could take over a partition that `broker` leads.
bool leads_what_others_could(const metadata::ClusterImage& image, BrokerId broker);

// Elects leaders for partitions without one, if a setting now allows an unclean election.
void elect_missing_leaders(const metadata::ClusterImage& image,
                           const metadata::BrokerConfig& config,
                           std::vector<metadata::Record>& records);

// Returns partitions to their preferred leaders (auto.leader.rebalance.enable), at most `max_count`
// at once.
void balance_leaders(const metadata::ClusterImage& image, const metadata::BrokerConfig& config,
                     std::size_t max_count, std::vector<metadata::Record>& records);

// Handles a client's request for an election (KIP-460): of the preferred leader, or an unclean
// election where there is no leader, of the named replica or else of the most complete one.
Outcome<wire::ElectLeadersResponse> elect_leaders(const wire::ElectLeadersRequest& request,
                                                  const metadata::BrokerConfig& config,
                                                  const metadata::ClusterImage& image,
                                                  const LogReports& logs = {});

}  // namespace pabal::controller
