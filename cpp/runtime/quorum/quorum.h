// This node's part in the metadata quorum. Drives the raft state machine: keeps quorum-state, the
// log __cluster_metadata-0 and its snapshots in Kafka's files, exchanges requests with the other
// members, follows the leader, and reports what is committed. Lives on the shard; syncs run on the
// disk pool, one at a time, each for everything that was appended before it. No vote, response or
// fetch is sent before the state that it relies on is durable.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/condition.h"
#include "io/ports.h"
#include "io/task.h"
#include "metadata/snapshot.h"
#include "raft/quorum.h"
#include "record/attributes.h"
#include "runtime/quorum/peers.h"
#include "runtime/quorum/quorum_files.h"
#include "runtime/quorum/synced_mark.h"

namespace pabal {
class Logger;
}
namespace pabal::wire {
struct AddRaftVoterRequest;
struct AddRaftVoterResponse;
struct BeginQuorumEpochRequest;
struct BeginQuorumEpochResponse;
struct DescribeQuorumRequest;
struct DescribeQuorumResponse;
struct EndQuorumEpochRequest;
struct EndQuorumEpochResponse;
struct FetchRequest;
struct FetchResponse;
struct FetchSnapshotRequest;
struct FetchSnapshotResponse;
struct RemoveRaftVoterRequest;
struct RemoveRaftVoterResponse;
struct UpdateRaftVoterRequest;
struct UpdateRaftVoterResponse;
struct VoteRequest;
struct VoteResponse;
}  // namespace pabal::wire
namespace pabal::log {
class PartitionLog;
struct LogRepair;
}  // namespace pabal::log

namespace pabal::metadata {
class BrokerConfig;
}

namespace pabal::runtime {

struct QuorumOptions {
    struct Member {
        BrokerId id;
        io::Address address;
    };

    std::string directory;  // metadata.log.dir; the log is its folder __cluster_metadata-0.
    BrokerId node_id;
    std::int32_t segment_bytes = 1 << 30;
    std::int64_t segment_milliseconds = 7LL * 24 * 3600 * 1000;
    std::string cluster_id;  // Sent with requests, and checked in those of others. May be empty.
    std::string listener = "CONTROLLER";  // The name of the controllers' listener.
    DirectoryId directory_id;             // Of `directory`. May be all zero.
    bool votes = true;  // This node is a controller; otherwise it is always an observer.
    // The static voters, with this node if it votes. If empty, the voters are in the log. If they
    // are not there either, a controller is the only voter unless it `joins`, and an observer asks
    // the `bootstrap` servers for the leader.
    std::vector<Member> voters;
    bool joins = false;
    std::vector<io::Address> bootstrap;
    bool adds_itself = false;  // A controller that is not a voter adds itself (KIP-1186).
    raft::Settings settings;
    Duration request_timeout = Duration::seconds(2);
    rpc::NodeCredentials credentials;
    const Logger* log = nullptr;  // Outlives the quorum. May be null.
    bool holds_partitions = false;  // The node has partitions, so it once had metadata.

    // The options that are in the configuration.
    static QuorumOptions of(const metadata::BrokerConfig& config);
};

// A record of the metadata log or of a snapshot.
struct MetadataEntry {
    Offset offset;  // In a snapshot, the offset of the last record that it replaces.
    LeaderEpoch epoch;
    WallTime timestamp;
    bool control = false;  // A control record; its value is for the quorum.
    std::optional<record::ControlRecordType> control_type;
    Bytes value;
};

class Quorum {
public:
    Quorum(io::Ports ports, QuorumOptions options);
    ~Quorum();

    // Reads quorum-state, the newest snapshot and the log after it, and checks every batch. Creates
    // the files if there are none. Blocks (start-up). Damaged files are set aside if there are
    // other voters to copy from; otherwise they are an error that names the file.
    IoStatus open();
    // Passes every record of the newest snapshot to `visit`, in order, then one control entry with
    // the timestamp of its last record. Does nothing if there is no snapshot. Blocks.
    IoStatus read_snapshot(const std::function<Status(const MetadataEntry&)>& visit);
    // Passes the records of the log in [from, to) to `visit`, in order, whether committed or not.
    // Both offsets are bounds of batches. Blocks while it reads files. An error of `visit` is
    // returned with the file and the offset.
    IoStatus read(Offset from, Offset to, const std::function<Status(const MetadataEntry&)>& visit);
    // True after either function could not read its files. The quorum then fails, or it replaces
    // them and reports the high watermark again.
    bool is_healing() const { return healing_; }
    // Called to replace files that cannot be read: `action` takes a snapshot of what is in memory.
    void on_snapshot_needed(std::function<io::Task<void>()> action);
    // Called before a snapshot of the leader replaces the log.
    void on_snapshot_fetched(std::function<void()> action) { fetched_action_ = std::move(action); }
    // Why this node's metadata is not whole; empty if it is.
    std::string why_incomplete() const;
    // True if open() found neither log nor snapshot. Then the caller proposes the bootstrap
    // records.
    bool fresh() const { return fresh_; }
    std::optional<metadata::SnapshotId> latest_snapshot() const { return latest_snapshot_; }
    // The voters that open() found in the files, until start(). Null if they are static.
    const raft::Voters* found_voters() const { return found_voters_.voters(); }
    // What open() truncated because it was damaged; never synced records. Null if the log was
    // undamaged.
    const log::LogRepair* repair() const;

