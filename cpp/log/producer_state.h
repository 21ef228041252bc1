// The state of the producers of one partition (KIP-98): the sequence numbers that distinguish
// retries from gaps, the epochs that fence zombies, and the open transactions. Owned by the
// partition's log, which creates it with the first batch that has a producer id. Pure. It follows
// Kafka's rules, so that Kafka derives the same state from the same batches.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"

namespace pabal::log {

enum class AppendOrigin;
struct ActiveProducer;

// What a batch says about its producer.
struct ProducerBatch {
    ProducerId producer = no_producer_id;
    ProducerEpoch epoch = no_producer_epoch;
    std::int32_t base_sequence = -1;
    std::int32_t last_sequence = -1;
    Offset base_offset;
    Offset last_offset;
    std::int64_t max_timestamp = -1;
    bool transactional = false;

    // Set for commit and abort markers only.
    struct Marker {
        bool abort = false;
        std::int32_t coordinator_epoch = -1;
    };
    std::optional<Marker> marker;
    bool resets = false;  // The control record of a fail-over, which has no producer.
};

// A transaction that a marker has just ended.
struct CompletedTransaction {
    ProducerId producer;
    Offset first_offset;
    Offset last_offset;         // Offset of the marker.
    Offset last_stable_offset;  // The log's last stable offset after the marker.
    bool aborted = false;
};

class ProducerState {
public:
    static constexpr int remembered_batches = 5;

    // The stored position of one of the producer's last five batches.
    struct Written {
        Offset base_offset;
        Offset last_offset;
        std::int64_t timestamp = -1;
    };
    // Unlike in Kafka, the batches of a transaction that has ended have no duplicates.
    std::optional<Written> duplicate_of(const ProducerBatch& batch) const;
    // Checks whether a batch may be appended. Errors: out_of_order_sequence_number,
    // unknown_producer_id, invalid_producer_epoch, invalid_txn_state,
    // transaction_coordinator_fenced.
    Status check(const ProducerBatch& batch, AppendOrigin origin) const;
    // Records a batch that was appended or found in the log at the time `now`, without checks.
    // Returns the transaction that it ended, if any.
    std::optional<CompletedTransaction> appended(const ProducerBatch& batch, WallTime now = {});

    // Forgets all producers, because their ids were those of another cluster. A transaction is
    // still open only if the copy that failed over began after its last record.
    void reset() {
        producers_.clear();
        open_transactions_.clear();
    }

    bool empty() const { return producers_.empty(); }
    std::size_t producer_count() const { return producers_.size(); }
    std::vector<ActiveProducer> active_producers() const;
    std::optional<ActiveProducer> active_producer(ProducerId producer) const;

    // Returns the first offset of the oldest transaction that is open, or whose marker is not yet
    // below the high watermark. Invariant: last-stable-offset-monotonic.
    std::optional<Offset> first_unstable_offset(Offset high_watermark) const;
    // Forgets transactions whose markers are below the high watermark.
    void forget_completed_below(Offset high_watermark);
    // Unlike Kafka, counts from a producer's last append, however old its records were.
    void forget_expired(WallTime now, Duration expiration);
    bool has_expired(WallTime now, Duration expiration) const;

    // Returns the content of Kafka's `.snapshot` file: version, CRC-32C, entries. Kafka writes one
    // entry per producer. Here each remembered batch has an entry, oldest first, and Kafka uses the
    // last one. If the last append was well after its timestamp, a copy of the last entry with the
    // time of the append comes first.
    std::string snapshot() const;
    // Replaces the whole state. An error describes what is wrong with the content.
    Status load_snapshot(ByteView content);

private:
    struct Batch {
        std::int32_t last_sequence = -1;
        std::int32_t offset_delta = 0;
        Offset last_offset{-1};
        std::int64_t timestamp = -1;
    };
    struct Producer {
        ProducerEpoch epoch = no_producer_epoch;
        std::int8_t batch_count = 0;
        std::int32_t coordinator_epoch = -1;
        std::int64_t last_timestamp = -1;
        std::int64_t active_at = -1;  // The later of `last_timestamp` and the last append.
        std::optional<Offset> transaction_start;
        std::array<Batch, remembered_batches> batches;  // Oldest first.

        std::int32_t last_sequence() const {
            return batch_count == 0 ? -1 : batches[batch_count - 1].last_sequence;
        }
        bool is_expired(WallTime now, Duration expiration) const {
            return !transaction_start &&
                   now.milliseconds - active_at >= expiration.to_milliseconds();
        }
        // Returns whether `batch` begins with a sequence number of a transaction that has ended.
        bool has_used_up(const ProducerBatch& batch) const;
        void take_epoch(ProducerEpoch next);
        void remember(const Batch& batch);
    };
    struct Transaction {
        ProducerId producer;
        Offset last_offset;  // Offset of its marker, once there is one.
    };

    static ActiveProducer describe(ProducerId id, const Producer& producer);

    std::map<ProducerId, Producer> producers_;
    std::map<Offset, Transaction> open_transactions_;  // By first offset.
    // Transactions whose markers may not be replicated yet.
    std::map<Offset, Transaction> completed_transactions_;
};

}  // namespace pabal::log
