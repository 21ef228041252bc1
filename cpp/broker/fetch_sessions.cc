#include "broker/fetch_sessions.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "broker/request.h"
#include "io/gate.h"

namespace pabal::broker {
namespace {

// A session can be evicted when it is unused for this time. A larger session can replace it only
// after it has reached this age.
constexpr Duration eviction_age = Duration::seconds(120);
// Implicit sessions take no slots, which would be missing for clients that ask for a session. The
// number of slots only scales their memory: a partition takes about 300 bytes.
constexpr std::size_t implicit_partitions_per_slot = 250;

}  // namespace

BrokerId follower_of(const wire::FetchRequest& request, int version) {
    const auto id = version >= 15 ? request.replica_state.replica_id : request.replica_id;
    return id >= BrokerId(0) ? id : no_broker;
}

bool FetchedPartition::is_quiet_for(const wire::FetchRequest::FetchPartition& requested) const {
    return sent_is_lasting && !pending_ && reported_ == Reported::nothing &&
           fetch_offset == requested.fetch_offset && max_bytes == requested.partition_max_bytes &&
           current_leader_epoch == requested.current_leader_epoch &&
           last_fetched_epoch == requested.last_fetched_epoch;
}

void FetchedPartition::partition_changed(bool wake) {
    if (!home_ || home_->shard() == shard) return session_->add_pending(this, wake);
    const Reported report = wake ? Reported::wake : Reported::change;
    if (reported_ >= report) return;
    reported_ = report;
    home_->of(shard)->send(home_->shard(), [self = shared_from_this(), wake] {
        if (self->session_) self->session_->add_pending(self.get(), wake);
    });
}

void FetchedPartition::watch(runtime::Partition* found, Interest interest) {
    reported_.store(Reported::nothing, std::memory_order_relaxed);
    if (found == partition.get()) return;
    unobserve();
    pending_read.reset();
    partition = found ? found->shared_from_this() : nullptr;
    observes = found != nullptr;
    if (found) observe(found->observers(), interest);
}

FetchSession::~FetchSession() {
    ASSERT(!waiting_, "a session outlives the fetch that waits in it");
    // The order of messages must not depend on that of the hash table.
    let_go(in_order());
}

// A partition is released on the shard that reads it, with one message for each shard.
void FetchSession::let_go(const std::vector<FetchedPartition*>& partitions) {
    std::map<io::ShardId, std::vector<std::shared_ptr<FetchedPartition>>> elsewhere;
    for (FetchedPartition* partition : partitions) {
        partition->session_ = nullptr;
        if (!partition->observes) continue;
        if (!mailbox_ || mailbox_->shard() == partition->shard) {
            partition->watch(nullptr, {});
        } else {
            elsewhere[partition->shard].push_back(partition->shared_from_this());
        }
    }
    for (auto& [shard, watched] : elsewhere) {
        mailbox_->send(shard, [released = std::move(watched)] {
            for (const auto& partition : released) partition->watch(nullptr, {});
        });
    }
}

std::size_t FetchSession::KeyHash::operator()(const Key& key) const {
    const auto topic =
        key.name.empty() ? std::hash<TopicId>{}(key.id) : std::hash<std::string_view>{}(key.name);
    return topic * 31 + static_cast<std::size_t>(key.index.value());
}

FetchSession::Key FetchSession::key_of(std::string_view topic_name, const TopicId& topic_id,
                                       PartitionIndex index) const {
    if (uses_topic_ids_) return {{}, topic_id, index};
    return {topic_name, {}, index};
}

FetchedPartition* FetchSession::add(std::string_view topic_name, const TopicId& topic_id,
                                    PartitionIndex index) {
    FetchedPartition* partition = find(topic_name, topic_id, index);
    if (!partition) partition = insert(topic_name, topic_id, index);
    add_pending(partition);
    return partition;
}

FetchedPartition* FetchSession::insert(std::string_view topic_name, const TopicId& topic_id,
                                       PartitionIndex index) {
    auto partition = std::make_shared<FetchedPartition>();
    partition->home_ = mailbox_;
    partition->session_ = this;
    partition->index = index;
    if (uses_topic_ids_) {
        partition->topic_id = topic_id;
    } else {
        partition->topic_name = topic_name;
    }
    auto* added = partition.get();
    added->place_ = order_.size();
    order_.push_back(added);
    partitions_.emplace(key_of(added->topic_name, topic_id, index), std::move(partition));
    return added;
}

bool FetchSession::remove(std::string_view topic_name, const TopicId& topic_id,
                          PartitionIndex index) {
    const auto found = partitions_.find(key_of(topic_name, topic_id, index));
    if (found == partitions_.end()) return false;
    auto* partition = found->second.get();
    remove_pending(partition);
    std::replace(changed_.begin(), changed_.end(), partition,
                 static_cast<FetchedPartition*>(nullptr));
    order_[partition->place_] = nullptr;
    ++order_holes_;
    let_go({partition});
    partitions_.erase(found);
    return true;
}

// Clients repeat their order of partitions, or rotate it.
FetchedPartition* FetchSession::find(std::string_view topic_name, const TopicId& topic_id,
                                     PartitionIndex index) {
    if (next_place_ >= order_.size()) next_place_ = 0;
    FetchedPartition* partition = order_.empty() ? nullptr : order_[next_place_];
    const bool is_next =
        partition && partition->index == index &&
        (uses_topic_ids_ ? partition->topic_id == topic_id : partition->topic_name == topic_name);
    if (!is_next) {
        const auto found = partitions_.find(key_of(topic_name, topic_id, index));
        if (found == partitions_.end()) return nullptr;
        partition = found->second.get();
        next_place_ = partition->place_;
    }
    ++next_place_;
    return partition;
}

void FetchPosition::take(const wire::FetchRequest::FetchPartition& requested) {
    fetch_offset = requested.fetch_offset;
    max_bytes = requested.partition_max_bytes;
    current_leader_epoch = requested.current_leader_epoch;
    last_fetched_epoch = requested.last_fetched_epoch;
    log_start_offset = requested.log_start_offset;
    position_is_new = true;
    // A follower ignores the response to an outdated request, so these values must be sent again.
    if (requested.log_start_offset >= Offset(0)) {
        sent_high_watermark = Offset(-1);
        sent_log_start_offset = Offset(-1);
    }
}

void FetchSession::update(const wire::FetchRequest& request) {
    for (const auto& topic : request.topics) {
        for (const auto& requested : topic.partitions)
            add(topic.topic, topic.topic_id, requested.partition)->take(requested);
    }
    for (const auto& topic : request.forgotten_topics_data) {
        for (const auto index : topic.partitions) remove(topic.topic, topic.topic_id, index);
    }
}

void FetchSession::replace(const wire::FetchRequest& request) {
    std::vector<FetchedPartition*> named;
    named.reserve(size());
    for (const auto& topic : request.topics) {
        for (const auto& requested : topic.partitions) {
            FetchedPartition* partition = find(topic.topic, topic.topic_id, requested.partition);
            if (!partition) partition = insert(topic.topic, topic.topic_id, requested.partition);
            if (!partition->is_quiet_for(requested)) {
                add_pending(partition);
                partition->take(requested);
            }
            if (!std::exchange(partition->named_, true)) named.push_back(partition);
        }
    }
    if (named.size() < size()) remove_unnamed();
    order_ = std::move(named);
    for (std::size_t i = 0; i < order_.size(); ++i) {
        order_[i]->place_ = i;
        order_[i]->named_ = false;
    }
}

// Leaves `order_` to the caller.
void FetchSession::remove_unnamed() {
    std::vector<FetchedPartition*> unnamed = in_order();
    std::erase_if(unnamed, [](const FetchedPartition* each) { return each->named_; });
    std::erase_if(changed_, [](const FetchedPartition* each) { return !each || !each->named_; });
    let_go(unnamed);
    for (FetchedPartition* each : unnamed) {
        remove_pending(each);
        partitions_.erase(partitions_.find(key_of(each->topic_name, each->topic_id, each->index)));
    }
}

const std::vector<FetchedPartition*>& FetchSession::in_order() {
    if (order_holes_ > 0) {
        std::erase(order_, nullptr);
        for (std::size_t i = 0; i < order_.size(); ++i) order_[i]->place_ = i;
        order_holes_ = 0;
    }
    return order_;
}

void FetchSession::add_pending(FetchedPartition* partition, bool wake) {
    if (!partition->pending_) {
        partition->pending_ = true;
        partition->previous_ = pending_last_;
        partition->next_ = nullptr;
        (pending_last_ ? pending_last_->next_ : pending_first_) = partition;
        pending_last_ = partition;
    }
    if (!partition->changed_) {
        partition->changed_ = true;
        changed_.push_back(partition);
    }
    woken_ |= wake;
    if (waiting_ && wake) waiting_->open();
}

void FetchSession::unlink(FetchedPartition* partition) {
    (partition->previous_ ? partition->previous_->next_ : pending_first_) = partition->next_;
    (partition->next_ ? partition->next_->previous_ : pending_last_) = partition->previous_;
    partition->previous_ = nullptr;
    partition->next_ = nullptr;
}

void FetchSession::remove_pending(FetchedPartition* partition) {
    if (!partition->pending_) return;
    unlink(partition);
    partition->pending_ = false;
}

void FetchSession::move_to_end(FetchedPartition* partition) {
    if (!partition->pending_ || pending_last_ == partition) return;
    unlink(partition);
    partition->previous_ = pending_last_;
    pending_last_->next_ = partition;
    pending_last_ = partition;
}

void FetchSession::sort_pending() {
    if (pending_first_ == pending_last_) return;
    std::vector<FetchedPartition*> pending;
    for (FetchedPartition* each = pending_first_; each; each = each->next_) pending.push_back(each);
    std::ranges::sort(pending, {}, &FetchedPartition::place_);
    for (FetchedPartition* each : pending) move_to_end(each);
}

const std::vector<FetchedPartition*>& FetchSession::take_changed() {
    woken_ = false;
    taken_.clear();
    taken_.swap(changed_);
    std::erase(taken_, nullptr);
    for (auto* partition : taken_) partition->changed_ = false;
    return taken_;
}

void FetchSession::set_waiting(io::Gate* gate) {
    if (waiting_) waiting_->open();
    waiting_ = gate;
    if (woken_) gate->open();
}

void FetchSession::stop_waiting(io::Gate* gate) {
    if (waiting_ == gate) waiting_ = nullptr;
}

void FetchSession::judge_by(const metadata::Acls& acls) {
    if (acls.is_copy_of(judged_by_)) return;
    judged_by_ = acls;
    for (FetchedPartition* partition : in_order()) add_pending(partition);
}

FetchSessions::FetchSessions(std::size_t max_sessions, Prng random)
    : max_sessions_(max_sessions), random_(random) {}

std::int32_t FetchSessions::next_epoch(std::int32_t epoch) {
    if (epoch < 0) return -1;
    return epoch == INT32_MAX ? 1 : epoch + 1;
}

FetchSessions::Continued FetchSessions::resume(std::int32_t id, std::int32_t epoch,
                                               bool uses_topic_ids, Instant now) {
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) return {ErrorCode::fetch_session_id_not_found, nullptr};
    auto& session = *found->second;
    if (session.epoch_ != epoch || session.reading_)
        return {ErrorCode::invalid_fetch_session_epoch, nullptr};
    if (session.uses_topic_ids_ != uses_topic_ids)
        return {ErrorCode::fetch_session_topic_id_error, nullptr};
    session.epoch_ = next_epoch(epoch);
    session.last_used_ = now;
    session.evictable_ = now - session.created_ > eviction_age;
    // This request replaces a fetch that still waits with the previous epoch.
    if (session.waiting_) session.waiting_->open();
    return {ErrorCode::none, found->second};
}