    // Joins the quorum. An only voter leads at once, in the next epoch; the first sync then covers
    // quorum-state and everything proposed until then.
    Status start();
    // Appends `records` as one atomic batch and returns its last offset. The batch is committed
    // once the high watermark is above that offset. NOT_CONTROLLER if this node does not lead;
    // KAFKA_STORAGE_ERROR if nothing could be written.
    Result<Offset> propose(const std::vector<Bytes>& records);
    // Called on the shard when the leader or its epoch changes; no_broker while the leader is
    // unknown. A node that has become the leader may propose within the call: its log holds
    // everything that may have been committed in earlier epochs. Several actions are called in the
    // order in which they were added.
    void on_leader_change(std::function<void(BrokerId leader, LeaderEpoch epoch)> action);
    // Called on the shard when the high watermark has moved.
    void on_commit(std::function<void(Offset high_watermark)> action);
    // Called once if the metadata log fails, for example by a failed sync. The node must stop.
    void on_failure(std::function<void(IoError)> action);
    // The reason for the failure; nothing while the log works.
    const std::optional<IoError>& failure() const { return failure_; }

    // Writes `records()` as the snapshot of everything below `id.end_offset`, syncs it, and deletes
    // older snapshots and the part of the log that it replaces. Works on the disk pool, and calls
    // `records` there.
    io::Task<IoStatus> snapshot(metadata::SnapshotId id, WallTime last_contained,
                                std::function<std::vector<Bytes>()> records);

    // Requests of other members of the quorum (KIP-595, KIP-630), in the versions that the table of
    // APIs lists.
    io::Task<wire::VoteResponse> vote(wire::VoteRequest request, int version);
    io::Task<wire::BeginQuorumEpochResponse> begin_epoch(wire::BeginQuorumEpochRequest request,
                                                         int version);
    io::Task<wire::EndQuorumEpochResponse> end_epoch(wire::EndQuorumEpochRequest request,
                                                     int version);
    // A fetch of __cluster_metadata. Waits for new records for as long as the request allows.
    io::Task<wire::FetchResponse> fetch(wire::FetchRequest request, int version);
    io::Task<wire::FetchSnapshotResponse> fetch_snapshot(wire::FetchSnapshotRequest request,
                                                         int version);
    // Changes of the voters (KIP-853). Only the leader accepts them, and responds by `deadline`.
    // Before a voter is added, the leader asks for its supported versions and waits until it has
    // caught up.
    io::Task<wire::AddRaftVoterResponse> add_voter(wire::AddRaftVoterRequest request,
                                                   Instant deadline);
    io::Task<wire::RemoveRaftVoterResponse> remove_voter(wire::RemoveRaftVoterRequest request,
                                                         Instant deadline);
    wire::UpdateRaftVoterResponse update_voter(const wire::UpdateRaftVoterRequest& request);
    // Raises the feature kraft.version. False if it has that level already.
    Result<bool> upgrade(std::int16_t level, bool validate_only);
    // As in its last record in the log.
    std::int16_t kraft_version() const { return machine_.kraft_version(); }
    const raft::Voters& voters() const { return machine_.voters(); }
    // This controller is meant to vote, but has yet to be added, or to replace its former disk.
    bool awaits_its_vote() const {
        const bool is_expected = options_.adds_itself || machine_.is_voter(options_.node_id);
        return options_.votes && is_expected && !machine_.votes();
    }
    // On nodes that do not lead, the partition has the error NOT_LEADER_OR_FOLLOWER.
    wire::DescribeQuorumResponse describe(const wire::DescribeQuorumRequest& request) const;

    // Hands leadership over to another voter, and closes the files.
    io::Task<void> stop();
    // Ends without another write, once the sync in progress has ended.
    io::Task<void> kill();

