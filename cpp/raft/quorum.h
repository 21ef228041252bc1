// KRaft: the quorum that replicates the metadata log (KIP-595), with pre-votes (KIP-996), snapshots
// (KIP-630) and changes of the voters (KIP-853). This is a pure state machine of one node, which is
// a voter or an observer. The caller reports what happened and when; take_ready() returns what to
// do, in the order of its fields. The caller owns the log and the network.
//
// The roles and their transitions. E is the current epoch. A message with a larger epoch changes
// any role to `follower` if it names a leader, otherwise to `unattached`.
//
//   unattached   knows no leader of E; may have voted in E
//     -> unattached   it grants its vote in E to another node
//     -> follower     it learns the leader of E
//     -> prospective  the election timeout passed (voters only, here and below; see stands())
//   prospective  asks for pre-votes in E+1, which changes no state
//     -> candidate    a majority would vote for it
//     -> follower     the leader of E responds, or a majority refuses and the leader of E is known
//     -> unattached   the election timeout passed and no leader of E is known, or it granted its
//                     vote in E to another node
//   candidate    in a new E; voted for itself, durably, before it asks others
//     -> leader       a majority granted their votes; a single voter needs no others
//     -> follower     another node leads E
//     -> prospective  it lost the election and waited a while, or the election timeout passed
//   leader       appends in E; commits what a majority has made durable, from its own E on
//     -> resigned     the node stops, a majority has not fetched for one and a half fetch timeouts,
//                     or its own removal as a voter is committed
//   follower     fetches from the leader of E
//     -> prospective  no fetch succeeded for the fetch timeout, the leader resigned, or its process
//                     is known to be dead (voters; an observer -> unattached)
//   resigned     was the leader of E; grants pre-votes only
//     -> prospective  the election timeout passed (voters; an observer -> unattached)
//
// The voters are those in the last voters record of the log, committed or not. If truncation
// removes that record, the previous one applies again. Voters change one at a time, and only after
// the leader has committed a record of its own epoch, so that any two majorities share a voter. A
// removed voter can still be elected and lead, without a vote of its own, until it knows that its
// removal is committed: nodes that lack that record may need it.
//
// A voter that may have lost records or votes is *incomplete*. It neither votes nor stands until it
// has learned the epoch from the other voters and has fetched everything that is committed. A voter
// with an empty disk is *blank*: it helps to elect a candidate with an empty log, which founds the
// quorum, and becomes incomplete at any sign that the quorum exists already.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/result.h"
#include "base/time.h"
#include "raft/epoch_history.h"
#include "raft/message.h"
#include "raft/quorum_state.h"
#include "raft/voters.h"

namespace pabal::record {
struct QuorumControlRecord;
}

namespace pabal::raft {

enum class Role { unattached, prospective, candidate, leader, follower, resigned };
std::string_view name(Role role);

struct Settings {
    Duration election_timeout = Duration::milliseconds(300);
    Duration fetch_timeout = Duration::milliseconds(1000);
    Duration election_backoff_max = Duration::milliseconds(50);
    Duration retry_backoff = Duration::milliseconds(20);
    // The node may become a voter, so its fetches only cover durable records from the start.
    bool eligible = false;
    std::vector<VoterEndpoint> endpoints;  // The endpoints of this node, for the voters record.
};

struct Now {
    Instant instant;
    WallTime wall;
};

// The persisted state that the node found at startup.
struct Found {
    std::optional<QuorumState> state;  // Missing on a new disk.
    std::vector<EpochStart> epochs;    // The epochs of the log, ascending.
    Offset log_start{0};
    Offset log_end{0};  // Records below may not be durable before the first sync.
    std::optional<OffsetAndEpoch> snapshot;  // The newest one; it is durable.
    VoterHistory voters;                     // From the control records of snapshot and log.
    Offset committed{0};                     // Records below are known to be committed.
    bool is_blank = false;                   // There is no state, no record and no snapshot.
};

struct AppendedRecords {
    Offset base_offset;
    Offset last_offset;
    Bytes batch;  // A record batch v2 with its offsets and epoch.
};

struct Ready {
    // Must be durable before `messages` are sent, and before the response of the same call.
    std::optional<QuorumState> state;
    // The log must be truncated here first.
    std::optional<Offset> truncate_to;
    // To be appended in order, made durable, and reported with `durable`.
    std::vector<AppendedRecords> batches;
    std::vector<Message> messages;
    // The first offset that is not committed. Invariant: high-watermark-monotonic.
    Offset high_watermark{0};
};

// A member of the quorum from the leader's point of view.
struct Replica {
    BrokerId id = no_broker;
    DirectoryId directory;
    Offset log_end{-1};  // -1 until it has fetched from this leader.
    std::optional<Instant> last_fetch;
    WallTime last_fetch_wall;
    WallTime last_caught_up;     // The last time at which it had the leader's whole log.
    bool was_caught_up = false;  // Whether it ever had the leader's whole log.
    Offset leader_end{-1};       // The end of the leader's log at the replica's last fetch.
};

class Quorum {
public:
    // `directory` may be all zero.
    Quorum(BrokerId self, DirectoryId directory, Settings settings, Prng random);

