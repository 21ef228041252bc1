// Elections by what the replicas really have. Brokers report their logs of partitions without a
// leader in their heartbeats, and the most complete one leads as soon as it must hold every
// committed record (the unclean recovery of KIP-966). They also report logs that contradict the
// metadata. Owned by the active controller; a new one learns everything from the next heartbeats.
// Pure.
#pragma once

#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"
#include "wire/broker_heartbeat.h"

namespace pabal::metadata {
class BrokerConfig;
}

namespace pabal::controller {

using ReportedLog = wire::BrokerHeartbeatRequest::ReportedLog;

// Takes a replica that has lost its end out of the in-sync and the eligible replicas, and stops a
// partition whose leader lacks committed records. To be applied before the broker is unfenced.
std::vector<metadata::Record> correct_by_logs(const wire::BrokerHeartbeatRequest& request,
                                              const metadata::BrokerConfig& config,
                                              const metadata::ClusterImage& image);

class LogReports {
public:
    // A disk can lose data without a trace, so brokers that start together are all heard first.
    static constexpr Duration grace = Duration::seconds(2);

    // Replaces what the broker has reported.
    void heard(const wire::BrokerHeartbeatRequest& request, Instant now);
    // Returns the elections that the reports allow, among the partitions of this broker.
    std::vector<metadata::Record> elect(BrokerId broker, const metadata::BrokerConfig& config,
                                        const metadata::ClusterImage& image, Instant now) const;
    // Returns the replica with the most complete log among those that can lead, or no_broker.
    BrokerId most_complete(const TopicPartition& id, const metadata::ClusterImage& image) const;

    struct Answer {
        BrokerId replica;
        ReportedLog log;
        Instant since;
    };

private:
    struct Reporter {
        BrokerEpoch epoch{-1};
        bool reports_logs = false;  // Older versions do not.
        std::map<TopicPartition, Answer> answers;
    };

    // Returns the current answers of active brokers, in the order of the replicas.
    std::vector<Answer> answers_for(const TopicPartition& id,
                                    const metadata::ClusterImage& image) const;
    bool cannot_report(BrokerId broker, const metadata::ClusterImage& image) const;
    BrokerId safe_leader(const TopicPartition& id, const metadata::ClusterImage& image,
                         Instant now) const;

    std::map<BrokerId, Reporter> reporters_;
};

}  // namespace pabal::controller
