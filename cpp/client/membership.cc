#include "client/membership.h"

#include <algorithm>

#include <fmt/ranges.h>
#include "client/find_coordinator.h"
#include "client/interruption.h"
#include "client/refusal.h"
#include "client/retry.h"

namespace pabal::client {
namespace {

// A broker may hold back a heartbeat until the assignment changes. Another request on the
// connection makes it respond. That request is sent after this time.
constexpr Duration release_delay = Duration::milliseconds(10);
// How often a member tries to leave while its coordinator moves: for about a second.
constexpr int most_leave_attempts = 7;

}  // namespace

Membership::Membership(io::Clock* clock, std::string group_id, Brokers* brokers, TaskGroup* tasks)
    : clock_(*clock), brokers_(*brokers), tasks_(*tasks), group_id_(std::move(group_id)) {}

Membership::~Membership() = default;

// Returns true if the coordinator is moving, loading or unreachable.
bool Membership::coordinator_is_unavailable(ErrorCode code) {
    return coordinator_is_moving(code) || is_unreachable(code);
}

Error Membership::refusal(ErrorCode code, const std::optional<std::string>& message) const {
    const bool of_topics = code == ErrorCode::topic_authorization_failed;
    const std::string topics = fmt::to_string(fmt::join(topics_, " or "));
    if (auto refused = not_authorized(code, "READ", of_topics ? topics : group_id_))
        return *refused;
    const bool has_message = message && !message->empty();
    return {code, "group " + group_id_ + ": " +
                      (has_message ? *message : std::string(error_message(code)))};
}

void Membership::subscribe(std::vector<std::string> topics, std::string pattern) {
    topics_ = std::move(topics);
    pattern_ = std::move(pattern);
    subscribed_ = true;
    subscription_changed_ = true;
    urgent_ = true;
    wake();
    if (running_ || stopping_) return;
    running_ = true;
    tasks_.start(run());
}

void Membership::wake() {
    woken_ = true;
    if (gate_) gate_->open();
}

void Membership::stop() {
    stopping_ = true;
    subscribed_ = false;
    wake();
}

io::Task<void> Membership::run() {
    while (subscribed_) {
        woken_ = false;
        if (needs_new_id_) co_await replace_member_id();
        co_await watch_poller();
        co_await advance();
        const bool due = urgent_ || next_heartbeat_ <= clock_.now();
        if (due && !heartbeat_running_ && subscribed_ && next_heartbeat_ != Instant::never()) {
            urgent_ = false;
            heartbeat_running_ = true;
            tasks_.start(heartbeat());
        } else if (urgent_ && heartbeat_running_) {
            hurry();
        }
        if (!subscribed_) break;
        if (woken_) continue;
        gate_ = std::make_unique<io::Gate>(clock_);
        const Instant latest = clock_.now() + Duration::seconds(1);
        Instant wake_time = heartbeat_running_ || next_heartbeat_ <= clock_.now()
                                ? latest
                                : std::min(next_heartbeat_, latest);
        if (epoch_ > 0) wake_time = std::min(wake_time, poll_deadline_);
        co_await gate_->opened(wake_time);
    }
    running_ = false;
}

// Leaves the group when the poller has stopped polling, so that other members get the partitions.
// Joins again after the next poll.
io::Task<void> Membership::watch_poller() {
    poll_deadline_ = poll_deadline();
    const bool has_stopped = clock_.now() >= poll_deadline_;
    if (epoch_ > 0 && has_stopped) {
        note_idleness();
        drop_partitions();
        co_await send_leave();
        lost();
        next_heartbeat_ = Instant::never();
    } else if (epoch_ == 0 && next_heartbeat_ == Instant::never() && !has_stopped) {
        next_heartbeat_ = clock_.now();
    }
}

void Membership::rejoin_as_new_member() {
    drop_partitions();
    needs_new_id_ = true;
    wake();
}

// If the request to leave fails, the coordinator keeps the partitions assigned to the old id until
// its session expires. So the new id never gets a partition in which a late commit of the old id
// would still be accepted.
io::Task<void> Membership::replace_member_id() {
    needs_new_id_ = false;
    co_await send_leave();
    lost();
    choose_member_id();
    has_new_id_ = true;
    next_heartbeat_ = Instant::never();  // `watch_poller` joins, unless the poller has stopped.
}

io::Task<void> Membership::heartbeat_by(Exchange exchange) {
    auto coordinator = co_await find_coordinator();
    if (!coordinator.ok() || !subscribed_) {
        ++failures_;
        next_heartbeat_ = clock_.now() + backoff();
        if (!coordinator.ok() && !coordinator_is_unavailable(coordinator.error().code) &&
            subscribed_) {
            fail(coordinator.error());
        }
        heartbeat_running_ = false;
        wake();
        co_return;
    }
    const Instant began = clock_.now();
    interrupted_ = false;
    has_sent_heartbeat_ = true;
    const BrokerId broker = *coordinator;
    auto reply = co_await exchange(broker, request_timeout() + interval_);
    heartbeat_running_ = false;
    if (reply.ok() && reply->code == ErrorCode::none) {
        take(std::move(*reply), began);
    } else if (subscribed_) {
        take_failure(reply, broker);
    }
    wake();
}

void Membership::take(Reply reply, Instant began) {
    failures_ = 0;
    has_new_id_ = false;
    const bool changed = reply.target || reply.epoch != epoch_;
    if (reply.member_id) member_id_ = *reply.member_id;
    if (epoch_ == 0) note_join();
    epoch_ = reply.epoch;
    if (reply.interval > Duration()) interval_ = reply.interval;
    if (reply.target) {
        was_assigned_ = was_assigned_ || !reply.target->empty();
        target_ = std::move(reply.target);
    }
    // If the broker holds back heartbeats, the next one is sent at once. It can then carry the next
    // change of the assignment.
    const Duration taken = clock_.now() - began;
    const bool waited = interrupted_ || taken + taken > interval_;
    next_heartbeat_ = changed || waited ? clock_.now() : began + interval_;
    if (!was_assigned_) {
        // Brokers may compute the assignment only after they have answered a joining member. A few
        // early heartbeats fetch it before the regular interval is over.
        const Duration early = Duration::milliseconds(std::int64_t{50} << early_heartbeats_);
        early_heartbeats_ = std::min(early_heartbeats_ + 1, 10);
        next_heartbeat_ = std::min(next_heartbeat_, clock_.now() + early);
    }
}

void Membership::take_failure(const Result<Reply>& reply, BrokerId broker) {
    const ErrorCode code = reply.ok() ? reply->code : reply.error().code;
    if (coordinator_is_unavailable(code)) {
        const std::string subject = "group " + group_id_;
        if (reply.ok()) brokers_.note(subject, brokers_.answered(broker, subject, code));
        coordinator_.reset();
        ++failures_;
        next_heartbeat_ = clock_.now() + (failures_ > 1 ? backoff() : Duration());
    } else if (code == ErrorCode::unknown_member_id || code == ErrorCode::fenced_member_epoch ||
               (code == ErrorCode::group_id_not_found && epoch_ > 0)) {  // The group has expired.
        removed(code);
        next_heartbeat_ = clock_.now();
    } else if (code == ErrorCode::unreleased_instance_id && has_new_id_) {
        // The old member id failed to leave, so it holds the group.instance.id until its session
        // expires. The member waits for that instead of reporting a conflict with itself.
        ++failures_;
        next_heartbeat_ = clock_.now() + backoff();
    } else {
        fail(reply.ok() ? refusal(code, reply->message) : refusal(code, reply.error().message));
    }
}

io::Task<void> Membership::release_heartbeat() {
    io::Sleep pause(clock_, clock_.now() + release_delay);
    co_await pause;
    if (!heartbeat_running_ || !urgent_ || !coordinator_) co_return;
    const BrokerId coordinator = *coordinator_;
    auto ignored = co_await brokers_.call<wire::ApiVersionsResponse>(coordinator, interruption(),
                                                                     request_timeout());
    static_cast<void>(ignored);
}

void Membership::lost() {
    drop_partitions();
    end_membership();
}

void Membership::removed(ErrorCode code) {
    if (epoch_ > 0) {
        events().warn(fmt::format(
            "group {} has removed this member ({}); it joins again, and records may be repeated",
            group_id_, error_name(code)));
    }
    lost();
}

void Membership::note_join() {
    events().info("joined group " + group_id_ + " as member " + member_id_);
}

void Membership::end_membership() {
    epoch_ = 0;
    target_.reset();
    was_assigned_ = false;
    early_heartbeats_ = 0;
    reset_membership();
}

void Membership::fail(Error error) {
    subscribed_ = report(std::move(error));
    lost();
    ++failures_;
    urgent_ = false;
    next_heartbeat_ = clock_.now() + backoff();
}

io::Task<void> Membership::leave() {
    subscribed_ = false;
    wake();
    co_await send_leave();
    end_membership();
}

Duration Membership::leave_timeout() const {
    return std::min(request_timeout(), Duration::seconds(5));
}

io::Task<void> Membership::send_leave() {
    if (!is_member()) co_return;
    const Instant deadline = clock_.now() + leave_timeout();
    // A heartbeat that joins must not arrive after the one that leaves.
    for (int attempt = 1; has_sent_heartbeat_ && heartbeat_running_ && epoch_ == 0; ++attempt) {
        const bool has_time = co_await brokers_.wait_to_retry(attempt, deadline);
        if (!has_time) break;
    }
    ErrorCode code = ErrorCode::none;
    for (int attempt = 1; attempt <= most_leave_attempts; ++attempt) {
        auto coordinator = co_await find_coordinator(deadline);
        if (coordinator.ok()) {
            const BrokerId broker = *coordinator;
            const ErrorCode answer = co_await send_leave_to(broker);
            code = answer;
        } else {
            code = coordinator.error().code;
            if (is_unreachable(code)) break;  // No broker answers.
        }
        if (!coordinator_is_unavailable(code)) break;
        coordinator_.reset();
        const bool may_retry = co_await brokers_.wait_to_retry(attempt, deadline);
        if (!may_retry) break;
    }
    has_sent_heartbeat_ = false;
    if (code == ErrorCode::none) {
        events().info("left group " + group_id_);
    } else if (code != ErrorCode::unknown_member_id && code != ErrorCode::group_id_not_found &&
               epoch_ > 0) {
        events().warn(fmt::format(
            "cannot leave group {} ({}); other members take over when the session has expired",
            group_id_, error_name(code)));
    }
}

io::Task<Result<BrokerId>> Membership::find_coordinator(Instant deadline) {
    if (coordinator_) co_return *coordinator_;
    std::string group = group_id_;
    auto found = co_await client::find_coordinator(
        &brokers_, CoordinatorKind::group, std::move(group), brokers_.request_time(deadline));
    if (found.ok()) coordinator_ = *found;
    co_return found;
}

}  // namespace pabal::client
