// Computes the next state of one partition: replicas, in-sync replicas and leader. The caller sets
// the fields that should change. `record` then completes a reassignment whose replicas are all in
// sync, elects a leader if needed, and returns the differences. Pure.
//
// The leader is elected from the in-sync replicas. If there are none left, an eligible leader
// replica is elected (KIP-966): one that left the in-sync replicas while these were fewer than
// min.insync.replicas. It has all committed records, because nothing was committed without it. If
// there is none either, the replicas' logs decide (log_reports.h). Any live replica can lead if
// unclean.leader.election.enable is set: it is then the only in-sync replica and recovering
// (KIP-704), and records may be lost. Without eligible.leader.replicas.version, the last in-sync
// replica stays in sync even if its broker is down, and leads again when that returns.
#pragma once

#include <optional>
#include <vector>

#include "base/ids.h"
#include "controller/placement.h"
#include "wire/records/partition_change_record.h"

namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
struct BrokerImage;
struct PartitionImage;
struct TopicImage;
}  // namespace pabal::metadata

namespace pabal::controller {

// Decides which replicas may lead and be in sync while a broker joins or leaves, which the image
// does not show yet.
struct Electable {
    const metadata::ClusterImage& image;
    BrokerId leaving = no_broker;
    BrokerId coming = no_broker;
    // The broker whose replica has moved to another directory than the image says.
    BrokerId moved = no_broker;
    DirectoryId moved_to{};

    // Returns whether the replica's broker is active and its log directory is available. A broker
    // that is shutting down or suspended counts where it is still in sync.
    bool operator()(const metadata::PartitionImage& partition, BrokerId replica) const;
};

enum class Election : std::uint8_t {
    when_needed,  // Keeps the leader as long as it may lead.
    preferred,    // Elects the first replica if it may lead.
};

// The changes of a partition, or nothing.
using Change = std::optional<wire::PartitionChangeRecord>;

// Invariant: leader-in-sync, eligible-misses-nothing.
class PartitionChange {
public:
    // All arguments must outlive this object.
    PartitionChange(const Electable& electable, const metadata::BrokerConfig& config,
                    const metadata::TopicImage& topic, PartitionIndex index);

    // The requested state, which starts as the current one.
    Replicas isr;
    Replicas replicas;
    Replicas removing;
    Replicas adding;
    std::vector<DirectoryId> directories;  // Of the current replicas, in their order.
    bool recovering;
    Election election = Election::when_needed;
    bool unclean = false;  // Allows an unclean election whatever the settings say (ElectLeaders).
    bool unclean_by_setting = true;  // Allows one if unclean.leader.election.enable is set.
    // This replica may have lost the end of its log, so it is no longer eligible.
    BrokerId lost_its_end = no_broker;
    // Leads if no in-sync or eligible replica can. It has every committed record, unless `unclean`.
    BrokerId chosen = no_broker;

    // These replicas are neither in sync nor eligible any more, even if no other one is.
    void distrust(const Replicas& distrusted);

    // Returns the changes. `random` chooses the directories of added replicas.
    Change record(Prng& random);
    // Does the same if no replica is added.
    Change record();

private:
    void complete_reassignment();
    void remember_eligible();
    void remember_last_leader(const wire::PartitionChangeRecord& record);
    bool last_leader_may_lead() const;
    bool can_commit() const;
    bool may_lead(BrokerId replica) const;
    bool may_be_unclean() const;
    void elect(wire::PartitionChangeRecord& record);
    Change build(Prng* random);

    const Electable& electable_;
    const metadata::BrokerConfig& config_;
    const metadata::TopicImage& topic_;
    PartitionIndex index_;
    const metadata::PartitionImage& partition_;
    bool keeps_eligible_;
    Replicas eligible_;
    Replicas formerly_eligible_;
    Replicas distrusted_;
    Replicas last_known_;  // The last leader, while there is no leader.
};

// Returns whether the broker can use this directory. Kafka's special ids, except "lost", count as
// available.
bool has_online(const metadata::BrokerImage& broker, DirectoryId directory);
// Returns whether eligible.leader.replicas.version is finalized above 0.
bool keeps_eligible_leaders(const metadata::ClusterImage& image);
bool contains(const Replicas& replicas, BrokerId broker);
Replicas without(const Replicas& replicas, BrokerId broker);
Replicas without(const Replicas& replicas, const Replicas& others);
// Returns whether the replica had every committed record, whatever its disk has lost since.
bool was_complete(const metadata::PartitionImage& partition, BrokerId replica);
// Returns whether the partition is being reassigned (KIP-455).
bool is_reassigned(const metadata::PartitionImage& partition);

}  // namespace pabal::controller
