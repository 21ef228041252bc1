// Control records: records that brokers write for other readers of a log, not for applications.
// They mark the ends of transactions (KIP-98) and hold the state of the metadata quorum (KIP-595,
// KIP-630, KIP-853). Clients must not write them. The values of the quorum's records are generated
// messages.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "record/attributes.h"

namespace pabal::record {

using ControlRecordKey = std::array<std::uint8_t, 4>;

ControlRecordKey control_record_key(ControlRecordType type);
// Returns nothing if the key is not that of a known control record.
std::optional<ControlRecordType> control_record_type(ByteView key);

// Returns the coordinator epoch in the value of a commit or abort marker, or nothing if the value
// is damaged.
std::optional<std::int32_t> marker_coordinator_epoch(ByteView value);

// Returns a batch with the marker that ends a transaction.
Bytes end_transaction_marker(ControlRecordType commit_or_abort, ProducerId producer_id,
                             ProducerEpoch producer_epoch, std::int32_t coordinator_epoch,
                             WallTime timestamp);
// Returns the batch of a fail-over, after which the log's earlier producers are unknown (KIP-1279).
Bytes producer_reset_batch(WallTime timestamp);
// A control record of the metadata quorum, for quorum_control_batch, which returns a batch of them.
struct QuorumControlRecord {
    ControlRecordType type;
    Bytes value;
};
Bytes quorum_control_batch(const std::vector<QuorumControlRecord>& records, Offset base_offset,
                           LeaderEpoch leader_epoch, WallTime timestamp);
Bytes quorum_control_batch(ControlRecordType type, Bytes value, Offset base_offset,
                           LeaderEpoch leader_epoch, WallTime timestamp);

}  // namespace pabal::record
