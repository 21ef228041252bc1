// Decodes a part of a coordinator's log into the changes that its state machine replays. Blocks on
// the log's files, so it belongs on the disk pool.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/rope.h"
#include "record/key_value.h"

namespace pabal::runtime {

// A record, or the marker that ends a transaction.
struct LogChange {
    enum class Kind : std::int8_t { record, commit, abort };

    Kind kind = Kind::record;
    ProducerId producer = no_producer_id;  // Set in transactions.
    record::KeyValue record;
    Offset offset{-1};  // -1 if the change comes from the store.
};

// The end of a batch, and what distinguishes the batch from others that could end there.
struct BatchEnd {
    Offset offset{0};
    LeaderEpoch epoch = no_leader_epoch;
    std::uint32_t crc = 0;

    bool operator==(const BatchEnd&) const = default;
};

struct LogChanges {
    // How much of a log is decoded at a time.
    static constexpr std::int32_t step_bytes = 256 << 10;

    std::vector<LogChange> changes;
    BatchEnd end;
    bool has_gaps = false;  // Compaction has removed records.
};

// Returns the changes from offset `from` on. KAFKA_STORAGE_ERROR, CORRUPT_MESSAGE.
Result<LogChanges> read_changes(const Rope& batches, Offset from);

// Returns the group id or transactional id of a record: in all three topics it follows the record's
// type in the key. Nothing if the key is too short.
std::optional<std::string_view> coordinated_id(const record::KeyValue& record);

}  // namespace pabal::runtime
