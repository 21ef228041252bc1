// How a voter that may have lost records or votes regains its vote, and how the voters of a new
// quorum tell that they have lost nothing. See
// docs/decisions/0057-a-voter-that-lost-data-does-not-vote.md.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/probe.h"
#include "raft/quorum.h"

namespace pabal::raft {

void Quorum::become_incomplete(Now now) {
    blank_ = false;
    if (SABOTAGED("voter-ignores-its-loss")) return;
    state_.incomplete = true;
    state_unsaved_ = true;
    rejoining_ = Rejoining();
    rejoining_.since = now.instant;
    if (role_ != Role::follower) become_unattached(state_.epoch, voted(), now);
}

void Quorum::log_lost(Now now) {
    resign(now);
    // The voters stay, so that this node knows where to look for the leader.
    VoterHistory kept;
    if (!has_static_voters()) {
        kept.append_level(VoterHistory::before_the_log, kraft_version());
        kept.append_voters(VoterHistory::before_the_log, voters());
    }
    history_ = std::move(kept);
    epochs_ = EpochHistory();
    snapshot_.reset();
    log_start_ = log_end_ = durable_end_ = high_watermark_ = found_committed_ = Offset(0);
    if (votes() || settings_.eligible) become_incomplete(now);
}

// Two wiped voters must not found a new quorum beside a third one that has the log.
bool Quorum::may_be_candidate() const {
    return !blank_ || std::ranges::all_of(voters(), [this](const Voter& voter) {
        return voter.id == self_ || without_objection_.contains(voter.id);
    });
}

// Of two voters, each has every committed record, and neither is elected without the other.
bool Quorum::has_all_committed(const VoteAsk& ask) const {
    return has_static_voters() && voters().size() == 2 && ask.log_end.offset > Offset(0);
}

Instant Quorum::next_inquiry(BrokerId voter) const {
    if (!state_.incomplete || rejoining_.knows_epoch || voter == self_) return Instant::never();
    const auto found = rejoining_.inquiries.find(voter);
    return found == rejoining_.inquiries.end() ? rejoining_.since : found->second.again;
}

// An inquiry is a pre-vote for an empty log: every version of pabal and Kafka refuses it, and names
// its epoch.
void Quorum::inquire(Now now) {
    for (const Voter& voter : voters()) {
        if (next_inquiry(voter.id) > now.instant) continue;
        rejoining_.inquiries[voter.id].again = Instant::never();
        send(Message::Kind::vote, voter.id, true);
        messages_.back().vote.log_end = {};
        messages_.back().inquired_at = now.instant;
    }
}

void Quorum::inquiry_ended(BrokerId voter, Instant sent, const Reply& reply, Now now) {
    const bool is_later = reply.epoch > state_.epoch;
    learn(reply.leader, reply.epoch, now);
    if (!state_.incomplete) return;
    Inquiry& inquiry = rejoining_.inquiries[voter];
    inquiry.again = now.instant + (is_later ? Duration() : settings_.retry_backoff);
    // A voter that grants the pre-vote has an empty log, so it may have lost its disk too.
    if (reply.error != ErrorCode::none || reply.granted) return;
    inquiry.answered = true;
    // A candidate that holds a forgotten vote can win until its election timeout has passed.
    inquiry.is_final |=
        sent >= rejoining_.since + settings_.election_timeout + settings_.election_timeout;
    if (inquiry.is_final) inquiry.again = Instant::never();
    if (has_static_voters() && voters().size() > 1) count_inquiries();
}

// Every leader that this node helped to elect is known to one of any majority of the others.
void Quorum::count_inquiries() {
    std::size_t answered_count = 0;
    std::size_t final_count = 0;
    for (const auto& [voter, inquiry] : rejoining_.inquiries) {
        if (!is_voter(voter)) continue;
        answered_count += inquiry.answered ? 1 : 0;
        final_count += inquiry.is_final ? 1 : 0;
    }
    ASSERT(final_count <= answered_count, "only an answered inquiry is final");
    if (answered_count + 1 >= voters().size() || final_count >= majority())
        rejoining_.knows_epoch = true;
}

// A deposed leader could commit with the help of a voter that has forgotten the successor.
bool Quorum::hides_its_fetches() const {
    return state_.incomplete && !rejoining_.knows_epoch &&
           !SABOTAGED("incomplete-voter-trusts-any-leader");
}

// Handles a fetch after which this node has everything below its leader's high watermark.
void Quorum::reached_high_watermark(const FetchAsk& ask) {
    if (!state_.incomplete) return;
    if (ask.replica == self_) {
        // This fetch has replaced what the leader remembered of this node's log.
        if (!rejoining_.target) rejoining_.target = high_watermark_;
        rejoin_if_durable();
    } else if (history_.voters_offset() < high_watermark_) {
        // Only now are dynamic voters known.
        if (!votes()) rejoining_.knows_epoch = true;
        count_inquiries();
    }
}

// Invariant: metadata-never-lost.
void Quorum::rejoin_if_durable() {
    if (!rejoining_.target || role_ != Role::follower) return;
    if (std::min(durable_end_, high_watermark_) < *rejoining_.target) return;
    REACHED("incomplete-voter-rejoins");
    rejoining_ = Rejoining();
    state_.incomplete = false;
    state_unsaved_ = true;
}

}  // namespace pabal::raft
