#include "client/group_membership.h"

#include <algorithm>
#include <map>

#include "client/classic_membership.h"
#include "client/consumer_group_member.h"

namespace pabal::client {
namespace {

// Returns true if only other settings can help. A fenced member would fence its successor.
bool excludes_member(ErrorCode code) {
    return code == ErrorCode::fenced_instance_id || code == ErrorCode::unsupported_version ||
           code == ErrorCode::unsupported_assignor || code == ErrorCode::invalid_group_id ||
           code == ErrorCode::inconsistent_group_protocol ||
           code == ErrorCode::invalid_regular_expression ||
           code == ErrorCode::invalid_session_timeout;
}

}  // namespace

std::unique_ptr<GroupMembership> GroupMembership::make(io::Clock* clock, Prng random,
                                                       Options options, Brokers* brokers,
                                                       FetchedRecords* records, TaskGroup* tasks) {
    if (options.protocol == Protocol::classic) {
        return std::make_unique<ClassicMembership>(clock, random, std::move(options), brokers,
                                                   records, tasks);
    }
    return std::make_unique<ConsumerGroupMember>(clock, random, std::move(options), brokers,
                                                 records, tasks);
}

GroupMembership::GroupMembership(io::Clock* clock, Prng random, Options options, Brokers* brokers,
                                 FetchedRecords* records, TaskGroup* tasks)
    : Membership(clock, options.group_id, brokers, tasks),
      options_(std::move(options)),
      random_(random),
      records_(*records),
      rebalance_pending_(records->is_rebalancing()) {
    if (options_.protocol == Protocol::classic) interval_ = options_.heartbeat_interval;
}

std::optional<NamedPartition> GroupMembership::named(const Share& share) const {
    if (!share.topic.empty()) return NamedPartition{share.topic, share.partition};
    const auto* topic = brokers_.topic(share.topic_id);
    if (topic == nullptr) return std::nullopt;
    return NamedPartition{topic->name, share.partition};
}

std::vector<NamedPartition> GroupMembership::names_of(const Owned& owned) {
    std::vector<NamedPartition> names;
    for (const auto& [share, name] : owned) names.push_back(name);
    return names;
}

Instant GroupMembership::poll_deadline() {
    return records_.polled_at(records_.lock()) + options_.max_poll_interval;
}

io::Task<void> GroupMembership::advance() {
    co_await reconcile();
    if (subscribed_ && must_join()) co_await join_group();
}

void GroupMembership::note_idleness() {
    events().warn("the consumer has left group " + group_id_ + ", because it was not polled for " +
                  std::to_string(options_.max_poll_interval.to_milliseconds()) +
                  " ms, or not after a failed run; the records after its last commit are read "
                  "again. Poll more often, or raise max_poll_interval_ms");
}

bool GroupMembership::report(Error error) {
    const bool tries_again = !excludes_member(error.code);
    if (tries_again) events().info("will join again after this refusal: " + error.message);
    records_.fail(error);
    if (!tries_again) records_.exclusion(records_.lock()) = std::move(error);
    return tries_again;
}

io::Task<void> GroupMembership::join_group() {
    co_return;
}

void GroupMembership::finish_rebalance() {
    if (!rebalance_pending_ || records_.is_rebalancing()) return;
    rebalance_pending_ = false;
    const bool given_up = !leaving_.empty();
    const bool changed = given_up || !arriving_.empty();
    apply_rebalance();
    if (changed && epoch_ > 0) owned_changed(given_up);
}

void GroupMembership::apply_rebalance() {
    for (const auto& [share, name] : leaving_) {
        records_.remove(name);
        owned_.erase(share);
    }
    owned_.insert(arriving_.begin(), arriving_.end());
    leaving_.clear();
    arriving_.clear();
}

void GroupMembership::drop_partitions() {
    if (epoch_ > 0) {
        ++loss_count_;
        is_removed_ = true;
    }
    finish_rebalance();
    // The poller has started to handle it.
    if (rebalance_pending_ && !records_.withdraw()) apply_rebalance();
    std::vector<NamedPartition> partitions = names_of(owned_);
    for (const auto& [share, name] : arriving_) records_.remove(name);
    owned_.clear();
    arriving_.clear();
    leaving_.clear();
    target_.reset();
    if (!partitions.empty()) records_.propose({Rebalance::Kind::lost, std::move(partitions)});
    rebalance_pending_ = records_.is_rebalancing();
}

io::Task<void> GroupMembership::reconcile() {
    finish_rebalance();
    if (rebalance_pending_ || !target_) co_return;
    is_removed_ = false;
    const Target target = *target_;
    for (const auto& one : owned_) {
        if (!target.contains(one.first)) leaving_.insert(one);
    }
    if (!leaving_.empty()) {
        rebalance_pending_ = true;
        records_.propose({Rebalance::Kind::revoked, names_of(leaving_)});
        co_return;
    }
    bool metadata_missing = false;
    Owned arriving;
    for (const Share& share : target) {
        if (owned_.contains(share)) continue;
        const auto name = named(share);
        metadata_missing = metadata_missing || !name;
        if (name) arriving.emplace(share, *name);
    }
    if (metadata_missing) {
        if (pattern_.empty()) {
            std::vector<std::string> topics = topics_;
            auto refreshed = co_await brokers_.refresh(std::move(topics));
            static_cast<void>(refreshed);
        } else {
            auto refreshed = co_await brokers_.refresh_all();
            static_cast<void>(refreshed);
        }
        // Topics that are still unknown are looked up again after a second.
        const bool complete = std::all_of(target.begin(), target.end(), [&](const Share& share) {
            return named(share).has_value();
        });
        if (complete) wake();
        co_return;
    }
    if (arriving.empty()) {
        target_.reset();
        // Partitions may have been assigned and revoked before they were added here. The
        // coordinator waits for a confirmation in this case, too.
        if (epoch_ > 0) owned_changed(false);
        co_return;
    }
    std::vector<NamedPartition> names = names_of(arriving);
    auto positions = co_await committed(std::move(names), request_timeout());
    if (!subscribed_ || !target_ || *target_ != target) co_return;
    if (!positions.ok()) {  // Retried in the next round.
        if (!may_succeed_later(positions.error().code)) records_.fail(positions.error());
        co_return;
    }
    std::map<NamedPartition, TopicId> topic_ids;
    for (const auto& [share, name] : arriving) topic_ids[name] = share.topic_id;
    // The poller must not see a new partition before its rebalance, whose listener may seek.
    const FetchedRecords::Lock lock = records_.lock();
    records_.propose(lock, {Rebalance::Kind::assigned, names_of(arriving)});
    for (CommittedPosition& position : *positions) {
        const bool by_id = topic_ids[position.partition] != TopicId();
        if (by_id) position.topic_id = topic_ids[position.partition];
        records_.add(lock, position, options_.reset_to, by_id);
    }
    arriving_ = std::move(arriving);
    rebalance_pending_ = true;
    target_.reset();
}

io::Task<void> GroupMembership::leave() {
    co_await Membership::leave();
    records_.withdraw();
    is_removed_ = false;
    owned_.clear();
    arriving_.clear();
    leaving_.clear();
    rebalance_pending_ = false;
}

}  // namespace pabal::client
