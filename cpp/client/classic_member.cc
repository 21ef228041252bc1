#include "client/classic_member.h"

#include <algorithm>
#include <set>

#include "client/assignors.h"
#include "client/leave_group.h"
#include "wire/consumer_protocol.h"
#include "wire/heartbeat.h"
#include "wire/join_group.h"
#include "wire/sync_group.h"

namespace pabal::client {
namespace {

// Added to the time that the coordinator waits for all members.
constexpr Duration rebalance_grace = Duration::seconds(5);

}  // namespace

ClassicMember::ClassicMember(io::Clock* clock, Prng random, Options options, Brokers* brokers,
                             FetchedRecords* records, TaskGroup* tasks)
    : GroupMembership(clock, random, std::move(options), brokers, records, tasks),
      cooperative_(
          std::all_of(options_.assignors.begin(), options_.assignors.end(), is_cooperative)) {}

bool ClassicMember::is_member() const {
    return !member_id_.empty();
}

bool ClassicMember::must_join() {
    const bool busy = rebalance_pending_ || target_ || next_heartbeat_ == Instant::never();
    if (busy || clock_.now() < not_before_) return false;
    return rejoin_ || subscription_changed_ || topics_have_changed();
}

io::Task<void> ClassicMember::join_group() {
    rejoin_ = true;
    urgent_ = false;
    if (!cooperative_ && !owned_.empty()) {
        // In the next generation, any partition may belong to another member. All are given up
        // first (KIP-429).
        target_.emplace();
        wake();
        co_return;
    }
    joining_ = true;
    for (bool should_retry = true; should_retry && subscribed_;) {
        auto next = co_await join();
        should_retry = next;
    }
    joining_ = false;
    wake();
}

wire::JoinGroupRequest ClassicMember::join_request() const {
    wire::JoinGroupRequest request;
    request.group_id = options_.group_id;
    request.session_timeout_ms =
        static_cast<std::int32_t>(options_.session_timeout.to_milliseconds());
    request.rebalance_timeout_ms =
        static_cast<std::int32_t>(options_.max_poll_interval.to_milliseconds());
    request.member_id = member_id_;
    request.group_instance_id = options_.instance_id;
    request.protocol_type = wire::consumer_protocol_type;
    const std::vector<NamedPartition> owned = names_of(owned_);
    for (const Assignor assignor : options_.assignors) {
        request.protocols.push_back({std::string(name_of(assignor)),
                                     encode_subscription(assignor, topics_, owned, assigned_,
                                                         assigned_generation_, options_.rack)});
    }
    return request;
}

// Joins the next generation. Returns true if the member should join again at once.
io::Task<bool> ClassicMember::join() {
    const std::uint64_t membership = membership_;
    auto coordinator = co_await find_coordinator();
    if (!subscribed_ || membership != membership_) co_return false;
    if (!coordinator.ok()) co_return refused(coordinator.error());
    rejoin_ = false;
    subscription_changed_ = false;
    wire::JoinGroupRequest request = join_request();
    const BrokerId broker = *coordinator;
    const Duration limit = options_.max_poll_interval + rebalance_grace;
    auto response = co_await brokers_.call<wire::JoinGroupResponse>(broker, std::move(request),
                                                                    limit, Purpose::rebalance);
    if (!subscribed_ || membership != membership_) co_return false;
    if (!response.ok()) co_return refused(response.error());
    if (response->error_code == ErrorCode::member_id_required) {
        member_id_ = std::move(response->member_id);
        co_return true;
    }
    if (response->error_code != ErrorCode::none) {
        co_return refused(Error{response->error_code, ""});
    }
    const auto assignor = assignor_named(response->protocol_name.value_or(""));
    if (!assignor) {
        fail(refusal(ErrorCode::inconsistent_group_protocol, response->protocol_name));
        co_return false;
    }
    assignor_ = *assignor;
    member_id_ = response->member_id;
    epoch_ = response->generation_id;
    counts_.clear();

    wire::SyncGroupRequest sync;
    sync.group_id = options_.group_id;
    sync.generation_id = epoch_;
    sync.member_id = member_id_;
    sync.group_instance_id = options_.instance_id;
    sync.protocol_type = wire::consumer_protocol_type;
    sync.protocol_name = response->protocol_name;
    if (response->leader == member_id_) {
        auto decided = co_await compute_assignments(&*response);
        if (!subscribed_ || membership != membership_) co_return false;
        if (!decided.ok()) co_return refused(decided.error());
        if (!response->skip_assignment) {
            for (auto& [member, partitions] : *decided) {
                sync.assignments.push_back({member, encode_assignment(std::move(partitions))});
            }
        }
    }
    auto synced = co_await brokers_.call<wire::SyncGroupResponse>(broker, std::move(sync), limit,
                                                                  Purpose::rebalance);
    if (!subscribed_ || membership != membership_) co_return false;
    if (!synced.ok()) co_return refused(synced.error());
    if (synced->error_code != ErrorCode::none) co_return refused(Error{synced->error_code, ""});
    assigned_ = decode_assignment(synced->assignment);
    assigned_generation_ = epoch_;
    failures_ = 0;
    next_heartbeat_ = clock_.now() + interval_;
    target_.emplace();
    for (const auto& one : assigned_) target_->insert({TopicId(), one.topic, one.partition});
    co_return false;
}

// Computes the assignments of all members, for the group's leader.
io::Task<Result<Assignments>> ClassicMember::compute_assignments(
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
    co_return assign(assignor_, std::move(members), counts);
}

// Returns 0 if the topic does not exist, and nothing if its metadata is not available.
std::optional<std::int32_t> ClassicMember::partition_count(const std::string& topic) const {
    const auto* metadata = brokers_.topic(topic);
    if (metadata == nullptr || metadata->error == ErrorCode::unknown_topic_or_partition) return 0;
    if (metadata->error != ErrorCode::none) return std::nullopt;
    return static_cast<std::int32_t>(metadata->partitions.size());
}

bool ClassicMember::topics_have_changed() const {
    return std::any_of(counts_.begin(), counts_.end(), [&](const auto& decided) {
        return partition_count(decided.first).value_or(decided.second) != decided.second;
    });
}

// Handles an error of the coordinator. Returns true if the member should join again at once.
bool ClassicMember::refused(const Error& error) {
    rejoin_ = true;
    if (error.code == ErrorCode::rebalance_in_progress) return true;
    if (error.code == ErrorCode::unknown_member_id) {
        lost();
        return !rebalance_pending_;
    }
    if (error.code == ErrorCode::illegal_generation) {
        // The group has a newer generation and still knows this member.
        const std::string id = member_id_;
        lost();
        member_id_ = id;
        return !rebalance_pending_;
    }
    if (coordinator_is_unavailable(error.code) || is_retriable(error.code)) {
        coordinator_.reset();
        ++failures_;
        not_before_ = clock_.now() + backoff();
        next_heartbeat_ = not_before_;
        return false;
    }
    fail(refusal(error.code, error.message));
    return false;
}

io::Task<void> ClassicMember::heartbeat() {
    const std::uint64_t membership = membership_;
    const std::int32_t generation = epoch_;
    const Instant began = clock_.now();
    // The group's leader watches for new partitions, and for topics that do not exist yet.
    const bool misses_topic = std::any_of(counts_.begin(), counts_.end(),
                                          [](const auto& one) { return one.second == 0; });
    const bool is_old = began - counted_at_ > brokers_.options().metadata_max_age;
    if (generation > 0 && !counts_.empty() && (is_old || misses_topic)) {
        counted_at_ = began;
        std::vector<std::string> topics;
        for (const auto& [topic, count] : counts_) topics.push_back(topic);
        auto refreshed = co_await brokers_.refresh(std::move(topics));
        static_cast<void>(refreshed);
    }
    Result<BrokerId> coordinator = Error{ErrorCode::unknown_member_id, ""};
    if (generation > 0) {
        auto found = co_await find_coordinator();
        coordinator = std::move(found);
    }
    if (generation <= 0 || !subscribed_ || membership != membership_) {
        heartbeat_running_ = false;
        if (next_heartbeat_ <= clock_.now()) next_heartbeat_ = clock_.now() + interval_;
        co_return;
    }
    ErrorCode code = coordinator.ok() ? ErrorCode::none : coordinator.error().code;
    if (coordinator.ok()) {
        wire::HeartbeatRequest request;
        request.group_id = options_.group_id;
        request.generation_id = generation;
        request.member_id = member_id_;
        request.group_instance_id = options_.instance_id;
        const BrokerId broker = *coordinator;
        const Duration limit = std::min(request_timeout(), options_.session_timeout);
        auto response =
            co_await brokers_.call<wire::HeartbeatResponse>(broker, std::move(request), limit);
        code = response.ok() ? response->error_code : response.error().code;
    }
    heartbeat_running_ = false;
    if (!subscribed_ || membership != membership_ || generation != epoch_) {
        wake();
        co_return;
    }
    if (code == ErrorCode::none) {
        failures_ = 0;
        next_heartbeat_ = began + interval_;
    } else if (code == ErrorCode::rebalance_in_progress) {
        rejoin_ = rejoin_ || !joining_;
        next_heartbeat_ = began + interval_;
    } else if (coordinator_is_unavailable(code)) {
        coordinator_.reset();
        ++failures_;
        next_heartbeat_ = clock_.now() + backoff();
    } else {
        static_cast<void>(refused(Error{code, ""}));
    }
    wake();
}

// The partitions that were given up are assigned in the next generation, which starts now.
void ClassicMember::owned_changed(bool given_up) {
    rejoin_ = rejoin_ || (given_up && cooperative_);
}

io::Task<void> ClassicMember::send_leave_to(BrokerId coordinator) {
    if (options_.instance_id) co_return;  // A static member keeps its place.
    LeaveGroup request;
    request.group_id = options_.group_id;
    request.member = member_id_;
    const Duration limit = std::min(request_timeout(), Duration::seconds(5));
    auto left =
        co_await brokers_.call<wire::LeaveGroupResponse>(coordinator, std::move(request), limit);
    static_cast<void>(left);
}

void ClassicMember::reset_membership() {
    ++membership_;
    member_id_.clear();
    rejoin_ = true;
    counts_.clear();
    not_before_ = Instant();
}

}  // namespace pabal::client
