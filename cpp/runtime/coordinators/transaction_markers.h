// Sends transaction markers to the leaders of the partitions in a transaction (KIP-98), in one
// request per broker, and repeats them until every partition has its marker or was deleted. Also
// writes the markers that other coordinators send for partitions of this broker. Owned by the
// transaction coordinator; lives on the shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "io/ports.h"
#include "io/task.h"
#include "runtime/coordinators/broker_calls.h"
#include "runtime/coordinators/coordinator_log.h"
#include "runtime/partitions/split.h"
#include "transaction/effects.h"
#include "wire/write_txn_markers.h"

namespace pabal::runtime {

class GroupCoordinator;
class Partitions;

class TransactionMarkers {
public:
    // All arguments outlive this object.
    TransactionMarkers(io::Ports* ports, const metadata::BrokerConfig* config,
                       Partitions* partitions, GroupCoordinator* groups, Peers* peers,
                       const Logger* log);
    TransactionMarkers(const TransactionMarkers&) = delete;
    TransactionMarkers& operator=(const TransactionMarkers&) = delete;

    // Calls `done` once every partition has its marker or was deleted; never after `coordinator`,
    // the log with the decision, was closed.
    void send(transaction::Markers markers, std::shared_ptr<CoordinatorLog> coordinator,
              std::function<void()> done);
    // Follows changes of leaders and deleted topics.
    void learn(std::shared_ptr<const metadata::ClusterImage> image);
    // As the leader of partitions: writes markers. Ends when they are committed, or after a
    // timeout.
    io::Task<wire::WriteTxnMarkersResponse> write(wire::WriteTxnMarkersRequest request);

    // `stop` sends no more markers. `ended` waits until no task is running; requests in progress
    // end when Peers is stopped.
    void stop();
    io::Task<void> ended();

    io::Siblings<TransactionMarkers> siblings{this};

private:
    struct Ending;
    // The partitions of one transaction with the same leader.
    struct PendingMarkers {
        std::shared_ptr<Ending> ending;
        transaction::Partitions partitions;
    };
    // The marker for one partition, and its place in the response.
    struct Marking {
        const wire::WriteTxnMarkersRequest::WritableTxnMarker* marker;
        ErrorCode* error;
    };

    void distribute(const std::shared_ptr<Ending>& ending, const transaction::Partitions& to);
    io::Task<void> send_batch(BrokerId broker, std::vector<PendingMarkers> batch);
    io::Task<Result<wire::WriteTxnMarkersResponse>> deliver(BrokerId broker,
                                                            wire::WriteTxnMarkersRequest request);
    void take(PendingMarkers* pending, const wire::WriteTxnMarkersResponse& response);
    void try_later(std::shared_ptr<Ending> ending, transaction::Partitions partitions);
    void try_again();
    io::Task<void> write_here(std::span<Split<Marking>::Part> parts);
    AppendOutcome append(const wire::WriteTxnMarkersRequest::WritableTxnMarker& marker,
                         Partition* partition);

    io::Ports* ports_;
    const metadata::BrokerConfig* config_;
    Partitions* partitions_;
    GroupCoordinator* groups_;
    Peers* peers_;
    const Logger* log_;
    std::shared_ptr<const metadata::ClusterImage> image_;
    BrokerQueues<PendingMarkers> queues_;
    std::vector<PendingMarkers> later_;
    io::TimerId retry_timer_ = 0;
    bool stopped_ = false;
};

}  // namespace pabal::runtime
