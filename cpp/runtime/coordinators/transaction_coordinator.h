// The coordinator of transactions on this broker (KIP-98). Each partition of __transaction_state
// that it leads has a transaction::Shard (CoordinatedTopic), whose markers are sent once the
// decision to commit or abort is committed. Owned by the node; lives on the shard.
//
// Errors of every call: NOT_COORDINATOR if another broker leads the transactional id's partition,
// COORDINATOR_LOAD_IN_PROGRESS if loading it takes longer than a second, COORDINATOR_NOT_AVAILABLE
// if its records are not committed in time, CONCURRENT_TRANSACTIONS if an earlier transaction takes
// longer than `end_patience` to end, UNKNOWN_SERVER_ERROR after a mistake of the machine.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "base/result.h"
#include "io/ports.h"
#include "io/siblings.h"
#include "io/task.h"
#include "runtime/coordinators/coordinated_topic.h"
#include "runtime/coordinators/transaction_markers.h"
#include "transaction/settings.h"
#include "transaction/shard.h"
#include "wire/add_partitions_to_txn.h"

namespace pabal::runtime {

inline constexpr std::string_view transaction_topic = "__transaction_state";

class TransactionCoordinator {
public:
    // How long a request waits for the end of an earlier transaction.
    static constexpr Duration end_patience = Duration::seconds(1);
    using NextProducerId = std::function<io::Task<Result<ProducerId>>(Instant deadline)>;
    using PartitionErrors = std::map<std::pair<std::string, PartitionIndex>, ErrorCode>;

    // All arguments outlive this object.
    TransactionCoordinator(io::Ports* ports, const metadata::BrokerConfig* config,
                           Partitions* partitions, GroupCoordinator* groups, Peers* peers,
                           NextProducerId next_producer_id, const Logger* log);
    TransactionCoordinator(const TransactionCoordinator&) = delete;
    TransactionCoordinator& operator=(const TransactionCoordinator&) = delete;

    // After Partitions::apply of the same metadata.
    void apply(std::shared_ptr<const metadata::ClusterImage> image);
    // Ends all waits with NOT_COORDINATOR; later calls get the same error.
    void stop();
    // Ends when no task is running. Peers was stopped before.
    io::Task<void> ended();

    // The request has a transactional id.
    io::Task<wire::InitProducerIdResponse> init_producer_id(wire::InitProducerIdRequest request);
    // Adds partitions to a transaction, or only verifies that they were added (KIP-890).
    io::Task<PartitionErrors> add_partitions(transaction::Producer producer,
                                             transaction::Partitions partitions, bool verify_only,
                                             std::int16_t client_transaction_version);
    io::Task<wire::EndTxnResponse> end(wire::EndTxnRequest request, int version);
    // See transaction::Shard::time_out. Ends when the markers are written, or after `end_patience`.
    io::Task<ErrorCode> time_out(std::string transactional_id);
    io::Task<wire::DescribeTransactionsResponse::TransactionState> describe(
        std::string transactional_id);
    io::Task<wire::ListTransactionsResponse> list(wire::ListTransactionsRequest request);

    // For partitions of this broker: calls the coordinator of the transaction, on whichever broker
    // it is, to add them or to verify that they were added. INVALID_PRODUCER_EPOCH stands for
    // PRODUCER_FENCED, as in responses to producers. COORDINATOR_NOT_AVAILABLE or NETWORK_EXCEPTION
    // if the coordinator cannot be reached.
    io::Task<PartitionErrors> take_part(transaction::Producer producer,
                                        transaction::Partitions partitions, bool verify_only);
    TransactionMarkers& markers() { return markers_; }
    // transaction.partition.verification.enable
    bool verifies() const { return verifies_; }

    std::size_t transactional_id_count() const { return topic_.id_count(); }
    std::uint64_t mistake_count() const { return topic_.mistake_count(); }

    io::Siblings<TransactionCoordinator> siblings{this};

private:
    struct Active;
    using ActivePointer = std::shared_ptr<Active>;

    io::Task<Result<ActivePointer>> serving(std::string transactional_id);
    // A new producer id, if the transactional id may need one.
    io::Task<Result<std::optional<ProducerId>>> fresh_id(ActivePointer active,
                                                         std::string transactional_id);
    // Waits for the end of a transaction that is ending. False at the deadline.
    io::Task<bool> ended_by(ActivePointer active, std::string transactional_id, Instant deadline);

    transaction::Moment moment() const;
    void carry_out(const ActivePointer& active, transaction::Effects effects);
    // Lets `work` use the machine for one id, and waits until its records are committed.
    template <class Work>
    io::Task<ErrorCode> decided(ActivePointer active, const std::string* transactional_id,
                                Work work);
    // Sends the markers once the decision is committed.
    CoordinatorLog::Done sending(const ActivePointer& active,
                                 std::vector<transaction::Markers> markers);
    void marked(const ActivePointer& active, const transaction::Markers& markers);

    io::Ports* ports_;
    const metadata::BrokerConfig* config_;
    Partitions* partitions_;
    Peers* peers_;
    NextProducerId next_producer_id_;
    const Logger* log_;
    transaction::Settings settings_;
    bool verifies_;
    TransactionMarkers markers_;
    std::shared_ptr<const metadata::ClusterImage> image_;
    CoordinatedTopic topic_;
};

}  // namespace pabal::runtime
