#include "controller/placer.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/shuffle.h"
#include "metadata/cordon.h"

namespace pabal::controller {

Result<Placer> Placer::of(const metadata::ClusterImage& image, int replication_factor,
                          Prng& random) {
    RacksByName by_name;
    std::size_t active_count = 0;
    std::size_t cordoned_count = 0;
    for (const auto& [id, broker] : image.brokers()) {
        if (metadata::is_cordoned(image, id)) {
            ++cordoned_count;
            continue;
        }
        by_name[broker.rack].push_back({id, is_active(image, id)});
        if (is_active(image, id)) ++active_count;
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
    return Placer(std::move(by_name), replication_factor, random);
}

Placer::Placer(RacksByName by_name, int replication_factor, Prng& random)
    : replication_factor_(replication_factor), rack_led_counts_(by_name.size()) {
    std::vector<std::vector<Candidate>> racks;
    std::size_t count = 0;
    for (auto& [name, candidates] : by_name) {
        shuffle(candidates, random);
        count += candidates.size();
        racks.push_back(std::move(candidates));
    }
    shuffle(racks, random);
    for (std::size_t rank = 0; ring_.size() < count; ++rank) {
        for (std::size_t rack = 0; rack < racks.size(); ++rack) {
            if (rank >= racks[rack].size()) continue;
            const Candidate& next = racks[rack][rank];
            positions_[next.id] = ring_.size();
            ring_.push_back({.id = next.id,
                             .is_active = next.is_active,
                             .rack = rack,
                             .heir_counts = std::vector<std::size_t>(count)});
        }
    }
}

std::vector<Replicas> Placer::place(std::size_t count,
                                    std::span<const metadata::PartitionImage> existing) {
    for (const metadata::PartitionImage& partition : existing) {
        for (std::size_t index = 0; index < partition.replicas.size(); ++index)
            count_replica(partition.replicas, index);
    }
    std::vector<Replicas> placed(count);
    // The later replicas are the freest, so they even out what the earlier ones have left.
    for (int round = 0; round < replication_factor_; ++round) {
        for (Replicas& replicas : placed) {
            replicas.push_back(round == 0 ? next_leader() : next_follower(replicas));
            count_replica(replicas, replicas.size() - 1);
        }
    }
    return placed;
}

BrokerId Placer::next_leader() const {
    const auto load = [this](const Broker& broker) {
        return std::tuple(!broker.is_active, rack_led_counts_[broker.rack], broker.led_count);
    };
    return std::ranges::min_element(ring_, {}, load)->id;
}

BrokerId Placer::next_follower(const Replicas& replicas) const {
    std::vector<std::size_t> on_broker(ring_.size());
    std::vector<std::size_t> in_rack(rack_led_counts_.size());
    for (const BrokerId replica : replicas) {
        const std::size_t position = positions_.at(replica);
        ++on_broker[position];
        ++in_rack[ring_[position].rack];
    }
    const Broker& leader = ring_[positions_.at(replicas.front())];
    const std::size_t last = positions_.at(replicas.back());
    const auto position_at = [&](std::size_t step) { return (last + step) % ring_.size(); };
    const auto load = [&](std::size_t step) {
        const std::size_t position = position_at(step);
        const Broker& broker = ring_[position];
        // The first follower takes over when the leader fails.
        const std::size_t inherited_count = replicas.size() == 1 ? leader.heir_counts[position] : 0;
        return std::tuple(on_broker[position], in_rack[broker.rack], !broker.is_active,
                          inherited_count, broker.held_count, broker.led_count);
    };
    const auto steps = std::views::iota(std::size_t{1}, ring_.size());
    return ring_[position_at(std::ranges::min(steps, {}, load))].id;
}

// An existing replica may be on a broker that gets no new ones.
void Placer::count_replica(const Replicas& replicas, std::size_t index) {
    const auto own = positions_.find(replicas[index]);
    if (own == positions_.end()) return;
    Broker& broker = ring_[own->second];
    ++broker.held_count;
    if (index == 0) {
        ++broker.led_count;
        ++rack_led_counts_[broker.rack];
    }
    const auto leader = positions_.find(replicas.front());
    if (index == 1 && leader != positions_.end()) ++ring_[leader->second].heir_counts[own->second];
}

}  // namespace pabal::controller
