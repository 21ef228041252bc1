// The records that a producer still has to deliver. They are encoded into batches, with one open
// batch per partition, and take at most buffer.memory. Callers append records on any thread. The
// producer's shard pulls batches and reports how they ended. One lock guards everything; it is held
// only for as long as it takes to copy a record.
//
// Callers that wait for memory, for a topic or for a delivery check again when `changes` returns a
// new value.
#pragma once

#include <array>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/bytes.h"
#include "base/exported.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/result.h"
#include "base/time.h"
#include "client/delivery.h"
#include "client/delivery_log.h"
#include "client/outages.h"
#include "record/partitioner.h"
#include "record/record.h"
#include "rpc/credentials.h"

namespace pabal::client {

struct Lane;

// Records that are sent to one partition together.
struct Batch {
    std::uint64_t id = 0;  // Later batches have higher ids.
    Lane* lane = nullptr;
    std::shared_ptr<Delivery> delivery;
    // Index of the first record in the delivery; above 0 after a split.
    std::uint32_t first_index = 0;
    Buffer content;  // The records. The header is written when the batch is sent.
    std::size_t size_bytes = 0;
    std::int32_t record_count = 0;
    std::int64_t base_timestamp = 0;
    std::int64_t max_timestamp = 0;
    Instant began;
    bool hurried = false;  // A caller waits for it, so it does not linger.

    // Used by the shard only, once it has pulled the batch.
    Bytes records;  // Compressed if the producer uses compression.
    bool sealed = false;
    TopicId topic_id;  // In the last request.
    std::int32_t base_sequence = -1;
    ProducerId producer_id = no_producer_id;
    ProducerEpoch producer_epoch = no_producer_epoch;
    int attempts = 0;
    bool may_be_written = false;  // An attempt has ended without a clear refusal.
    Error last_error;
};

struct ProducedTopic;

// The batches for one partition.
struct Lane {
    ProducedTopic* topic = nullptr;
    PartitionIndex partition;
    std::unique_ptr<Batch> open;
    std::deque<std::unique_ptr<Batch>> closed;
    std::size_t usual_bytes = 0;  // Buffer size of the last full batch.
    bool listed = false;

    // Used by the shard only.

    // In the order of their sequence numbers. They are sent before all others.
    std::deque<std::unique_ptr<Batch>> retries;
    int in_flight = 0;
    BrokerId sent_to = no_broker;  // The leader that has the batches in flight.
    // A batch failed. Nothing is sent until all batches in flight have returned.
    bool recovering = false;
    bool restart_sequence = false;
    ProducerId producer_id = no_producer_id;
    ProducerEpoch producer_epoch = no_producer_epoch;
    std::int32_t next_sequence = 0;
    // The producer id under which the partition last acknowledged a batch.
    ProducerId acknowledged_id = no_producer_id;
    std::uint64_t cluster_changes = 0;  // The producer's count when it got that id.
    Instant not_before;
};

// A topic that records are sent to.
struct ProducedTopic {
    std::shared_ptr<const std::string> name;
    std::deque<Lane> lanes;  // By partition. Their addresses never change.
    // 0 until it is known. Less than the number of lanes if the topic was recreated smaller.
    std::size_t partition_count = 0;
    // The partitions for records without a key: those with a leader, or all if none has one.
    std::vector<PartitionIndex> available;
    std::optional<Error> error;  // The last reason why the partitions are not known.
    // Returns true if the error is permanent.
    bool is_refused() const {
        return error && (error->code == ErrorCode::invalid_topic_exception ||
                         error->code == ErrorCode::topic_authorization_failed ||
                         error->code == ErrorCode::unsupported_version ||
                         rpc::is_login_failure(error->code));
    }
    bool metadata_missing = true;
    // In bytes. Less than the option after brokers rejected a batch as too large.
    std::size_t batch_size = 0;
    // State of the sticky and the round-robin partitioner.
    std::int32_t sticky = -1;
    std::size_t sticky_bytes = 0;  // Appended to that partition since it was chosen.
    std::uint32_t turn = 0;
};

enum class Partitioning {
    // By a hash of the key. Records without a key stay on one partition for a while (KIP-794).
    sticky,
    round_robin,  // One partition after the other; keys are ignored.
};

class PABAL_EXPORTED RecordAccumulator : public std::enable_shared_from_this<RecordAccumulator> {
public:
    struct Options {
        std::size_t batch_size = 128u << 10;
        Duration linger = Duration::milliseconds(5);
        std::size_t buffer_memory = 32u << 20;
        Partitioning partitioning = Partitioning::sticky;
        record::KeyPartitioner key_partitioner = record::KeyPartitioner::murmur2_random;
        bool ignore_keys = false;  // partitioner.ignore.keys.
        // The producer's, for callers that wait on other threads.
        std::shared_ptr<Outages> outages = std::make_shared<Outages>();
    };
    using Lock = std::unique_lock<std::mutex>;

    // `now` returns link time. `wake` makes the shard call `Producer::pump`. `notify` is called
    // when a watched delivery has ended. All three may be called on any thread.
    RecordAccumulator(Options options, Prng random, std::function<Instant()> now,
                      std::function<void()> wake, std::function<void()> notify);
    ~RecordAccumulator();

    const Options& options() const { return options_; }
    Lock lock() { return Lock(mutex_); }

    // For callers that append. They hold the lock.

