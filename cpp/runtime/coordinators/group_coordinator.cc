#include "runtime/coordinators/group_coordinator.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/probe.h"
#include "metadata/broker_config.h"
#include "runtime/coordinators/replayed_groups.h"
#include "runtime/partitions/partitions.h"

namespace pabal::runtime {
namespace {

group::StreamsSettings streams_settings_of(const metadata::BrokerConfig& config) {
    const auto number = [&](const char* name) {
        return static_cast<std::int32_t>(config.integer(name));
    };
    group::StreamsSettings settings;
    settings.heartbeat_interval_ms = number("group.streams.heartbeat.interval.ms");
    settings.min_heartbeat_interval_ms = number("group.streams.min.heartbeat.interval.ms");
    settings.max_heartbeat_interval_ms = number("group.streams.max.heartbeat.interval.ms");
    settings.session_timeout_ms = number("group.streams.session.timeout.ms");
    settings.min_session_timeout_ms = number("group.streams.min.session.timeout.ms");
    settings.max_session_timeout_ms = number("group.streams.max.session.timeout.ms");
    settings.initial_rebalance_delay_ms = number("group.streams.initial.rebalance.delay.ms");
    settings.standby_count = number("group.streams.num.standby.replicas");
    settings.max_standby_count = number("group.streams.max.standby.replicas");
    settings.rack_tags = config.list("group.streams.rack.aware.assignment.tags");
    settings.max_size = static_cast<std::size_t>(config.integer("group.streams.max.size"));
    return settings;
}

group::ShareSettings share_settings_of(const metadata::BrokerConfig& config) {
    const auto number = [&](const char* name) {
        return static_cast<std::int32_t>(config.integer(name));
    };
    group::ShareSettings settings;
    settings.heartbeat_interval_ms = number("group.share.heartbeat.interval.ms");
    settings.min_heartbeat_interval_ms = number("group.share.min.heartbeat.interval.ms");
    settings.max_heartbeat_interval_ms = number("group.share.max.heartbeat.interval.ms");
    settings.session_timeout_ms = number("group.share.session.timeout.ms");
    settings.min_session_timeout_ms = number("group.share.min.session.timeout.ms");
    settings.max_session_timeout_ms = number("group.share.max.session.timeout.ms");
    settings.max_size = static_cast<std::size_t>(config.integer("group.share.max.size"));
    if (!config.is_set("group.share.session.timeout.ms"))
        settings.reconnect_timeout =
            Duration::milliseconds(number("pabal.group.reconnect.timeout.ms"));
    return settings;
}

// The failure of a call whose result has no field for an error.
template <class Outcome>
constexpr auto fail_as = [](const auto&, ErrorCode error) -> Outcome {
    if (error == ErrorCode::unknown_server_error)
        return Error{error, "The group coordinator has failed; see the broker's log."};
    return Error{error, "The group coordinator has moved or is not ready; try again."};
};

group::Settings settings_of(const metadata::BrokerConfig& config) {
    group::Settings settings;
    settings.access = metadata::AccessPolicy::of(config);
    settings.min_session_timeout_ms =
        static_cast<std::int32_t>(config.integer("group.min.session.timeout.ms"));
    settings.max_session_timeout_ms =
        static_cast<std::int32_t>(config.integer("group.max.session.timeout.ms"));
    settings.max_size = static_cast<std::size_t>(config.integer("group.max.size"));
    settings.initial_rebalance_delay =
        Duration::milliseconds(config.integer("group.initial.rebalance.delay.ms"));
    settings.consumer_session_timeout_ms =
        static_cast<std::int32_t>(config.integer("group.consumer.session.timeout.ms"));
    settings.consumer_heartbeat_interval_ms =
        static_cast<std::int32_t>(config.integer("group.consumer.heartbeat.interval.ms"));
    const auto number = [&](const char* name) {
        return static_cast<std::int32_t>(config.integer(name));
    };
    settings.consumer_min_session_timeout_ms = number("group.consumer.min.session.timeout.ms");
    settings.consumer_max_session_timeout_ms = number("group.consumer.max.session.timeout.ms");
    settings.consumer_min_heartbeat_interval_ms =
        number("group.consumer.min.heartbeat.interval.ms");
    settings.consumer_max_heartbeat_interval_ms =
        number("group.consumer.max.heartbeat.interval.ms");
    if (!config.is_set("group.consumer.session.timeout.ms"))
        settings.consumer_reconnect_timeout =
            Duration::milliseconds(config.integer("pabal.group.reconnect.timeout.ms"));
    const std::string policy = config.text("group.consumer.migration.policy");
    settings.may_upgrade = policy == "upgrade" || policy == "bidirectional";
    settings.may_downgrade = policy == "downgrade" || policy == "bidirectional";
    settings.consumer_max_size =
        static_cast<std::size_t>(config.integer("group.consumer.max.size"));
    settings.consumer_assignors = config.list("group.consumer.assignors");
    settings.streams = streams_settings_of(config);
    settings.share = share_settings_of(config);
    settings.offset_metadata_max_bytes =
        static_cast<std::size_t>(config.integer("offset.metadata.max.bytes"));
    settings.offsets_retention =
        Duration::milliseconds(config.integer("offsets.retention.minutes") * 60'000);
    return settings;
}

constexpr std::size_t listed_offsets_per_turn = 2048;
constexpr std::size_t listed_groups_per_read = 64;

std::vector<ListedOffsets> offsets_to_list(const group::Shard& machine, const std::string& group) {
    wire::OffsetFetchRequest::OffsetFetchRequestGroup request;
    request.group_id = group;
    request.topics.reset();
    const auto response = machine.fetch(request, false);
    std::vector<ListedOffsets> topics;
    for (const auto& topic : response.topics) {
        ListedOffsets& listed = topics.emplace_back();
        listed.topic = topic.name;
        for (const auto& partition : topic.partitions) {
            if (partition.committed_offset >= Offset(0))
                listed.partitions.emplace_back(partition.partition_index,
                                               partition.committed_offset);
        }
    }
    return topics;
}

}  // namespace

// One partition of the topic, with its groups.
struct GroupCoordinator::Active final : CoordinatedPartition {
    Active(GroupCoordinator* coordinator, PartitionIndex index, std::shared_ptr<CoordinatorLog> log)
        : CoordinatedPartition(index, std::move(log)),
          owner(coordinator),
          machine(&owner->settings_, Prng(owner->random_.next())),
          expired_members(&owner->ports_->clock, &machine, owner->settings_.offsets_retention,
                          owner->topic_.expiry_interval()) {}

