#include "group/shard.h"

#include <algorithm>

#include "base/mistake.h"
#include "base/probe.h"
#include "group/group_record.h"
#include "metadata/cluster_image.h"
#include "wire/consumer_protocol.h"

namespace pabal::group {

Shard::~Shard() = default;

Shard::Group* Shard::find(const std::string& id) {
    // Successive records and requests often belong to the same group.
    if (recent_ != groups_.end() && recent_->first == id) return recent_->second.get();
    const auto found = groups_.find(id);
    if (found == groups_.end()) return nullptr;
    recent_ = found;
    return found->second.get();
}

const Shard::Group* Shard::find(const std::string& id) const {
    const auto found = groups_.find(id);
    return found == groups_.end() ? nullptr : found->second.get();
}

Shard::Group* Shard::find_or_create(const std::string& id, Moment moment) {
    if (Group* existing = find(id)) return existing;
    recent_ =
        groups_.emplace(id, std::make_unique<Group>(ClassicGroup(id, settings_, moment))).first;
    return recent_->second.get();
}

void Shard::remove(const std::string& id) {
    const auto found = groups_.find(id);
    if (found == groups_.end()) return;
    timers_.erase({found->second->armed, id});
    if (recent_ == found) recent_ = groups_.end();
    groups_.erase(found);
}

void Shard::arm(const std::string& id, Group* group) {
    Instant deadline = group->classic.deadline();
    group->visit([&](const auto& modern) { deadline = std::min(deadline, modern.deadline()); });
    if (deadline == group->armed) return;
    if (group->armed != Instant::never()) timers_.erase({group->armed, id});
    group->armed = deadline;
    if (deadline != Instant::never()) timers_.emplace(deadline, id);
}

// The tombstone of the `Epoch` record ends the group.
template <class Kind, class Epoch, class Record, class KindSettings>
void Shard::replay_modern(const Record& any, const KindSettings* settings, Moment moment) {
    const auto apply = [&](const auto& record) {
        const std::string& id = record.group;
        // Tombstones do not create groups.
        Group* group = record.value ? find_or_create(id, moment) : find(id);
        if (!record.value && !(group && group->as<Kind>())) return;
        if (!group->as<Kind>()) group->modern = std::make_unique<Kind>(id, settings);
        group->as<Kind>()->replay(record, moment);
        if (!record.value && std::holds_alternative<Epoch>(any)) group->drop<Kind>();
        arm(id, group);
        if (!group->has_records()) remove(id);
    };
    std::visit(apply, any);
}

Status Shard::replay(const record::KeyValue& record, Moment moment, ProducerId producer) {
    PABAL_TRY_ASSIGN(GroupRecord parsed, parse_group_record(record.key, record.value));
    if (auto* commit = std::get_if<OffsetCommit>(&parsed)) {
        if (commit->value) {
            set_offset(commit->group, commit->topic, commit->partition,
                       committed_offset(std::move(*commit->value)), producer, moment);
            return Status();
        }
        Group* group = find(commit->group);
        if (!group) return Status();
        group->offsets.remove(commit->topic, commit->partition);
        remove_pending(group, commit->topic, commit->partition);
        // The group consisted only of its offsets.
        if (!group->has_records()) remove(commit->group);
    } else if (auto* metadata = std::get_if<GroupMetadata>(&parsed)) {
        if (metadata->value) {
            Group* group = find_or_create(metadata->group, moment);
            // Releases without these kinds of groups wrote no tombstones for them.
            group->drop<StreamsGroup>();
            group->drop<ShareGroup>();
            group->classic = ClassicGroup(metadata->group, settings_, *metadata->value, moment);
            group->has_record = true;
            arm(metadata->group, group);
            return Status();
        }
        Group* group = find(metadata->group);
        if (!group) return Status();
        if (group->offsets.empty() && group->pending.empty() && group->is_classic()) {
            remove(metadata->group);
        } else {
            group->classic = ClassicGroup(metadata->group, settings_, moment);
            group->has_record = false;
            arm(metadata->group, group);
        }
    } else if (const auto* of_streams = std::get_if<StreamsRecord>(&parsed)) {
        replay_modern<StreamsGroup, StreamsEpoch>(*of_streams, &settings_->streams, moment);
    } else if (const auto* of_shares = std::get_if<ShareRecord>(&parsed)) {
        replay_modern<ShareGroup, ShareEpoch>(*of_shares, &settings_->share, moment);
    } else {
        replay_consumer(parsed, moment);
    }
    return Status();
}

Shard::Group* Shard::find_or_create_consumer(const std::string& id, Moment moment) {
    Group* group = find_or_create(id, moment);
    if (!group->consumer()) group->modern = std::make_unique<ConsumerGroup>(id, settings_);
    return group;
}

void Shard::replay_consumer(const GroupRecord& record, Moment moment) {
    // Tombstones do not create groups.
    const auto group_for = [&](const std::string& id, bool removes) -> Group* {
        if (!removes) return find_or_create_consumer(id, moment);
        Group* group = find(id);
        return group && group->consumer() ? group : nullptr;
    };
    if (const auto* epoch = std::get_if<ConsumerEpoch>(&record)) {
        Group* group = group_for(epoch->group, !epoch->value);
        if (!group) return;
        if (epoch->value) {
            group->consumer()->replay_epoch(epoch->value->epoch, epoch->value->metadata_hash);
        } else {
            group->drop<ConsumerGroup>();
            arm(epoch->group, group);
            if (!group->has_records()) remove(epoch->group);
        }
    } else if (const auto* member = std::get_if<ConsumerMemberMetadata>(&record)) {
        Group* group = group_for(member->group, !member->value);
        if (!group) return;
        group->consumer()->replay(*member, moment);
        arm(member->group, group);
    } else if (const auto* target_epoch = std::get_if<ConsumerTargetEpoch>(&record)) {
        Group* group = group_for(target_epoch->group, !target_epoch->value);
        if (group && target_epoch->value)
            group->consumer()->replay_target_epoch(target_epoch->value->assignment_epoch,
                                                   target_epoch->value->assignment_timestamp);
    } else if (const auto* target = std::get_if<ConsumerTarget>(&record)) {
        if (Group* group = group_for(target->group, !target->value))
            group->consumer()->replay(*target);
    } else if (const auto* current = std::get_if<ConsumerCurrent>(&record)) {
        if (Group* group = group_for(current->group, !current->value)) {
            group->consumer()->replay(*current, moment);
            arm(current->group, group);
        }
    } else if (const auto* pattern = std::get_if<ConsumerPattern>(&record)) {
        if (Group* group = group_for(pattern->group, !pattern->value))
            group->consumer()->replay(*pattern);
    }
}

Error Shard::no_such_group(const std::string& id, std::string_view type) const {
    return {
        ErrorCode::group_id_not_found,
        "Group " + id + (find(id) ? " is not a " + std::string(type) + " group." : " not found.")};
}

bool Shard::is_empty(const Group& group) const {
    bool is_empty = group.classic.is_empty();
    group.visit([&](const auto& modern) { is_empty = modern.is_empty(); });
    return is_empty;
}

bool Shard::has_member(const std::string& id, const std::string& member) const {
    const Group* group = find(id);
    if (!group) return false;
    if (group->streams()) return group->streams()->has_member(member);
    return group->consumer() ? group->consumer()->has_member(member)
                             : group->classic.has_member(member);
}

bool Shard::subscribes(const Group& group, const std::string& topic) const {
    if (group.streams()) return group.streams()->subscribes(topic);
    return group.consumer() ? group.consumer()->subscribes(topic) : group.classic.subscribes(topic);
}

// --- the consumer group protocol

Duration Shard::consumer_heartbeat(const wire::ConsumerGroupHeartbeatRequest& request,
                                   const Caller& caller, Moment moment, Effects* effects) {
    const std::string& id = request.group_id;
    Group* group = find(id);
    const auto refuse = [&](std::string message) {
        wire::ConsumerGroupHeartbeatResponse response;
        response.error_code = ErrorCode::group_id_not_found;
        response.error_message = std::move(message);
        effects->replies.push_back({caller.call, std::move(response)});
        return Duration();
    };
    const bool joins = request.member_epoch == join_epoch;
    if (!group && !joins) return refuse("Group " + id + " not found.");
    if (!group || !group->consumer()) {
        if (group && (!joins || !group->is_classic()))
            return refuse("Group " + id + " is not a consumer group.");
        if (group && !group->classic.is_empty())
            return upgrade(group, request, caller, moment, effects);
        // An empty classic group takes the protocol of the first member that joins.
        return begin_consumer(std::make_unique<ConsumerGroup>(id, settings_), request, caller,
                              moment, effects);
    }
    if (request.member_epoch == leave_epoch && group->consumer()->check_leave(request).ok() &&
        group->consumer()->becomes_classic_without({request.member_id})) {
        wire::ConsumerGroupHeartbeatResponse response;
        response.member_id = request.member_id;
        response.member_epoch = request.member_epoch;
        effects->replies.push_back({caller.call, std::move(response)});
        downgrade(id, group, {request.member_id}, moment, effects);
        return Duration();
    }
    const Duration delay = group->consumer()->heartbeat(request, caller, *image_, moment, effects);
    arm(id, group);
    return delay;
}

// All records are written in one batch. If the first member is rejected, the group is unchanged.
Duration Shard::begin_consumer(std::unique_ptr<ConsumerGroup> consumer,
                               const wire::ConsumerGroupHeartbeatRequest& request,
                               const Caller& caller, Moment moment, Effects* effects) {
    const std::string& id = request.group_id;
    Group* group = find(id);
    Effects joined;
    if (group && group->has_record) joined.records.push_back(group_tombstone(id));
    if (!consumer->is_empty()) consumer->snapshot(&joined);
    const Duration delay = consumer->heartbeat(request, caller, *image_, moment, &joined);
    const auto send_replies = [&] {
        std::move(joined.replies.begin(), joined.replies.end(),
                  std::back_inserter(effects->replies));
    };
    if (!consumer->has_member(request.member_id)) {
        send_replies();
        return Duration();
    }
    if (!group) group = find_or_create(id, moment);
    group->classic.abandon(ErrorCode::rebalance_in_progress, effects);
    std::move(joined.records.begin(), joined.records.end(), std::back_inserter(effects->records));
    send_replies();
    group->classic = ClassicGroup(id, settings_, moment);
    group->has_record = false;
    group->modern = std::move(consumer);
    arm(id, group);
    return delay;
}

// KIP-848: a classic group with members becomes a consumer group, and keeps its members, when the
// first member of the consumer protocol joins.
Duration Shard::upgrade(Group* group, const wire::ConsumerGroupHeartbeatRequest& request,
                        const Caller& caller, Moment moment, Effects* effects) {
    const std::string& id = request.group_id;
    ClassicGroup& classic = group->classic;
    auto consumer = std::make_unique<ConsumerGroup>(id, settings_);
    const bool allowed = settings_->may_upgrade && classic.is_consumer_group() &&
                         classic.member_count() <= settings_->consumer_max_size;
    const Status adopted =
        allowed ? consumer->adopt(classic.generation(), classic.state() == GroupState::stable,
                                  classic.migrating_members(), *image_, moment)
                : Error{ErrorCode::group_id_not_found, "Group " + id + " is not a consumer group."};
    if (!adopted.ok()) {
        wire::ConsumerGroupHeartbeatResponse response;
        response.error_code = adopted.error().code;
        response.error_message = adopted.error().message;
        effects->replies.push_back({caller.call, std::move(response)});
        return Duration();
    }
    const Duration delay = begin_consumer(std::move(consumer), request, caller, moment, effects);
    if (group->consumer()) REACHED("classic-group-becomes-a-consumer-group");
    return delay;
}

void Shard::downgrade(const std::string& id, Group* group, const std::set<std::string>& leaving,
                      Moment moment, Effects* effects) {
    REACHED("consumer-group-becomes-a-classic-one");
    ConsumerGroup& consumer = *group->consumer();
    consumer.abandon(ErrorCode::rebalance_in_progress, effects, leaving);
    consumer.write_tombstones(effects);
    group->classic = ClassicGroup(id, settings_, consumer.epoch(),
                                  consumer.migrating_members(leaving, *image_), moment);
    effects->records.push_back(group_metadata_record(id, group->classic.metadata()));
    group->has_record = true;
    // A rebalance reassigns the partitions of the members that left. It is not necessary if a
    // member was only replaced and all members have reached the current epoch.
    if (!leaving.empty() || !consumer.is_settled()) group->classic.rebalance(moment, effects);
    group->drop<ConsumerGroup>();
    arm(id, group);
}

wire::ConsumerGroupHeartbeatResponse Shard::end_heartbeat_delay(
    const wire::ConsumerGroupHeartbeatRequest& request, CallId call) {
    Group* group = find(request.group_id);
    if (group && group->consumer()) return group->consumer()->end_heartbeat_delay(request, call);
    return {};
}

wire::ConsumerGroupDescribeResponse::DescribedGroup Shard::describe_consumer(
    const std::string& id) const {
    const Group* group = find(id);
    if (group && group->consumer()) return group->consumer()->describe(*image_);
    wire::ConsumerGroupDescribeResponse::DescribedGroup described;
    described.group_id = id;
    described.error_code = ErrorCode::group_id_not_found;
    described.error_message =
        group ? "Group " + id + " is not a consumer group." : "Group " + id + " not found.";
    return described;
}

void Shard::learn(std::shared_ptr<const metadata::ClusterImage> image, Moment moment,
                  Effects* effects) {
    image_ = std::move(image);
    for (auto& [id, group] : groups_) {
        if (group->streams()) group->streams()->metadata_changed();
        if (group->share()) group->share()->metadata_changed(*image_, moment, effects);
        if (group->consumer()) group->consumer()->metadata_changed(*image_, moment, effects);
        arm(id, group.get());
    }
}

// --- the classic protocol

void Shard::note_records(const std::string& id, std::size_t first, Effects* effects) {
    // The requests that call this write no records other than the metadata of this group.
    if (effects->records.size() == first) return;
    if (Group* group = find(id)) group->has_record = true;
}

void Shard::join(const wire::JoinGroupRequest& request, const Joiner& joiner, Moment moment,
                 Effects* effects) {
    Group* group = find(request.group_id);
    const auto refuse = [&](ErrorCode error) {
        wire::JoinGroupResponse response;
        response.error_code = error;
        response.member_id = request.member_id;
        effects->replies.push_back({joiner.call, std::move(response)});
    };
    if (!group && !request.member_id.empty()) return refuse(ErrorCode::unknown_member_id);
    if (group && group->share()) return refuse(ErrorCode::inconsistent_group_protocol);
    if (group && group->streams()) {
        if (!group->streams()->is_empty()) return refuse(ErrorCode::inconsistent_group_protocol);
        if (!request.member_id.empty()) return refuse(ErrorCode::unknown_member_id);
        // An empty streams group becomes a classic one, and keeps its offsets.
        group->streams()->write_tombstones(effects);
        group->drop<StreamsGroup>();
    }
    if (group && group->consumer()) {
        if (!group->consumer()->is_empty()) {
            // Without any migration, the group would stay mixed for good.
            if (!settings_->may_upgrade && !settings_->may_downgrade)
                return refuse(ErrorCode::inconsistent_group_protocol);
            group->consumer()->join(request, joiner, *image_, moment, &random_, effects);
            if (group->consumer()->became_classic())
                downgrade(request.group_id, group, {}, moment, effects);
            arm(request.group_id, group);
            return;
        }
        group->consumer()->write_tombstones(effects);
        group->drop<ConsumerGroup>();
        arm(request.group_id, group);
    }
    const bool created = group == nullptr;
    if (created) group = find_or_create(request.group_id, moment);
    const std::size_t first = effects->records.size();
    group->classic.join(request, joiner, moment, &random_, effects);
    if (created && effects->records.size() == first) {
        // The client relies on the new group, so it must survive a change of the coordinator.
        wire::GroupMetadataValue value;
        value.generation = 0;
        value.current_state_timestamp = group->classic.state_timestamp();
        effects->records.push_back(group_metadata_record(request.group_id, value));
    }
    note_records(request.group_id, first, effects);
    arm(request.group_id, group);
}

void Shard::sync(const wire::SyncGroupRequest& request, CallId call, Moment moment,
                 Effects* effects) {
    Group* group = find(request.group_id);
    if (!group) {
        wire::SyncGroupResponse response;
        response.error_code = ErrorCode::unknown_member_id;
        effects->replies.push_back({call, std::move(response)});
        return;
    }
    if (group->consumer()) {
        group->consumer()->sync(request, call, *image_, moment, effects);
        arm(request.group_id, group);
        return;
    }
    const std::size_t first = effects->records.size();
    group->classic.sync(request, call, moment, effects);
    note_records(request.group_id, first, effects);
    arm(request.group_id, group);
}

ErrorCode Shard::heartbeat(const wire::HeartbeatRequest& request, Moment moment) {
    Group* group = find(request.group_id);
    if (!group) return ErrorCode::unknown_member_id;
    // A heartbeat only extends the session, so the timer can stay as it is.
    if (!group->consumer()) return group->classic.heartbeat(request, moment);
    const ErrorCode answer = group->consumer()->heartbeat(request, moment);
    // A member that has to rejoin gets a deadline for it.
    if (answer == ErrorCode::rebalance_in_progress) arm(request.group_id, group);
    return answer;
}

Duration Shard::delay_heartbeat(const wire::HeartbeatRequest& request, CallId call) {
    Group* group = find(request.group_id);
    if (!group) return Duration();
    return group->consumer() ? group->consumer()->delay_heartbeat(request.member_id, call)
                             : group->classic.delay_heartbeat(request.member_id, call);
}

wire::LeaveGroupResponse Shard::leave(const wire::LeaveGroupRequest& request, Moment moment,
                                      Effects* effects) {
    wire::LeaveGroupResponse response;
    Group* group = find(request.group_id);
    if (!group) {
        for (const auto& member : request.members) {
            auto& answered = response.members.emplace_back();
            answered.member_id = member.member_id;
            answered.group_instance_id = member.group_instance_id;
            answered.error_code = ErrorCode::unknown_member_id;
        }
        return response;
    }
    if (group->consumer()) {
        const std::set<std::string> leaving =
            group->consumer()->leaving(request, &response.members);
        if (group->consumer()->becomes_classic_without(leaving)) {
            downgrade(request.group_id, group, leaving, moment, effects);
        } else {
            group->consumer()->remove_members(leaving, *image_, moment, effects);
        }
    } else {
        const std::size_t first = effects->records.size();
        response.members = group->classic.leave(request, moment, effects);
        note_records(request.group_id, first, effects);
    }
    arm(request.group_id, group);
    return response;
}

ErrorCode Shard::rebalance(const std::string& id, Moment moment, Effects* effects) {
    Group* group = find(id);
    if (!group || group->streams() || group->share() || is_empty(*group))
        return ErrorCode::group_id_not_found;
    if (group->consumer()) {
        group->consumer()->rebalance(*image_, moment, effects);
    } else if (group->classic.state() != GroupState::preparing_rebalance) {
        const std::size_t first = effects->records.size();
        group->classic.rebalance(moment, effects);
        note_records(id, first, effects);
    }
    arm(id, group);
    return ErrorCode::none;
}

wire::DescribeGroupsResponse::DescribedGroup Shard::describe(const std::string& id) const {
    const Group* group = find(id);
    if (group && group->is_classic()) return group->classic.describe();
    wire::DescribeGroupsResponse::DescribedGroup described;
    described.group_id = id;
    described.error_code = ErrorCode::group_id_not_found;
    described.error_message =
        group ? "Group " + id + " is not a classic group." : "Group " + id + " not found.";
    described.group_state = state_name(GroupState::dead);
    return described;
}

wire::ListGroupsResponse::ListedGroup Shard::listing(const std::string& id, const Group& group) {
    wire::ListGroupsResponse::ListedGroup listed;
    listed.group_id = id;
    if (group.consumer()) {
        listed.protocol_type = wire::consumer_protocol_type;
        listed.group_state = group.consumer()->state();
        listed.group_type = "consumer";
    } else if (group.streams()) {
        listed.protocol_type = listed.group_type = "streams";
        listed.group_state = group.streams()->state();
    } else if (group.share()) {
        listed.protocol_type = listed.group_type = share_group_type;
        listed.group_state = group.share()->state();
    } else {
        listed.protocol_type = group.classic.protocol_type().value_or("");
        listed.group_state = state_name(group.classic.state());
        listed.group_type = "classic";
    }
    return listed;
}

void Shard::list(std::vector<wire::ListGroupsResponse::ListedGroup>* listed) const {
    for (const auto& [id, group] : groups_) listed->push_back(listing(id, *group));
}

ErrorCode Shard::delete_group(const std::string& id, Effects* effects) {
    Group* group = find(id);
    if (!group) return ErrorCode::group_id_not_found;
    if (!is_empty(*group)) return ErrorCode::non_empty_group;
    if (group->share() && group->share()->has_state()) return ErrorCode::coordinator_not_available;
    Offsets all = group->offsets;
    for (const auto& [producer, pending] : group->pending) {
        for (const auto& [topic, partitions] : pending.topics()) {
            for (const auto& [index, offset] : partitions) all.set(topic, index, offset);
        }
    }
    for (const auto& [topic, partitions] : all.topics()) {
        for (const auto& [index, offset] : partitions)
            effects->records.push_back(offset_tombstone(id, topic, index));
    }
    remove_group(id, effects);
    return ErrorCode::none;
}

void Shard::remove_group(const std::string& id, Effects* effects) {
    Group* group = must_exist(find(id));
    group->visit([&](const auto& modern) { modern.write_tombstones(effects); });
    if (group->is_classic()) effects->records.push_back(group_tombstone(id));
    remove(id);
}

Instant Shard::deadline() const {
    return timers_.empty() ? Instant::never() : timers_.begin()->first;
}

std::vector<std::string> Shard::due_ids(Instant now) const {
    std::vector<std::string> due;
    for (const auto& [deadline, id] : timers_) {
        if (deadline > now) break;
        due.push_back(id);
    }
    return due;
}

std::optional<Duration> Shard::time_to_reconnect(const LastHeartbeat& last) const {
    const Group* group = find(last.group_id);
    if (group && group->share()) return group->share()->time_to_reconnect(last, *image_);
    if (!group || !group->consumer()) return std::nullopt;
    return group->consumer()->time_to_reconnect(last, *image_);
}

void Shard::reconnect_timed_out(const LastHeartbeat& last, Moment moment) {
    if (!time_to_reconnect(last)) return;
    Group* group = find(last.group_id);
    if (group->share()) group->share()->end_session(last.member_id, moment);
    if (group->consumer()) group->consumer()->end_session(last.member_id, moment);
    arm(last.group_id, group);
}

void Shard::elapsed(Moment moment, Effects* effects) {
    while (!timers_.empty() && timers_.begin()->first <= moment.now) {
        const std::string id = timers_.begin()->second;
        Group* group = must_exist(find(id));
        const std::size_t first = effects->records.size();
        if (group->streams()) {
            group->streams()->elapsed(moment, effects);
        } else if (group->share()) {
            group->share()->elapsed(*image_, moment, effects);
        } else if (!group->consumer()) {
            group->classic.elapsed(moment, effects);
            note_records(id, first, effects);
        } else if (const auto leaving = group->consumer()->overdue(moment);
                   !leaving.empty() && group->consumer()->becomes_classic_without(leaving)) {
            downgrade(id, group, leaving, moment, effects);
        } else {
            group->consumer()->elapsed(*image_, moment, effects);
        }
        arm(id, group);
    }
}

void Shard::abandon(ErrorCode error, Effects* effects) {
    for (auto& [id, group] : groups_) {
        group->classic.abandon(error, effects);
        if (group->consumer()) group->consumer()->abandon(error, effects);
        if (group->share()) group->share()->abandon(error, effects);
    }
}

}  // namespace pabal::group