    // Starts to take part in the quorum. `voters` are the static voters, which apply unless the log
    // has a voters record; without them the node is an observer. A single voter becomes the leader
    // at once. Error: INCONSISTENT_VOTER_SET if the directory belongs to a quorum with other static
    // voters.
    Status start(Found found, std::vector<BrokerId> voters, Now now);

    // Reports that time has passed. Must be called at next_timer() at the latest.
    void elapsed(Now now);
    // Never() if there is no timer.
    Instant next_timer() const;

    // Handle requests of other members and return the responses.
    Reply vote(const VoteAsk& ask, Now now);
    Reply begin_epoch(BrokerId leader, LeaderEpoch epoch, Now now);
    Reply end_epoch(BrokerId leader, LeaderEpoch epoch, const std::vector<BrokerId>& preferred,
                    Now now);
    // Handles a fetch. The caller adds the records from its log, below log_end(). If the response
    // has nothing new for the replica, the caller may delay it and create it again later.
    FetchReply fetch(const FetchAsk& ask, Now now);
    // Returns the response to a fetch that was already handled.
    FetchReply answer(const FetchAsk& ask) const;

    // Report the response to a message, or that there was none.
    void replied(const Message& message, const Reply& reply, Now now);
    void unanswered(const Message& message, Now now);

    // Returns the next fetch, or nothing while the log is not yet durable up to the offset of the
    // fetch. It goes to leader(); an observer that knows no leader asks any voter.
    std::optional<FetchAsk> next_fetch() const;
    // Handles the response to a fetch. An error means that this node's log contradicts the
    // leader's: the node must stop.
    Status fetched(const FetchAsk& ask, const FetchReply& reply, Now now);
    // Reports that the leader's process is dead: its connection was closed and reconnecting was
    // refused.
    void leader_died(LeaderEpoch epoch, Now now);
    // Reports that the leader sent a part of its snapshot, and is therefore alive.
    void heard_of_leader(LeaderEpoch epoch, Now now);
    // Reports that the log was replaced by this snapshot of the leader, with its control records.
    void snapshot_loaded(OffsetAndEpoch snapshot, VoterHistory voters, Now now);
    // Reports that the log now begins with this snapshot, which the node took itself.
    void snapshot_taken(OffsetAndEpoch snapshot);