    void adopt(ReplayedState* state) override {
        if (!evicted_offsets.empty() || adopted_during_read) {
            for (const std::string& id : state->ids()) {
                evicted_offsets.erase(id);
                if (adopted_during_read) adopted_during_read->insert(id);
            }
        }
        machine.adopt(static_cast<ReplayedGroups*>(state)->machine());
        if (machine.group_count() > 0) REACHED("groups-are-loaded");
    }
    std::optional<std::size_t> idle_bytes(const std::string& id) const override {
        return expired_members.awaits(id) ? std::nullopt : machine.idle_bytes(id);
    }
    bool evict(const std::string& id) override { return machine.evict(id); }
    void begin() override {
        learn();
        expired_members.loaded();
    }
    void abandon(ErrorCode error) override {
        group::Effects effects;
        machine.abandon(error, &effects);
        owner->answer(&effects.replies, error);
    }
    void discard(const std::string& id) override {
        machine.evict(id);
        owner->end_calls(id, ErrorCode::coordinator_not_available);
    }
    void restored() override { learn(); }
    Instant deadline() const override { return machine.deadline(); }
    void elapsed() override {
        expired_members.note_timeouts();
        maintain([&](auto* effects) { machine.elapsed(owner->moment(), effects); });
    }
    void expire() override {
        expired_members.forget_disconnected();
        maintain([&](auto* effects) {
            machine.expire_offsets(owner->moment(), effects, expired_members.absent());
        });
        const auto change = [this](const std::string& id) {
            maintain([&](auto* effects) {
                machine.expire_offsets(id, owner->moment(), effects, expired_members.absent());
            });
        };
        owner->topic_.sweep(shared_from_this(), {selects_expired(owner->moment().wall), change});
    }
    bool has_expired(WallTime then) const override {
        return machine.has_expired(then, expired_members.absent()) ||
               expired_members.endangers_awaited(then);
    }
    Selects selects_expired(WallTime then) const override {
        const Duration retention = owner->settings_.offsets_retention;
        return [then, retention, absent = expired_members.absent()](const std::string& id,
                                                                    const Bytes& summary) {
            return !absent.contains(id) &&
                   group::Summary::decode(summary).may_expire(then, retention);
        };
    }
    std::size_t id_count() const override { return machine.group_count(); }

    void topic_deleted(const std::string& topic, TopicId topic_id) {
        maintain([&](auto* effects) { machine.topic_deleted(topic, topic_id, effects); });
        const auto selects = [topic](const std::string&, const Bytes& summary) {
            return group::Summary::decode(summary).topics.contains(topic);
        };
        const auto change = [this, topic, topic_id](const std::string& id) {
            maintain([&](auto* effects) { machine.topic_deleted(id, topic, topic_id, effects); });
        };
        owner->topic_.sweep(shared_from_this(), {selects, change});
    }
    void learn() {
        maintain([&](auto* effects) { machine.learn(owner->image_, owner->moment(), effects); });
    }
    // Does work that no request has asked for.
    template <class Work>
    void maintain(const Work& work) {
        group::Effects effects;
        if (owner->topic_.attempt(this, [&] { work(&effects); })) carry_out(std::move(effects));
    }
    void carry_out(group::Effects effects) { owner->carry_out(this, std::move(effects)); }

