// The batches of idempotent producers that a partition has refused and that will come again. The
// batches in flight behind them are refused too. Otherwise they would overtake, because a log takes
// any sequence number from a producer that it does not know (KAFKA-15591). A known producer would
// get OUT_OF_ORDER_SEQUENCE_NUMBER, after which librdkafka repeats records of other partitions.
// Owned by the partition.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/error_code.h"
#include "base/ids.h"

namespace pabal::log {
class PartitionLog;
}
namespace pabal::record {
struct ValidatedBatch;
}

namespace pabal::runtime {

struct RefusedBatch {
    // Returns nothing unless `records` begin with a batch of an idempotent producer.
    static std::optional<RefusedBatch> of(ByteView records, ErrorCode error);

    // Whether the producer will send the same records again: whole, or split if they are too large.
    bool comes_again() const;
    // Whether `other`, of the same producer, has the same epoch and a later sequence number.
    bool precedes(const RefusedBatch& other) const;

    ProducerId producer;
    ProducerEpoch epoch;
    std::int32_t sequence = 0;
    std::int32_t record_count = 0;
    ErrorCode error = ErrorCode::none;
};

class RefusedBatches {
public:
    // `log` is null while the partition has none.
    void add(RefusedBatch batch, const log::PartitionLog* log);
    // Returns false if `check` would let the batch pass and change nothing.
    bool concern(const record::ValidatedBatch& batch, const log::PartitionLog& log) const;
    // Returns an error that asks for a retry if the batch would overtake an earlier one.
    ErrorCode check(const record::ValidatedBatch& batch, const log::PartitionLog& log);
    // Forgets the batches that have reached the log, perhaps through another leader.
    void forget_written(const log::PartitionLog& log);

private:
    struct Awaited {
        void extend_to(const RefusedBatch& refused) {
            if (last.precedes(refused)) last = refused;
        }

        RefusedBatch batch;  // The first that is missing.
        RefusedBatch last;   // The last that was refused.
        // A producer retries in order. After this many retries that lack the batch, it is given up.
        int patience = 0;
        std::optional<RefusedBatch> last_behind;
    };

    Awaited& await(const RefusedBatch& batch, int patience);
    // Returns the batch that is missing in the epoch of `batch`, or null.
    Awaited* find(const RefusedBatch& batch, const log::PartitionLog* log);

    std::map<ProducerId, Awaited> awaited_;
};

}  // namespace pabal::runtime
