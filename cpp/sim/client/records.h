// The records of a simulation. Each has a number from its sender, which determines its content, so
// that a reader can identify the record and verify it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/result.h"
#include "base/rope.h"
#include "record/batch_builder.h"
#include "sim/checkers/checker.h"
#include "wire/fetch.h"

namespace pabal::sim {

// The last version of Produce and Fetch that uses topic names instead of ids (KIP-516).
inline constexpr int newest_by_name = 12;
// Isolation levels of Fetch and ListOffsets.
inline constexpr std::int8_t read_uncommitted = 0;
inline constexpr std::int8_t read_committed = 1;

// Returns the value of a record: its number, followed by up to `largest_padding_bytes` that the
// number determines.
std::string value_of(const RecordId& record);
// Returns the record that has this value.
RecordId record_of(ByteView value);

// The content of batches that the clients of a run have built or read. A broker changes only the
// first bytes of a batch, so a batch that is known apart from those does not need to be
// decompressed and compared again. Owned by the Load.
class KnownBatches {
public:
    struct Record {
        std::int32_t offset_delta = 0;
        RecordId record;
    };
    struct Content {
        std::vector<Record> records;
        std::optional<record::ControlRecordType> control;
    };

    // Returns null if the batch is unknown and must be read.
    const Content* find(ByteView batch) const;
    const Content* note(ByteView batch, Content content);

private:
    std::unordered_map<std::uint64_t, Content> contents_;  // Keyed by fingerprint.
};

// Builds a batch of records with these numbers.
Bytes build_batch(const SentBatch& batch, const record::BatchOptions& options, WallTime timestamp,
                  record::Codecs& codecs, KnownBatches& batches);
// Returns all records of whole batches, including transaction markers. A damaged batch is an error.
// Records of the transactions in `aborted`, which comes from a read_committed response, are marked
// as hidden.
using AbortedTransactions = std::optional<std::vector<wire::FetchResponse::AbortedTransaction>>;
Result<std::vector<ReadRecord>> read_records(const Rope& records, record::Codecs& codecs,
                                             KnownBatches& batches,
                                             const AbortedTransactions& aborted = std::nullopt);

}  // namespace pabal::sim
