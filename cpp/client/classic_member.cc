#include "client/classic_member.h"

#include "client/find_coordinator.h"
#include "client/leave_group.h"
#include "client/retry.h"
#include "wire/consumer_protocol.h"
#include "wire/heartbeat.h"
#include "wire/join_group.h"
#include "wire/sync_group.h"

namespace pabal::client {
namespace {

// Added to the time that the coordinator waits for all members.
constexpr Duration rebalance_grace = Duration::seconds(5);

}  // namespace

bool calls_for_join(ErrorCode code) {
    return code == ErrorCode::rebalance_in_progress || code == ErrorCode::member_id_required ||
           code == ErrorCode::illegal_generation || code == ErrorCode::unknown_member_id;
}

ClassicMember::ClassicMember(io::Clock* clock, Brokers* brokers, Options options,
                             ClassicProtocol* protocol)
    : clock_(*clock), brokers_(*brokers), options_(std::move(options)), protocol_(*protocol) {}

void ClassicMember::rejoin() {
    must_join_ = true;
    changed_.notify_all();
}

void ClassicMember::reset(std::string member_id) {
    ++round_;
    member_id_ = std::move(member_id);
    rejoin();
}

void ClassicMember::stop() {
    ++round_;
    is_stopping_ = true;
    changed_.notify_all();
}

io::Task<ErrorCode> ClassicMember::join() {
    const std::uint64_t round = ++round_;
    is_joining_ = true;
    const Status status = co_await send_join(round);
    is_joining_ = false;
    if (status.ok()) co_return ErrorCode::none;
    must_join_ = true;
    handle(status.error());
    co_return status.error().code;
}

io::Task<Status> ClassicMember::send_join(std::uint64_t round) {
    const auto found = co_await find_coordinator();
    if (round != round_) co_return Status();
    if (!found.ok()) co_return found.error();
    const BrokerId broker = *found;
    const Duration limit = options_.rebalance_timeout + rebalance_grace;
    must_join_ = false;
    wire::JoinGroupRequest request;
    request.group_id = options_.group_id;
    request.session_timeout_ms =
        static_cast<std::int32_t>(options_.session_timeout.to_milliseconds());
    request.rebalance_timeout_ms =
        static_cast<std::int32_t>(options_.rebalance_timeout.to_milliseconds());
    request.member_id = member_id_;
    request.group_instance_id = options_.instance_id;
    request.protocol_type = wire::consumer_protocol_type;
    for (auto& [name, data] : protocol_.offer()) {
        request.protocols.push_back({std::move(name), std::move(data)});
    }
    auto joined = co_await brokers_.call<wire::JoinGroupResponse>(broker, std::move(request), limit,
                                                                  Purpose::rebalance);
    if (round != round_) co_return Status();
    if (!joined.ok()) co_return joined.error();
    if (joined->error_code == ErrorCode::member_id_required) member_id_ = joined->member_id;
    if (joined->error_code != ErrorCode::none) co_return refusal(broker, joined->error_code);
    member_id_ = joined->member_id;
    generation_ = joined->generation_id;
    const Status accepted = protocol_.joined(*joined);
    if (!accepted.ok()) co_return accepted;

    wire::SyncGroupRequest sync;
    sync.group_id = options_.group_id;
    sync.generation_id = generation_;
    sync.member_id = member_id_;
    sync.group_instance_id = options_.instance_id;
    sync.protocol_type = wire::consumer_protocol_type;
    sync.protocol_name = joined->protocol_name;
    if (joined->leader == member_id_) {
        auto assignments = co_await protocol_.lead(&*joined);
        if (round != round_) co_return Status();
        if (!assignments.ok()) co_return assignments.error();
        if (joined->skip_assignment) assignments->clear();  // KIP-814.
        for (auto& [member, data] : *assignments) {
            sync.assignments.push_back({std::move(member), std::move(data)});
        }
    }
    auto synced = co_await brokers_.call<wire::SyncGroupResponse>(broker, std::move(sync), limit,
                                                                  Purpose::rebalance);
    if (round != round_) co_return Status();
    if (!synced.ok()) co_return synced.error();
    if (synced->error_code != ErrorCode::none) co_return refusal(broker, synced->error_code);
    assigned_by_ = broker;
    co_return protocol_.assigned(synced->assignment, broker);
}

io::Task<ErrorCode> ClassicMember::heartbeat() {
    if (is_joining_) co_return ErrorCode::none;
    const std::uint64_t round = round_;
    const Status status = co_await send_heartbeat(round);
    if (status.ok()) co_return ErrorCode::none;
    handle(status.error());
    co_return status.error().code;
}

io::Task<Status> ClassicMember::send_heartbeat(std::uint64_t round) {
    const auto found = co_await find_coordinator();
    if (round != round_) co_return Status();
    if (!found.ok()) co_return found.error();
    const BrokerId broker = *found;
    if (options_.rejoins_after_move && broker != assigned_by_) {
        co_return Error{ErrorCode::rebalance_in_progress, ""};
    }
    wire::HeartbeatRequest request;
    request.group_id = options_.group_id;
    request.generation_id = generation_;
    request.member_id = member_id_;
    request.group_instance_id = options_.instance_id;
    auto response = co_await brokers_.call<wire::HeartbeatResponse>(broker, std::move(request),
                                                                    options_.heartbeat_timeout);
    if (round != round_) co_return Status();
    if (!response.ok()) co_return response.error();
    if (response->error_code != ErrorCode::none) co_return refusal(broker, response->error_code);
    co_return Status();
}

io::Task<ErrorCode> ClassicMember::leave(BrokerId coordinator, Duration timeout) {
    ++round_;
    if (options_.instance_id || member_id_.empty()) co_return ErrorCode::none;
    LeaveGroup request;
    request.group_id = options_.group_id;
    request.member = member_id_;
    auto left =
        co_await brokers_.call<wire::LeaveGroupResponse>(coordinator, std::move(request), timeout);
    co_return left.ok() ? left->error_code : left.error().code;
}

io::Task<Result<BrokerId>> ClassicMember::find_coordinator() {
    if (coordinator_) co_return *coordinator_;
    std::string group = options_.group_id;
    auto found = co_await client::find_coordinator(&brokers_, CoordinatorKind::group,
                                                   std::move(group), options_.heartbeat_timeout);
    if (found.ok()) coordinator_ = *found;
    co_return found;
}

Error ClassicMember::refusal(BrokerId coordinator, ErrorCode code) {
    if (coordinator_is_moving(code)) {
        const std::string subject = "group " + options_.group_id;
        brokers_.note(subject, brokers_.answered(coordinator, subject, code));
    }
    return {code, ""};
}

void ClassicMember::handle(const Error& error) {
    if (error.code == ErrorCode::unknown_member_id) member_id_.clear();
    if (calls_for_join(error.code)) {
        rejoin();
    } else {
        coordinator_.reset();
    }
    protocol_.refused(error);
}

void ClassicMember::start(TaskGroup* tasks, Duration heartbeat_interval) {
    tasks->start(keep_joining());
    tasks->start(keep_beating(heartbeat_interval));
}

io::Task<void> ClassicMember::keep_joining() {
    for (int failures = 0; !is_stopping_;) {
        if (!must_join_) {
            co_await changed_.wait(&clock_);
            continue;
        }
        const ErrorCode code = co_await join();
        if (code == ErrorCode::none) {
            failures = 0;
        } else if (!calls_for_join(code) && !is_stopping_) {
            co_await brokers_.wait_to_retry(++failures, Instant::never());
        }
    }
}

io::Task<void> ClassicMember::keep_beating(Duration interval) {
    while (!is_stopping_) {
        const Instant next = clock_.now() + interval;
        if (!must_join_) {
            const ErrorCode code = co_await heartbeat();
            // pabal's brokers delay the response until a rebalance begins, which may be followed by
            // another one soon.
            if (code == ErrorCode::rebalance_in_progress) continue;
        }
        if (!is_stopping_) co_await changed_.wait(&clock_, next);
    }
}

}  // namespace pabal::client
