// The replication of the metadata log (KIP-595): how a leader answers fetches and commits records,
// and how the other nodes apply its responses.
#include <algorithm>
#include <functional>

#include "base/assert.h"
#include "base/probe.h"
#include "raft/quorum.h"
#include "record/control_record.h"
#include "record/record.h"
#include "record/record_batch.h"

namespace pabal::raft {
namespace {

// Further observers are served, but not described.
constexpr std::size_t most_replicas = 4096;

}  // namespace

FetchReply Quorum::answer(const FetchAsk& ask) const {
    FetchReply answer;
    const Reply current = reply(ErrorCode::none);
    answer.leader = current.leader;
    answer.epoch = current.epoch;
    answer.log_start = log_start_;
    if (halted_) {
        answer.error = ErrorCode::broker_not_available;
    } else if (ask.epoch < state_.epoch) {
        answer.error = ErrorCode::fenced_leader_epoch;
    } else if (ask.epoch > state_.epoch) {
        answer.error = ErrorCode::unknown_leader_epoch;
    } else if (role_ != Role::leader) {
        answer.error = ErrorCode::not_leader_or_follower;
    }
    if (answer.error != ErrorCode::none) return answer;
    // Until its own first record is committed, a leader does not know the current high watermark.
    if (has_committed()) answer.high_watermark = high_watermark_;
    const OffsetAndEpoch from = ask.from;
    if (snapshot_ && (from.offset < log_start_ || from.epoch < snapshot_->epoch ||
                      (from.offset == log_start_ && from.epoch != snapshot_->epoch))) {
        answer.snapshot = snapshot_;
        return answer;
    }
    const OffsetAndEpoch ours = epochs_.end_of(from.epoch, log_end_);
    const bool diverges = ours.epoch != from.epoch || ours.offset < from.offset;
    if (diverges && !SABOTAGED("divergence-goes-unnoticed")) answer.diverging = ours;
    return answer;
}

FetchReply Quorum::fetch(const FetchAsk& ask, Now now) {
    const FetchReply first = answer(ask);
    const bool member = ask.replica >= BrokerId(0) && ask.replica != self_;
    if (first.error != ErrorCode::none || !member) return first;
    const Key key = key_of(ask.replica, ask.directory);
    if (!replicas_.contains(key) && replicas_.size() >= most_replicas) return first;
    Replica& replica = replicas_[key];
    replica.id = ask.replica;
    replica.directory = ask.directory;
    if (!first.snapshot && !first.diverging) {
        if (ask.from.offset >= log_end_) {
            replica.last_caught_up = now.wall;
            replica.was_caught_up = true;
        } else if (replica.leader_end >= Offset(0) && ask.from.offset >= replica.leader_end) {
            replica.last_caught_up = replica.last_fetch_wall;
            replica.was_caught_up = true;
        }
        replica.log_end = ask.from.offset;
    }
    replica.last_fetch = now.instant;
    replica.last_fetch_wall = now.wall;
    replica.leader_end = log_end_;
    count_fetches();
    resign_if_removed(now);
    // This fetch may itself have raised the high watermark that it asks for.
    return answer(ask);
}

void Quorum::count_fetches() {
    if (role_ != Role::leader) return;
    std::vector<Offset> ends;
    for (const Voter& voter : voters()) {
        if (voter.is(self_, directory_)) {
            ends.push_back(durable_end_);
        } else {
            const Replica* progress = replica(voter.id, voter.directory);
            ends.push_back(progress ? progress->log_end : Offset(-1));
        }
    }
    std::sort(ends.begin(), ends.end(), std::greater<>());
    std::size_t enough = majority();
    if (SABOTAGED("commit-without-a-majority") && enough > 1) --enough;
    const Offset reached = ends[enough - 1];
    // Records of earlier epochs are committed only together with the first record of this epoch.
    if (reached > epoch_start_ || SABOTAGED("commit-of-earlier-epochs"))
        high_watermark_ = std::max(high_watermark_, reached);
}

std::optional<FetchAsk> Quorum::next_fetch() const {
    if (halted_) return std::nullopt;
    const bool searches = role_ == Role::unattached && !stands();
    if (role_ != Role::follower && !searches) return std::nullopt;
    // The offset of a voter's fetch counts towards the majority. That of a new voter counts before
    // it knows that it is one.
    if ((votes() || settings_.eligible) && durable_end_ < log_end_ &&
        !SABOTAGED("fetch-vouches-for-what-is-not-durable"))
        return std::nullopt;
    if (hides_its_fetches()) return FetchAsk{no_broker, {}, state_.epoch, end(), high_watermark_};
    // An incomplete voter needs a response even if the leader has nothing new.
    return FetchAsk{self_, directory_, state_.epoch, end(),
                    state_.incomplete ? Offset(-1) : high_watermark_};
}

// Invariant: metadata-never-lost.
Status Quorum::may_drop_from(Offset offset) const {
    if (offset >= committed()) return {};
    return Error{ErrorCode::unknown_server_error,
                 "the metadata log of the leader, node " + std::to_string(state_.leader.value()) +
                     ", differs from this node's log at offset " + std::to_string(offset.value()) +
                     ", although everything below offset " + std::to_string(committed().value()) +
                     " is committed; check that both nodes belong to the same cluster"};
}

Status Quorum::fetched(const FetchAsk& ask, const FetchReply& reply, Now now) {
    if (halted_) return {};
    if (reply.error != ErrorCode::none) {
        const bool from_our_leader = role_ == Role::follower && reply.epoch == state_.epoch &&
                                     reply.leader == no_broker && ask.epoch == state_.epoch;
        if (reply.error == ErrorCode::not_leader_or_follower && from_our_leader) {
            lose_leader(now);
        } else {
            const bool unchanged = role_ == Role::unattached && reply.epoch == state_.epoch &&
                                 reply.leader == state_.leader;
            if (!unchanged || doubtful_until_ <= now.instant) learn(reply.leader, reply.epoch, now);
        }
        return {};
    }
    learn(reply.leader, reply.epoch, now);
    if (reply.epoch != state_.epoch || ask.epoch != state_.epoch || reply.leader != state_.leader)
        return {};
    if (role_ == Role::prospective) become_follower(state_.epoch, state_.leader, now);
    if (role_ != Role::follower) return {};
    fetched_ = true;
    timer_ = now.instant + settings_.fetch_timeout;
    // The log has changed since the request, so the response is outdated.
    if (ask.from != end() && !SABOTAGED("late-answers-are-believed")) return {};
    if (reply.snapshot) return may_drop_from(reply.snapshot->offset);
    if (reply.diverging) {
        REACHED("metadata-log-is-truncated");
        const OffsetAndEpoch ours = epochs_.end_of(reply.diverging->epoch, log_end_);
        // If the leader's epoch does not exist in this log, its end offset says nothing about the
        // batches here. The end of this log's last epoch before it is tried next.
        const Offset cut = ours.epoch == reply.diverging->epoch
                               ? std::min(ours.offset, reply.diverging->offset)
                               : ours.offset;
        PABAL_TRY(may_drop_from(cut));
        if (cut >= log_end_) return {};
        ASSERT(batches_.empty(), "fetched batches are appended before the next response is read");
        log_end_ = cut;
        durable_end_ = std::min(durable_end_, cut);
        epochs_.truncate(cut);
        history_.truncate(cut);
        voters_changed();
        truncate_to_ = cut;
        return {};
    }
    PABAL_TRY(append_fetched(reply.records));
    if (reply.high_watermark < Offset(0)) return {};
    high_watermark_ = std::max(high_watermark_, std::min(reply.high_watermark, log_end_));
    if (reply.high_watermark <= log_end_) reached_high_watermark(ask);
    return {};
}

// Appends the leader's batches up to the first incomplete or damaged one, which is fetched again.
Status Quorum::append_fetched(const Bytes& records) {
    record::BatchWalker walker(records);
    for (;;) {
        const std::size_t begin = walker.position();
        const auto next = walker.next();
        if (!next.ok() || !*next) break;
        const auto& batch = *next;
        // The metadata log is never compacted, so its batches have no gaps.
        if (batch->base_offset() != log_end_ || batch->leader_epoch() < epochs_.last() ||
            batch->leader_epoch() > state_.epoch || !batch->crc_is_right())
            break;
        if (batch->is_control()) {
            record::RecordReader reader(*batch, batch->records());
            for (;;) {
                PABAL_TRY_ASSIGN(const auto control, reader.next());
                if (!control) break;
                const auto type = record::control_record_type(control->key.value_or(ByteView()));
                if (type && control->value)
                    PABAL_TRY(history_.append(control->offset, *type, *control->value));
            }
        }
        epochs_.append(batch->leader_epoch(), log_end_);
        batches_.push_back(
            {batch->base_offset(), batch->last_offset(), records.slice(begin, batch->size())});
        log_end_ = batch->next_offset();
    }
    voters_changed();
    return {};
}

void Quorum::heard_of_leader(LeaderEpoch epoch, Now now) {
    if (halted_ || role_ != Role::follower || epoch != state_.epoch) return;
    fetched_ = true;
    timer_ = now.instant + settings_.fetch_timeout;
}

void Quorum::snapshot_loaded(OffsetAndEpoch snapshot, VoterHistory voters, Now now) {
    REACHED("metadata-snapshot-is-fetched");
    snapshot_ = snapshot;
    history_ = std::move(voters);
    voters_changed();
    log_start_ = log_end_ = durable_end_ = snapshot.offset;
    epochs_ = EpochHistory();
    epochs_.begin_at(snapshot);
    high_watermark_ = std::max(high_watermark_, snapshot.offset);
    if (role_ == Role::follower) timer_ = now.instant + settings_.fetch_timeout;
}

void Quorum::snapshot_taken(OffsetAndEpoch snapshot) {
    snapshot_ = snapshot;
    log_start_ = std::max(log_start_, snapshot.offset);
    epochs_.begin_at(snapshot);
    history_.begin_at(snapshot.offset);
}

}  // namespace pabal::raft
