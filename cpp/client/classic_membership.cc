#include "client/classic_membership.h"

#include <algorithm>
#include <set>

#include "client/assignors.h"
#include "wire/join_group.h"

namespace pabal::client {

ClassicMembership::ClassicMembership(io::Clock* clock, Prng random, Options options,
                                     Brokers* brokers, FetchedRecords* records, TaskGroup* tasks)
    : GroupMembership(clock, random, std::move(options), brokers, records, tasks),
      cooperative_(
          std::all_of(options_.assignors.begin(), options_.assignors.end(), is_cooperative)),
      member_(clock, brokers,
              {.group_id = options_.group_id,
               .instance_id = options_.instance_id,
               .session_timeout = options_.session_timeout,
               .rebalance_timeout = options_.max_poll_interval,
               .heartbeat_timeout = std::min(request_timeout(), options_.session_timeout)},
              this) {}

bool ClassicMembership::is_member() const {
    return !member_.member_id().empty();
}

bool ClassicMembership::must_join() {
    const bool busy = rebalance_pending_ || target_ || next_heartbeat_ == Instant::never();
    if (busy || clock_.now() < not_before_) return false;
    return member_.must_join() || subscription_changed_ || topics_have_changed();
}

io::Task<void> ClassicMembership::join_group() {
    member_.rejoin();
    urgent_ = false;
    if (!cooperative_ && !owned_.empty()) {
        // In the next generation, any partition may belong to another member. All are given up
        // first (KIP-429).
        target_.emplace();
        wake();
        co_return;
    }
    while (subscribed_ && !rebalance_pending_) {
        const ErrorCode code = co_await member_.join();
        if (!calls_for_join(code)) break;
    }
    wake();
}

ClassicProtocol::Entries ClassicMembership::offer() {
    coordinator_ = member_.coordinator();
    subscription_changed_ = false;
    const std::vector<NamedPartition> owned = names_of(owned_);
    Entries subscriptions;
    for (const Assignor assignor : options_.assignors) {
        subscriptions.push_back({std::string(name_of(assignor)),
                                 encode_subscription(assignor, topics_, owned, assigned_,
                                                     assigned_generation_, options_.rack)});
    }
    return subscriptions;
}

Status ClassicMembership::joined(const wire::JoinGroupResponse& response) {
    const std::string name = response.protocol_name.value_or("");
    const auto assignor = assignor_named(name);
    if (!assignor) return Error{ErrorCode::inconsistent_group_protocol, name};
    assignor_ = *assignor;
    member_id_ = response.member_id;
    if (epoch_ == 0) note_join();
    epoch_ = response.generation_id;
    counts_.clear();
    return {};
}

io::Task<Result<ClassicProtocol::Entries>> ClassicMembership::lead(
    const wire::JoinGroupResponse* response) {
    std::vector<MemberSubscription> members;
    std::set<std::string> topics(topics_.begin(), topics_.end());
    for (const auto& member : response->members) {
        auto& one = members.emplace_back(decode_subscription(assignor_, member.metadata));
        one.member_id = member.member_id;
        one.instance_id = member.group_instance_id;
        topics.insert(one.topics.begin(), one.topics.end());
    }
    std::vector<std::string> requested(topics.begin(), topics.end());
    auto refreshed = co_await brokers_.refresh(std::move(requested));
    if (!refreshed.ok()) co_return refreshed.error();
    counted_at_ = clock_.now();
    std::map<std::string, std::int32_t> counts;
    for (const std::string& topic : topics) {
        const std::int32_t count = partition_count(topic).value_or(0);
        counts_[topic] = count;
        if (count > 0) counts[topic] = count;
    }
    Entries assignments;
    for (auto& [member, partitions] : assign(assignor_, std::move(members), counts)) {
        assignments.push_back({member, encode_assignment(std::move(partitions))});
    }
    co_return assignments;
}

Status ClassicMembership::assigned(const Bytes& assignment, BrokerId) {
    assigned_ = decode_assignment(assignment);
    assigned_generation_ = epoch_;
    failures_ = 0;
    next_heartbeat_ = clock_.now() + interval_;
    target_.emplace();
    for (const auto& one : assigned_) target_->insert({TopicId(), one.topic, one.partition});
    return {};
}

// Returns 0 if the topic does not exist, and nothing if its metadata is not available.
std::optional<std::int32_t> ClassicMembership::partition_count(const std::string& topic) const {
    const auto* metadata = brokers_.topic(topic);
    if (metadata == nullptr || metadata->error == ErrorCode::unknown_topic_or_partition) return 0;
    if (metadata->error != ErrorCode::none) return std::nullopt;
    return static_cast<std::int32_t>(metadata->partitions.size());
}

bool ClassicMembership::topics_have_changed() const {
    return std::any_of(counts_.begin(), counts_.end(), [&](const auto& decided) {
        return partition_count(decided.first).value_or(decided.second) != decided.second;
    });
}

void ClassicMembership::refused(const Error& error) {
    coordinator_ = member_.coordinator();
    const ErrorCode code = error.code;
    if (!subscribed_) return;
    if (code == ErrorCode::unknown_member_id || code == ErrorCode::illegal_generation) {
        // After illegal_generation, the group still knows the member's id.
        std::string id = member_.member_id();
        removed(code);
        member_.reset(std::move(id));
    } else if (calls_for_join(code)) {
        return;
    } else if (coordinator_is_unavailable(code) || is_retriable(code)) {
        ++failures_;
        not_before_ = next_heartbeat_ = clock_.now() + backoff();
    } else {
        // With a new id, the member would have to wait until the session of its old one expires.
        std::string id = member_.member_id();
        fail(refusal(code, error.message));
        if (!subscribed_) return;
        member_.reset(std::move(id));
        not_before_ = next_heartbeat_;
    }
}

io::Task<void> ClassicMembership::heartbeat() {
    const Instant began = clock_.now();
    // The group's leader watches for new partitions, and for topics that do not exist yet.
    const bool misses_topic = std::any_of(counts_.begin(), counts_.end(),
                                          [](const auto& one) { return one.second == 0; });
    const bool is_old = began - counted_at_ > brokers_.options().metadata_max_age;
    if (epoch_ > 0 && !counts_.empty() && (is_old || misses_topic)) {
        counted_at_ = began;
        std::vector<std::string> topics;
        for (const auto& [topic, count] : counts_) topics.push_back(topic);
        auto refreshed = co_await brokers_.refresh(std::move(topics));
        static_cast<void>(refreshed);
    }
    if (epoch_ <= 0 || !subscribed_) {
        heartbeat_running_ = false;
        if (next_heartbeat_ <= clock_.now()) next_heartbeat_ = clock_.now() + interval_;
        co_return;
    }
    const std::int32_t generation = epoch_;
    const ErrorCode code = co_await member_.heartbeat();
    heartbeat_running_ = false;
    coordinator_ = member_.coordinator();
    const bool has_place = code == ErrorCode::none || code == ErrorCode::rebalance_in_progress;
    if (has_place && generation == epoch_) {
        if (code == ErrorCode::none) failures_ = 0;
        next_heartbeat_ = began + interval_;
    }
    wake();
}

// The partitions that were given up are assigned in the next generation, which starts now.
void ClassicMembership::owned_changed(bool given_up) {
    if (given_up && cooperative_) member_.rejoin();
}

io::Task<ErrorCode> ClassicMembership::send_leave_to(BrokerId coordinator) {
    return member_.leave(coordinator, std::min(request_timeout(), Duration::seconds(5)));
}

void ClassicMembership::reset_membership() {
    member_.reset();
    member_id_.clear();
    counts_.clear();
    not_before_ = Instant();
}

}  // namespace pabal::client
