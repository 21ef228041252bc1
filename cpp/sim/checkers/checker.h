// The interface of the checkers, which receive everything that the clients of a simulation know for
// certain. Each checker verifies one invariant of docs/INVARIANTS.md, in a file named after its id.
// Checkers only observe: they draw no random numbers and change nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/probe.h"
#include "base/time.h"
#include "sim/machine.h"

namespace pabal::sim {

// A record with the number that its sender gave it; unique within a run.
struct RecordId {
    std::int32_t client = -1;
    std::int64_t number = -1;
    // The content differs from what the client wrote under that number.
    bool damaged = false;

    bool operator==(const RecordId&) const = default;
};

std::string text(const RecordId& record);

struct Partition {
    std::string topic;
    std::int32_t index = 0;
    // With linked clusters, 0 or 1. A copy is another partition than its source.
    std::int32_t cluster = 0;

    Partition in(std::int32_t other) const { return {topic, index, other}; }
    auto operator<=>(const Partition&) const = default;
};

std::string text(const Partition& partition);
std::string text(Offset offset);
std::string text(const TopicPartition& partition, Offset offset);

// Records that were sent as one batch.
struct SentBatch {
    Partition partition;
    std::int32_t client = -1;
    std::vector<std::int64_t> numbers;
    bool idempotent = false;
    std::int16_t acks = -1;
    // The number of the client's transaction that it belongs to, or 0.
    std::int64_t transaction = 0;
    // Another producer has taken over the transactional id.
    bool fenced = false;
    // The epoch of the leader to which it was sent, if the client knows it.
    LeaderEpoch leader_epoch = no_leader_epoch;
};

struct ReadRecord {
    Offset offset;
    RecordId record;
    // A control record, or the last offset of a batch that compaction has emptied.
    bool marker = false;
    // A read_committed consumer is told to skip it.
    bool hidden = false;
    bool resets_producers = false;  // The control record of a fail-over.
    // The producer, if the record belongs to a transaction or ends one.
    ProducerId transaction_of = no_producer_id;
};

// What one client saw of a partition in one response.
struct Sight {
    Partition partition;
    std::int32_t client = -1;
    Offset asked_from;
    LeaderEpoch leader_epoch = no_leader_epoch;  // Sent by the client and accepted.
    bool is_committed = false;                   // The client reads with read_committed.
    Offset high_watermark;
    Offset last_stable_offset;
    Offset log_start_offset;
    std::vector<ReadRecord> records;
};

// The end of a transaction, if its producer knows it for certain.
enum class TransactionEnd { committed, aborted };

// The whole content of a partition, read while no client writes.
struct Content {
    Partition partition;
    Offset log_start_offset;
    Offset log_end_offset;
    // There is no open transaction, and it was read with read_committed.
    bool is_committed = false;
    std::vector<ReadRecord> records;

    // Returns the record at `offset`, or null.
    const ReadRecord* at(Offset offset) const;
};

// A batch in a replica's log on disk.
struct StoredBatch {
    Offset base_offset;
    Offset last_offset;
    std::uint64_t fingerprint = 0;
};

// A broker's replica of a partition, read while all brokers are down.
struct Replica {
    Partition partition;
    BrokerId broker;
    std::vector<StoredBatch> batches;
    // The committed end when the cluster was idle. Without it, the logs were in sync up to their
    // ends.
    std::optional<Offset> committed;

    Offset end() const { return batches.empty() ? Offset(0) : batches.back().last_offset + 1; }
};

// Describes the first difference between two replicas within these offsets, or returns "".
std::string first_difference(const Replica& one, const Replica& other, Offset start, Offset end);

// The changes of ACLs by which a broker judged one request. Each change has two ACLs, and was
// acknowledged before the change with the next number was requested.
struct Judgement {
    struct Change {
        int number = 0;
        bool first_applied = false;
        bool second_applied = false;
    };
    std::int32_t client = -1;
    std::string broker;
    std::vector<Change> changes;
};

// The results of a stream processing program, each under a name such as "the sum of user 3".
using Results = std::map<std::string, std::int64_t>;

// Describes the first result that is not as expected. A missing one counts as 0.
std::string first_difference(const Results& found, const Results& expected);

class Checker : public probe::Witness {
public:
    virtual const char* invariant() const = 0;

