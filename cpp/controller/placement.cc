#include "controller/placement.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "base/shuffle.h"
#include "metadata/cordon.h"

namespace pabal::controller {
namespace {

// The brokers of one rack in random order. Partitions use them in turn.
struct Rack {
    Replicas active;
    Replicas fenced;
    std::size_t next = 0;

    // Returns the broker of this rank, counted from the current position; nothing if there are
    // fewer brokers.
    std::optional<BrokerId> ranked(std::size_t rank) const {
        if (rank < active.size()) return active[(next + rank) % active.size()];
        rank -= active.size();
        if (rank < fenced.size()) return fenced[(next + rank) % fenced.size()];
        return std::nullopt;
    }
};

using RacksByName = std::map<std::optional<std::string>, Rack>;

// The racks have at least `replication_factor` brokers, and an active one.
std::vector<Replicas> place_in_racks(RacksByName by_name, std::size_t count, int replication_factor,
                                     Prng& random) {
    std::vector<Rack> racks;
    for (auto& [name, rack] : by_name) {
        shuffle(rack.active, random);
        shuffle(rack.fenced, random);
        racks.push_back(std::move(rack));
    }
    std::size_t first_rack = random.below(racks.size());
    std::vector<Replicas> placed(count);
    for (Replicas& replicas : placed) {
        while (racks[first_rack].active.empty()) first_rack = (first_rack + 1) % racks.size();
        for (std::size_t rank = 0; replicas.size() < static_cast<std::size_t>(replication_factor);
             ++rank) {
            for (std::size_t i = 0; i < racks.size(); ++i) {
                if (replicas.size() == static_cast<std::size_t>(replication_factor)) break;
                const Rack& rack = racks[(first_rack + i) % racks.size()];
                if (auto broker = rack.ranked(rank)) replicas.push_back(*broker);
            }
        }
        // Each rack advances by one broker per round.
        ++racks[first_rack].next;
        first_rack = (first_rack + 1) % racks.size();
    }
    return placed;
}

}  // namespace

bool is_active(const metadata::ClusterImage& image, BrokerId broker) {
    const metadata::BrokerImage* registered = image.broker(broker);
    return registered && !registered->fenced && !registered->in_controlled_shutdown;
}

Result<std::vector<Replicas>> place_replicas(const metadata::ClusterImage& image, std::size_t count,
                                             int replication_factor, Prng& random) {
    RacksByName by_name;
    std::size_t active_count = 0;
    std::size_t cordoned_count = 0;
    for (const auto& [id, broker] : image.brokers()) {
        if (metadata::is_cordoned(image, id)) {
            ++cordoned_count;
            continue;
        }
        Rack& rack = by_name[broker.rack];
        if (is_active(image, id)) {
            rack.active.push_back(id);
            ++active_count;
        } else {
            rack.fenced.push_back(id);
        }
    }
    if (active_count == 0)
        return Error{ErrorCode::invalid_replication_factor,
                     "No broker can take replicas now: all are fenced, cordoned or shutting down."};
    if (static_cast<std::size_t>(replication_factor) > image.brokers().size())
        return Error{ErrorCode::invalid_replication_factor,
                     "Replication factor " + std::to_string(replication_factor) +
                         " is larger than the number of registered brokers, " +
                         std::to_string(image.brokers().size()) + "."};
    if (static_cast<std::size_t>(replication_factor) > image.brokers().size() - cordoned_count)
        return Error{ErrorCode::invalid_replication_factor,
                     "Replication factor " + std::to_string(replication_factor) +
                         " is larger than the number of brokers that are not cordoned, " +
                         std::to_string(image.brokers().size() - cordoned_count) + "."};
    return place_in_racks(std::move(by_name), count, replication_factor, random);
}

std::vector<Replicas> plan_replicas(const std::vector<std::string>& racks, std::size_t count,
                                    int replication_factor, std::uint64_t seed) {
    RacksByName by_name;
    std::int32_t id = 0;
    for (const std::string& rack : racks) by_name[rack].active.push_back(BrokerId(id++));
    Prng random(seed);
    return place_in_racks(std::move(by_name), count, replication_factor, random);
}

Status check_not_cordoned(const metadata::ClusterImage& image, BrokerId broker) {
    if (!metadata::is_cordoned(image, broker)) return {};
    return Error{ErrorCode::invalid_replica_assignment,
                 "An assignment names broker " + std::to_string(broker.value()) +
                     ", whose log directories are all cordoned (cordoned.log.dirs)."};
}

DirectoryId place_directory(const metadata::ClusterImage& image, BrokerId broker, Prng& random) {
    const metadata::BrokerImage* registered = image.broker(broker);
    if (!registered) return {};
    std::vector<DirectoryId> open;
    for (DirectoryId directory : registered->directories) {
        const auto& cordoned = registered->cordoned_directories;
        if (cordoned && std::find(cordoned->begin(), cordoned->end(), directory) != cordoned->end())
            continue;
        open.push_back(directory);
    }
    if (open.empty()) return {};
    return open[open.size() == 1 ? 0 : random.below(open.size())];
}

metadata::Record new_partition(const metadata::ClusterImage& image, TopicId topic,
                               std::size_t index, const Replicas& replicas, LeaderEpoch epoch,
                               Prng& random) {
    wire::PartitionRecord record;
    record.partition_id = PartitionIndex(static_cast<std::int32_t>(index));
    record.topic_id = topic;
    for (BrokerId broker : replicas) {
        if (is_active(image, broker)) record.isr.push_back(broker);
        record.directories.push_back(place_directory(image, broker, random));
    }
    record.leader = record.isr.front();
    record.replicas = replicas;
    record.leader_epoch = epoch;
    record.partition_epoch = PartitionEpoch(0);
    return record;
}

}  // namespace pabal::controller
