// The state of one transactional id, and its records in __transaction_state in the format of Kafka
// 4.4. These are values; Shard implements the transitions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "record/key_value.h"
#include "transaction/effects.h"

namespace pabal::transaction {

// The states of a transaction, with the numbers of the records.
//
//   empty ──add──▶ ongoing ──end──▶ prepare_commit ──all marked──▶ complete_commit ──add──▶ ongoing
//     ▲               │                                                  │
//     │               └──end, time-out, another producer──▶ prepare_abort ──▶ complete_abort ──▶ …
//     └────────────────────────── init of a complete one ◀───────────────┘
enum class State : std::int8_t {
    empty = 0,
    ongoing = 1,
    prepare_commit = 2,
    prepare_abort = 3,
    complete_commit = 4,
    complete_abort = 5,
    // States that exist in Kafka's requests, but which no transaction ever has.
    dead = 6,
    prepare_epoch_fence = 7,
};

const char* state_name(State state);
std::optional<State> state_of(const std::string& name);
inline bool is_prepared(State state) {
    return state == State::prepare_commit || state == State::prepare_abort;
}

struct Transaction {
    ProducerId producer_id = no_producer_id;
    ProducerId previous_producer_id = no_producer_id;
    // The producer's next id, once the epochs of this one are used up. Set until the last markers
    // with this id are written (KIP-890).
    ProducerId next_producer_id = no_producer_id;
    ProducerEpoch producer_epoch = no_producer_epoch;
    // The epoch before the current one, with which a client may repeat its request. Not in the log.
    ProducerEpoch last_producer_epoch = no_producer_epoch;
    std::int32_t timeout_ms = 0;
    State state = State::empty;
    Partitions partitions;
    std::int64_t start_timestamp = -1;
    std::int64_t last_update_timestamp = -1;
    std::int16_t client_transaction_version = 0;

    bool operator==(const Transaction&) const = default;

    // Returns whether no epoch is left that could fence the current one.
    bool is_epoch_exhausted() const;
};

// Tagged fields are written from transaction.version 1 on.
record::KeyValue transaction_record(const std::string& transactional_id,
                                    const Transaction& transaction,
                                    std::int16_t transaction_version);
record::KeyValue transaction_tombstone(const std::string& transactional_id);

struct TransactionRecord {
    std::string transactional_id;
    std::optional<Transaction> transaction;  // Nothing if the id was removed.
};
// Returns nothing for a tombstone of an unknown type. Errors: UNSUPPORTED_VERSION for a record of a
// later Kafka; others name the malformed field.
Result<std::optional<TransactionRecord>> parse_transaction_record(
    const Bytes& key, const std::optional<Bytes>& value);

}  // namespace pabal::transaction
