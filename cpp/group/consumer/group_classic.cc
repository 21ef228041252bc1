// Classic members inside a ConsumerGroup, and the change of a group from one protocol to the other
// (KIP-848).
#include <algorithm>

#include "base/mistake.h"
#include "base/prng.h"
#include "base/probe.h"
#include "group/classic/group.h"
#include "group/consumer/group.h"
#include "group/consumer/member.h"
#include "group/consumer/metadata_hash.h"
#include "group/member_id.h"
#include "metadata/cluster_image.h"
#include "wire/consumer_protocol.h"

namespace pabal::group {
namespace {

// Ignores topics that do not exist.
template <class Topics>
Assignment by_id(const Topics& topics, const metadata::ClusterImage& image) {
    Assignment assignment;
    for (const auto& each : topics) {
        auto topic = image.topic(each.topic);
        if (!topic) continue;
        for (const PartitionIndex partition : each.partitions)
            add(&assignment, {topic->id, partition});
    }
    return assignment;
}

Bytes by_name(const Assignment& assignment, const metadata::ClusterImage& image,
              const Bytes& metadata) {
    wire::ConsumerProtocolAssignment encoded;
    for (const auto& [id, partitions] : assignment) {
        auto topic = image.topic(id);
        if (!topic) continue;
        auto& each = encoded.assigned_partitions.emplace_back();
        each.topic = topic->name;
        each.partitions.assign(partitions.begin(), partitions.end());
    }
    return wire::encode_assignment(encoded, metadata);
}

std::vector<std::string> sorted(std::vector<std::string> names) {
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
}

}  // namespace

// --- from one protocol to the other

Status ConsumerGroup::adopt(std::int32_t generation, bool is_stable,
                            const std::vector<MigratingMember>& members,
                            const metadata::ClusterImage& image, Moment moment) {
    const auto cannot_upgrade = [&](const char* why) {
        return Error{ErrorCode::group_id_not_found,
                     "Cannot upgrade classic group " + id_ + " to consumer group because " + why};
    };
    epoch_ = generation;
    target_epoch_ = generation;
    was_adopted_in_rebalance_ = !is_stable;
    for (const MigratingMember& migrating : members) {
        const auto subscription =
            wire::parse_subscription(migrating.protocols[migrating.selected].metadata);
        const auto assignment = wire::parse_assignment(migrating.assignment);
        if (!subscription || !assignment)
            return cannot_upgrade("the embedded consumer protocol is malformed.");
        if (assignment->user_data && !assignment->user_data->empty())
            return cannot_upgrade("an unsupported custom assignor is in use.");
        Member* member = add_member(migrating.id);
        member->instance_id = migrating.instance_id;
        if (!subscription->rack_id.value_or("").empty()) member->rack_id = subscription->rack_id;
        member->client_id = migrating.client_id;
        member->client_host = migrating.client_host;
        member->rebalance_timeout_ms = migrating.rebalance_timeout_ms;
        member->topic_names = sorted(subscription->topics);
        auto& classic = member->classic.emplace();
        classic.session_timeout_ms = migrating.session_timeout_ms;
        for (const ClassicProtocol& protocol : migrating.protocols)
            classic.supported_protocols.push_back({protocol.name, protocol.metadata});
        member->epoch = generation;
        member->previous_epoch = generation;
        Assignment held = by_id(assignment->assigned_partitions, image);
        bool is_shared = false;
        for_each(held, [&](const auto& partition) { is_shared |= holders_.contains(partition); });
        if (is_shared) return cannot_upgrade("its leader has assigned a partition twice.");
        targets_[member->id] = held;
        set_held(member, std::move(held), {}, generation);
        begin_session(member, moment);
    }
    metadata_hash_ = metadata_hash(subscriptions(image).all, image);
    return Status();
}

bool ConsumerGroup::becomes_classic_without(const std::set<std::string>& leaving) const {
    bool last_leaves = false;
    std::size_t remaining = 0;
    for (const auto& [id, member] : members_) {
        if (leaving.count(id) > 0) {
            last_leaves |= !member->classic;
        } else if (!member->classic) {
            return false;
        } else {
            ++remaining;
        }
    }
    return last_leaves && remaining > 0 && remaining <= settings_->max_size &&
           settings_->may_downgrade;
}

bool ConsumerGroup::is_settled() const {
    return std::all_of(members_.begin(), members_.end(),
                       [&](const auto& each) { return each.second->epoch == epoch_; });
}

std::vector<MigratingMember> ConsumerGroup::migrating_members(
    const std::set<std::string>& leaving, const metadata::ClusterImage& image) const {
    std::vector<MigratingMember> members;
    for (const auto& [id, member] : members_) {
        if (leaving.count(id) > 0) continue;
        CHECK_STATE(member->classic, "only classic members stay in a classic group");
        MigratingMember& migrating = members.emplace_back();
        migrating.id = id;
        migrating.instance_id = member->instance_id;
        migrating.client_id = member->client_id;
        migrating.client_host = member->client_host;
        migrating.rebalance_timeout_ms = member->rebalance_timeout_ms;
        migrating.session_timeout_ms = member->classic->session_timeout_ms;
        for (const auto& protocol : member->classic->supported_protocols)
            migrating.protocols.push_back({protocol.name, protocol.metadata});
        const auto target = targets_.find(id);
        migrating.assignment = by_name(target == targets_.end() ? Assignment() : target->second,
                                       image, migrating.protocols.front().metadata);
    }
    return members;
}

// --- JoinGroup

bool ConsumerGroup::supports(const wire::JoinGroupRequest& request) const {
    if (request.protocol_type != wire::consumer_protocol_type) return false;
    const auto by_all = [&](const std::string& name) {
        return std::all_of(members_.begin(), members_.end(), [&](const auto& each) {
            const auto& classic = each.second->classic;
            return !classic || std::any_of(classic->supported_protocols.begin(),
                                           classic->supported_protocols.end(),
                                           [&](const auto& held) { return held.name == name; });
        });
    };
    return std::any_of(request.protocols.begin(), request.protocols.end(),
                       [&](const auto& protocol) { return by_all(protocol.name); });
}

Result<ConsumerGroup::Member*> ConsumerGroup::find_or_join(const wire::JoinGroupRequest& request,
                                                           const std::string& id,
                                                           Effects* effects) {
    const auto found = members_.find(id);
    if (request.group_instance_id) {
        const Member* holder = find_instance(*request.group_instance_id, id);
        if (!holder && !request.member_id.empty()) return Error{ErrorCode::unknown_member_id, ""};
        if (holder && holder->id != id) {
            if (!request.member_id.empty()) return Error{ErrorCode::fenced_instance_id, ""};
            const std::string old_id = holder->id;
            const bool last = becomes_classic_without({old_id});
            Member* member = replace_static_member(old_id, id, effects);
            became_classic_ =
                settings_->may_downgrade && !member->classic && (last || members_.size() == 1);
            return member;
        }
    }
    return found == members_.end() ? add_member(id) : found->second.get();
}

void ConsumerGroup::join(const wire::JoinGroupRequest& request, const Joiner& joiner,
                         const metadata::ClusterImage& image, Moment moment, Prng* random,
                         Effects* effects) {
    read_config(image);
    const auto refuse_join = [&](ErrorCode error, const std::string& member_id) {
        wire::JoinGroupResponse response;
        response.error_code = error;
        response.member_id = member_id;
        effects->replies.push_back({joiner.call, std::move(response)});
    };
    const auto& instance = request.group_instance_id;
    if (members_.size() >= settings_->consumer_max_size && !has_member(request.member_id)) {
        refuse_join(ErrorCode::group_max_size_reached, "");
        return;
    }
    const auto subscription =
        supports(request) ? wire::parse_subscription(request.protocols.front().metadata)
                          : std::nullopt;
    if (!subscription) {
        refuse_join(ErrorCode::inconsistent_group_protocol, request.member_id);
        return;
    }
    const std::string id = request.member_id.empty()
                               ? make_member_id(instance ? *instance : joiner.client_id, random)
                               : request.member_id;
    if (request.member_id.empty() && !instance && joiner.member_id_required) {
        // The client joins again with this id. The group accepts any id, so it need not store it.
        refuse_join(ErrorCode::member_id_required, id);
        return;
    }
    auto found = find_or_join(request, id, effects);
    if (!found.ok()) {
        refuse_join(found.error().code, request.member_id);
        return;
    }
    Member* member = *found;
    Member updated = *member;
    updated.epoch = std::max(updated.epoch, join_epoch);  // It may have left for a while.
    if (instance) updated.instance_id = instance;
    if (!subscription->rack_id.value_or("").empty()) updated.rack_id = subscription->rack_id;
    updated.rebalance_timeout_ms = request.rebalance_timeout_ms < 0 ? request.session_timeout_ms
                                                                    : request.rebalance_timeout_ms;
    updated.topic_names = sorted(subscription->topics);
    updated.pattern.clear();
    updated.server_assignor.reset();
    updated.client_id = joiner.client_id;
    updated.client_host = joiner.client_host;
    auto& classic = updated.classic.emplace();
    classic.session_timeout_ms = request.session_timeout_ms;
    for (const auto& protocol : request.protocols) {
        // Copies the bytes, so that the member does not keep the request's frame in memory.
        classic.supported_protocols.push_back(
            {protocol.name, Bytes::copy_of(protocol.metadata.view())});
    }
    const Change changed = replace(member, std::move(updated));
    // An earlier heartbeat that still waits needs no response: its connection is closed.
    member->delayed_heartbeat = 0;
    if (changed != Change::none) write_metadata(*member, effects);
    const std::int32_t epoch_before = epoch_;
    refresh(changed == Change::subscription, image, moment, effects);
    const bool moved = reconcile(member, by_id(subscription->owned_partitions, image), moment);
    if (moved) write_current(*member, effects);
    begin_session(member, moment);
    member->join_by = Instant::never();
    member->sync_by = moment.now + Duration::milliseconds(member->rebalance_timeout_ms);
    wire::JoinGroupResponse response;
    response.member_id = member->id;
    response.generation_id = member->epoch;
    response.protocol_type = std::string(wire::consumer_protocol_type);
    response.protocol_name = request.protocols.front().name;
    effects->replies.push_back({joiner.call, std::move(response)});
    if (moved || epoch_ != epoch_before) answer_delayed_heartbeats(moment, effects);
}

// --- SyncGroup, Heartbeat, LeaveGroup

ErrorCode ConsumerGroup::find_classic(const std::string& id,
                                      const std::optional<std::string>& instance,
                                      Member** member) const {
    const ErrorCode error = find_member(id, instance, member);
    if (error != ErrorCode::none) return error;
    return (*member)->classic ? ErrorCode::none : ErrorCode::unknown_member_id;
}

bool ConsumerGroup::must_rejoin(const Member& member) const {
    if (member.epoch < epoch_ || member.state == MemberState::unrevoked) return true;
    if (member.state != MemberState::unreleased) return false;
    // The member joins again only when its whole target is free, because each rebalance interrupts
    // its consumption.
    bool waits = false;
    const auto target = targets_.find(member.id);
    if (target == targets_.end()) return false;
    for_each(target->second,
             [&](const TopicPartition& partition) { waits |= held_by_other(partition, member); });
    return !waits;
}

void ConsumerGroup::await_rejoin(Member* member, Moment moment) {
    member->join_by = std::min(member->join_by,
                               moment.now + Duration::milliseconds(member->rebalance_timeout_ms));
}

void ConsumerGroup::sync(const wire::SyncGroupRequest& request, CallId call,
                         const metadata::ClusterImage& image, Moment moment, Effects* effects) {
    Member* member = nullptr;
    ErrorCode error = find_classic(request.member_id, request.group_instance_id, &member);
    wire::SyncGroupResponse response;
    if (error != ErrorCode::none) {
        // The error is sent below.
    } else if (request.generation_id != member->epoch) {
        error = ErrorCode::illegal_generation;
    } else if ((request.protocol_type && *request.protocol_type != wire::consumer_protocol_type) ||
               (request.protocol_name &&
                *request.protocol_name != member->classic->supported_protocols.front().name)) {
        error = ErrorCode::inconsistent_group_protocol;
    } else if (member->epoch < epoch_ && member->state != MemberState::unrevoked) {
        // A member that has to revoke partitions gets its reduced assignment now, and joins again
        // when it has revoked them.
        error = ErrorCode::rebalance_in_progress;
        await_rejoin(member, moment);
    } else {
        member->sync_by = Instant::never();
        begin_session(member, moment);
        response.protocol_type = request.protocol_type;
        response.protocol_name = request.protocol_name;
        response.assignment =
            by_name(member->assigned, image, member->classic->supported_protocols.front().metadata);
    }
    response.error_code = error;
    effects->replies.push_back({call, std::move(response)});
}

ErrorCode ConsumerGroup::heartbeat(const wire::HeartbeatRequest& request, Moment moment) {
    Member* member = nullptr;
    const ErrorCode error = find_classic(request.member_id, request.group_instance_id, &member);
    if (error != ErrorCode::none && SABOTAGED("fenced-member-is-served")) return ErrorCode::none;
    if (error != ErrorCode::none) return error;
    if (request.generation_id != member->epoch) return ErrorCode::illegal_generation;
    begin_session(member, moment);
    if (!must_rejoin(*member)) return ErrorCode::none;
    await_rejoin(member, moment);
    return ErrorCode::rebalance_in_progress;
}

Duration ConsumerGroup::delay_heartbeat(const std::string& id, CallId call) {
    const auto found = members_.find(id);
    if (found == members_.end() || !found->second->classic) return Duration();
    found->second->delayed_heartbeat = call;
    return ClassicGroup::longest_heartbeat_delay(found->second->classic->session_timeout_ms);
}

std::set<std::string> ConsumerGroup::leaving(
    const wire::LeaveGroupRequest& request,
    std::vector<wire::LeaveGroupResponse::MemberResponse>* responses) const {
    std::set<std::string> removed;
    for (const auto& requested : request.members) {
        auto& response = responses->emplace_back();
        response.member_id = requested.member_id;
        response.group_instance_id = requested.group_instance_id;
        std::string id = requested.member_id;
        // Administrators remove a static member by its instance id alone.
        if (id.empty() && requested.group_instance_id) {
            if (const Member* holder = find_instance(*requested.group_instance_id, id))
                id = holder->id;
        }
        Member* member = nullptr;
        response.error_code = find_member(id, requested.group_instance_id, &member);
        if (response.error_code == ErrorCode::none) removed.insert(std::move(id));
    }
    return removed;
}

}  // namespace pabal::group