    // Returns the topic, whose partitions may not be known yet. From now on the shard keeps its
    // metadata up to date. Errors: INVALID_TOPIC_EXCEPTION for an invalid name, without a request
    // to a broker.
    Result<ProducedTopic*> topic(const Lock& lock, std::string_view name);
    // Makes the shard refresh the topic's metadata, which counts as missing until then.
    void request_metadata(const Lock& lock, ProducedTopic* topic);
    // Returns the partition for a record whose `size_bound` is `bytes`.
    PartitionIndex choose(const Lock& lock, ProducedTopic* topic, std::optional<ByteView> key,
                          std::size_t bytes);
    // Returns an upper bound for the bytes that a record takes in the buffer.
    static std::size_t size_bound(std::optional<ByteView> key, std::optional<ByteView> value,
                                  std::span<const record::RecordHeader> headers);
    bool has_room(const Lock& lock, std::size_t bytes) const;
    struct Appended {
        const std::shared_ptr<Delivery>* delivery;
        std::uint32_t index;  // Index of the record in the delivery.
    };
    // Requires room in the buffer, and an existing partition.
    Appended append(const Lock& lock, Lane* lane, WallTime timestamp, std::optional<ByteView> key,
                    std::optional<ByteView> value,
                    std::span<const record::RecordHeader> headers = {});

    // For callers that wait.

    std::uint64_t changes(const Lock&) const { return changes_; }
    // Blocks until `changes` differs from `seen`, at most for `limit`.
    void wait(std::uint64_t seen, Duration limit);
    // Makes all existing batches due. Pass the returned id to `ended_before` to find out whether
    // they have ended.
    std::uint64_t flush(const Lock& lock);
    bool ended_before(const Lock& lock, std::uint64_t id) const;
    // Makes the delivery's batch due at once.
    void hurry(const Lock& lock, const Delivery* delivery);
    std::size_t outstanding_records(const Lock&) const { return outstanding_records_; }
    std::size_t used_bytes(const Lock&) const { return used_bytes_; }
    // Sums over the batches that have ended.
    struct Totals {
        std::uint64_t record_count = 0;  // Delivered, like the next two.
        std::uint64_t batch_count = 0;
        std::uint64_t size_bytes = 0;    // Before compression.
        std::uint64_t failed_count = 0;  // Records.
        std::uint64_t retry_count = 0;   // Attempts after the first one of a batch.
    };
    Totals totals(const Lock&) const { return totals_; }
    // All topics that were requested with `topic`, sorted.
    std::vector<std::string> topic_names(const Lock& lock) const;
    // Returns the watched deliveries that have ended since the last call.
    std::vector<std::shared_ptr<Delivery>> take_ended(const Lock& lock);
    // Failures since the last call, one for each partition and error code.
    struct Failure {
        std::shared_ptr<const std::string> topic;
        PartitionIndex partition;
        Error error;
        std::size_t record_count = 0;
    };
    std::vector<Failure> take_failures(const Lock& lock);
    // Adds an entry to `log` for each batch that ends from now on.
    void report_to(const Lock& lock, const std::shared_ptr<DeliveryLog>& log);
    bool is_closed(const Lock&) const { return closed_; }

    // For the shard. These functions take the lock.

    struct Work {
        bool metadata_requested = false;  // A caller has begun to wait for metadata.
        bool metadata_missing = false;    // A topic lacks its partitions or a leader.
        std::vector<Lane*> lanes;         // Lanes with an open or a closed batch.
    };
    // Returns the work to do. Later changes wake the shard again.
    Work survey();
    // Returns the lane's next batch if one is due. Otherwise sets `due` to the time at which its
    // open batch, if any, will be due.
    std::unique_ptr<Batch> pull(Lane* lane, Instant now, Instant* due);
    void set_partitions(const std::string& topic, std::size_t count,
                        std::vector<PartitionIndex> with_leader = {});
    void set_error(const std::string& topic, Error error);
    std::vector<std::string> topic_names();
    // Splits a batch of several records that is too large for the brokers, and returns its parts in
    // order. `records` are its uncompressed records. Later batches of the topic are smaller.
    std::array<std::unique_ptr<Batch>, 2> split(std::unique_ptr<Batch> batch, ByteView records);
    // Report how a batch ended, and free its memory.
    void complete(std::unique_ptr<Batch> batch, std::int64_t base_offset, WallTime append_time);
    void fail(std::unique_ptr<Batch> batch, Error error);
    // Returns the batches that were started at or before `instant` and not pulled yet.
    std::vector<std::unique_ptr<Batch>> take_begun_before(Instant instant);
    // Returns the start time of the oldest batch that was not pulled yet; never() if there is none.
    Instant earliest();
    // Rejects further records and fails the existing ones.
    void close(Error why);

private:
    bool keeps_turn(const Lane& lane, std::size_t bytes) const;
    void list(Lane* lane);
    void awaken();
    void changed();
    void end(std::unique_ptr<Batch> batch, bool failed);
    Batch* begin(Lane* lane, std::size_t first_bytes);
    void close_open(Lane* lane);

    const Options options_;
    Prng random_;
    const std::function<Instant()> now_;
    const std::function<void()> wake_;
    const std::function<void()> notify_;

    mutable std::mutex mutex_;
    std::condition_variable condition_;
    int waiting_ = 0;
    std::uint64_t changes_ = 0;
    bool awake_ = false;
    bool metadata_requested_ = false;
    bool closed_ = false;
    std::map<std::string, std::unique_ptr<ProducedTopic>, std::less<>> topics_;
    std::set<const ProducedTopic*> incomplete_;  // Topics that may lack partitions or a leader.
    std::vector<Lane*> listed_;
    std::uint64_t next_id_ = 1;
    std::uint64_t flushed_before_ = 0;
    std::set<std::uint64_t> outstanding_;
    std::size_t outstanding_records_ = 0;
    std::size_t used_bytes_ = 0;
    Totals totals_;
    std::vector<std::shared_ptr<Delivery>> ended_deliveries_;
    std::vector<Failure> failures_;
    std::vector<std::weak_ptr<DeliveryLog>> delivery_logs_;
};

}  // namespace pabal::client
