// The members of a ShareGroup, and their assignments.
#include "group/share/group.h"

#include <algorithm>
#include <vector>

#include "base/mistake.h"
#include "group/consumer/assignment_wire.h"
#include "group/consumer/metadata_hash.h"
#include "group/share/assignor.h"
#include "metadata/cluster_image.h"

namespace pabal::group {

Status check_share_member_id(std::string_view member) {
    constexpr std::size_t longest = 36;  // A UUID in its usual form.
    if (!member.empty() && member.size() <= longest) return Status();
    return Error{ErrorCode::invalid_request, "MemberId must have 1 to 36 characters."};
}

Status check_share_heartbeat(const wire::ShareGroupHeartbeatRequest& request) {
    const auto invalid = [](const char* why) { return Error{ErrorCode::invalid_request, why}; };
    PABAL_TRY(check_share_member_id(request.member_id));
    if (request.group_id.find_first_not_of(" \t\r\n") == std::string::npos)
        return invalid("GroupId can't be empty.");
    if (request.rack_id && request.rack_id->empty()) return invalid("RackId can't be empty.");
    const auto& topics = request.subscribed_topic_names;
    if (request.member_epoch == join_epoch && (!topics || topics->empty()))
        return invalid("SubscribedTopicNames must be set in first request.");
    if (request.member_epoch < leave_epoch) return invalid("MemberEpoch is invalid.");
    return Status();
}

ShareGroup::ShareGroup(std::string id, const ShareSettings* settings, std::int32_t epoch)
    : id_(std::move(id)),
      settings_(settings),
      heartbeat_interval_ms_(settings->heartbeat_interval_ms),
      session_timeout_ms_(settings->session_timeout_ms) {
    epochs_.epoch = epoch;
}

// --- heartbeats

void ShareGroup::read_config(const Image& image) {
    heartbeat_interval_ms_ =
        group_setting(image, id_, "share.heartbeat.interval.ms", settings_->heartbeat_interval_ms,
                      settings_->min_heartbeat_interval_ms, settings_->max_heartbeat_interval_ms);
    session_timeout_ms_ =
        group_setting(image, id_, "share.session.timeout.ms", settings_->session_timeout_ms,
                      settings_->min_session_timeout_ms, settings_->max_session_timeout_ms);
}

Status ShareGroup::check_member(const Request& request) const {
    const std::int32_t epoch = request.member_epoch;
    const auto found = members_.find(request.member_id);
    if (found == members_.end()) {
        if (epoch != join_epoch) return unknown_member(request.member_id, id_);
        if (members_.size() < settings_->max_size) return Status();
        return group_is_full(share_group_type, settings_->max_size);
    }
    // With its previous epoch, the member has only missed a response.
    const Member& member = found->second;
    if (epoch <= join_epoch || epoch == member.epoch || epoch == member.previous_epoch)
        return Status();
    return fenced_epoch(epoch, member.epoch);
}

Result<Duration> ShareGroup::heartbeat(const Request& request, const Caller& caller,
                                       const Image& image, Moment moment, Effects* effects) {
    PABAL_TRY(check_member(request));
    read_config(image);
    const std::string& id = request.member_id;
    if (request.member_epoch == leave_epoch) {
        remove_member(id, effects);
        next_epoch(image, moment, effects);
        Response response;
        response.member_id = id;
        response.member_epoch = leave_epoch;
        effects->replies.push_back({caller.call, std::move(response)});
        return Duration();
    }
    Member& member = members_[id];
    // An earlier heartbeat that still waits needs no response: its connection is closed.
    member.delayed_heartbeat = 0;
    member.last_heartbeat = caller.received;
    member.expires = moment.now + Duration::milliseconds(session_timeout_ms_);
    if (update(request, caller, &member, effects) || epochs_.epoch > target_.assignment_epoch)
        next_epoch(image, moment, effects);
    if (!initializing_.empty() || !deleting_.empty()) effects->with_chores.push_back(id_);

    const bool has_missed_response = request.member_epoch != member.epoch;
    const bool with_assignment =
        has_missed_response || request.subscribed_topic_names || member.assigned != member.target;
    reconcile(id, &member, effects);
    // A new member waits for its first partitions instead of getting an empty assignment.
    const bool waits_for_partitions =
        request.member_epoch == join_epoch && member.assigned.empty() && !initializing_.empty();
    if (waits_for_partitions || (!with_assignment && request.member_epoch == member.epoch)) {
        member.delayed_heartbeat = caller.call;
        return heartbeat_delay(heartbeat_interval_ms_);
    }
    effects->replies.push_back({caller.call, response_for(id, member, with_assignment)});
    return Duration();
}

bool ShareGroup::update(const Request& request, const Caller& caller, Member* member,
                        Effects* effects) {
    wire::ShareGroupMemberMetadataValue updated = member->metadata;
    if (request.rack_id) updated.rack_id = request.rack_id;
    updated.client_id = caller.client_id;
    updated.client_host = caller.client_host;
    if (const auto& names = request.subscribed_topic_names) {
        const std::set<std::string> distinct(names->begin(), names->end());
        updated.subscribed_topic_names.assign(distinct.begin(), distinct.end());
    }
    if (updated == member->metadata) return false;
    const bool resubscribes =
        updated.subscribed_topic_names != member->metadata.subscribed_topic_names;
    member->metadata = std::move(updated);
    effects->records.push_back(
        to_record(ShareMemberMetadata{id_, request.member_id, member->metadata}));
    return resubscribes;
}

void ShareGroup::reconcile(const std::string& id, Member* member, Effects* effects) {
    if (member->epoch == target_.assignment_epoch) return;
    member->previous_epoch = std::exchange(member->epoch, target_.assignment_epoch);
    member->assigned = member->target;
    write_current(id, effects);
}

ShareGroup::Response ShareGroup::response_for(const std::string& id, const Member& member,
                                              bool with_assignment) const {
    Response response;
    response.member_id = id;
    response.member_epoch = member.epoch;
    response.heartbeat_interval_ms = heartbeat_interval_ms_;
    if (with_assignment) {
        response.assignment.emplace();
        response.assignment->topic_partitions =
            to_wire<wire::ShareGroupHeartbeatResponseTopicPartitions>(member.assigned);
    }
    return response;
}

ShareGroup::Response ShareGroup::end_heartbeat_delay(const Request& request, CallId call) {
    const auto found = members_.find(request.member_id);
    if (found == members_.end()) {
        Response response;
        response.error_code = ErrorCode::unknown_member_id;
        return response;
    }
    Member& member = found->second;
    if (member.delayed_heartbeat == call) member.delayed_heartbeat = 0;
    return response_for(request.member_id, member, request.member_epoch != member.epoch);
}

void ShareGroup::refuse(CallId call, const Error& error, Effects* effects) {
    if (call == 0) return;
    Response response;
    response.error_code = error.code;
    response.error_message = error.message;
    effects->replies.push_back({call, std::move(response)});
}

void ShareGroup::remove_member(const std::string& id, Effects* effects) {
    refuse(must_find(members_, id).delayed_heartbeat, unknown_member(id, id_), effects);
    effects->records.push_back(to_record(ShareCurrent{id_, id, std::nullopt}));
    effects->records.push_back(to_record(ShareTarget{id_, id, std::nullopt}));
    effects->records.push_back(to_record(ShareMemberMetadata{id_, id, std::nullopt}));
    members_.erase(id);
}

void ShareGroup::abandon(ErrorCode error, Effects* effects) {
    for (auto& [id, member] : members_)
        refuse(std::exchange(member.delayed_heartbeat, 0), {error, ""}, effects);
}

// --- epochs and targets

std::set<TopicId> ShareGroup::subscribed_topics(const Image& image) const {
    std::set<std::string_view> names;
    for (const auto& [id, member] : members_) {
        const auto& subscribed = member.metadata.subscribed_topic_names;
        names.insert(subscribed.begin(), subscribed.end());
    }
    std::set<TopicId> topics;
    for (const std::string_view name : names) {
        if (const auto topic = image.topic(name)) topics.insert(topic->id);
    }
    return topics;
}

void ShareGroup::metadata_changed(const Image& image, Moment moment, Effects* effects) {
    if (forget_deleted_topics(image)) write_partitions(effects);
    if (is_empty() || metadata_hash(subscribed_topics(image), image) == epochs_.metadata_hash)
        return;
    next_epoch(image, moment, effects);
}

void ShareGroup::next_epoch(const Image& image, Moment moment, Effects* effects) {
    const std::set<TopicId> topics = subscribed_topics(image);
    ++epochs_.epoch;
    epochs_.metadata_hash = metadata_hash(topics, image);
    write_epoch(effects);

    bool has_changed = forget_deleted_topics(image);
    for (const TopicId& topic : topics) {
        const auto count =
            static_cast<std::int32_t>(must_exist(image.topic(topic))->partitions.size());
        for (std::int32_t i = 0; i < count; ++i)
            has_changed |= want_state({topic, PartitionIndex(i)}, image);
    }
    if (has_changed) write_partitions(effects);
    if (has_changed && !initializing_.empty()) effects->with_chores.push_back(id_);

    compute_target(image, moment, effects);
    // The others learn the epoch with their next heartbeat.
    for (auto& [id, member] : members_) {
        if (member.delayed_heartbeat == 0 || member.assigned == member.target) continue;
        reconcile(id, &member, effects);
        effects->replies.push_back(
            {std::exchange(member.delayed_heartbeat, 0), response_for(id, member, true)});
    }
}

void ShareGroup::compute_target(const Image& image, Moment moment, Effects* effects) {
    std::map<std::string_view, Assignment> targets;
    std::map<std::string_view, std::vector<Assignment*>> subscribers;
    for (const auto& [id, member] : members_) {
        for (const std::string& name : member.metadata.subscribed_topic_names)
            subscribers[name].push_back(&targets[id]);
    }
    std::size_t total_count = 0;
    for (const auto& [topic, partitions] : initialized_)
        total_count +=
            subscribers[must_exist(image.topic(topic))->name].empty() ? 0 : partitions.size();
    for (const auto& [topic, partitions] : initialized_)
        assign_shared(topic, partitions, total_count,
                      subscribers[must_exist(image.topic(topic))->name]);
    for (auto& [id, member] : members_) {
        if (member.target == targets[id] && member.epoch != join_epoch) continue;
        member.target = std::move(targets[id]);
        write_target(id, effects);
    }
    target_.assignment_epoch = epochs_.epoch;
    target_.assignment_timestamp = moment.wall.milliseconds;
    write_target_epoch(effects);
}

// --- time

Instant ShareGroup::deadline() const {
    Instant earliest = Instant::never();
    for (const auto& [id, member] : members_) earliest = std::min(earliest, member.expires);
    return earliest;
}

void ShareGroup::elapsed(const Image& image, Moment moment, Effects* effects) {
    std::vector<std::string> overdue;
    for (const auto& [id, member] : members_) {
        if (member.expires <= moment.now) overdue.push_back(id);
    }
    for (const std::string& id : overdue) remove_member(id, effects);
    if (!overdue.empty()) next_epoch(image, moment, effects);
}

std::optional<Duration> ShareGroup::time_to_reconnect(const LastHeartbeat& last,
                                                      const Image& image) const {
    const auto found = members_.find(last.member_id);
    if (settings_->reconnect_timeout == Duration() || found == members_.end() ||
        found->second.last_heartbeat != last.received ||
        image.config(metadata::ResourceType::group, id_).contains("share.session.timeout.ms"))
        return std::nullopt;
    return last.time_to_reconnect(heartbeat_interval_ms_, settings_->reconnect_timeout);
}

void ShareGroup::end_session(const std::string& member, Moment moment) {
    must_find(members_, member).expires = moment.now;
}

ShareGroup::Described ShareGroup::describe(const Image& image) const {
    Described group;
    group.group_id = id_;
    group.group_state = state();
    group.group_epoch = epochs_.epoch;
    group.assignment_epoch = target_.assignment_epoch;
    group.assignor_name = "simple";
    for (const auto& [id, member] : members_) {
        auto& described = group.members.emplace_back();
        described.member_id = id;
        described.rack_id = member.metadata.rack_id;
        described.member_epoch = member.epoch;
        described.client_id = member.metadata.client_id;
        described.client_host = member.metadata.client_host;
        described.subscribed_topic_names = member.metadata.subscribed_topic_names;
        for (const auto& [topic_id, partitions] : member.assigned) {
            const auto topic = image.topic(topic_id);
            if (!topic) continue;
            described.assignment.topic_partitions.push_back(
                {topic_id, topic->name, {partitions.begin(), partitions.end()}});
        }
    }
    return group;
}

}  // namespace pabal::group