    // Appends `records` as one batch and returns its last offset. Error: NOT_LEADER_OR_FOLLOWER on
    // other nodes.
    Result<Offset> propose(const std::vector<Bytes>& records, WallTime now);
    // Changes of the voters (KIP-853), for the leader only. A change applies as soon as its record
    // is appended, and is committed once high_watermark() is above the returned offset. Errors:
    // NOT_LEADER_OR_FOLLOWER on other nodes, UNSUPPORTED_VERSION below kraft.version 1,
    // REQUEST_TIMED_OUT while an earlier change or the first record of this epoch is not committed,
    // or while the new voter has not caught up.
    Status may_change_voters(std::string_view change) const;
    Status may_add(const Voter& voter) const;
    Result<Offset> add_voter(const Voter& voter, Now now);
    Result<Offset> remove_voter(BrokerId id, DirectoryId directory, Now now);
    // Updates the endpoints and supported versions of a voter. Below kraft.version 1 they are only
    // remembered, for a later upgrade. Errors: VOTER_NOT_FOUND, INVALID_REQUEST.
    Status update_voter(const Voter& voter, Now now);
    // Raises kraft.version. Returns false if it already has that level. INVALID_UPDATE_VERSION
    // gives the reason for a refusal.
    Result<bool> upgrade(std::int16_t level, bool validate_only, Now now);
    // Returns this voter's data if the leader needs it, because the voters record is missing
    // or differs. Returns nothing on nodes other than followers that vote.
    std::optional<Voter> update_due() const;

    // Reports that the log below `log_end` is durable.
    void durable(Offset log_end);
    // Reports that the last batches could not be written: the log ends at `log_end`. A leader
    // resigns if this includes the first record of its epoch.
    void refused(Offset log_end, Now now);
    // Reports that log and snapshot were damaged and are gone. The high watermark returns to 0.
    void log_lost(Now now);
    // Makes the leader step down and name successors. Does nothing on other nodes.
    void resign(Now now);
    // Stops all activity until the process ends.
    void halt();

    Ready take_ready();

    Role role() const { return role_; }
    LeaderEpoch epoch() const { return state_.epoch; }
    // The leader of this epoch, or no_broker if unknown.
    BrokerId leader() const {
        return role_ == Role::leader || role_ == Role::follower ? state_.leader : no_broker;
    }
    Offset log_start() const { return log_start_; }
    Offset log_end() const { return log_end_; }
    Offset high_watermark() const { return high_watermark_; }
    // Like the high watermark, but includes what the node knew before its start.
    Offset committed() const { return std::max(high_watermark_, found_committed_); }
    // Returns true if this leader has committed a record of its own epoch, and thereby all earlier
    // ones.
    bool has_committed() const { return role_ == Role::leader && high_watermark_ > epoch_start_; }
    const QuorumState& state() const { return state_; }
    const Voters& voters() const;
    const VoterHistory& voter_history() const { return history_; }
    std::int16_t kraft_version() const { return history_.level(); }
    bool is_voter(BrokerId id) const { return find(voters(), id) != nullptr; }
    bool is_voter(BrokerId id, DirectoryId directory) const;
    bool votes() const { return is_voter(self_, directory_); }
    // Returns whether this node may be elected. This includes a voter whose removal is not known to
    // be committed, because nodes that lack the record may need it as leader.
    bool stands() const;
    // Returns the time since which a majority has not fetched from this leader, or never() if it
    // needs none.
    Instant majority_heard_at() const;
    // Returns whether this replica had the leader's whole log within the last hour.
    bool has_caught_up(BrokerId id, DirectoryId directory) const;
    // Returns the replicas as the leader sees them, itself included, ordered by id. Empty on other
    // nodes.
    std::vector<Replica> replicas(Now now) const;

private:
    // The state of a request to another voter: a vote for this prospective or candidate, or the
    // BeginQuorumEpoch of this leader.
    struct Ballot {
        bool granted = false;
        bool rejected = false;
        bool in_flight = false;
        Instant again;  // The time of the next request.
    };

    // An incomplete voter's question to another voter for its epoch.
    struct Inquiry {
        Instant again;
        bool answered = false;
        bool is_final = false;  // Answered after all elections from before the loss had ended.
    };
    struct Rejoining {
        Instant since;
        std::map<BrokerId, Inquiry> inquiries;
        bool knows_epoch = false;      // No forgotten vote has elected a leader of a later epoch.
        std::optional<Offset> target;  // The voter is whole once this much is durable.
    };

