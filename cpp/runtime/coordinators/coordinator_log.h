// A partition of a coordinator's topic as the log of its state machine. While this broker
// is the leader, it is written in batches: records that arrive while one batch is being
// committed are appended together. Callbacks run in the order of the writes, once everything up to
// theirs is committed. Lives on the partition's shard; held by shared_ptr, since appends may
// outlive its owner.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/result.h"
#include "io/gate.h"
#include "io/ports.h"
#include "io/task.h"
#include "record/key_value.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/recent_markers.h"

namespace pabal::runtime {

// The transaction that records belong to.
struct TransactionProducer {
    ProducerId id = no_producer_id;
    ProducerEpoch epoch = no_producer_epoch;
};

// The end of a transaction in this log.
struct TransactionMarker {
    TransactionProducer producer;
    std::int32_t coordinator_epoch = -1;
    bool commit = false;
    // The marker's epoch is above that of the transaction's records (KIP-890).
    bool bumps_epoch = false;
};

class CoordinatorLog {
public:
    // Called with NONE once the records are committed. After an error the machine's state may be
    // ahead of the log, and it has to be loaded again.
    using Done = std::function<void(ErrorCode)>;

    using Producer = TransactionProducer;
    using Marker = TransactionMarker;

    // `ports` outlives this object.
    CoordinatorLog(io::Ports* ports, std::shared_ptr<Partition> partition, LeaderEpoch epoch)
        : ports_(ports), partition_(std::move(partition)), epoch_(epoch) {}
    CoordinatorLog(const CoordinatorLog&) = delete;
    CoordinatorLog& operator=(const CoordinatorLog&) = delete;

    LeaderEpoch epoch() const { return epoch_; }
    bool closed() const { return closed_; }

    // Waits until everything in the log at the start of this leadership is committed.
    // NOT_COORDINATOR if closed or no longer the leader.
    static io::Task<Status> settled(std::shared_ptr<CoordinatorLog> self);

    // Appends the records; a transaction's records get a batch of their own. Without records,
    // `done` is called once all earlier writes are committed, possibly at once. After an error
    // every later write fails too.
    static void write(const std::shared_ptr<CoordinatorLog>& self,
                      std::vector<record::KeyValue> records, Done done, Producer producer = {});
    static void write_marker(const std::shared_ptr<CoordinatorLog>& self, Marker marker, Done done);
    // Whether records of this producer, or this end of its transaction, may be written.
    // INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED, NOT_COORDINATOR.
    ErrorCode check(Producer producer) const;
    ErrorCode check(const Marker& marker) const;
    bool has_open_transaction(Producer producer) const;
    // COORDINATOR_NOT_AVAILABLE while fewer replicas than min.insync.replicas are in sync. To be
    // checked before the machine changes, which would otherwise have to be loaded again.
    ErrorCode check_writable() const;
    // The transaction markers so far, also those not written yet (Partition::markers).
    const RecentMarkers& markers() const { return markers_; }
    // The log's start and end offset; both are 0 once this broker no longer leads.
    std::pair<Offset, Offset> bounds() const;
    // Deletes committed records. A failure has been logged, and only leaves them there.
    void delete_before(Offset offset);
    // Appends nothing more. All waits end with `error`.
    void close(ErrorCode error);

private:
    struct Write {
        std::vector<record::KeyValue> records;
        Done done;
        Producer producer;
        std::optional<Marker> marker;

        bool has_own_batch() const { return marker || producer.id != no_producer_id; }
    };

    // Ends the wait for the records to load.
    struct Committed {
        explicit Committed(io::Clock& clock) : gate(clock) {}
        io::Gate gate;
        ErrorCode error = ErrorCode::none;
    };

    static io::Task<void> await_committed(std::shared_ptr<CoordinatorLog> self, Offset end,
                                          std::shared_ptr<Committed> committed);
    static io::Task<void> append_pending(std::shared_ptr<CoordinatorLog> self);
    static void enqueue(const std::shared_ptr<CoordinatorLog>& self, Write write);
    Bytes build(const std::vector<Write>& writes) const;
    ErrorCode check_leads() const;

    io::Ports* ports_;
    std::shared_ptr<Partition> partition_;
    LeaderEpoch epoch_;
    std::vector<Write> pending_;
    std::shared_ptr<Committed> awaited_;
    RecentMarkers markers_;
    bool appending_ = false;
    bool closed_ = false;
    ErrorCode closed_because_ = ErrorCode::not_coordinator;
};

}  // namespace pabal::runtime
