// Chooses the brokers for the new partitions of one topic. Each replica goes to the broker that has
// the fewest of its kind, so that leaders and replicas are spread evenly, and the others share the
// partitions of a broker that fails. Racks lead in turn, and a partition has as many racks as it
// can. Fenced brokers come last in their rack and never lead; cordoned ones get nothing. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "controller/placement.h"

namespace pabal::controller {

class Placer {
public:
    struct Candidate {
        BrokerId id;
        bool is_active = true;
    };
    using RacksByName = std::map<std::optional<std::string>, std::vector<Candidate>>;

    // Error: INVALID_REPLICATION_FACTOR if there are too few brokers or none is active.
    static Result<Placer> of(const metadata::ClusterImage& image, int replication_factor,
                             Prng& random);
    // The racks have at least `replication_factor` brokers, and an active one.
    Placer(RacksByName by_name, int replication_factor, Prng& random);

    // Returns the replicas of `count` partitions that follow the topic's `existing` ones.
    std::vector<Replicas> place(std::size_t count,
                                std::span<const metadata::PartitionImage> existing = {});

private:
    struct Broker {
        BrokerId id;
        bool is_active = true;
        std::size_t rack = 0;
        std::size_t led_count = 0;
        std::size_t held_count = 0;  // With those that it leads.
        // By position in the ring: how many of its partitions have that first follower.
        std::vector<std::size_t> heir_counts;
    };

    BrokerId next_leader() const;
    BrokerId next_follower(const Replicas& replicas) const;
    void count_replica(const Replicas& replicas, std::size_t index);

    int replication_factor_;
    // Decides ties. The racks alternate, and the order is random, so that small topics even out.
    std::vector<Broker> ring_;
    std::map<BrokerId, std::size_t> positions_;
    std::vector<std::size_t> rack_led_counts_;
};

}  // namespace pabal::controller