    // Identifies a voter by id and directory; for static voters, the directory is ignored.
    using Key = std::pair<BrokerId, DirectoryId>;

    bool alone() const { return voters().size() == 1 && votes(); }
    std::size_t majority() const { return voters().size() / 2 + 1; }
    bool has_static_voters() const { return kraft_version() == static_voters; }
    Key key_of(BrokerId id, DirectoryId directory) const;
    const Replica* replica(BrokerId id, DirectoryId directory) const;
    Voter self() const;
    OffsetAndEpoch end() const { return {log_end_, epochs_.last()}; }
    bool is_up_to_date(const OffsetAndEpoch& other) const;
    bool knows_other_leader() const;
    bool may_grant(const VoteAsk& ask) const;
    void send(Message::Kind kind, BrokerId to, bool pre_vote);
    Duration random_within(Duration least, Duration most);
    Reply reply(ErrorCode error, bool granted = false) const;

    void enter(LeaderEpoch epoch, BrokerId leader, Key voted);
    void become_unattached(LeaderEpoch epoch, Key voted, Now now);
    Key voted() const { return {state_.voted, state_.voted_directory}; }
    void become_follower(LeaderEpoch epoch, BrokerId leader, Now now);
    void become_prospective(Now now);
    void become_candidate(Now now);
    void become_leader(Now now);
    void become_resigned(Now now);
    void learn(BrokerId leader, LeaderEpoch epoch, Now now);
    void lose_leader(Now now);
    void ask_voters(Now now);
    void count_votes(Now now);
    void count_fetches();
    void resign_if_removed(Now now);
    Offset append_control(const std::vector<record::QuorumControlRecord>& records, Now now);
    Offset append_voters(Voters voters, Now now);
    void voters_changed();
    Instant check_quorum_at() const;
    Status append_fetched(const Bytes& records);
    Status may_drop_from(Offset offset) const;

    // Blank and incomplete voters (quorum_rejoining.cc).
    void become_incomplete(Now now);
    bool may_be_candidate() const;
    bool has_all_committed(const VoteAsk& ask) const;
    Instant next_inquiry(BrokerId voter) const;
    void inquire(Now now);
    void inquiry_ended(BrokerId voter, Instant sent, const Reply& reply, Now now);
    void count_inquiries();
    bool hides_its_fetches() const;
    void reached_high_watermark(const FetchAsk& ask);
    void rejoin_if_durable();

    const BrokerId self_;
    const DirectoryId directory_;
    const Settings settings_;
    Prng random_;

    Role role_ = Role::unattached;
    bool halted_ = false;
    QuorumState state_;
    bool state_unsaved_ = false;
    bool blank_ = false;  // The state is not saved meanwhile, so a restart finds the node blank.
    std::set<BrokerId> without_objection_;  // Voters that a blank one found empty or unreachable.
    Rejoining rejoining_;                   // Used while the state is incomplete.

    Offset log_start_{0};
    Offset log_end_{0};
    Offset durable_end_{0};
    EpochHistory epochs_;
    Voters static_voters_;
    VoterHistory history_;
    std::optional<OffsetAndEpoch> snapshot_;
    Offset high_watermark_{0};
    Offset found_committed_{0};

    Instant timer_ = Instant::never();  // Belongs to the current role.
    Instant yield_until_;     // Until then, a prospective lets a better candidate go first.
    bool fetched_ = false;    // A follower has fetched from its leader, which is therefore alive.
    Instant doubtful_until_;  // Until then, an observer ignores what others say about the leader.
    std::map<BrokerId, Ballot> ballots_;
    std::map<Key, Replica> replicas_;  // Kept by the leader, without itself.
    Voters updated_;  // What voters reported to this leader while kraft.version is 0.
    Instant led_since_;
    Offset epoch_start_{0};  // The start of this leader's epoch in the log.

    std::optional<Offset> truncate_to_;
    std::vector<AppendedRecords> batches_;
    std::vector<Message> messages_;
};

}  // namespace pabal::raft
