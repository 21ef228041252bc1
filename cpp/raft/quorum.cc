#include "raft/quorum.h"

#include <algorithm>
#include <functional>

#include "base/assert.h"
#include "base/probe.h"
#include "record/batch_builder.h"
#include "record/control_record.h"
#include "wire/records/leader_change_message.h"
#include "wire/writer.h"

namespace pabal::raft {
namespace {

constexpr int leader_change_version = 0;

// The delay between the first elections of the voters if all start at once, so that the first voter
// wins before the second one tries.
constexpr std::int64_t stagger_milliseconds = 10;

// An observer that has not fetched for this time is considered gone.
constexpr Duration observer_lifetime = Duration::seconds(300);

const std::pair<BrokerId, DirectoryId> no_vote{no_broker, DirectoryId()};

// Has no directories, as in Kafka 4.3, even if the voters are dynamic.
Bytes leader_change(BrokerId leader, const Voters& voters, const Voters& granting) {
    wire::LeaderChangeMessage message;
    message.version = leader_change_version;
    message.leader_id = leader;
    for (const Voter& voter : voters) {
        message.voters.emplace_back();
        message.voters.back().voter_id = voter.id;
    }
    for (const Voter& voter : granting) {
        message.granting_voters.emplace_back();
        message.granting_voters.back().voter_id = voter.id;
    }
    wire::Writer writer;
    encode(writer, message, leader_change_version);
    return writer.take_bytes();
}

std::string text(const std::vector<BrokerId>& voters) {
    std::string list;
    for (BrokerId voter : voters) {
        if (!list.empty()) list += ", ";
        list += std::to_string(voter.value());
    }
    return list;
}

Duration scaled(Duration duration, std::int64_t numerator, std::int64_t denominator) {
    return Duration::nanoseconds(duration.to_nanoseconds() / denominator * numerator);
}

}  // namespace

std::string_view name(Role role) {
    switch (role) {
        case Role::unattached: return "unattached";
        case Role::prospective: return "prospective";
        case Role::candidate: return "candidate";
        case Role::leader: return "leader";
        case Role::follower: return "follower";
        case Role::resigned: return "resigned";
    }
    return "unknown";
}

Quorum::Quorum(BrokerId self, DirectoryId directory, Settings settings, Prng random)
    : self_(self), directory_(directory), settings_(settings), random_(random) {}

bool Quorum::is_up_to_date(const OffsetAndEpoch& other) const {
    if (SABOTAGED("vote-for-a-shorter-log")) return true;
    if (other.epoch != epochs_.last()) return other.epoch > epochs_.last();
    return other.offset >= log_end_;
}

bool Quorum::knows_other_leader() const {
    return state_.leader != no_broker && state_.leader != self_;
}

Duration Quorum::random_within(Duration least, Duration most) {
    return Duration::nanoseconds(random_.between(
        least.to_nanoseconds(), std::max(least.to_nanoseconds(), most.to_nanoseconds())));
}

Reply Quorum::reply(ErrorCode error, bool granted) const {
    const bool leads_no_more = state_.leader == self_ && role_ != Role::leader;
    return {error, leads_no_more ? no_broker : state_.leader, state_.epoch, granted};
}

Status Quorum::start(Found found, std::vector<BrokerId> voters, Now now) {
    std::sort(voters.begin(), voters.end());
    const bool named = std::binary_search(voters.begin(), voters.end(), self_);
    history_ = std::move(found.voters);
    if (found.state) {
        if (named && has_static_voters() && !found.state->voters.empty() &&
            found.state->voters != voters)
            return Error{ErrorCode::inconsistent_voter_set,
                         "this directory belongs to a metadata quorum with the voters " +
                             text(found.state->voters) + ", but controller.quorum.voters names " +
                             text(voters) +
                             "; restore that setting, or format the directory again"};
        state_ = *found.state;
    }
    for (BrokerId id : voters) {
        Voter& voter = static_voters_.emplace_back();
        voter.id = id;
        if (id == self_) voter = self();
        voter.directory = DirectoryId();
    }
    voters_changed();
    epochs_ = EpochHistory(std::move(found.epochs));
    log_start_ = found.log_start;
    log_end_ = found.log_end;
    durable_end_ = found.log_start;
    if (found.snapshot) {
        snapshot_taken(*found.snapshot);
        high_watermark_ = durable_end_ = found.snapshot->offset;
    }
    // If the log or snapshot has a later epoch than quorum-state, that file was lost. This node may
    // already have voted in that epoch.
    if (epochs_.last() > state_.epoch) {
        state_.epoch = epochs_.last();
        state_.leader = no_broker;
        const bool may_have_voted = votes() || settings_.eligible;
        state_.voted = may_have_voted ? self_ : no_broker;
        state_.voted_directory = may_have_voted ? directory_ : DirectoryId();
    }
    role_ = Role::unattached;
    found_committed_ = std::min(found.committed, log_end_);
    blank_ = found.is_blank && votes();
    if (std::exchange(state_.incomplete, false)) become_incomplete(now);
    if (alone() && stands()) {
        become_candidate(now);
        if (role_ != Role::leader)
            return Error{ErrorCode::unknown_server_error, "the quorum has no leader epochs left"};
    } else if (knows_other_leader()) {
        become_follower(state_.epoch, state_.leader, now);
    } else if (stands()) {
        const Voters& all = this->voters();
        const auto rank = std::count_if(all.begin(), all.end(),
                                        [this](const Voter& voter) { return voter.id < self_; });
        timer_ = now.instant + Duration::milliseconds(stagger_milliseconds * rank);
    }
    return {};
}

// ------------------------------------------------------------------------------------------ roles

// Changes the epoch. This is the only place that does, and the epoch never decreases. Leader and
// vote of the old epoch are dropped.
void Quorum::enter(LeaderEpoch epoch, BrokerId leader, Key voted_for) {
    ASSERT(epoch >= state_.epoch, "the leader epoch never decreases");
    if (epoch == state_.epoch && leader == state_.leader && voted_for == voted()) return;
    state_.epoch = epoch;
    state_.leader = leader;
    state_.voted = voted_for.first;
    state_.voted_directory = voted_for.second;
    state_unsaved_ = true;
}

void Quorum::become_unattached(LeaderEpoch epoch, Key voted_for, Now now) {
    const bool same = epoch == state_.epoch;
    enter(epoch, same ? state_.leader : no_broker, voted_for);
    role_ = Role::unattached;
    fetched_ = false;
    ballots_.clear();
    replicas_.clear();
    timer_ = stands() ? now.instant + random_within(settings_.election_timeout,
                                                    scaled(settings_.election_timeout, 2, 1))
                      : Instant::never();
}

void Quorum::become_follower(LeaderEpoch epoch, BrokerId leader, Now now) {
    ASSERT(leader != self_, "a node does not follow itself");
    enter(epoch, leader, epoch == state_.epoch ? voted() : no_vote);
    role_ = Role::follower;
    fetched_ = false;
    ballots_.clear();
    replicas_.clear();
    timer_ = now.instant + settings_.fetch_timeout;
    if (blank_) become_incomplete(now);
}

void Quorum::become_prospective(Now now) {
    role_ = Role::prospective;
    fetched_ = false;
    ballots_.clear();
    replicas_.clear();
    yield_until_ = now.instant;
    timer_ = now.instant +
             random_within(settings_.election_timeout, scaled(settings_.election_timeout, 2, 1));
    ask_voters(now);
}

void Quorum::become_candidate(Now now) {
    if (state_.epoch.value() >= INT32_MAX - 1) {
        timer_ = Instant::never();
        return;
    }
    // A single voter grants itself its vote in the same step. The state is durable before anything
    // leaves this node, so one write covers both vote and election.
    enter(state_.epoch + 1, no_broker, alone() ? no_vote : Key(self_, directory_));
    role_ = Role::candidate;
    blank_ = false;
    ballots_.clear();
    timer_ = now.instant +
             random_within(settings_.election_timeout, scaled(settings_.election_timeout, 2, 1));
    if (alone()) {
        become_leader(now);
    } else {
        ask_voters(now);
    }
}

void Quorum::become_leader(Now now) {
    Voters granting;
    for (const Voter& voter : voters())
        if (voter.is(self_, directory_) || ballots_[voter.id].granted) granting.push_back(voter);
    enter(state_.epoch, self_, voted());
    role_ = Role::leader;
    ballots_.clear();
    replicas_.clear();
    updated_.clear();
    voters_changed();
    timer_ = Instant::never();
    led_since_ = now.instant;
    epoch_start_ = log_end_;
    epochs_.append(state_.epoch, log_end_);
    std::vector<record::QuorumControlRecord> records{
        {record::ControlRecordType::leader_change, leader_change(self_, voters(), granting)}};
    // The log must contain the voters once it no longer begins with the bootstrap file, and the
    // current endpoints of this voter.
    const bool unwritten = history_.voters_offset() == VoterHistory::before_the_log;
    const Voter* own = find(voters(), self_);
    if (!has_static_voters() && (unwritten || (own && *own != self()))) {
        Voters next = voters();
        for (Voter& voter : next)
            if (voter.id == self_) voter = self();
        records.push_back(
            {record::ControlRecordType::kraft_version, kraft_version_record(kraft_version())});
        records.push_back({record::ControlRecordType::kraft_voters, voters_record(next)});
    }
    append_control(records, now);
    ask_voters(now);
}

void Quorum::become_resigned(Now now) {
    std::vector<const Replica*> best;
    for (const auto& [key, replica] : replicas_)
        if (is_voter(key.first, key.second)) best.push_back(&replica);
    std::stable_sort(best.begin(), best.end(),
                     [](const Replica* a, const Replica* b) { return a->log_end > b->log_end; });
    std::vector<BrokerId> preferred;
    for (const Replica* replica : best) preferred.push_back(replica->id);
    role_ = Role::resigned;
    ballots_.clear();
    replicas_.clear();
    for (BrokerId voter : preferred) {
        send(Message::Kind::end_epoch, voter, false);
        messages_.back().preferred = preferred;
    }
    // A node that cannot be elected again only waits briefly for its successors, then looks for
    // them.
    timer_ = now.instant + (stands() ? random_within(settings_.election_timeout,
                                                     scaled(settings_.election_timeout, 2, 1))
                                     : settings_.election_backoff_max);
}

// Applies what any message says about leader and epoch.
void Quorum::learn(BrokerId leader, LeaderEpoch epoch, Now now) {
    if (epoch < state_.epoch || epoch < LeaderEpoch(0)) return;
    const bool names_other = leader >= BrokerId(0) && leader != self_;
    if (epoch > state_.epoch) {
        if (names_other) {
            become_follower(epoch, leader, now);
        } else {
            // If this node was the leader but does not know it, it has lost its state. It must not
            // vote for another node in that epoch.
            become_unattached(epoch, leader == self_ ? Key(self_, directory_) : no_vote, now);
        }
        return;
    }
    if (!names_other) return;
    const bool waits =
        role_ == Role::unattached ||
        (state_.leader == no_broker && (role_ == Role::prospective || role_ == Role::candidate));
    if (waits && (state_.leader == no_broker || state_.leader == leader))
        become_follower(epoch, leader, now);
}

void Quorum::lose_leader(Now now) {
    if (stands()) {
        become_prospective(now);
    } else {
        // Other nodes may still name the old leader until a new one is elected.
        doubtful_until_ = now.instant + settings_.fetch_timeout;
        become_unattached(state_.epoch, voted(), now);
    }
}

// ------------------------------------------------------------------------------------------- time

void Quorum::elapsed(Now now) {
    if (halted_) return;
    inquire(now);
    switch (role_) {
        case Role::unattached:
        case Role::resigned:
            if (timer_ <= now.instant) lose_leader(now);
            break;
        case Role::prospective:
            if (timer_ <= now.instant && !knows_other_leader()) {
                become_unattached(state_.epoch, voted(), now);
                timer_ = now.instant + random_within(Duration(), settings_.election_backoff_max);
            } else {
                // If the leader of this epoch is back, it will send a message, or other nodes will
                // name it.
                if (timer_ <= now.instant)
                    timer_ = now.instant + random_within(settings_.election_timeout,
                                                         scaled(settings_.election_timeout, 2, 1));
                count_votes(now);
                if (role_ == Role::prospective) ask_voters(now);
            }
            break;
        case Role::candidate:
            if (timer_ <= now.instant) {
                become_prospective(now);
            } else {
                ask_voters(now);
            }
            break;
        case Role::follower:
            if (timer_ <= now.instant) lose_leader(now);
            break;
        case Role::leader:
            if (check_quorum_at() <= now.instant) {
                REACHED("leader-resigns-without-a-majority");
                become_resigned(now);
            } else {
                ask_voters(now);
            }
            break;
    }
}

Instant Quorum::next_timer() const {
    if (halted_) return Instant::never();
    Instant next = timer_;
    if (role_ == Role::leader) next = check_quorum_at();
    const bool asks =
        role_ == Role::prospective || role_ == Role::candidate || role_ == Role::leader;
    for (const Voter& voter : voters()) {
        next = std::min(next, next_inquiry(voter.id));
        if (!asks || voter.id == self_) continue;
        const auto found = ballots_.find(voter.id);
        if (found == ballots_.end()) continue;
        const Ballot& ballot = found->second;
        if (ballot.in_flight) continue;
        if (role_ == Role::leader ||
            (!ballot.granted && !(role_ == Role::candidate && ballot.rejected)))
            next = std::min(next, ballot.again);
    }
    if (role_ == Role::prospective) {
        std::size_t granted = votes() ? 1 : 0;
        for (const auto& [id, ballot] : ballots_) granted += ballot.granted ? 1 : 0;
        if (granted >= majority() && may_be_candidate()) next = std::min(next, yield_until_);
    }
    return next;
}

// Returns when this leader must resign because a majority has not fetched for too long.
Instant Quorum::check_quorum_at() const {
    const Instant heard = majority_heard_at();
    return heard == Instant::never() ? heard : heard + scaled(settings_.fetch_timeout, 3, 2);
}

Instant Quorum::majority_heard_at() const {
    const std::size_t others = majority() - (votes() ? 1 : 0);
    if (others == 0) return Instant::never();
    std::vector<Instant> heard;
    for (const Voter& voter : voters()) {
        if (voter.id == self_) continue;
        const Replica* progress = replica(voter.id, voter.directory);
        heard.push_back(progress && progress->last_fetch ? *progress->last_fetch : led_since_);
    }
    std::sort(heard.begin(), heard.end(), std::greater<>());
    return heard[others - 1];
}

// ------------------------------------------------------------------------------------------ votes

void Quorum::send(Message::Kind kind, BrokerId to, bool pre_vote) {
    Message& message = messages_.emplace_back();
    message.kind = kind;
    message.to = to;
    if (const Voter* voter = find(voters(), to)) message.to_directory = voter->directory;
    message.epoch = state_.epoch;
    if (kind == Message::Kind::vote)
        message.vote = {self_, directory_, state_.epoch, end(), pre_vote};
}

// Sends the requests that are due to the other voters in the current role.
void Quorum::ask_voters(Now now) {
    for (const Voter& voter : voters()) {
        if (voter.id == self_) continue;
        Ballot& ballot = ballots_[voter.id];
        if (ballot.in_flight || ballot.again > now.instant) continue;
        if (role_ == Role::leader) {
            // A voter that fetches already knows the leader.
            const Replica* progress = replica(voter.id, voter.directory);
            const Duration period = scaled(settings_.fetch_timeout, 1, 2);
            if (progress && progress->last_fetch && *progress->last_fetch + period > now.instant) {
                ballot.again = *progress->last_fetch + period;
                continue;
            }
            send(Message::Kind::begin_epoch, voter.id, false);
        } else {
            if (ballot.granted || (role_ == Role::candidate && ballot.rejected)) continue;
            send(Message::Kind::vote, voter.id, role_ == Role::prospective);
        }
        ballot.in_flight = true;
    }
}

bool Quorum::may_grant(const VoteAsk& ask) const {
    // An incomplete voter does not stand, so its longer log must not keep the other from leading.
    if (!state_.incomplete && !is_up_to_date(ask.log_end)) return false;
    if (ask.pre_vote) {
        // A follower of a live leader refuses, so that the election does not disturb it (KIP-996).
        if (role_ == Role::follower) return !fetched_;
        return role_ != Role::leader;
    }
    if (role_ != Role::unattached && role_ != Role::prospective) return false;
    if (state_.voted != no_broker && !SABOTAGED("vote-is-given-twice"))
        return has_static_voters() ? state_.voted == ask.candidate
                                   : voted() == Key(ask.candidate, ask.directory);
    return state_.leader == no_broker;
}

Reply Quorum::vote(const VoteAsk& ask, Now now) {
    if (halted_) return reply(ErrorCode::broker_not_available);
    // A candidate cannot have records of an epoch without a leader. A pre-vote names the current
    // epoch, of which the node may have records.
    const LeaderEpoch last = ask.log_end.epoch;
    const bool runs_ahead = ask.pre_vote ? last > ask.epoch : last >= ask.epoch;
    if (ask.log_end.offset < Offset(0) || last < LeaderEpoch(0) || runs_ahead)
        return reply(ErrorCode::invalid_request);
    if (ask.epoch < state_.epoch) return reply(ErrorCode::fenced_leader_epoch);
    if (ask.candidate < BrokerId(0) || ask.candidate == self_ || ask.epoch.value() >= INT32_MAX - 1)
        return reply(ErrorCode::invalid_request);
    // With dynamic voters, this node votes even if its log names neither the candidate nor itself
    // as a voter: its log may be behind. So does a node that knows no voters at all.
    const bool knows_all = has_static_voters() && !voters().empty();
    if (knows_all ? !is_voter(ask.candidate) || !votes() : !settings_.eligible)
        return reply(ErrorCode::inconsistent_voter_set);
    if (ask.epoch > state_.epoch) become_unattached(ask.epoch, no_vote, now);
    if (blank_ && ask.log_end.offset > Offset(0)) become_incomplete(now);
    // Not a plain refusal, which would count as the answer to an inquiry.
    if (state_.incomplete && !has_all_committed(ask)) return reply(ErrorCode::broker_not_available);
    if (!may_grant(ask)) return reply(ErrorCode::none);
    if (!ask.pre_vote) {
        REACHED("vote-is-granted");
        blank_ = false;
        become_unattached(state_.epoch, {ask.candidate, ask.directory}, now);
        return reply(ErrorCode::none, true);
    }
    if (role_ == Role::prospective) {
        // If two nodes would both be elected, one of them waits a moment.
        const bool longer = ask.log_end != end();
        if (longer || ask.candidate < self_)
            yield_until_ = now.instant + settings_.election_backoff_max;
    }
    return reply(ErrorCode::none, true);
}

void Quorum::replied(const Message& message, const Reply& reply, Now now) {
    if (halted_) return;
    if (message.inquired_at) return inquiry_ended(message.to, *message.inquired_at, reply, now);
    if (blank_) {
        // Only a voter that has records or a leader refuses a pre-vote for an empty log.
        if (reply.error == ErrorCode::none && !reply.granted) become_incomplete(now);
        if (reply.error == ErrorCode::fenced_leader_epoch ||
            reply.error == ErrorCode::broker_not_available) {
            without_objection_.erase(message.to);
        } else {
            without_objection_.insert(message.to);
        }
    }
    const bool current = message.epoch == state_.epoch;
    const auto found = ballots_.find(message.to);
    if (current && found != ballots_.end()) {
        Ballot& ballot = found->second;
        const bool is_vote = message.kind == Message::Kind::vote &&
                             role_ == (message.vote.pre_vote ? Role::prospective : Role::candidate);
        const bool is_announcement =
            message.kind == Message::Kind::begin_epoch && role_ == Role::leader;
        if (is_vote || is_announcement) {
            ballot.in_flight = false;
            ballot.again = now.instant + random_within(scaled(settings_.election_backoff_max, 1, 2),
                                                       settings_.election_backoff_max);
        }
        if (is_vote && reply.error == ErrorCode::none) {
            ballot.granted = reply.granted;
            ballot.rejected = !reply.granted;
        }
        if (is_announcement && reply.error == ErrorCode::none)
            ballot.again = now.instant + scaled(settings_.fetch_timeout, 1, 2);
    }
    learn(reply.leader, reply.epoch, now);
    // The leader that was considered dead has responded.
    const bool speaks = reply.leader == message.to && reply.leader == state_.leader;
    if (speaks && role_ == Role::prospective && reply.epoch == state_.epoch && !reply.granted)
        become_follower(state_.epoch, state_.leader, now);
    count_votes(now);
}

void Quorum::unanswered(const Message& message, Now now) {
    if (message.inquired_at) return replied(message, {ErrorCode::request_timed_out}, now);
    if (blank_) without_objection_.insert(message.to);
    const auto found = ballots_.find(message.to);
    if (halted_ || message.epoch != state_.epoch || found == ballots_.end()) return;
    found->second.in_flight = false;
    found->second.again = now.instant + settings_.retry_backoff;
}

void Quorum::count_votes(Now now) {
    if (role_ != Role::prospective && role_ != Role::candidate) return;
    std::size_t granted = votes() ? 1 : 0;
    std::size_t rejected = 0;
    for (const auto& [id, ballot] : ballots_) {
        granted += ballot.granted ? 1 : 0;
        rejected += ballot.rejected ? 1 : 0;
    }
    const bool lost = rejected > voters().size() - majority();
    if (granted >= majority()) {
        if (role_ == Role::candidate) {
            become_leader(now);
        } else if (yield_until_ <= now.instant && may_be_candidate()) {
            become_candidate(now);
        }
    } else if (lost && role_ == Role::candidate) {
        timer_ = std::min(timer_, now.instant + random_within(Duration::milliseconds(1),
                                                              settings_.election_backoff_max));
    } else if (lost && knows_other_leader()) {
        REACHED("pre-vote-protects-a-leader");
        become_follower(state_.epoch, state_.leader, now);
    }
}

Reply Quorum::begin_epoch(BrokerId leader, LeaderEpoch epoch, Now now) {
    if (halted_) return reply(ErrorCode::broker_not_available);
    if (epoch < state_.epoch) return reply(ErrorCode::fenced_leader_epoch);
    const bool contradicts =
        epoch == state_.epoch && state_.leader != no_broker && state_.leader != leader;
    if (leader < BrokerId(0) || leader == self_ || contradicts)
        return reply(ErrorCode::invalid_request);
    learn(leader, epoch, now);
    // The leader that was considered dead has sent a message.
    if (role_ == Role::prospective) become_follower(epoch, leader, now);
    return reply(ErrorCode::none);
}

Reply Quorum::end_epoch(BrokerId leader, LeaderEpoch epoch, const std::vector<BrokerId>& preferred,
                        Now now) {
    if (halted_) return reply(ErrorCode::broker_not_available);
    if (epoch < state_.epoch) return reply(ErrorCode::fenced_leader_epoch);
    if (leader < BrokerId(0) || leader == self_) return reply(ErrorCode::invalid_request);
    learn(leader, epoch, now);
    if (role_ != Role::follower || state_.leader != leader) return reply(ErrorCode::none);
    fetched_ = false;
    const auto position = std::find(preferred.begin(), preferred.end(), self_) - preferred.begin();
    if (position == 0) {
        lose_leader(now);
    } else {
        timer_ =
            std::min(timer_, now.instant + scaled(settings_.election_backoff_max, position, 1));
    }
    return reply(ErrorCode::none);
}

void Quorum::leader_died(LeaderEpoch epoch, Now now) {
    if (halted_ || role_ != Role::follower || epoch != state_.epoch) return;
    REACHED("leader-is-known-to-be-dead");
    lose_leader(now);
}

Result<Offset> Quorum::propose(const std::vector<Bytes>& records, WallTime now) {
    ASSERT(!records.empty(), "a proposal holds records");
    if (role_ != Role::leader || halted_)
        return Error{ErrorCode::not_leader_or_follower,
                     "this node does not lead the metadata quorum"};
    record::BatchOptions options;
    options.base_offset = log_end_;
    options.leader_epoch = state_.epoch;
    record::RecordBatchBuilder builder(options);
    for (const Bytes& value : records) builder.append(now, std::nullopt, value.view());
    const Offset base = log_end_;
    log_end_ += static_cast<std::int64_t>(records.size());
    batches_.push_back({base, log_end_ - 1, builder.build()});
    return log_end_ - 1;
}

void Quorum::durable(Offset log_end) {
    ASSERT(log_end <= log_end_, "nothing beyond the log's end is durable");
    durable_end_ = std::max(durable_end_, log_end);
    count_fetches();
    rejoin_if_durable();
}

void Quorum::refused(Offset log_end, Now now) {
    ASSERT(batches_.empty() && log_end <= log_end_,
           "a failed write only removes batches from the end of the log");
    ASSERT(role_ != Role::leader || log_end >= high_watermark_,
           "committed batches are never removed");
    log_end_ = log_end;
    // The other nodes may have committed records that this follower could not write. Here they are
    // no longer known to be committed.
    high_watermark_ = std::min(high_watermark_, log_end);
    epochs_.truncate(log_end);
    history_.truncate(log_end);
    voters_changed();
    if (role_ == Role::leader && log_end_ <= epoch_start_) become_resigned(now);
}

void Quorum::resign(Now now) {
    if (role_ == Role::leader && !halted_) become_resigned(now);
}

void Quorum::halt() {
    halted_ = true;
    role_ = Role::resigned;
    batches_.clear();
    messages_.clear();
}

Ready Quorum::take_ready() {
    Ready ready;
    if (state_unsaved_ && !blank_) ready.state = state_;
    state_unsaved_ = false;
    ready.truncate_to = std::exchange(truncate_to_, std::nullopt);
    ready.batches = std::exchange(batches_, {});
    ready.messages = std::exchange(messages_, {});
    ready.high_watermark = high_watermark_;
    return ready;
}

std::vector<Replica> Quorum::replicas(Now now) const {
    std::vector<Replica> all;
    if (role_ != Role::leader) return all;
    bool has_self = false;
    auto add_self = [&] {
        Replica own;
        own.id = self_;
        own.directory = directory_;
        own.log_end = log_end_;
        own.last_fetch = now.instant;
        own.last_fetch_wall = own.last_caught_up = now.wall;
        all.push_back(own);
        has_self = true;
    };
    for (const auto& [key, replica] : replicas_) {
        if (!has_self && self_ < key.first) add_self();
        const bool expired = !is_voter(key.first, key.second) && replica.last_fetch &&
                             *replica.last_fetch + observer_lifetime < now.instant;
        if (!expired) all.push_back(replica);
    }
    if (!has_self) add_self();
    return all;
}

}  // namespace pabal::raft
