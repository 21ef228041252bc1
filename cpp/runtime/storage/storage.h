// What all partition logs of a shard share: its log directories, checkpoints and background work.
// Owned by Partitions; lives on the shard.
#pragma once

#include <utility>
#include <vector>

#include "base/log.h"
#include "io/ports.h"
#include "runtime/storage/background_work.h"
#include "runtime/storage/checkpoints.h"
#include "runtime/storage/log_directories.h"
#include "runtime/storage/traffic.h"
#include "runtime/storage/unflushed_logs.h"

namespace pabal::runtime {

struct Storage {
    // All outlive this object.
    Storage(io::Ports* node_ports, BrokerStore* broker_store, const Logger* logger,
            std::vector<LogDirectory> log_directories, UnflushedLogs::Limits unflushed_limits)
        : ports(node_ports),
          store(broker_store),
          log(logger),
          background(&node_ports->clock),
          directories(node_ports, logger, &background, std::move(log_directories)),
          checkpoints(node_ports, broker_store, logger),
          unflushed(&node_ports->clock, unflushed_limits) {}

    io::Ports* ports;
    BrokerStore* store;
    const Logger* log;
    BackgroundWork background;
    LogDirectories directories;
    Checkpoints checkpoints;
    UnflushedLogs unflushed;
    Traffic traffic;
};

}  // namespace pabal::runtime
