// Sends the requests of the raft state machine to other voters: Vote, BeginQuorumEpoch,
// EndQuorumEpoch.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "metadata/snapshot.h"
#include "runtime/quorum/quorum.h"
#include "runtime/quorum/wire.h"
#include "wire/begin_quorum_epoch.h"
#include "wire/end_quorum_epoch.h"
#include "wire/vote.h"

namespace pabal::runtime {
namespace {

// How long a leader that stops waits for the responses to EndQuorumEpoch.
constexpr Duration resignation_timeout = Duration::milliseconds(300);
// A connection to a dead process is refused at once.
constexpr Duration refusal_wait = Duration::milliseconds(50);

// Kafka 3 has no pre-votes (KIP-996). It is asked for a vote in epoch 0 instead, which it rejects
// as invalid without changing its state, naming its leader and epoch.
struct OutgoingVote : wire::VoteRequest {
    bool* lacks_pre_votes = nullptr;  // Set if a pre-vote was replaced.

    void fill(int version) {
        auto& partition = topics[0].partitions[0];
        if (version >= 2 || !partition.pre_vote) return;
        partition.pre_vote = false;
        partition.replica_epoch = LeaderEpoch(0);
        *lacks_pre_votes = true;
    }
};

// Returns what such a voter would have answered to the pre-vote. Its log is only taken to be longer
// than an empty one; the real vote compares them.
raft::Reply as_pre_vote(const raft::VoteAsk& vote, raft::Reply reply) {
    if (reply.error != ErrorCode::invalid_request) return reply;
    const bool is_ahead = reply.epoch > vote.epoch;
    const bool has_leader = reply.epoch == vote.epoch && reply.leader != no_broker;
    reply.error = is_ahead ? ErrorCode::fenced_leader_epoch : ErrorCode::none;
    reply.granted = !is_ahead && !has_leader && vote.log_end.offset > Offset(0);
    return reply;
}

}  // namespace

std::optional<io::Address> Quorum::address_of(BrokerId id) const {
    const auto found = addresses_.find(id);
    if (found == addresses_.end()) return std::nullopt;
    return found->second;
}

// Static voters keep the addresses of the configuration.
void Quorum::learn_address(BrokerId id, std::string host, std::int64_t port) {
    if (id < BrokerId(0) || id == options_.node_id || host.empty() || port <= 0 || port > 65535)
        return;
    for (const QuorumOptions::Member& voter : options_.voters)
        if (voter.id == id && kraft_version() == raft::static_voters) return;
    addresses_[id] = {std::move(host), static_cast<std::uint16_t>(port)};
}

// The address to try next for a voter. If it does not respond at its address in the log, the
// addresses in the configuration are tried in turn, so that a quorum can form again after all of
// its members moved. Requests name the voter they are for, and other nodes reject them (KIP-853).
std::optional<io::Address> Quorum::address_to_try(BrokerId id) const {
    const auto missed = misses_.find(id);
    if (missed == misses_.end() || kraft_version() == raft::static_voters) return address_of(id);
    std::vector<io::Address> places;
    if (const auto known = address_of(id)) places.push_back(*known);
    for (const QuorumOptions::Member& voter : options_.voters)
        if (voter.id == id) places.push_back(voter.address);
    for (const io::Address& server : options_.bootstrap) {
        const bool is_another = std::any_of(addresses_.begin(), addresses_.end(), [&](auto& each) {
            return each.second == server && each.first != id && !misses_.contains(each.first);
        });
        if (!is_another) places.push_back(server);
    }
    if (places.empty()) return std::nullopt;
    return places[missed->second % places.size()];
}

void Quorum::answered_for(BrokerId id, const io::Address& address, ErrorCode error) {
    if (error == ErrorCode::invalid_voter_key) {
        ++misses_[id];
    } else if (misses_.erase(id) != 0 && kraft_version() != raft::static_voters) {
        addresses_[id] = address;
    }
}

std::vector<io::Address> Quorum::other_controllers() const {
    std::vector<io::Address> all = options_.bootstrap;
    for (const raft::Voter& voter : machine_.voters()) {
        if (voter.id == options_.node_id) continue;
        if (const auto address = address_of(voter.id)) all.push_back(*address);
    }
    if (const auto self = address_of(options_.node_id)) std::erase(all, *self);
    return all;
}

void Quorum::heard_from(const io::Address& address, ErrorCode error) {
    const auto known = std::find(foreign_controllers_.begin(), foreign_controllers_.end(), address);
    if (error != ErrorCode::inconsistent_cluster_id) {
        if (known != foreign_controllers_.end()) foreign_controllers_.erase(known);
    } else if (known == foreign_controllers_.end()) {
        foreign_controllers_.push_back(address);
        if (options_.log)
            options_.log->error("a controller belongs to another cluster than this node",
                                {{"peer", io::text(address)}, {"cluster", options_.cluster_id}});
    }
}

bool Quorum::is_stranger() const {
    // Once this node has followed its controllers, it is their names that have gone wrong.
    if (caught_up_ || foreign_controllers_.empty() || leader() != no_broker) return false;
    const std::vector<io::Address> all = other_controllers();
    return std::all_of(all.begin(), all.end(), [&](const io::Address& each) {
        return std::find(foreign_controllers_.begin(), foreign_controllers_.end(), each) !=
               foreign_controllers_.end();
    });
}

io::Task<void> Quorum::deliver(raft::Message message) {
    ++tasks_;
    const bool ends = message.kind == raft::Message::Kind::end_epoch;
    if (ends) ++end_messages_;
    // The voter's record may lack the controllers' listener.
    const std::optional<io::Address> address = address_to_try(message.to);
    io::Address to = address.value_or(io::Address());
    if (!address) {
        machine_.unanswered(message, now());
    } else if (message.kind == raft::Message::Kind::vote) {
        raft::Message sent = message;
        co_await deliver_vote(std::move(sent), std::move(to));
    } else if (message.kind == raft::Message::Kind::begin_epoch) {
        raft::Message sent = message;
        co_await deliver_begin(std::move(sent), std::move(to));
    } else {
        raft::Message sent = message;
        co_await deliver_end(std::move(sent), std::move(to));
    }
    if (!stopped_) carry_out();
    if (ends) --end_messages_;
    --tasks_;
    if (ends && end_messages_ == 0) resignation_sent_.notify_all();
    if (tasks_ == 0) tasks_ended_.notify_all();
}

io::Task<bool> Quorum::resign_if_deserted() {
    const std::size_t majority = machine_.voters().size() / 2 + 1;
    std::size_t alive = machine_.votes() ? 1 : 0;
    std::vector<io::Address> others;
    for (const raft::Voter& voter : machine_.voters()) {
        if (voter.id == options_.node_id) continue;
        if (const auto address = address_of(voter.id)) {
            others.push_back(*address);
        } else {
            ++alive;
        }
    }
    ++tasks_;
    for (const io::Address& other : others) {
        if (alive >= majority || stopped_) break;
        const Instant until = ports_.clock.now() + refusal_wait;
        auto probe = co_await ports_.network.connect(other, until);
        const bool dead = !probe.ok() && probe.error().errno_value == ECONNREFUSED;
        if (!dead) ++alive;
    }
    --tasks_;
    if (tasks_ == 0) tasks_ended_.notify_all();
    const bool deserted = alive < majority && !stopped_;
    if (deserted && is_leader()) resign();
    co_return deserted;
}

io::Task<void> Quorum::resignation_sent() {
    if (end_messages_ == 0) co_return;
    const Instant deadline = ports_.clock.now() + resignation_timeout;
    co_await resignation_sent_.wait(&ports_.clock, deadline);
}

io::Task<void> Quorum::deliver_vote(raft::Message message, io::Address address) {
    const raft::VoteAsk& vote = message.vote;
    bool lacks_pre_votes = false;
    OutgoingVote request;
    request.lacks_pre_votes = &lacks_pre_votes;
    if (!options_.cluster_id.empty()) request.cluster_id = options_.cluster_id;
    request.voter_id = message.to;
    auto& topic = request.topics.emplace_back();
    topic.topic_name = metadata_topic;
    auto& partition = topic.partitions.emplace_back();
    partition.replica_epoch = vote.epoch;
    partition.replica_id = vote.candidate;
    partition.replica_directory_id = vote.directory;
    partition.voter_directory_id = message.to_directory;
    partition.last_offset_epoch = vote.log_end.epoch;
    partition.last_offset = vote.log_end.offset;
    partition.pre_vote = vote.pre_vote;
    // A voter that does not respond in time is asked again.
    const Instant deadline =
        ports_.clock.now() + std::min(options_.request_timeout, options_.settings.election_timeout);
    io::Address target = address;
    auto response = co_await peers_.call<wire::VoteResponse>(std::move(target), Purpose::quorum,
                                                             std::move(request), deadline);
    if (response.ok()) heard_from(address, response->error_code);
    if (!response.ok() && leader() == no_broker) connection_failed(address, response.error());
    const auto* answer = response.ok() ? only_partition(*response) : nullptr;
    if (!answer) {
        ++misses_[message.to];
        machine_.unanswered(message, now());
        co_return;
    }
    for (const auto& node : response->node_endpoints)
        learn_address(node.node_id, node.host, node.port);
    raft::Reply reply{answer->error_code, answer->leader_id, answer->leader_epoch,
                      answer->vote_granted};
    if (lacks_pre_votes) reply = as_pre_vote(vote, reply);
    if (reply.error == ErrorCode::broker_not_available && leader() == no_broker)
        connection_failed(address, {reply.error, "it does not vote, because it lacks metadata"});
    if (response->error_code != ErrorCode::none) reply.error = response->error_code;
    answered_for(message.to, address, reply.error);
    machine_.replied(message, reply, now());
}

io::Task<void> Quorum::deliver_begin(raft::Message message, io::Address address) {
    wire::BeginQuorumEpochRequest request;
    if (!options_.cluster_id.empty()) request.cluster_id = options_.cluster_id;
    request.voter_id = message.to;
    auto& topic = request.topics.emplace_back();
    topic.topic_name = metadata_topic;
    auto& partition = topic.partitions.emplace_back();
    partition.voter_directory_id = message.to_directory;
    partition.leader_id = options_.node_id;
    partition.leader_epoch = message.epoch;
    if (const auto self = address_of(options_.node_id))
        request.leader_endpoints.push_back({options_.listener, self->host, self->port});
    const Instant deadline =
        ports_.clock.now() + std::min(options_.request_timeout, options_.settings.fetch_timeout);
    io::Address target = address;
    auto response = co_await peers_.call<wire::BeginQuorumEpochResponse>(
        std::move(target), Purpose::quorum, std::move(request), deadline);
    if (response.ok()) heard_from(address, response->error_code);
    const auto* answer = response.ok() ? only_partition(*response) : nullptr;
    if (!answer) {
        ++misses_[message.to];
        machine_.unanswered(message, now());
        co_return;
    }
    for (const auto& node : response->node_endpoints)
        learn_address(node.node_id, node.host, node.port);
    raft::Reply reply{answer->error_code, answer->leader_id, answer->leader_epoch, false};
    if (response->error_code != ErrorCode::none) reply.error = response->error_code;
    answered_for(message.to, address, reply.error);
    machine_.replied(message, reply, now());
}

io::Task<void> Quorum::deliver_end(raft::Message message, io::Address address) {
    wire::EndQuorumEpochRequest request;
    if (!options_.cluster_id.empty()) request.cluster_id = options_.cluster_id;
    auto& topic = request.topics.emplace_back();
    topic.topic_name = metadata_topic;
    auto& partition = topic.partitions.emplace_back();
    partition.leader_id = options_.node_id;
    partition.leader_epoch = message.epoch;
    for (BrokerId id : message.preferred) {
        const raft::Voter* voter = raft::find(machine_.voters(), id);
        partition.preferred_successors.push_back(id.value());
        partition.preferred_candidates.push_back({id, voter ? voter->directory : DirectoryId()});
    }
    if (const auto self = address_of(options_.node_id))
        request.leader_endpoints.push_back({options_.listener, self->host, self->port});
    const Instant deadline = ports_.clock.now() + resignation_timeout;
    auto response = co_await peers_.call<wire::EndQuorumEpochResponse>(
        std::move(address), Purpose::quorum, std::move(request), deadline);
    const auto* answer = response.ok() ? only_partition(*response) : nullptr;
    if (!answer) co_return;
    raft::Reply reply{answer->error_code, answer->leader_id, answer->leader_epoch, false};
    machine_.replied(message, reply, now());
}

}  // namespace pabal::runtime
