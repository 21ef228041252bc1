// What the shards of one instance share. The instance owns it; only the board changes.
#pragma once

#include <algorithm>
#include <string>

#include "application/board.h"
#include "application/scratch_directory.h"
#include "application/settings.h"
#include "base/uuid.h"
#include "client/named_partition.h"
#include "io/store.h"
#include "streams/plan.h"

namespace pabal::application {

// How `Settings::memory_bytes` is divided.
struct Budget {
    explicit Budget(const Settings& settings)
        : store_bytes(settings.memory_bytes / 8),
          state_bytes(settings.memory_bytes / 8 * 5 / settings.thread_count),
          fetched_bytes(
              std::min<std::size_t>(settings.memory_bytes / 32 / settings.thread_count, 32 << 20)),
          unsent_bytes(fetched_bytes) {}

    std::size_t store_bytes;
    // The others are for each thread. The rest is for the batch that is being processed, and for
    // the copies that a commit, a save and an eviction make.
    std::size_t state_bytes;  // Of the tasks that run, and of those that restore.
    std::size_t fetched_bytes;
    std::size_t unsent_bytes;
};

struct Context {
    const streams::Layout layout;
    const Settings settings;
    const Uuid process;
    io::Store* const store;  // Null if the program has no state.
    ScratchDirectory* const scratch;
    Board* const board;
    const Budget budget{settings};

    const streams::Plan& plan() const { return *layout.plan; }
    // See outbox.h.
    bool uses_transactions() const {
        const auto is_logged = [](const auto& one) { return one.changelog != streams::none; };
        return settings.is_exactly_once || std::ranges::any_of(plan().stores, is_logged);
    }
    client::NamedPartition named(std::size_t topic, std::int32_t partition) const {
        return {plan().topics[topic].name, PartitionIndex(partition)};
    }
};

}  // namespace pabal::application