std::int32_t FetchSessions::keep(std::shared_ptr<FetchSession> session, Instant now) {
    if (sessions_.size() >= max_sessions_ && !make_room(*session, now)) return 0;
    std::int32_t id = 0;
    do {
        id = static_cast<std::int32_t>(random_.between(1, INT32_MAX));
    } while (sessions_.count(id) > 0);
    session->id_ = id;
    session->created_ = now;
    session->last_used_ = now;
    sessions_.emplace(id, std::move(session));
    return id;
}

bool FetchSessions::make_room(const FetchSession& added, Instant now) {
    if (sessions_.empty()) return false;
    const auto oldest = std::min_element(
        sessions_.begin(), sessions_.end(),
        [](const auto& a, const auto& b) { return a.second->last_used_ < b.second->last_used_; });
    auto victim = sessions_.end();
    if (now - oldest->second->last_used_ > eviction_age) {
        victim = oldest;
    } else {
        for (auto each = sessions_.begin(); each != sessions_.end(); ++each) {
            const FetchSession& kept = *each->second;
            const bool gives_way = kept.is_of_node == added.is_of_node
                                       ? kept.evictable_ && kept.size() < added.size()
                                       : added.is_of_node;
            if (!gives_way) continue;
            if (victim == sessions_.end() || each->second->size() < victim->second->size())
                victim = each;
        }
    }
    if (victim == sessions_.end()) return false;
    sessions_.erase(victim);
    ++evicted_count_;
    return true;
}

