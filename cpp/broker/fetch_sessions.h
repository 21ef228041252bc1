// Incremental fetch sessions (KIP-227). A session stores the partitions that a consumer or follower
// fetches, so that requests and responses contain only partitions that changed. Its partitions
// observe their logs, and those with something to send are on a list, the pending partitions.
// Therefore a fetch of 10,000 idle partitions costs nothing while it waits. A fetch without a
// session uses an implicit one, which its connection keeps for the next fetch. Lives on the shard
// of its connection.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "io/mailbox.h"
#include "metadata/acls.h"
#include "replication/fetch_rounds.h"
#include "runtime/partitions/partition.h"
#include "wire/fetch.h"

namespace pabal::io {
class Gate;
}
namespace pabal::broker {

class FetchSession;
struct Peer;

// Returns the id of the follower that sends the request, or -1 for a consumer.
BrokerId follower_of(const wire::FetchRequest& request, int version);

// What a session remembers about one partition's requests and responses.
struct FetchPosition {
    void take(const wire::FetchRequest::FetchPartition& requested);

    // From the latest request that named the partition.
    Offset fetch_offset{0};
    std::int32_t max_bytes = 0;
    LeaderEpoch current_leader_epoch = no_leader_epoch;
    LeaderEpoch last_fetched_epoch = no_leader_epoch;
    Offset log_start_offset{-1};   // The follower's; -1 for a consumer.
    bool position_is_new = false;  // The leader has not yet evaluated this follower's offsets.

    // The values in the latest response; -1 if the next response must include the partition.
    Offset sent_high_watermark{-1};
    Offset sent_log_start_offset{-1};
    Offset sent_last_stable_offset{-1};
    bool sent_is_lasting = false;  // They hold until the partition reports a change.
};

// One partition of a session. It is pending, a member of the session's list, while the next
// response may have to include it.
class FetchedPartition final : public FetchPosition,
                               public runtime::PartitionObserver,
                               public std::enable_shared_from_this<FetchedPartition> {
public:
    // Empty if the session uses topic ids (Fetch from version 13 on).
    std::string topic_name;
    TopicId topic_id;
    PartitionIndex index;

    // The shard that reads the partition. Only that shard uses `partition` and `watch`.
    // It changes only while `observes` is false.
    io::ShardId shard = io::first_shard;
    bool observes = false;
    std::shared_ptr<runtime::Partition> partition;
    // The disk pool's share of the next read; null if there is none. Dropped with the response.
    std::shared_ptr<runtime::PendingRead> pending_read;
    Instant backlog_until;  // Its records have come from the disk lately.
    replication::FetchRounds rounds;
    // Reports the next change of `found`, which may be null, to the session. Called for each read.
    void watch(runtime::Partition* found, Interest interest);
    // Returns whether the latest response, which had no records, also answers `requested`.
    bool is_quiet_for(const wire::FetchRequest::FetchPartition& requested) const;

    // Bytes that the waiting fetch found at its last read of this partition.
    std::int64_t available_bytes = 0;
    bool is_loading = false;  // From the disk, as of that read.

private:
    friend class FetchSession;
    void partition_changed(bool wake) override;

    // What the reading shard has sent to the session since its last read. The session's shard reads
    // it too, because a request can overtake the report of a write that was acknowledged.
    enum class Reported : std::uint8_t { nothing, change, wake };
    std::atomic<Reported> reported_ = Reported::nothing;
    io::Mailbox* home_ = nullptr;  // Of the session's shard.

    FetchSession* session_ = nullptr;  // Null once the partition is removed.
    std::size_t place_ = 0;            // In the session's order.
    // Neighbours in the list of pending partitions.
    FetchedPartition* previous_ = nullptr;
    FetchedPartition* next_ = nullptr;
    bool pending_ = false;
    bool changed_ = false;  // Changed since the last call of take_changed.
    bool named_ = false;    // By the request that `replace` is applying.
};

class FetchSession {
public:
    // `mailbox` is that of the session's shard; null if there is no other shard.
    explicit FetchSession(bool uses_topic_ids, io::Mailbox* mailbox = nullptr)
        : mailbox_(mailbox), uses_topic_ids_(uses_topic_ids) {}
    ~FetchSession();
    FetchSession(const FetchSession&) = delete;
    FetchSession& operator=(const FetchSession&) = delete;

    std::int32_t id() const { return id_; }
    // The epoch that the next request must carry.
    std::int32_t epoch() const { return epoch_; }
    bool uses_topic_ids() const { return uses_topic_ids_; }
    std::size_t size() const { return partitions_.size(); }

    // Returns the partition, which is added if necessary, and makes it pending. The session's kind
    // decides whether it is identified by name or by topic id.
    FetchedPartition* add(std::string_view topic_name, const TopicId& topic_id,
                          PartitionIndex index);
    bool remove(std::string_view topic_name, const TopicId& topic_id, PartitionIndex index);
    // Returns null if there is no such partition. Fastest for the successor of the last one found.
    FetchedPartition* find(std::string_view topic_name, const TopicId& topic_id,
                           PartitionIndex index);

    // Applies an incremental request.
    void update(const wire::FetchRequest& request);
    // Takes the partitions of a full request, in its order. Those that are not quiet are pending.
    void replace(const wire::FetchRequest& request);

    // Returns all partitions, in the order of the last full request, then of their addition.
    const std::vector<FetchedPartition*>& in_order();

    // The pending partitions, in the order in which they should be served.
    FetchedPartition* first_pending() const { return pending_first_; }
    static FetchedPartition* next_pending(const FetchedPartition* partition) {
        return partition->next_;
    }
    // Takes a partition off the list until it changes again.
    void remove_pending(FetchedPartition* partition);
    // Whether it has changed since the last call of take_changed.
    static bool has_changed(const FetchedPartition* partition) { return partition->changed_; }
    // Moves a partition that was served behind the others, so that all get their turn.
    void move_to_end(FetchedPartition* partition);
    // Puts the pending partitions into the order of `in_order`.
    void sort_pending();