    const std::string& cluster_id() const { return options_.cluster_id; }
    // False once the quorum was stopped or killed, or its log has failed.
    bool is_running() const { return !stopped_ && !failed_; }
    bool is_leader() const;
    // This node leads, but a majority has not fetched for a fetch timeout. It will probably resign
    // soon.
    bool is_lonely() const;
    // Connects to the other voters. If so many refuse the connection that the rest is not a
    // majority, nothing can be committed until one of them is back: returns true, and resigns if
    // this node leads. A voter that does not respond may be alive.
    io::Task<bool> resign_if_deserted();
    // Hands leadership over to another voter.
    void resign();
    // The other voters are a majority, so they can change the metadata without this node.
    bool others_can_elect() const { return !machine_.votes() || voters().size() > 2; }
    // Every known controller rejects this node's cluster id, so it will never find a leader.
    bool is_stranger() const;
    // no_broker while the leader is unknown.
    BrokerId leader() const;
    // The address of the leader's controller listener. Nothing if it is unknown or this node leads.
    std::optional<io::Address> leader_address() const;
    // Why the last failed attempt did not reach another controller; empty if none has failed.
    const std::string& connection_failure() const { return connection_failure_; }
    LeaderEpoch epoch() const;
    Offset high_watermark() const;  // The first offset that is not committed.
    Offset log_start_offset() const;
    Offset log_end_offset() const;
    std::int64_t bytes_since_snapshot() const { return bytes_since_snapshot_; }

private:
    struct Sync;
    struct DelayedFetch;
    struct SavedWait;
    raft::Now now() const;
    IoStatus make_directory();
    IoStatus open_log();
    IoStatus find_snapshot();
    IoStatus read_voters();
    // The voters as a snapshot's file has them.
    static Result<raft::VoterHistory> voters_of(const std::string& snapshot, Offset last_contained);
    raft::Found found_on_disk();
    IoResult<Bytes> read_batches(Offset from, Offset to, std::int32_t max_bytes);
    IoError damage_at(Offset offset, const std::string& reason) const;
    io::Task<IoStatus> write_snapshot(metadata::SnapshotId id, WallTime last_contained,
                                      std::function<std::vector<Bytes>()> records);
    bool has_other_voters() const;

    // Damage (healing.cc).
    IoStatus load_log();
    bool found_other_voters(bool log_is_intact,
                            const std::optional<SyncedMark::Notes>& notes) const;
    IoStatus set_aside(const IoStatus& loaded, const std::string& state_damage);
    std::string recovered_log() const;
    void warn_while_incomplete();
    void stop_if_log_has_recovered();
    // Starts to heal after a failed read at `offset`, and returns `error`.
    IoError unreadable(Offset offset, IoError error);
    io::Task<void> heal(Offset offset, std::string reason);
    io::Task<void> wait_for_writes();
    IoResult<std::string> damaged_file() const;
    IoStatus keep_damaged_file() const;
    IoStatus start_over_if_unreadable(Offset offset, const std::string& reason);

    // Carries out what the state machine wants. Follows every call of it. False if the log could
    // not be written.
    bool carry_out();
    IoStatus truncate(Offset end);
    void report();
    void arm();
    static IoStatus sync_all(io::Disk& disk, Sync& sync, SyncedMark& mark);
    SyncedMark::Notes notes() const;
    void sync_mark_soon();
    bool needs_sync() const;
    void start_sync();
    io::Task<void> sync_until_done();
    io::Task<void> wait_for_sync();
    io::Task<bool> wait_for_save();
    io::Task<void> wait_for_tasks();
    void send_saved();
    void fail(IoError error);
    void connection_failed(const io::Address& address, const Error& error);

    // Changes of the voters (voters.cc).
    void learn_voters();
    io::Task<Status> ask_version(raft::Voter* voter, Instant deadline);
    io::Task<Status> append_voter(raft::Voter voter, bool until_committed, Instant deadline);
    io::Task<Status> wait_for_commit(Offset offset, LeaderEpoch in_epoch, Instant deadline);
    io::Task<void> wait_for_earlier_change(Instant deadline);
    io::Task<void> next_change(Instant deadline);
    io::Task<void> update_membership();
    io::Task<void> update_itself(raft::Voter self);
    io::Task<void> add_itself();

    // Other members (messages.cc, requests.cc).
    std::optional<io::Address> address_of(BrokerId id) const;
    std::optional<io::Address> address_to_try(BrokerId id) const;
    void answered_for(BrokerId id, const io::Address& address, ErrorCode error);
    std::vector<io::Address> other_controllers() const;
    void heard_from(const io::Address& address, ErrorCode error);
    bool is_meant(BrokerId id, DirectoryId directory) const;
    void learn_address(BrokerId id, std::string host, std::int64_t port);
    io::Task<void> deliver(raft::Message message);
    io::Task<void> resignation_sent();
    io::Task<void> deliver_vote(raft::Message message, io::Address address);
    io::Task<void> deliver_begin(raft::Message message, io::Address address);
    io::Task<void> deliver_end(raft::Message message, io::Address address);
    bool has_update(const raft::FetchAsk& ask, const raft::FetchReply& reply) const;
    void wake_delayed_fetches();
    ErrorCode refuse_cluster(const std::optional<std::string>& cluster_id) const;
    // Adds the response for the only partition, and returns it for the remaining fields.
    template <class Response>
    auto* add_response(Response* response, const raft::Reply& reply, int version) const;
    template <class Response>
    void add_leader_endpoint(Response* response, BrokerId leader) const;