void FetchSessions::close(std::int32_t id) {
    sessions_.erase(id);
}

bool FetchSessions::contains(std::int32_t id, std::string_view principal) const {
    const auto found = sessions_.find(id);
    return found != sessions_.end() && found->second->principal == principal;
}

std::shared_ptr<FetchSession> FetchSessions::take_implicit(Peer* peer,
                                                           const wire::FetchRequest& request,
                                                           int version, io::Mailbox* mailbox) {
    std::shared_ptr<FetchSession> session = peer->implicit_session;
    close_implicit(peer);
    FetchSession::Terms terms{version, request.isolation_level, follower_of(request, version),
                              request.rack_id};
    if (!session || session->terms_ != terms) {
        session = std::make_shared<FetchSession>(version >= 13, mailbox);
        session->terms_ = std::move(terms);
    }
    session->replace(request);
    return session;
}

void FetchSessions::keep_implicit(Peer* peer, std::shared_ptr<FetchSession> session) {
    close_implicit(peer);
    // A follower's session counts the rounds by which a leader confirms itself.
    const bool is_of_follower = session->terms_.replica_id != no_broker;
    const std::size_t most_partitions = max_sessions_ * implicit_partitions_per_slot;
    if (!is_of_follower && implicit_partition_count_ + session->size() > most_partitions) return;
    implicit_partition_count_ += session->size();
    peer->implicit_session = std::move(session);
}