    // Returns the partitions that changed since the last call. Valid until the session changes.
    const std::vector<FetchedPartition*>& take_changed();
    // Sets the gate that opens when a partition changes, or has changed since take_changed. Opens
    // the previous gate, if there is one, because a newer request has replaced its fetch.
    void set_waiting(io::Gate* gate);
    void stop_waiting(io::Gate* gate);
    // While other shards read its partitions, no other request may use the session.
    void set_reading(bool reading) { reading_ = reading; }
    // Makes all partitions pending if the ACLs have changed since the last call, so that the client
    // learns of a revoked right even for idle partitions.
    void judge_by(const metadata::Acls& acls);

    std::string principal;  // For other principals, the session does not exist.
    bool is_of_node = false;

private:
    friend class FetchSessions;
    friend class FetchedPartition;
    // What the answer for a partition depends on, besides its position and the client's rights.
    struct Terms {
        int version = 0;
        std::int8_t isolation_level = 0;
        BrokerId replica_id = no_broker;
        std::string rack_id;
        bool operator==(const Terms&) const = default;
    };
    struct Key {
        std::string_view name;  // Refers to FetchedPartition::topic_name; empty with topic ids.
        TopicId id;
        PartitionIndex index;
        bool operator==(const Key&) const = default;
    };
    struct KeyHash {
        std::size_t operator()(const Key& key) const;
    };
    Key key_of(std::string_view topic_name, const TopicId& topic_id, PartitionIndex index) const;
    FetchedPartition* insert(std::string_view topic_name, const TopicId& topic_id,
                             PartitionIndex index);
    void remove_unnamed();
    void add_pending(FetchedPartition* partition, bool wake = true);
    void unlink(FetchedPartition* partition);
    void let_go(const std::vector<FetchedPartition*>& partitions);

    io::Mailbox* mailbox_;
    Terms terms_;  // Of an implicit session.
    std::int32_t id_ = 0;
    std::int32_t epoch_ = 1;
    bool uses_topic_ids_;
    Instant created_;
    Instant last_used_;
    bool evictable_ = false;  // Used after its first two minutes.
    std::unordered_map<Key, std::shared_ptr<FetchedPartition>, KeyHash> partitions_;
    std::vector<FetchedPartition*> order_;  // Null for removed partitions.
    std::size_t order_holes_ = 0;
    std::size_t next_place_ = 0;  // Where `find` looks first.
    FetchedPartition* pending_first_ = nullptr;
    FetchedPartition* pending_last_ = nullptr;
    std::vector<FetchedPartition*> changed_;  // Null for removed partitions.
    std::vector<FetchedPartition*> taken_;    // The result of take_changed.
    io::Gate* waiting_ = nullptr;
    bool woken_ = false;
    bool reading_ = false;
    metadata::Acls judged_by_;
};

// The fetch sessions of one shard. Their number is limited by its share of
// max.incremental.fetch.session.cache.slots.
class FetchSessions {
public:
    FetchSessions(std::size_t max_sessions, Prng random);

    // The session that a request continues, or the reason why there is none.
    struct Continued {
        ErrorCode error = ErrorCode::none;
        std::shared_ptr<FetchSession> session;
    };
    // Returns the session and advances its epoch. Errors: FETCH_SESSION_ID_NOT_FOUND,
    // INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR.
    Continued resume(std::int32_t id, std::int32_t epoch, bool uses_topic_ids, Instant now);
    // Keeps `session` for later requests and returns its new id, or 0 if there is no room for it.
    // If the limit is reached, evicts a session that was unused for two minutes, or else a smaller
    // one that is older than two minutes. A node's session evicts any client's, and never the
    // reverse.
    std::int32_t keep(std::shared_ptr<FetchSession> session, Instant now);
    void close(std::int32_t id);
    void close_all() { sessions_.clear(); }
    bool contains(std::int32_t id, std::string_view principal) const;

    // Returns the implicit session for a full fetch: the connection's last one, if that was read in
    // the same way, or else a new one.
    std::shared_ptr<FetchSession> take_implicit(Peer* peer, const wire::FetchRequest& request,
                                                int version, io::Mailbox* mailbox);
    // Leaves it with the connection, unless the shard's connections keep too many partitions.
    void keep_implicit(Peer* peer, std::shared_ptr<FetchSession> session);
    // Must be called before the connection ends or leaves this shard.
    void close_implicit(Peer* peer);

    // Adds to a request the partitions that it only implies by its session.
    void name_partitions(std::string_view principal, wire::FetchRequest* request) const;

    // A session follows its connection to another shard. `hand_over` closes the session and returns
    // a copy for the shard of `mailbox`; null if there is no such session, or a request is using
    // it.
    std::shared_ptr<FetchSession> hand_over(std::int32_t id, io::Mailbox* mailbox);
    void take_over(std::shared_ptr<FetchSession> session, Instant now);

    std::size_t size() const { return sessions_.size(); }
    std::size_t partition_count() const;
    std::uint64_t evicted_count() const { return evicted_count_; }

    // Returns the epoch that follows `epoch`; wraps to 1.
    static std::int32_t next_epoch(std::int32_t epoch);

private:
    bool make_room(const FetchSession& added, Instant now);

    std::size_t max_sessions_;
    Prng random_;
    std::map<std::int32_t, std::shared_ptr<FetchSession>> sessions_;
    std::uint64_t evicted_count_ = 0;
    std::size_t implicit_partition_count_ = 0;
};

}  // namespace pabal::broker
