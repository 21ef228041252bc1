// A scenario: the workloads, the faults, and the probes that must be reached, as described by a
// file in tests/core/sim. Times are ranges, from which random values are drawn.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "sim/network.h"

namespace pabal::sim {

struct DurationRange {
    Duration least;
    Duration most;
};

struct TopicSpec {
    std::string name;
    std::int32_t partitions = 1;
    std::int16_t replication_factor = 1;
    std::map<std::string, std::string> config;

    bool is_synced() const {
        const auto entry = config.find("flush.messages");
        return entry != config.end() && entry->second == "1";
    }
};

struct WorkloadSpec {
    std::string kind;  // A name from workloads/kinds.cc.
    std::int32_t clients = 1;
    bool idempotent = false;
    // For transactional producers. With 2, half of them get a new epoch with each end of a
    // transaction (KIP-890); otherwise none do.
    std::int16_t transaction_version = 2;
    // Transactional producers sometimes disappear before the response to the end of a transaction.
    bool vanishes = false;
    // Transactional producers that keep their epoch take back the sequence numbers of the last
    // batch when they abort, as librdkafka does if it believes that the batch was not written.
    bool reuses_sequences = false;
    bool commits = false;  // Group members also commit their positions.
    std::vector<std::int16_t> acks{-1};
    std::int32_t batch_records_max = 10;
    DurationRange pause{Duration::milliseconds(0), Duration::milliseconds(20)};
};

struct FaultSpec {
    // "kill", "kill-in-disk-operation", "power-loss", "power-loss-in-disk-operation", "restart",
    // "come-and-go" (of several brokers), "disk-full", "disk-errors", "directory-breaks",
    // "disk-slow", "pause", "network-slow", "reset-streams", "cut", "split", "advance",
    // "clock-jump" (of one among several brokers),
    // "kill-behind-split" (of several brokers), "cut-line" (between two clusters)
    std::string kind;
    // The most brokers that are affected at once, all of one cluster; the number is random.
    std::uint32_t most = 1;
    DurationRange every;  // The time between the end of one fault and the next.
    DurationRange lasts{Duration::milliseconds(1), Duration::seconds(2)};
};

// A seed that once found a failure, with its description.
struct RegressionSeed {
    std::uint64_t seed = 0;
    std::string broke;
};

struct Scenario {
    std::string name;
    std::string description;
    Duration safety = Duration::seconds(20);
    // The virtual time in which everything must work again after all faults have ended.
    Duration liveness = Duration::seconds(60);
    std::uint32_t brokers = 1;  // In each cluster.
    std::map<std::string, std::string> broker_config;
    // Feature levels; features that are not listed have their highest level.
    std::map<std::string, std::int16_t> features;
    std::uint64_t disk_bytes = 256 << 20;
    NetworkProfile network;
    std::vector<TopicSpec> topics;
    std::vector<WorkloadSpec> workloads;
    std::vector<FaultSpec> faults;
    // Probes that many seeds of this scenario together must reach.
    std::vector<std::string> must_reach;
    std::vector<RegressionSeed> regressions;

    // Returns whether there is a second cluster, which the workload "operate-links" brings along.
    bool is_linked() const;
    // Returns whether no setting of the brokers or the topics keeps a lone replica from syncing.
    bool syncs_by_default() const;
    // Returns the hosts of the brokers of cluster 0 or 1, ordered by id.
    std::vector<std::string> hosts(std::int32_t cluster) const;
};

// Reads the scenario from a file. An error names the line or key.
Result<Scenario> load_scenario(const std::string& path);
Result<Scenario> parse_scenario(std::string_view content, const std::string& name);

}  // namespace pabal::sim
