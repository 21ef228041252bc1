#include "broker/fetch_sessions.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "io/gate.h"
#include "wire/fetch.h"

namespace pabal::broker {
namespace {

// A session can be evicted when it is unused for this time. A larger session can replace it only
// after it has reached this age.
constexpr Duration eviction_age = Duration::seconds(120);

}  // namespace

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
    reported_ = Reported::nothing;
    if (found == partition.get()) return;
    unobserve();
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
    const auto found = partitions_.find(key_of(topic_name, topic_id, index));
    if (found != partitions_.end()) {
        add_pending(found->second.get());
        return found->second.get();
    }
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
    add_pending(added);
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

std::vector<FetchedPartition*> FetchSession::take_changed() {
    std::vector<FetchedPartition*> changed;
    woken_ = false;
    changed.swap(changed_);
    std::erase(changed, nullptr);
    for (auto* partition : changed) partition->changed_ = false;
    return changed;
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
    if (sessions_.size() >= max_sessions_ && !make_room(session->size(), now)) return 0;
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

bool FetchSessions::make_room(std::size_t size, Instant now) {
    if (sessions_.empty()) return false;
    const auto oldest = std::min_element(
        sessions_.begin(), sessions_.end(),
        [](const auto& a, const auto& b) { return a.second->last_used_ < b.second->last_used_; });
    auto victim = sessions_.end();
    if (now - oldest->second->last_used_ > eviction_age) {
        victim = oldest;
    } else {
        for (auto each = sessions_.begin(); each != sessions_.end(); ++each) {
            if (!each->second->evictable_ || each->second->size() >= size) continue;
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
    copy->epoch_ = old.epoch_;
    copy->created_ = old.created_;
    copy->last_used_ = old.last_used_;
    for (const FetchedPartition* each : old.in_order())
        static_cast<FetchPosition&>(*copy->add(each->topic_name, each->topic_id, each->index)) =
            *each;
    return copy;
}

void FetchSessions::take_over(std::shared_ptr<FetchSession> session, Instant now) {
    if (sessions_.size() < max_sessions_ || make_room(session->size(), now))
        sessions_.emplace(session->id_, session);
}

std::size_t FetchSessions::partition_count() const {
    std::size_t count = 0;
    for (const auto& [id, session] : sessions_) count += session->size();
    return count;
}

}  // namespace pabal::broker
