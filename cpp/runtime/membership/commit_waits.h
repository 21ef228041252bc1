// Measures how long this broker's commits wait for each *part* that they depend on: its shards, its
// log directories and the other brokers. The controller compares these waits to find a broker that
// runs but cannot commit (decision 0070).
//
// There are two measurements. A *survey* looks at how long records have been waiting. A *trial* is
// a small probe of a part, such as syncing a file. Trials show that a stall has ended even after
// the broker has lost all its leaderships, when no record waits. Both run on a timer, so they add
// no work to the path of a record.
//
// Owned by BrokerHealth; lives on the first shard.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "io/condition.h"
#include "io/network.h"
#include "io/task.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "replication/stall.h"

namespace pabal::runtime {

class Partitions;
class Peers;

class CommitWaits {
public:
    struct Part {
        std::string name;             // Such as "shard 1", "log directory /data" or "broker 2".
        BrokerId broker = no_broker;  // Set if the part is another broker.
        replication::Stall stall;
        bool is_dead = false;  // The other broker has closed its connection and refuses new ones.
        bool says_fenced = false;  // The other broker's metadata shows this broker as fenced.
        // True if the directory has not stalled any records, and no trial has hung. A stall that
        // only slow trials show does not start a suspension, because most topics commit without a
        // sync.
        bool is_only_trial = false;

        bool is_being_tried = false;
        // When the first trial since the last successful one began. Empty if the last trial
        // succeeded.
        std::optional<Instant> awaited_since;
        // The time since `awaited_since`, or else the wait for the last successful trial.
        Duration trial_wait;
    };

    // All arguments outlive this object. `partitions` and `peers` belong to the first shard.
    CommitWaits(Partitions* partitions, Peers* peers, const metadata::BrokerConfig* config);

    Duration patience() const { return patience_; }
    Duration interval() const { return interval_; }
    // Updates the stall of each part, and starts the next trials. Call it once in each interval.
    // `delay` is how late this call is, which shows that the first shard was blocked. Fenced
    // brokers get no trials unless they are in `suspended`. `metadata_wait` is how long this node's
    // metadata log has been behind the offset that the controller's responses report.
    void check(const metadata::ClusterImage& image, const std::set<BrokerId>& suspended,
               Duration delay, Duration metadata_wait);
    // Returns the parts of the last check: the metadata log, shards, directories, then brokers.
    const std::vector<const Part*>& parts() const { return checked_; }
    // Waits until no trial is running. Stop Peers first, so that the trials of brokers end.
    io::Task<void> ended();

private:
    // How long the records of one shard have waited for each directory and each follower.
    struct Survey {
        std::map<std::string, Duration> directories;
        std::map<BrokerId, Duration> followers;
    };
    struct Directory : Part {
        replication::Stall without_trials;
    };
    struct OtherBroker : Part {
        bool was_fenced = false;
    };

    static Survey survey(Partitions* shard);
    Duration trial_wait(Part* part) const;
    void note(Part* part, Duration wait, bool is_late);
    void check_shard(std::size_t shard, Duration delay);
    void check_directory(const std::string& path, bool is_on_probation);
    void check_broker(const metadata::BrokerImage& broker, bool is_suspended);
    io::Task<void> run_trial(Part* part, io::Task<bool> trial);
    io::Task<bool> try_shard(std::size_t shard);
    io::Task<bool> try_directory(std::string path);
    io::Task<bool> try_broker(Part* part, io::Address address);

    Partitions* partitions_;
    Peers* peers_;
    const metadata::BrokerConfig* config_;
    Duration patience_;
    Duration interval_;
    std::int64_t intervals_ = 1;  // The number of intervals between the last two checks.
    // Twice the patience after the last stall of one of this broker's own parts. Until then, a
    // suspended broker holds the trials of its disks to a stricter limit.
    Instant suspect_until_;
    // Parts are never removed, because their trials point to them.
    Part metadata_log_{.name = "metadata log"};
    std::vector<Part> shards_;
    std::map<std::string, Directory> directories_;
    std::map<BrokerId, OtherBroker> brokers_;
    std::vector<Survey> surveys_;  // The latest survey of each shard.
    std::vector<const Part*> checked_;
    std::size_t trial_count_ = 0;
    io::Condition trial_ended_;
};

}  // namespace pabal::runtime
