// The transactional ids in one partition of __transaction_state, with their producers and the state
// of their transactions. Owned by the coordinator of that partition. Pure: it takes requests and
// the time, and returns records and markers. The state changes as soon as a record is created. If
// the record cannot be written, the shard is discarded and loaded again. Responses are sent only
// after their records are committed, so nothing has to be undone.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/error_code.h"
#include "base/result.h"
#include "transaction/effects.h"
#include "transaction/settings.h"
#include "transaction/transaction.h"
#include "wire/describe_transactions.h"
#include "wire/end_txn.h"
#include "wire/init_producer_id.h"
#include "wire/list_transactions.h"

namespace pabal::transaction {

class Shard {
public:
    // `settings` must outlive the shard.
    explicit Shard(const Settings* settings) : settings_(settings) {}
    Shard(const Shard&) = delete;
    Shard& operator=(const Shard&) = delete;

    // Applies a record of the log while it is loaded. Error: INVALID_RECORD if it is malformed.
    Status replay(const record::KeyValue& record, Moment moment);
    // Completes the load. Markers that may not have been written are requested again.
    void loaded(Effects* effects) const;
    // Sets the finalized level of transaction.version.
    void learn(std::int16_t transaction_version) { transaction_version_ = transaction_version; }

    bool knows(const std::string& transactional_id) const { return find(transactional_id); }
    // Returns whether the next response may need a new producer id.
    bool needs_producer_id(const std::string& transactional_id) const;
    // Returns whether the transaction is decided but not all of its markers are written.
    bool is_ending(const std::string& transactional_id) const;
    // Handles a request with a transactional id. Returns CONCURRENT_TRANSACTIONS while a
    // transaction ends, which this request may have caused: the client tries again.
    wire::InitProducerIdResponse init_producer_id(const wire::InitProducerIdRequest& request,
                                                  std::optional<ProducerId> fresh, Moment moment,
                                                  Effects* effects);
    ErrorCode add_partitions(const Producer& producer, const Partitions& partitions,
                             std::int16_t client_transaction_version, Moment moment,
                             Effects* effects);
    // Checks whether the partition is part of the transaction (KIP-890). Error:
    // TRANSACTION_ABORTABLE if it is not.
    ErrorCode verify(const Producer& producer, const std::string& topic,
                     PartitionIndex partition) const;
    // Ends a transaction. From version 5 on, the producer gets its next epoch (KIP-890).
    wire::EndTxnResponse end(const wire::EndTxnRequest& request, int version,
                             std::optional<ProducerId> fresh, Moment moment, Effects* effects);
    // Records that every partition of the transaction has its marker or was deleted.
    void marked(const Markers& markers, Moment moment, Effects* effects);

    // Error: TRANSACTIONAL_ID_NOT_FOUND.
    wire::DescribeTransactionsResponse::TransactionState describe(
        const std::string& transactional_id) const;
    struct Filter {
        std::set<State> states;             // Empty means all.
        std::set<ProducerId> producer_ids;  // Empty means all.
        std::int64_t longer_than_ms = -1;   // Least age of the transaction; -1 means all.
    };
    // Lists transactions ordered by transactional id.
    void list(const Filter& filter, Moment moment,
              std::vector<wire::ListTransactionsResponse::TransactionState>* listed) const;

    // Removes ids that were not used within transactional.id.expiration.ms.
    void expire_ids(Moment moment, Effects* effects);
    void expire(const std::string& transactional_id, Moment moment, Effects* effects);
    bool has_expired(const std::string& transactional_id, Moment moment) const;
    // Returns when `elapsed` must be called: at the earliest timeout of a transaction.
    Instant deadline() const;
    // Aborts transactions that exceed their timeout, and fences their producers.
    // Invariant: no-transaction-hangs.
    void elapsed(Moment moment, Effects* effects);
    // Does the same before the timeout. Error: INVALID_TXN_STATE if no transaction is open.
    ErrorCode time_out(const std::string& transactional_id, Moment moment, Effects* effects);

    std::size_t transactional_id_count() const { return transactions_.size(); }
    std::vector<std::string> ids() const;

    // Returns the estimated memory of the id; nothing during a transaction, or if its record would
    // not restore it.
    std::optional<std::size_t> idle_bytes(const std::string& transactional_id) const;
    // Forgets the id without a record; the caller restores it before its next request. Returns
    // whether it existed.
    bool evict(const std::string& transactional_id);
    // Takes over the ids of `other`, none of which is in this shard.
    void adopt(Shard* other);
    // Returns the record that restores an existing id.
    record::KeyValue snapshot(const std::string& transactional_id) const;

private:
    struct Entry {
        Transaction transaction;
        Instant armed = Instant::never();  // Its entry in timers_.
    };

    const Transaction* find(const std::string& transactional_id) const;
    void set(const std::string& transactional_id, Transaction next, Moment moment);
    void write(const std::string& transactional_id, Transaction next, Moment moment,
               Effects* effects);
    void begin_end(const std::string& transactional_id, Transaction next, bool commit,
                   Moment moment, Effects* effects);
    void fence(const std::string& transactional_id, Moment moment, Effects* effects);
    void complete(const std::string& transactional_id, Moment moment, Effects* effects);
    Markers markers_of(const std::string& transactional_id, const Transaction& transaction) const;

    const Settings* settings_;
    std::int16_t transaction_version_ = 0;
    std::map<std::string, Entry> transactions_;
    std::set<std::pair<Instant, std::string>> timers_;
};

}  // namespace pabal::transaction