    // Called before the first attempt; the batch may be sent repeatedly.
    virtual void sent(const SentBatch&) {}
    virtual void acknowledged(const SentBatch&, Offset /*base_offset*/) {}
    // The batch was finally rejected; no attempt is pending.
    virtual void refused(const SentBatch&, const std::string& /*why*/) {}
    // The same, but perhaps because the log has only a transaction marker of the producer.
    virtual void refused_after_marker(const SentBatch&, const std::string& /*why*/) {}
    // `client` is about to send a request: the response will not be older than this moment.
    virtual void fetch_sent(std::int32_t /*client*/, const Partition&, LeaderEpoch) {}
    virtual void saw(const Sight&) {}
    virtual void read_all(const Content&) {}
    virtual void replica_read(const Replica&) {}
    // Every broker's disk was read, while all replicas were in sync and any damage was old.
    virtual void copies_read(const Partition&, const std::vector<std::vector<StoredBatch>>&) {}
    // The replicas of a compacted partition that end at the same offset were read as tables.
    virtual void tables_read(const Partition&, const std::map<BrokerId, Results>&) {}
    // A broker reported it as the leader of a partition, or of the metadata quorum.
    virtual void leader_reported(const Partition&, BrokerId, LeaderEpoch) {}
    // A client requested the deletion of all records below `offset`, and then received the
    // response.
    virtual void delete_requested(const Partition&, Offset /*offset*/) {}
    virtual void deleted(const Partition&, Offset /*low_watermark*/) {}
    // A group is about to commit `offset`; the commit was acknowledged; a client read the committed
    // offset (-1 if there is none).
    virtual void commit_requested(const std::string& /*group*/, const Partition&,
                                  Offset /*offset*/) {}
    virtual void committed(const std::string& /*group*/, const Partition&, Offset /*offset*/) {}
    virtual void position_read(const std::string& /*group*/, const Partition&, Offset /*offset*/) {}
    // A client is about to commit its transaction; the transaction has certainly ended.
    virtual void commit_begun(std::int32_t /*client*/, std::int64_t /*transaction*/) {}
    virtual void transaction_ended(std::int32_t /*client*/, std::int64_t /*transaction*/,
                                   TransactionEnd) {}
    // An offset is to be committed with the transaction. Each offset is used only once.
    virtual void commit_requested_in_transaction(std::int32_t /*client*/,
                                                 std::int64_t /*transaction*/,
                                                 const std::string& /*group*/, const Partition&,
                                                 Offset /*offset*/) {}
    // A broker accepted a request of a producer that had been fenced.
    virtual void fenced_producer_served(std::int32_t /*client*/, const std::string& /*what*/) {}
    // A member of a group was assigned a partition; it is about to confirm the revocation; it is
    // about to send a heartbeat; the coordinator accepted that heartbeat.
    virtual void share_received(const std::string& /*group*/, const std::string& /*member*/,
                                const Partition&) {}
    virtual void share_given_up(const std::string& /*group*/, const std::string& /*member*/,
                                const Partition&) {}
    virtual void heartbeat_sent(const std::string& /*group*/, const std::string& /*member*/) {}
    virtual void heartbeat_accepted(const std::string& /*group*/, const std::string& /*member*/) {}
    // pabal's consumer returned a record to its program; it fetched its group's committed offset;
    // it committed after it had lost its partitions. Topics are given by their ids.
    virtual void handed_out(const std::string& /*group*/, const Partition&, Offset) {}
    virtual void resumes_at(const std::string& /*group*/, const Partition&, Offset) {}
    virtual void removed_member_committed(const std::string& /*group*/) {}
    // A member of a share group is about to fetch; it has got records, of which it knows all but
    // the epoch; it is about to acknowledge them; and it then learns that it has held them so far.
    virtual void jobs_requested(std::int32_t /*client*/) {}
    virtual void jobs_received(std::int32_t /*client*/, const Acquisition&) {}
    virtual void jobs_decided(std::int32_t /*client*/) {}
    virtual void jobs_were_held(std::int32_t /*client*/) {}
    // A member is about to accept a record; the broker has confirmed that.
    virtual void accept_sent(const TopicPartition&, Offset) {}
    virtual void accept_confirmed(const TopicPartition&, Offset) {}
    // The group's start offset was read, and then the dead letters.
    virtual void dead_letter_read(const TopicPartition&, Offset) {}
    virtual void share_start_read(const TopicPartition&, Offset /*start*/) {}
    // A stream processing application has sent the final result of a window; it has ended with an
    // error; all its results were read, those without windows and those with; and so were its
    // counts of dropped rows.
    virtual void window_closed(const std::string& /*window*/) {}
    virtual void application_failed(const std::string& /*why*/) {}
    virtual void effects_read(const Results& /*found*/, const Results& /*expected*/) {}
    virtual void windows_read(const Results& /*found*/, const Results& /*expected*/) {}
    virtual void account_read(const Results& /*found*/, const Results& /*expected*/) {}
    // From now on the topics of a cluster are sealed or copies; they are about to fail over.
    virtual void closed(std::int32_t /*cluster*/) {}
    virtual void opened(std::int32_t /*cluster*/) {}
    // A copy has failed over; as planned if it had waited for all records of its source.
    virtual void failed_over(const Partition&, Offset /*copied_end*/, bool /*is_planned*/) {}
    // A sealed source was read, and then its copy, which has taken over as planned.
    virtual void promoted(const Content& /*source*/, const Content& /*copy*/) {}
    // A copy was read, and then its source. Clients may have written meanwhile.
    virtual void copy_read(const Content& /*copy*/, const Content& /*source*/) {}
    virtual void compacted_copy_read(const Content& /*copy*/, const Content& /*source*/) {}
    // A paused copy is about to go on; an old source with records that were not copied is about to
    // become a copy; the leader of a copy has reported its state.
    virtual void copy_resumes(const Partition&, Offset /*end*/) {}
    virtual void copy_diverges(const Partition&, Offset /*end*/) {}
    virtual void copy_reported(const Partition&, Offset /*start*/, Offset /*end*/,
                               bool /*is_agreed*/) {}
    // The operator is about to let a copy go on; to give up the records of a former source from
    // `offset` on; to accept the loss of tombstones.
    virtual void consented(const Partition&) {}
    virtual void tail_given_up(const Partition&, Offset /*offset*/) {}
    virtual void tombstones_given_up(const Partition&) {}
    // The tombstone for the only record of a key was acknowledged.
    virtual void key_deleted(const Partition&, const ReadRecord& /*value*/, Offset /*tombstone*/) {}
    // A group's offset was read in a copy, and then the high watermark.
    virtual void copied_position_read(const Partition&, Offset, Offset /*high_watermark*/) {}
    virtual void logged_in(std::int32_t /*client*/) {}
    virtual void judged(const Judgement&) {}
    virtual void topic_created(const std::string& /*topic*/) {}
    // A topic that was created is missing in a response of a running broker.
    virtual void topic_missing(const std::string& /*topic*/) {}
    virtual void broker_died(Death) {}
    virtual void broker_stopped_cleanly() {}
    virtual void broker_started() {}
    virtual void start_failed(const std::string& /*why*/) {}
    virtual void response_garbled(const std::string& /*what*/) {}
    virtual void request_unanswered(const std::string& /*what*/) {}

