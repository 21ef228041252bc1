// The parts of one shard that serve share groups (KIP-932), apart from their members, which belong
// to the group coordinator. Owned by the node.
//
//   leader of a partition      SharePartitions ──┐
//                                                ├──▶ ShareStates ──▶ ShareCoordinator
//   coordinator of a group     ShareOffsets ─────┘                    of any broker
#pragma once

#include <utility>

#include "runtime/coordinators/share_coordinator.h"
#include "runtime/shares/context.h"
#include "runtime/shares/share_offsets.h"
#include "runtime/shares/share_partitions.h"
#include "runtime/shares/share_states.h"

namespace pabal::runtime {

struct Shares {
    // All arguments outlive this object.
    Shares(io::Ports* ports, const metadata::BrokerConfig* config, Partitions* logs,
           GroupCoordinator* groups, Peers* peers, const Logger* log,
           decltype(ShareContext::create_topic) create_topic,
           decltype(ShareContext::catch_up) catch_up)
        : context{ports, config, logs, peers, log, std::move(create_topic), std::move(catch_up)},
          coordinator(ports, config, logs, log),
          states(&context, &coordinator),
          offsets(&context, groups, &states),
          partitions(&context, &states) {
        groups->on_share_chores([this](const std::string& group) { offsets.attend_to(group); });
    }

    // After Partitions::apply of the same delta.
    void apply(const metadata::ClusterDelta& delta,
               std::shared_ptr<const metadata::ClusterImage> image) {
        coordinator.apply(delta, std::move(image));
        partitions.apply(delta);
    }
    // Ends all waits but those for other brokers, which end when Peers is stopped.
    io::Task<void> stop() {
        context.background.stop();
        partitions.stop();
        return coordinator.stop();
    }
    // Ends when no task is running.
    io::Task<void> ended() {
        co_await context.background.ended();
        co_await states.ended();
    }

    ShareContext context;
    ShareCoordinator coordinator;
    ShareStates states;
    ShareOffsets offsets;
    SharePartitions partitions;
};

}  // namespace pabal::runtime