void FetchSessions::close_implicit(Peer* peer) {
    if (const auto closed = std::exchange(peer->implicit_session, nullptr))
        implicit_partition_count_ -= closed->size();
}

void FetchSessions::name_partitions(std::string_view principal, wire::FetchRequest* request) const {
    if (request->session_epoch <= 0 || !contains(request->session_id, principal)) return;
    std::set<std::tuple<std::string, TopicId, PartitionIndex>> named;
    for (const auto& topic : request->topics) {
        for (const auto& partition : topic.partitions)
            named.emplace(topic.topic, topic.topic_id, partition.partition);
    }
    for (const auto& topic : request->forgotten_topics_data) {
        for (const auto index : topic.partitions) named.emplace(topic.topic, topic.topic_id, index);
    }
    auto& topics = request->topics;
    for (const FetchedPartition* fetched : sessions_.at(request->session_id)->in_order()) {
        if (named.contains({fetched->topic_name, fetched->topic_id, fetched->index})) continue;
        if (topics.empty() || topics.back().topic != fetched->topic_name ||
            topics.back().topic_id != fetched->topic_id)
            topics.push_back({fetched->topic_name, fetched->topic_id, {}});
        auto& partition = topics.back().partitions.emplace_back();
        partition.partition = fetched->index;
        partition.current_leader_epoch = fetched->current_leader_epoch;
        partition.fetch_offset = fetched->fetch_offset;
        partition.last_fetched_epoch = fetched->last_fetched_epoch;
        partition.log_start_offset = fetched->log_start_offset;
        partition.partition_max_bytes = fetched->max_bytes;
    }
}

std::shared_ptr<FetchSession> FetchSessions::hand_over(std::int32_t id, io::Mailbox* mailbox) {
    const auto closed = sessions_.extract(id);
    if (!closed || closed.mapped().use_count() > 1) return nullptr;
    FetchSession& old = *closed.mapped();
    auto copy = std::make_shared<FetchSession>(old.uses_topic_ids_, mailbox);
    copy->id_ = id;
    copy->principal = old.principal;
    copy->is_of_node = old.is_of_node;
    copy->epoch_ = old.epoch_;
    copy->created_ = old.created_;
    copy->last_used_ = old.last_used_;
    for (const FetchedPartition* each : old.in_order())
        static_cast<FetchPosition&>(*copy->add(each->topic_name, each->topic_id, each->index)) =
            *each;
    return copy;
}

void FetchSessions::take_over(std::shared_ptr<FetchSession> session, Instant now) {
    if (sessions_.size() < max_sessions_ || make_room(*session, now))
        sessions_.emplace(session->id_, session);
}

std::size_t FetchSessions::partition_count() const {
    std::size_t count = 0;
    for (const auto& [id, session] : sessions_) count += session->size();
    return count;
}

}  // namespace pabal::broker
