// Writes and replays the records of a ShareGroup.
#include <algorithm>

#include "base/mistake.h"
#include "group/consumer/assignment_wire.h"
#include "group/share/group.h"

namespace pabal::group {

void ShareGroup::write_epoch(Effects* effects) const {
    effects->records.push_back(to_record(ShareEpoch{id_, epochs_}));
}

void ShareGroup::write_target_epoch(Effects* effects) const {
    effects->records.push_back(to_record(ShareTargetEpoch{id_, target_}));
}

void ShareGroup::write_target(const std::string& member, Effects* effects) const {
    wire::ShareGroupTargetAssignmentMemberValue value;
    value.topic_partitions =
        to_wire<decltype(value.topic_partitions)::value_type>(must_find(members_, member).target);
    effects->records.push_back(to_record(ShareTarget{id_, member, std::move(value)}));
}

void ShareGroup::write_current(const std::string& id, Effects* effects) const {
    const Member& member = must_find(members_, id);
    wire::ShareGroupCurrentMemberAssignmentValue value;
    value.member_epoch = member.epoch;
    value.previous_member_epoch = member.previous_epoch;
    value.state = static_cast<std::int8_t>(MemberState::stable);
    value.assigned_partitions =
        to_wire<decltype(value.assigned_partitions)::value_type>(member.assigned);
    effects->records.push_back(to_record(ShareCurrent{id_, id, std::move(value)}));
}

void ShareGroup::write_partitions(Effects* effects) const {
    wire::ShareGroupStatePartitionMetadataValue value;
    const auto list = [this](const Assignment& assignment, auto* topics) {
        for (const auto& [topic, partitions] : assignment) {
            topics->push_back(
                {topic, must_find(topic_names_, topic), {partitions.begin(), partitions.end()}});
        }
    };
    list(initializing_, &value.initializing_topics);
    list(initialized_, &value.initialized_topics);
    for (const TopicId& topic : deleting_)
        value.deleting_topics.push_back({topic, must_find(topic_names_, topic)});
    effects->records.push_back(to_record(SharePartitions{id_, std::move(value)}));
}

void ShareGroup::write_tombstones(Effects* effects) const {
    effects->records.push_back(to_record(ShareTargetEpoch{id_, std::nullopt}));
    effects->records.push_back(to_record(SharePartitions{id_, std::nullopt}));
    effects->records.push_back(to_record(ShareEpoch{id_, std::nullopt}));
}

void ShareGroup::snapshot(Effects* effects) const {
    write_epoch(effects);
    write_target_epoch(effects);
    write_partitions(effects);
    for (const auto& [id, member] : members_) {
        effects->records.push_back(to_record(ShareMemberMetadata{id_, id, member.metadata}));
        write_target(id, effects);
        write_current(id, effects);
    }
}

// In a compacted log, the records of a member come in any order.
ShareGroup::Member* ShareGroup::loaded_member(const std::string& id, Moment moment) {
    Member* member = &members_[id];
    // The group's own session timeout is not known yet.
    member->expires = moment.now + Duration::milliseconds(settings_->session_timeout_ms);
    return member;
}

void ShareGroup::replay(const ShareEpoch& record, Moment) {
    if (record.value) epochs_ = *record.value;
}

void ShareGroup::replay(const ShareTargetEpoch& record, Moment) {
    if (record.value) target_ = *record.value;
}

void ShareGroup::replay(const ShareMemberMetadata& record, Moment moment) {
    if (!record.value) {
        members_.erase(record.member);
        return;
    }
    auto& metadata = loaded_member(record.member, moment)->metadata = *record.value;
    std::ranges::sort(metadata.subscribed_topic_names);
}

void ShareGroup::replay(const ShareTarget& record, Moment moment) {
    if (record.value)
        loaded_member(record.member, moment)->target = from_wire(record.value->topic_partitions);
}

void ShareGroup::replay(const ShareCurrent& record, Moment moment) {
    if (!record.value) return;
    Member* member = loaded_member(record.member, moment);
    member->epoch = record.value->member_epoch;
    member->previous_epoch = record.value->previous_member_epoch;
    member->assigned = from_wire(record.value->assigned_partitions);
}

void ShareGroup::replay(const SharePartitions& record, Moment) {
    const auto value = record.value.value_or(wire::ShareGroupStatePartitionMetadataValue());
    initializing_ = from_wire(value.initializing_topics);
    initialized_ = from_wire(value.initialized_topics);
    // Kafka also lists a partition as initializing while its offset is reset.
    for_each(initialized_, [this](const TopicPartition& each) { remove(&initializing_, each); });
    deleting_.clear();
    topic_names_.clear();
    const auto name = [this](const auto& topics) {
        for (const auto& topic : topics) topic_names_[topic.topic_id] = topic.topic_name;
    };
    name(value.initializing_topics);
    name(value.initialized_topics);
    name(value.deleting_topics);
    for (const auto& topic : value.deleting_topics) {
        deleting_.insert(topic.topic_id);
        initializing_.erase(topic.topic_id);
        initialized_.erase(topic.topic_id);
    }
}

}  // namespace pabal::group