    // Reports a violation. Set by the Ledger.
    std::function<void(std::string what)> violated;
};

// The durability of the topics.
struct FlushPolicy {
    // Records of this topic are synced before they are acknowledged (flush.messages=1).
    std::function<bool(const std::string& topic)> is_synced;
    // There are several brokers. Records acknowledged with acks=all survive the loss of any broker,
    // those with acks=1 may be lost with the leader. Clients continue to write when a broker dies.
    bool is_replicated = false;
    bool is_linked = false;  // There are two clusters, one of which copies the other.
};

// Returns all checkers that apply. If several object to an event, the first one is reported.
std::vector<std::unique_ptr<Checker>> all_checkers(const FlushPolicy& policy);

std::unique_ptr<Checker> make_accepted_never_returns();
std::unique_ptr<Checker> make_acked_never_lost(const FlushPolicy& policy);
std::unique_ptr<Checker> make_acl_changes_atomic();
std::unique_ptr<Checker> make_acl_changes_in_order();
std::unique_ptr<Checker> make_committed_was_handed_out();
std::unique_ptr<Checker> make_compacted_replicas_agree();
std::unique_ptr<Checker> make_copied_offsets_never_regress();
std::unique_ptr<Checker> make_copy_is_prefix();
std::unique_ptr<Checker> make_deleted_keys_stay_deleted();
std::unique_ptr<Checker> make_deleted_stays_deleted();
std::unique_ptr<Checker> make_each_input_has_one_effect();
std::unique_ptr<Checker> make_every_record_is_finished();
std::unique_ptr<Checker> make_every_request_is_answered();
std::unique_ptr<Checker> make_fenced_producer_writes_nothing();
std::unique_ptr<Checker> make_high_watermark_monotonic(const FlushPolicy& policy);
std::unique_ptr<Checker> make_intact_copy_survives();
std::unique_ptr<Checker> make_last_stable_offset_monotonic(const FlushPolicy& policy);
std::unique_ptr<Checker> make_link_never_jumps();
std::unique_ptr<Checker> make_messages_in_order();
std::unique_ptr<Checker> make_metadata_never_lost();
std::unique_ptr<Checker> make_no_duplicate_for_idempotent(const FlushPolicy& policy);
std::unique_ptr<Checker> make_no_transaction_stays_open();
std::unique_ptr<Checker> make_no_write_taken_for_repetition();
std::unique_ptr<Checker> make_offsets_contiguous();
std::unique_ptr<Checker> make_offsets_never_regress_on_failover();
std::unique_ptr<Checker> make_one_holder_per_record();
std::unique_ptr<Checker> make_one_leader_per_epoch();
std::unique_ptr<Checker> make_one_owner_per_partition_per_generation();
std::unique_ptr<Checker> make_one_shard_per_partition();
std::unique_ptr<Checker> make_only_the_link_writes();
std::unique_ptr<Checker> make_only_what_was_sent();
std::unique_ptr<Checker> make_position_belongs_to_one_topic();
std::unique_ptr<Checker> make_positions_follow_their_transaction();
std::unique_ptr<Checker> make_read_committed_atomic();
std::unique_ptr<Checker> make_recovery_is_prefix(const FlushPolicy& policy);
std::unique_ptr<Checker> make_removed_member_commits_nothing();
std::unique_ptr<Checker> make_replay_gives_the_same();
std::unique_ptr<Checker> make_no_row_is_unaccounted();
std::unique_ptr<Checker> make_replicas_agree();
std::unique_ptr<Checker> make_time_never_goes_back();

}  // namespace pabal::sim