    io::Task<void> list_resident_offsets(OffsetListing* listing);
    io::Task<void> list_evicted_offsets(OffsetListing* listing);
    io::Task<void> read_evicted_offsets(OffsetListing* listing);

    GroupCoordinator* owner;
    group::Shard machine;
    ExpiredMembers expired_members;
    // Those of the last listing. A group cannot change while it is evicted, so it is read once.
    OffsetsByGroup evicted_offsets;
    std::optional<std::set<std::string>> adopted_during_read;
};

// A request that waits for the state machine's response.
struct GroupCoordinator::Call {
    // `blank` gives the response its type.
    template <class Response>
    Call(io::Clock& clock, std::string_view id, Response blank)
        : gate(clock), group_id(id), response(std::move(blank)) {}

    io::Gate gate;
    std::string_view group_id;  // Part of the request.
    decltype(group::Reply::response) response;
};

GroupCoordinator::GroupCoordinator(io::Ports* ports, const metadata::BrokerConfig* config,
                                   Partitions* partitions, const Logger* log)
    : ports_(ports),
      settings_(settings_of(*config)),
      random_(ports->random.fork("groups")),
      reconnect_timers_(&ports->clock, [this](const auto& last) { reconnect_timed_out(last); }),
      topic_(
          ports, partitions,
          {.topic = group_topic,
           .store_family = 'g',
           // The last quarter is for transactional ids.
           .cache_bytes = config->integer("pabal.coordinator.cache.bytes") / 4 * 3,
           .make_state = [this] { return std::make_unique<ReplayedGroups>(&settings_, moment()); },
           .write_patience = Duration::milliseconds(config->integer("offsets.commit.timeout.ms")),
           .expiry_interval =
               Duration::milliseconds(config->integer("offsets.retention.check.interval.ms"))},
          [this](PartitionIndex index, std::shared_ptr<CoordinatorLog> coordinator_log) {
              return std::make_shared<Active>(this, index, std::move(coordinator_log));
          },
          log) {}

void GroupCoordinator::apply(const metadata::ClusterDelta& delta,
                             std::shared_ptr<const metadata::ClusterImage> image) {
    if (topic_.is_stopped()) return;
    image_ = std::move(image);
    topic_.follow();
    for (const CoordinatedTopic::Pointer& each : topic_.held()) {
        if (!each->is_loaded()) continue;
        auto& active = static_cast<Active&>(*each);
        if (delta.topics.empty() && !delta.security) {
            active.machine.learn_settings(image_);
            continue;
        }
        active.learn();
        topic_.arm(each);
    }
    for (const auto& [id, change] : delta.topics) {
        if (!change.deleted || !change.before) continue;
        for (const CoordinatedTopic::Pointer& each : topic_.held()) {
            if (!each->is_loaded()) continue;
            auto* active = static_cast<Active*>(each.get());
            CoordinatedTopic::when_whole(active, [active, topic = change.before] {
                active->topic_deleted(topic->name, topic->id);
            });
        }
    }
}

io::Task<void> GroupCoordinator::stop() {
    reconnect_timers_.stop();
    topic_.stop();
    return topic_.ended();
}

GroupCoordinator::ActivePointer GroupCoordinator::find(std::string_view group) const {
    return std::static_pointer_cast<Active>(topic_.find(group));
}

io::Task<Result<GroupCoordinator::ActivePointer>> GroupCoordinator::serving(std::string group) {
    Result<CoordinatedTopic::Pointer> served = co_await topic_.serving(std::move(group));
    if (!served.ok()) co_return served.error();
    co_return std::static_pointer_cast<Active>(*served);
}

// --- carrying out the effects of the state machine

group::Moment GroupCoordinator::moment() const {
    return {ports_->clock.policy_now(), ports_->clock.wall_now()};
}

void GroupCoordinator::carry_out(Active* active, group::Effects effects) {
    announce_chores(effects);
    if (effects.records.empty() && effects.replies.empty()) return;
    topic_.write(active->shared_from_this(), std::move(effects.records),
                 answering(std::move(effects.replies)));
}

io::Task<ErrorCode> GroupCoordinator::written(ActivePointer active, group::Effects effects,
                                              CoordinatorLog::Producer producer) {
    announce_chores(effects);
    return topic_.written(std::move(active), std::move(effects.records),
                          answering(std::move(effects.replies)), producer);
}

void GroupCoordinator::announce_chores(const group::Effects& effects) const {
    if (!has_chores_) return;
    for (const std::string& group : effects.with_chores) has_chores_(group);
}

CoordinatorLog::Done GroupCoordinator::answering(std::vector<group::Reply> replies) {
    if (replies.empty()) return nullptr;
    auto held = std::make_shared<std::vector<group::Reply>>(std::move(replies));
    return [this, held](ErrorCode error) { answer(held.get(), error); };
}

void GroupCoordinator::answer(std::vector<group::Reply>* replies, ErrorCode error) {
    for (group::Reply& reply : *replies) {
        const auto found = calls_.find(reply.call);
        if (found == calls_.end()) continue;
        if (error != ErrorCode::none)
            std::visit(
                [&](auto& response) {
                    response = {};
                    response.error_code = error;
                },
                reply.response);
        found->second->response = std::move(reply.response);
        found->second->gate.open();
        calls_.erase(found);
    }
}

void GroupCoordinator::end_calls(const std::string& group, ErrorCode error) {
    std::vector<group::Reply> replies;
    for (const auto& [id, call] : calls_) {
        if (call->group_id == group) replies.push_back({id, call->response});
    }
    std::ranges::sort(replies, {}, &group::Reply::call);
    answer(&replies, error);
}

// --- the connections of members

void GroupCoordinator::member_heard(const std::string& group, const std::string& member,
                                    bool is_joining, const ExpiredMembers::Connection& connection) {
    if (const ActivePointer active = find(group))
        active->expired_members.heard(group, member, is_joining, connection);
}

void GroupCoordinator::member_left(const std::string& group,
                                   const ExpiredMembers::Connection& connection) {
    if (const ActivePointer active = find(group)) active->expired_members.left(group, connection);
}

void GroupCoordinator::connection_lost(const group::LastHeartbeat& last) {
    const ActivePointer active = find(last.group_id);
    if (!active || !active->is_loaded()) return;
    const std::optional<Duration> time = active->machine.time_to_reconnect(last);
    if (time) reconnect_timers_.start(last, *time);
}

void GroupCoordinator::reconnect_timed_out(const group::LastHeartbeat& last) {
    const ActivePointer active = find(last.group_id);
    if (!active || !active->is_loaded()) return;
    active->maintain([&](auto*) { active->machine.reconnect_timed_out(last, moment()); });
    topic_.arm(active);
}

// --- requests

io::Task<wire::JoinGroupResponse> GroupCoordinator::join(wire::JoinGroupRequest request,
                                                         group::Joiner joiner) {
    wire::JoinGroupResponse response;
    Result<ActivePointer> active = co_await serving(request.group_id);
    if (!active.ok()) {
        response.error_code = active.error().code;
        response.member_id = request.member_id;
        co_return response;
    }
    joiner.call = ++last_call_;
    group::Effects effects;
    const auto work = [&] { (*active)->machine.join(request, joiner, moment(), &effects); };
    if (!topic_.attempt(active->get(), request.group_id, work)) {
        response.error_code = ErrorCode::unknown_server_error;
        co_return response;
    }
    Call call(ports_->clock, request.group_id, response);
    calls_[joiner.call] = &call;
    (*active)->carry_out(std::move(effects));
    topic_.arm(*active);
    // The state machine responds or removes the member within its rebalance timeout.
    co_await call.gate.opened(Instant::never());
    co_return std::get<wire::JoinGroupResponse>(std::move(call.response));
}

io::Task<wire::SyncGroupResponse> GroupCoordinator::sync(wire::SyncGroupRequest request) {
    wire::SyncGroupResponse response;
    Result<ActivePointer> active = co_await serving(request.group_id);
    if (!active.ok()) {
        response.error_code = active.error().code;
        co_return response;
    }
    const group::CallId id = ++last_call_;
    group::Effects effects;
    const auto work = [&] { (*active)->machine.sync(request, id, moment(), &effects); };
    if (!topic_.attempt(active->get(), request.group_id, work)) {
        response.error_code = ErrorCode::unknown_server_error;
        co_return response;
    }
    Call call(ports_->clock, request.group_id, response);
    calls_[id] = &call;
    (*active)->carry_out(std::move(effects));
    topic_.arm(*active);
    co_await call.gate.opened(Instant::never());
    // The response to a sync always has this type.
    co_return std::get<wire::SyncGroupResponse>(std::move(call.response));
}

io::Task<wire::HeartbeatResponse> GroupCoordinator::heartbeat(wire::HeartbeatRequest request,
                                                              io::Gate** delayed) {
    wire::HeartbeatResponse response;
    const ActivePointer known = find(request.group_id);
    // A request that had to wait for the group to load gets no second delay.
    const bool at_once = !delayed || !known || !known->is_loaded();
    Result<ActivePointer> active = co_await serving(request.group_id);
    const auto work = [&] {
        response.error_code = (*active)->machine.heartbeat(request, moment());
    };
    if (!active.ok()) {
        response.error_code = active.error().code;
    } else if (!topic_.attempt(active->get(), request.group_id, work)) {
        response.error_code = ErrorCode::unknown_server_error;
    }
    // As in Kafka, a heartbeat succeeds while the group is being loaded.
    if (response.error_code == ErrorCode::coordinator_load_in_progress)
        response.error_code = ErrorCode::none;
    // A member that is told to join again has a deadline for it.
    if (active.ok()) topic_.arm(*active);
    if (at_once || !active.ok() || response.error_code != ErrorCode::none) co_return response;
    const group::CallId id = ++last_call_;
    const Duration patience = (*active)->machine.delay_heartbeat(request, id);
    if (patience <= Duration()) co_return response;
    Call call(ports_->clock, request.group_id, response);
    calls_[id] = &call;
    *delayed = &call.gate;
    Instant deadline = ports_->clock.now() + patience;
    co_await call.gate.opened(deadline);
    *delayed = nullptr;
    // Without a response from the state machine, nothing has changed.
    if (calls_.erase(id) > 0) co_return response;
    response = std::get<wire::HeartbeatResponse>(std::move(call.response));
    if (response.error_code == ErrorCode::unknown_member_id) {
        co_await (*active)->expired_members.delay_notice(deadline, delayed);
    }
    co_return response;
}

template <class Response, class Request, class Beat>
io::Task<Response> GroupCoordinator::delayed_heartbeat(Request request, group::Caller caller,
                                                       Beat beat, bool at_once,
                                                       io::Gate** delayed) {
    const Instant began = ports_->clock.now();
    Response failed;
    Result<ActivePointer> active = co_await serving(request.group_id);
    if (!active.ok()) {
        failed.error_code = active.error().code;
        co_return failed;
    }
    caller.call = ++last_call_;
    group::Effects effects;
    (*active)->machine.log_ends_at((*active)->log()->bounds().second);
    Duration patience;
    const auto work = [&] {
        patience = ((*active)->machine.*beat)(request, caller, moment(), &effects);
    };
    if (!topic_.attempt(active->get(), request.group_id, work)) {
        failed.error_code = ErrorCode::unknown_server_error;
        co_return failed;
    }
    Call call(ports_->clock, request.group_id, failed);
    calls_[caller.call] = &call;
    (*active)->carry_out(std::move(effects));
    topic_.arm(*active);
    Instant deadline = Instant::never();
    if (patience > Duration()) {
        deadline = at_once ? ports_->clock.now() : began + patience;
        if (delayed) *delayed = &call.gate;
    }
    co_await call.gate.opened(deadline);
    if (delayed) *delayed = nullptr;
    // Without a response from the state machine, nothing has changed.
    if (calls_.erase(caller.call) > 0) {
        Response response = (*active)->machine.end_heartbeat_delay(request, caller.call);
        group::Effects nothing;
        failed.error_code = co_await written(*active, std::move(nothing));
        if (failed.error_code == ErrorCode::none) co_return response;
        co_return failed;
    }
    Response response = std::get<Response>(std::move(call.response));
    if (response.error_code == ErrorCode::unknown_member_id) {
        // librdkafka closes the connection if a response takes the whole heartbeat interval.
        if (deadline == Instant::never()) deadline = began + Duration::milliseconds(500);
        co_await (*active)->expired_members.delay_notice(deadline, delayed);
    }
    co_return response;
}

io::Task<wire::ConsumerGroupHeartbeatResponse> GroupCoordinator::consumer_heartbeat(
    wire::ConsumerGroupHeartbeatRequest request, group::Caller caller, io::Gate** delayed) {
    const ActivePointer known = find(request.group_id);
    const bool at_once = !delayed || !known || !known->is_loaded();
    if (known && settings_.consumer_reconnect_timeout > Duration())
        reconnect_timers_.watch(Duration::milliseconds(settings_.consumer_session_timeout_ms));
    return delayed_heartbeat<wire::ConsumerGroupHeartbeatResponse>(
        std::move(request), std::move(caller), &group::Shard::consumer_heartbeat, at_once, delayed);
}

io::Task<wire::ShareGroupHeartbeatResponse> GroupCoordinator::share_heartbeat(
    wire::ShareGroupHeartbeatRequest request, group::Caller caller, io::Gate** delayed) {
    if (find(request.group_id) && settings_.share.reconnect_timeout > Duration())
        reconnect_timers_.watch(Duration::milliseconds(settings_.share.session_timeout_ms));
    return delayed_heartbeat<wire::ShareGroupHeartbeatResponse>(
        std::move(request), std::move(caller), &group::Shard::share_heartbeat, !delayed, delayed);
}

// Most requests: the state machine responds at once, and the response is sent when everything
// before it is committed. If that fails, the response is only the error.
template <class Request, class Work, class Fail>
auto GroupCoordinator::ask(std::string group, Request request, Work work, Fail fail,
                           bool always_writes)
    -> io::Task<std::invoke_result_t<Fail, const Request&, ErrorCode>> {
    ActivePointer active = std::static_pointer_cast<Active>(topic_.ready(group));
    if (!active) {
        Result<ActivePointer> served = co_await serving(group);
        if (!served.ok()) co_return fail(request, served.error().code);
        active = *served;
    }
    if (always_writes) {
        const ErrorCode unwritable = active->log()->check_writable();
        if (unwritable != ErrorCode::none) co_return fail(request, unwritable);
    }
    group::Effects effects;
    active->machine.log_ends_at(active->log()->bounds().second);
    std::optional<std::invoke_result_t<Fail, const Request&, ErrorCode>> response;
    const auto respond = [&] {
        response.emplace(work(active->machine, request, moment(), &effects));
    };
    if (!topic_.attempt(active.get(), group, respond))
        co_return fail(request, ErrorCode::unknown_server_error);
    topic_.arm(active);
    ErrorCode error = co_await written(active, std::move(effects));
    if (error != ErrorCode::none) co_return fail(request, error);
    co_return std::move(*response);
}

io::Task<wire::ConsumerGroupDescribeResponse::DescribedGroup> GroupCoordinator::describe_consumer(
    std::string group) {
    const auto work = [](group::Shard& machine, const std::string& id, group::Moment,
                         group::Effects*) { return machine.describe_consumer(id); };
    const auto fail = [](const std::string& id, ErrorCode error) {
        wire::ConsumerGroupDescribeResponse::DescribedGroup described;
        described.group_id = id;
        described.error_code = error;
        return described;
    };
    return ask(group, group, work, fail);
}

io::Task<Result<group::StreamsReply>> GroupCoordinator::streams_heartbeat(
    wire::StreamsGroupHeartbeatRequest request, int version, group::Caller caller) {
    const auto work = [version, caller](group::Shard& machine, const auto& asked,
                                        group::Moment moment, group::Effects* effects) {
        return machine.streams_heartbeat(asked, version, caller, moment, effects);
    };
    std::string group = request.group_id;
    return ask(std::move(group), std::move(request), work, fail_as<Result<group::StreamsReply>>);
}

io::Task<Status> GroupCoordinator::set_topology_description(
    wire::StreamsGroupTopologyDescriptionUpdateRequest request) {
    const auto work = [](group::Shard& machine, const auto& asked, group::Moment, group::Effects*) {
        return machine.set_topology_description(asked);
    };
    std::string group = request.group_id;
    return ask(std::move(group), std::move(request), work, fail_as<Status>);
}

io::Task<Result<group::StreamsGroup::Described>> GroupCoordinator::describe_streams(
    std::string group, bool with_description) {
    const auto work = [with_description](group::Shard& machine, const std::string& id,
                                         group::Moment, group::Effects*) {
        return machine.describe_streams(id, with_description);
    };
    return ask(group, group, work, fail_as<Result<group::StreamsGroup::Described>>);
}

io::Task<Status> GroupCoordinator::use_share_group(std::string group, bool creates,
                                                   group::Shard::UseShareGroup use) {
    const auto work = [creates, use = std::move(use)](group::Shard& machine, const std::string& id,
                                                      group::Moment moment,
                                                      group::Effects* effects) {
        return machine.use_share_group(id, creates, use, moment, effects);
    };
    return ask(group, group, work, fail_as<Status>);
}

std::map<std::string_view, std::size_t> GroupCoordinator::streams_group_counts() const {
    std::map<std::string_view, std::size_t> counts = {
        {"NotReady", 0}, {"Assigning", 0}, {"Reconciling", 0}, {"Stable", 0}};
    for (const CoordinatedTopic::Pointer& each : topic_.held())
        static_cast<const Active&>(*each).machine.count_streams_groups(&counts);
    return counts;
}

io::Task<wire::LeaveGroupResponse> GroupCoordinator::leave(wire::LeaveGroupRequest request) {
    const auto work = [](group::Shard& machine, const wire::LeaveGroupRequest& asked,
                         group::Moment moment,
                         group::Effects* effects) { return machine.leave(asked, moment, effects); };
    const auto fail = [](const wire::LeaveGroupRequest&, ErrorCode error) {
        wire::LeaveGroupResponse response;
        response.error_code = error;
        return response;
    };
    std::string group = request.group_id;
    return ask(std::move(group), std::move(request), work, fail);
}

io::Task<wire::OffsetCommitResponse> GroupCoordinator::commit(wire::OffsetCommitRequest request,
                                                              int version) {
    const auto work = [version](group::Shard& machine, const wire::OffsetCommitRequest& asked,
                                group::Moment moment, group::Effects* effects) {
        return machine.commit(asked, version, moment, effects);
    };
    const auto fail = [](const wire::OffsetCommitRequest& asked, ErrorCode error) {
        wire::OffsetCommitResponse response;
        for (const auto& topic : asked.topics) {
            auto& answered = response.topics.emplace_back();
            answered.name = topic.name;
            answered.topic_id = topic.topic_id;
            for (const auto& partition : topic.partitions)
                answered.partitions.push_back({partition.partition_index, error});
        }
        return response;
    };
    std::string group = request.group_id;
    return ask(std::move(group), std::move(request), work, fail, true);
}

io::Task<wire::OffsetFetchResponse::OffsetFetchResponseGroup> GroupCoordinator::fetch(
    wire::OffsetFetchRequest::OffsetFetchRequestGroup request, bool require_stable) {
    using Request = wire::OffsetFetchRequest::OffsetFetchRequestGroup;
    const auto work = [require_stable](group::Shard& machine, const Request& asked, group::Moment,
                                       group::Effects*) {
        return machine.fetch(asked, require_stable);
    };
    const auto fail = [](const Request& asked, ErrorCode error) {
        wire::OffsetFetchResponse::OffsetFetchResponseGroup response;
        response.group_id = asked.group_id;
        response.error_code = error;
        return response;
    };
    std::string group = request.group_id;
    return ask(std::move(group), std::move(request), work, fail);
}

io::Task<GroupCoordinator::Participant> GroupCoordinator::participant(
    std::string group, CoordinatorLog::Producer producer) {
    Participant found;
    Result<ActivePointer> active = co_await serving(group);
    if (!active.ok()) {
        found.error = active.error().code;
        co_return found;
    }
    found.error = (*active)->log()->check(producer);
    found.partition = (*active)->index();
    found.open = (*active)->log()->has_open_transaction(producer);
    found.markers = (*active)->log()->markers().count();
    co_return found;
}

io::Task<wire::TxnOffsetCommitResponse> GroupCoordinator::commit_in_transaction(
    wire::TxnOffsetCommitRequest request, std::uint64_t markers) {
    const CoordinatorLog::Producer producer{request.producer_id, request.producer_epoch};
    std::string group = request.group_id;
    Result<ActivePointer> active = co_await serving(std::move(group));
    ErrorCode error = active.ok() ? (*active)->log()->check(producer) : active.error().code;
    if (error == ErrorCode::none) error = (*active)->log()->check_writable();
    if (error == ErrorCode::none && (*active)->log()->markers().any_since(markers, producer.id))
        error = ErrorCode::concurrent_transactions;
    wire::TxnOffsetCommitResponse response;
    if (error == ErrorCode::none) {
        group::Effects effects;
        const auto work = [&] {
            response = (*active)->machine.commit_in_transaction(request, moment(), &effects);
        };
        error = ErrorCode::unknown_server_error;
        if (topic_.attempt(active->get(), request.group_id, work)) {
            error = co_await written(*active, std::move(effects), producer);
        }
        if (error == ErrorCode::none) co_return response;
        response = {};
    }
    for (const auto& topic : request.topics) {
        auto& answered = response.topics.emplace_back();
        answered.name = topic.name;
        for (const auto& partition : topic.partitions)
            answered.partitions.push_back({partition.partition_index, error});
    }
    co_return response;
}

io::Task<ErrorCode> GroupCoordinator::end_transaction(PartitionIndex partition,
                                                      CoordinatorLog::Marker marker) {
    CoordinatedTopic::Pointer found = topic_.find(partition);
    if (!found) co_return ErrorCode::not_leader_or_follower;
    ErrorCode error = co_await topic_.loaded(found);
    if (error == ErrorCode::none) error = found->log()->check(marker);
    if (error == ErrorCode::none) {
        group::Shard& machine = static_cast<Active&>(*found).machine;
        std::vector<std::string> changed;
        const auto work = [&] {
            changed = machine.end_transaction(marker.producer.id, marker.commit);
        };
        if (!topic_.attempt(found.get(), work)) co_return ErrorCode::not_leader_or_follower;
        error = co_await topic_.marker_written(found, marker, std::move(changed));
    }
    // Senders of markers expect the errors of partition leaders.
    const bool elsewhere = error == ErrorCode::not_coordinator ||
                           error == ErrorCode::coordinator_not_available ||
                           error == ErrorCode::coordinator_load_in_progress;
    co_return elsewhere ? ErrorCode::not_leader_or_follower : error;
}

io::Task<wire::OffsetDeleteResponse> GroupCoordinator::delete_offsets(
    wire::OffsetDeleteRequest request) {
    const auto work = [](group::Shard& machine, const wire::OffsetDeleteRequest& asked,
                         group::Moment moment, group::Effects* effects) {
        return machine.delete_offsets(asked, moment, effects);
    };
    const auto fail = [](const wire::OffsetDeleteRequest&, ErrorCode error) {
        wire::OffsetDeleteResponse response;
        response.error_code = error;
        return response;
    };
    std::string group = request.group_id;
    return ask(std::move(group), std::move(request), work, fail);
}

io::Task<wire::DescribeGroupsResponse::DescribedGroup> GroupCoordinator::describe(
    std::string group) {
    const auto work = [](group::Shard& machine, const std::string& id, group::Moment,
                         group::Effects*) { return machine.describe(id); };
    const auto fail = [](const std::string& id, ErrorCode error) {
        wire::DescribeGroupsResponse::DescribedGroup described;
        described.group_id = id;
        described.error_code = error;
        return described;
    };
    return ask(group, group, work, fail);
}

io::Task<wire::ListGroupsResponse> GroupCoordinator::list() {
    wire::ListGroupsResponse response;
    StoredIds::Visit add = [&response](const std::string&, const Bytes& summary) {
        response.groups.push_back(group::Summary::decode(summary).listed);
    };
    const std::vector<CoordinatedTopic::Pointer> held = topic_.held();
    for (CoordinatedTopic::Pointer each : held) {
        ErrorCode error = co_await topic_.loaded(each);
        if (error == ErrorCode::none) {
            static_cast<Active&>(*each).machine.list(&response.groups);
            error = co_await topic_.visit_evicted(each, add);
        }
        if (error == ErrorCode::coordinator_load_in_progress) response.error_code = error;
    }
    co_return response;
}

io::Task<ErrorCode> GroupCoordinator::delete_group(std::string group) {
    const auto work = [](group::Shard& machine, const std::string& id, group::Moment,
                         group::Effects* effects) { return machine.delete_group(id, effects); };
    const auto fail = [](const std::string&, ErrorCode error) { return error; };
    return ask(group, group, work, fail);
}

io::Task<ErrorCode> GroupCoordinator::rebalance(std::string group) {
    const auto work = [](group::Shard& machine, const std::string& id, group::Moment moment,
                         group::Effects* effects) {
        return machine.rebalance(id, moment, effects);
    };
    const auto fail = [](const std::string&, ErrorCode error) { return error; };
    return ask(group, group, work, fail);
}

// --- the offsets for the metrics

io::Task<void> GroupCoordinator::list_offsets(OffsetListing* listing, bool with_evicted) {
    const std::vector<CoordinatedTopic::Pointer> held = topic_.held();
    for (const CoordinatedTopic::Pointer& each : held) {
        io::Turn turn(ports_->clock);
        co_await turn;
        if (topic_.find(each->index()) != each || !each->is_loaded()) continue;
        auto* active = static_cast<Active*>(each.get());
        if (with_evicted) {
            co_await active->list_evicted_offsets(listing);
            co_await active->read_evicted_offsets(listing);
        }
        co_await active->list_resident_offsets(listing);
    }
}

io::Task<void> GroupCoordinator::Active::list_resident_offsets(OffsetListing* listing) {
    const std::vector<std::string> ids = machine.ids();
    std::size_t work = 0;
    for (const std::string& id : ids) {
        if (listing->is_truncated()) break;
        if (!listing->groups().contains(id)) work += listing->add(id, offsets_to_list(machine, id));
        if (++work < listed_offsets_per_turn) continue;
        work = 0;
        io::Turn turn(owner->ports_->clock);
        co_await turn;
    }
}

// Lists the groups that were read before, and forgets those that no longer fit.
io::Task<void> GroupCoordinator::Active::list_evicted_offsets(OffsetListing* listing) {
    auto next = evicted_offsets.begin();
    std::size_t work = 0;
    while (next != evicted_offsets.end() && !listing->is_truncated()) {
        const std::string id = next->first;
        work += 1 + listing->add(id, next->second);
        if (work >= listed_offsets_per_turn) {
            work = 0;
            io::Turn turn(owner->ports_->clock);
            co_await turn;
        }
        next = evicted_offsets.upper_bound(id);
    }
    evicted_offsets.erase(next, evicted_offsets.end());
}

io::Task<void> GroupCoordinator::Active::read_evicted_offsets(OffsetListing* listing) {
    if (listing->is_truncated() || evicted_offsets.size() >= resident_ids()->evicted_count())
        co_return;
    adopted_during_read.emplace();
    std::vector<std::string> unread;
    const StoredIds::Visit note = [&](const std::string& id, const Bytes&) {
        if (!listing->groups().contains(id)) unread.push_back(id);
    };
    co_await resident_ids()->visit_evicted(note);
    while (!unread.empty() && !listing->is_truncated()) {
        ReplayedGroups scratch(&owner->settings_, owner->moment());
        OffsetsByGroup read;
        const StateCopy::Read work = [&](const StoredIds& stored) -> Status {
            for (; !unread.empty() && read.size() < listed_groups_per_read; unread.pop_back()) {
                const std::string& id = unread.back();
                PABAL_TRY(stored.load(id, &scratch));
                read[id] = offsets_to_list(*scratch.machine(), id);
                scratch.machine()->evict(id);
            }
            return Status();
        };
        const Status status = co_await resident_ids()->read_store(work);
        if (!status.ok()) break;
        for (auto& [id, offsets] : read) {
            if (adopted_during_read->contains(id)) continue;
            listing->add(id, offsets);
            evicted_offsets[id] = std::move(offsets);
        }
    }
    adopted_during_read.reset();
}

}  // namespace pabal::runtime
