#include "application/membership.h"

#include "application/errors.h"
#include "application/transactional_ids.h"
#include "base/probe.h"
#include "client/find_coordinator.h"
#include "client/leave_group.h"
#include "client/refusal.h"
#include "wire/consumer_protocol.h"
#include "wire/heartbeat.h"
#include "wire/join_group.h"
#include "wire/sync_group.h"

namespace pabal::application {
namespace {

// Heartbeats are how a member learns of a rebalance.
constexpr Duration heartbeat_interval = Duration::milliseconds(200);
// Added to the time that the coordinator waits for all members.
constexpr Duration rebalance_grace = Duration::seconds(5);
constexpr Duration leave_timeout = Duration::seconds(1);
constexpr Duration fence_timeout = Duration::seconds(5);
constexpr int most_fence_attempts = 8;

}  // namespace

Membership::Membership(io::Ports* ports, const Context* context, Listener* listener,
                       std::string member_id)
    : clock_(ports->clock),
      context_(*context),
      listener_(*listener),
      group_(context->plan().id),
      timeout_(context->settings.session_timeout),
      brokers_(ports, ports->random.fork("membership"), context->settings.brokers),
      tasks_(&clock_),
      member_id_(std::move(member_id)) {}

void Membership::start() {
    tasks_.start(keep_joining());
    tasks_.start(keep_beating());
}

void Membership::rejoin() {
    must_join_ = true;
    changed_.notify_all();
}

io::Task<void> Membership::stop() {
    is_stopping_ = true;
    changed_.notify_all();
    if (coordinator_ && !member_id_.empty()) {
        client::LeaveGroup request;
        request.group_id = group_;
        request.member = member_id_;
        const BrokerId broker = *coordinator_;
        auto left = co_await brokers_.call<wire::LeaveGroupResponse>(broker, std::move(request),
                                                                     leave_timeout);
        static_cast<void>(left);  // Otherwise its session ends.
    }
    brokers_.close();
    co_await tasks_.ended();
    co_await brokers_.stop();
}

io::Task<void> Membership::keep_joining() {
    for (int failures = 0; !is_stopping_;) {
        if (!must_join_) {
            co_await changed_.wait(&clock_);
            continue;
        }
        is_joining_ = true;
        ++join_count_;
        const Status joined = co_await join();
        is_joining_ = false;
        if (joined.ok()) {
            failures = 0;
            continue;
        }
        must_join_ = true;
        if (is_stopping_ || handle(joined.error())) continue;
        co_await brokers_.wait_to_retry(++failures, Instant::never());
    }
}

io::Task<Status> Membership::join() {
    const auto found = co_await coordinator();
    if (!found.ok()) co_return found.error();
    if (is_stopping_) co_return Status();
    const BrokerId broker = *found;
    const Duration limit = timeout_ + rebalance_grace;
    must_join_ = false;
    wire::JoinGroupRequest request;
    request.group_id = group_;
    request.session_timeout_ms = static_cast<std::int32_t>(timeout_.to_milliseconds());
    request.rebalance_timeout_ms = request.session_timeout_ms;
    request.member_id = member_id_;
    request.protocol_type = wire::consumer_protocol_type;
    request.protocols.push_back(
        {std::string(protocol_name), encode_candidate(listener_.candidate(), generation_)});
    auto joined = co_await brokers_.call<wire::JoinGroupResponse>(broker, std::move(request), limit,
                                                                  client::Purpose::rebalance);
    if (!joined.ok()) co_return joined.error();
    if (joined->error_code == ErrorCode::member_id_required) member_id_ = joined->member_id;
    if (joined->error_code != ErrorCode::none) co_return Error{joined->error_code, ""};
    if (is_stopping_) co_return Status();
    // A generation that this member has missed may have begun with a delayed request of it, which
    // did not list all its tasks. Invariant: each-input-has-one-effect.
    const std::int64_t step = std::int64_t{joined->generation_id} - generation_;
    if (generation_ >= 0 && step != 0 && step != 1) {
        lose();
        must_join_ = true;
    }
    member_id_ = joined->member_id;
    generation_ = joined->generation_id;
    listener_.joined(member_id_, generation_);

    wire::SyncGroupRequest sync;
    sync.group_id = group_;
    sync.generation_id = generation_;
    sync.member_id = member_id_;
    sync.protocol_type = wire::consumer_protocol_type;
    sync.protocol_name = protocol_name;
    if (joined->leader == member_id_) {
        const Status led = lead(*joined, &sync);
        if (!led.ok()) co_return led;
    }
    auto synced = co_await brokers_.call<wire::SyncGroupResponse>(broker, std::move(sync), limit,
                                                                  client::Purpose::rebalance);
    if (!synced.ok()) co_return synced.error();
    if (synced->error_code != ErrorCode::none) co_return Error{synced->error_code, ""};
    if (is_stopping_) co_return Status();
    const auto assignment = decode_assignment(synced->assignment);
    if (!assignment) co_return Error{ErrorCode::inconsistent_group_protocol, ""};
    assigned_by_ = broker;
    listener_.assigned(*assignment, broker);
    if (context_.uses_transactions()) tasks_.start(fence_orphans(assignment->peers));
    co_return Status();
}

// Adds the assignments of all members. A member whose subscription is malformed gets none.
Status Membership::lead(const wire::JoinGroupResponse& response,
                        wire::SyncGroupRequest* sync) const {
    std::vector<Candidate> members;
    for (const auto& member : response.members) {
        auto candidate = decode_candidate(member.metadata);
        if (!candidate) continue;
        members.push_back(std::move(*candidate));
        sync->assignments.push_back({member.member_id, Bytes()});
    }
    if (members.empty()) return Error{ErrorCode::inconsistent_group_protocol, ""};
    std::vector<Bytes> assignments = encode_assignments(members, assign(members));
    for (std::size_t index = 0; index < members.size(); ++index) {
        sync->assignments[index].assignment = std::move(assignments[index]);
    }
    return {};
}

io::Task<void> Membership::keep_beating() {
    while (!is_stopping_) {
        const Instant next = clock_.now() + heartbeat_interval;
        if (!must_join_ && !is_joining_) {
            const std::uint64_t join_count = join_count_;
            const Status status = co_await beat();
            if (!status.ok() && join_count == join_count_ && !is_stopping_) handle(status.error());
            // pabal's brokers delay the response until a rebalance begins, which may be followed by
            // another one soon.
            if (!status.ok() && status.error().code == ErrorCode::rebalance_in_progress) continue;
        }
        if (!is_stopping_) co_await changed_.wait(&clock_, next);
    }
}

io::Task<Status> Membership::beat() {
    const auto found = co_await coordinator();
    if (!found.ok()) co_return found.error();
    const BrokerId broker = *found;
    // Tasks can start only with positions from the coordinator that has assigned them.
    if (broker != assigned_by_) co_return Error{ErrorCode::rebalance_in_progress, ""};
    wire::HeartbeatRequest request;
    request.group_id = group_;
    request.generation_id = generation_;
    request.member_id = member_id_;
    // Leaves time to find a coordinator that has moved.
    const Duration limit = Duration::milliseconds(timeout_.to_milliseconds() / 2);
    auto response =
        co_await brokers_.call<wire::HeartbeatResponse>(broker, std::move(request), limit);
    if (!response.ok()) co_return response.error();
    if (response->error_code != ErrorCode::none) co_return Error{response->error_code, ""};
    co_return Status();
}

io::Task<Result<BrokerId>> Membership::coordinator() {
    if (coordinator_) co_return *coordinator_;
    std::string group = group_;
    auto found = co_await client::find_coordinator(&brokers_, client::CoordinatorKind::group,
                                                   std::move(group), timeout_);
    if (found.ok()) coordinator_ = *found;
    co_return found;
}

bool Membership::handle(const Error& error) {
    switch (error.code) {
        case ErrorCode::unknown_member_id:
            member_id_.clear();
            lose();
            [[fallthrough]];
        case ErrorCode::illegal_generation:
        case ErrorCode::member_id_required:
        case ErrorCode::rebalance_in_progress: rejoin(); return true;
        default: break;
    }
    coordinator_.reset();
    if (!is_fatal(error.code)) return false;
    std::string why = error.message;
    if (why.empty()) why = client::refusal_text(error.code, "READ", group_);
    if (error.code == ErrorCode::inconsistent_group_protocol) {
        why = "other programs use a group of this name; choose another application id";
    }
    listener_.failed({error.code, "cannot join the group " + group_ + ": " + why});
    return false;
}

void Membership::lose() {
    if (generation_ < 0) return;
    REACHED("instance-loses-its-tasks");
    generation_ = -1;
    listener_.lost();
}

// Aborts the open transactions of threads that are not in the group. Where that fails, they time
// out. A thread that is fenced by mistake only goes back to its last commit.
io::Task<void> Membership::fence_orphans(std::vector<Peer> peers) {
    const std::uint64_t join_count = join_count_;
    for (int attempt = 1; attempt <= most_fence_attempts; ++attempt) {
        std::vector<std::string> no_topics;
        const Status refreshed = co_await brokers_.refresh(std::move(no_topics));
        bool is_complete = refreshed.ok();
        std::vector<BrokerId> brokers;
        for (const auto& [broker, address] : brokers_.addresses()) brokers.push_back(broker);
        for (const BrokerId broker : brokers) {
            auto ids = co_await list_open_transactions(&brokers_, broker, fence_timeout);
            if (!ids.ok() && is_fatal(ids.error().code)) co_return;
            is_complete = is_complete && ids.ok();
            for (std::size_t index = 0; ids.ok() && index < ids->size(); ++index) {
                if (join_count != join_count_) co_return;
                std::string id = (*ids)[index];
                if (!is_orphan(id, group_, peers)) continue;
                REACHED("orphaned-transaction-is-fenced");
                const Instant deadline = clock_.now() + fence_timeout;
                const Status fenced = co_await fence(&brokers_, std::move(id), deadline);
                is_complete = is_complete && fenced.ok();
            }
        }
        if (is_complete || join_count != join_count_) co_return;
        const bool may_retry = co_await brokers_.wait_to_retry(attempt, Instant::never());
        if (!may_retry) co_return;
    }
}

}  // namespace pabal::application