    // Following (follower.cc).
    io::Task<void> follow();
    io::Task<void> fetch_once(raft::FetchAsk ask);
    io::Task<bool> connect(raft::FetchAsk ask, io::Address address);
    io::Task<void> load_snapshot(raft::FetchAsk ask, raft::OffsetAndEpoch id);
    io::Task<void> pause(Duration duration);
    std::optional<io::Address> fetch_address();
    void abandon_fetch();

    io::Ports ports_;
    QuorumOptions options_;
    std::string directory_;
    QuorumFiles files_;
    SyncedMark mark_;  // Written on the disk pool, by one sync at a time.
    raft::Quorum machine_;
    Prng random_;
    std::optional<raft::QuorumState> found_state_;  // As open() found it.
    raft::VoterHistory found_voters_;
    std::function<void()> fetched_action_;
    Offset found_committed_{0};
    std::unique_ptr<log::PartitionLog> log_;
    bool fresh_ = false;
    std::optional<metadata::SnapshotId> latest_snapshot_;
    std::int64_t bytes_since_snapshot_ = 0;
    std::vector<std::function<void(BrokerId, LeaderEpoch)>> leader_actions_;
    std::function<void(Offset)> commit_action_;
    std::function<void(IoError)> failure_action_;
    BrokerId reported_leader_ = no_broker;
    LeaderEpoch reported_epoch_{-1};
    Offset reported_high_watermark_{0};
    bool caught_up_ = false;  // This node once had everything that its leader had committed.

    std::optional<raft::QuorumState> unsaved_state_;
    std::uint64_t state_version_ = 0;
    std::uint64_t saved_version_ = 0;
    std::vector<SavedWait*> saved_waits_;
    // Sent once that version is saved.
    std::vector<std::pair<std::uint64_t, raft::Message>> outbox_;
    bool new_directory_ = false;  // The directory's own name is not durable yet.
    Offset durable_end_{0};
    bool syncing_ = false;
    io::Condition sync_ended_;  // Also notified when a snapshot is written.
    std::size_t snapshot_count_ = 0;  // Snapshots that are being written.
    LeaderEpoch saved_epoch_{0};
    io::TimerId mark_timer_ = 0;
    bool mark_is_due_ = false;  // The next sync includes the mark.

    bool marked_incomplete_ = false;  // The marker is on the disk.
    Instant next_incomplete_warning_;
    Instant next_recovery_check_;
    bool healing_ = false;
    std::function<io::Task<void>()> snapshot_action_;

    Peers peers_;
    std::string connection_failure_;
    Instant next_connection_warning_;
    bool login_failure_told_ = false;
    std::map<BrokerId, io::Address> addresses_;
    // By voter: failed attempts since it last responded. They select the address to try next.
    std::map<BrokerId, std::size_t> misses_;
    // Controllers that last rejected our cluster id.
    std::vector<io::Address> foreign_controllers_;
    raft::Voters known_voters_;  // The voters whose addresses are in `addresses_`.
    bool adding_voter_ = false;
    io::Condition changed_;             // Notified when leader, log or high watermark change.
    Instant next_membership_update_;    // When this voter next updates its entry, or adds itself.
    LeaderEpoch updated_in_epoch_{-1};  // The leader of this epoch has this voter's endpoints.
    std::vector<DelayedFetch*> delayed_fetches_;  // Fetches that wait for new records.
    io::TimerId timer_ = 0;
    Instant timer_at_ = Instant::never();
    std::size_t tasks_ = 0;         // Messages in progress.
    std::size_t end_messages_ = 0;  // Of these, EndQuorumEpoch requests.
    io::Condition resignation_sent_;
    io::Condition tasks_ended_;
    bool following_ = false;
    io::Condition fetch_wanted_;
    std::unique_ptr<rpc::Connection> fetch_connection_;
    BrokerId fetching_from_ = no_broker;
    LeaderEpoch fetching_in_{-1};
    io::Condition pause_over_;
    bool fetch_outdated_ = false;  // The leader has changed since the fetch was sent.

    bool started_ = false;
    bool stopped_ = false;
    bool failed_ = false;
    std::optional<IoError> failure_;
};

}  // namespace pabal::runtime
