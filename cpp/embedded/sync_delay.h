// The slow or stalled disk that a FaultFile gives a broker, on one of its shards. A job that has
// synced returns late. It waits on its shard, because the threads of the disk pool also work for
// the other brokers of the process.
#pragma once

#include <cstdint>
#include <memory>

#include "base/ids.h"
#include "embedded/fault_file.h"
#include "io/clock.h"
#include "io/condition.h"

namespace pabal::embedded {

class SyncDelay {
public:
    SyncDelay(std::shared_ptr<FaultFile> file, BrokerId node, io::Clock* clock)
        : file_(std::move(file)), node_(node), clock_(clock) {}

    // Faults apply only between these calls, so that a test can always start and stop the broker.
    void node_started() { has_started_ = true; }
    void node_stopping();
    void faults_changed() { changed_.notify_all(); }

    // Returns when the delay has passed, or its fault has ended.
    io::Task<void> wait();

private:
    // Returns the longest delay that applies.
    Duration delay();

    const std::shared_ptr<FaultFile> file_;
    const BrokerId node_;
    io::Clock* clock_;
    io::Condition changed_;
    std::uint64_t version_ = 0;  // Of the table from which `delay_` was read.
    Duration delay_;
    bool has_started_ = false;
    bool is_stopping_ = false;
};

}  // namespace pabal::embedded
