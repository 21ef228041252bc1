// Measures how long this broker's commits wait for each *part* that they need: its shards, its log
// directories and the other brokers. It looks at the records that wait, and it tries each part
// regularly, so that the end of a stall shows although the broker leads nothing any more. Nothing
// is added to the path of a record. Owned by BrokerHealth; lives on the first shard.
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
        BrokerId broker = no_broker;  // If it is another broker.
        replication::Stall stall;
        bool is_dead = false;      // The broker has closed its connection and refuses new ones.
        bool says_fenced = false;  // The broker's metadata has this one as fenced.
        // The directory is stalled only by its slow trials, which begins no suspension.
        bool is_only_trial = false;

        bool is_being_tried = false;
        std::optional<Instant> awaited_since;  // The first trial that has not succeeded.
        Duration trial_wait;                   // Of that trial so far, or else of the last one.
    };

    // All arguments outlive this object. The first two are those of the first shard.
    CommitWaits(Partitions* partitions, Peers* peers, const metadata::BrokerConfig* config);

    Duration patience() const { return patience_; }
    Duration interval() const { return interval_; }
    // To be called once in each interval; `delay` is by how much this call comes later. Of the
    // fenced brokers, only the `suspended` ones are tried. `metadata_wait` is for how long the
    // metadata log has lacked records that the controller's responses name.
    void check(const metadata::ClusterImage& image, const std::set<BrokerId>& suspended,
               Duration delay, Duration metadata_wait);
    // Those of the last check: the metadata log, shards, then directories, then brokers.
    const std::vector<const Part*>& parts() const { return checked_; }
    // Ends when no trial is running. Peers was stopped before.
    io::Task<void> ended();

private:
    // What the records of one shard wait for.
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
    std::int64_t intervals_ = 1;  // Between the last two checks.
    Instant suspect_until_;       // A part of this broker itself was stalled shortly before.
    // Parts are never removed, because their trials point to them.
    Part metadata_log_{.name = "metadata log"};
    std::vector<Part> shards_;
    std::map<std::string, Directory> directories_;
    std::map<BrokerId, OtherBroker> brokers_;
    std::vector<Survey> surveys_;  // The latest of each shard.
    std::vector<const Part*> checked_;
    std::size_t trial_count_ = 0;
    io::Condition trial_ended_;
};

}  // namespace pabal::runtime
