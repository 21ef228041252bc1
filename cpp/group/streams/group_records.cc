// Writes and replays the records of a StreamsGroup.
#include <algorithm>

#include "base/mistake.h"
#include "group/group_record.h"
#include "group/streams/group.h"

namespace pabal::group {
namespace {

// The records of streams groups number the states of members from 1.
constexpr int first_streams_state = 1;

}  // namespace

void StreamsGroup::write_epoch(Effects* effects) const {
    effects->records.push_back(to_record(StreamsEpoch{id_, epochs_}));
}

void StreamsGroup::write_target_epoch(Effects* effects) const {
    effects->records.push_back(to_record(StreamsTargetEpoch{id_, target_}));
}

void StreamsGroup::write_metadata(const std::string& member, Effects* effects) const {
    effects->records.push_back(
        to_record(StreamsMemberMetadata{id_, member, must_find(members_, member).metadata}));
}

void StreamsGroup::write_target(const std::string& member, Effects* effects) const {
    wire::StreamsGroupTargetAssignmentMemberValue value;
    tasks_to_wire(must_find(members_, member).target, &value.active_tasks, &value.standby_tasks,
                  &value.warmup_tasks);
    effects->records.push_back(to_record(StreamsTarget{id_, member, std::move(value)}));
}

void StreamsGroup::write_current(const std::string& member, Effects* effects) const {
    const Member::Progress& current = must_find(members_, member).current;
    wire::StreamsGroupCurrentMemberAssignmentValue value;
    value.member_epoch = current.epoch;
    value.previous_member_epoch = current.previous_epoch;
    value.state = static_cast<std::int8_t>(static_cast<int>(current.state) + first_streams_state);
    tasks_to_wire(current.assigned, &value.active_tasks, &value.standby_tasks, &value.warmup_tasks);
    tasks_to_wire(current.pending_revocation, &value.active_tasks_pending_revocation,
                  &value.standby_tasks_pending_revocation, &value.warmup_tasks_pending_revocation);
    for (auto* list : {&value.active_tasks, &value.active_tasks_pending_revocation}) {
        for (auto& ids : *list) {
            auto& epochs = ids.assignment_epochs.emplace();
            for (const PartitionIndex partition : ids.partitions)
                epochs.push_back(
                    must_find(current.assignment_epochs, {ids.subtopology_id, partition}));
        }
    }
    effects->records.push_back(to_record(StreamsCurrent{id_, member, std::move(value)}));
}

void StreamsGroup::write_removal(const std::string& member, Effects* effects) const {
    effects->records.push_back(to_record(StreamsCurrent{id_, member, std::nullopt}));
    effects->records.push_back(to_record(StreamsTarget{id_, member, std::nullopt}));
    effects->records.push_back(to_record(StreamsMemberMetadata{id_, member, std::nullopt}));
}

void StreamsGroup::write_tombstones(Effects* effects) const {
    effects->records.push_back(to_record(StreamsTargetEpoch{id_, std::nullopt}));
    effects->records.push_back(to_record(StreamsEpoch{id_, std::nullopt}));
    effects->records.push_back(to_record(StreamsTopology{id_, std::nullopt}));
}

void StreamsGroup::snapshot(Effects* effects) const {
    if (topology_) effects->records.push_back(to_record(StreamsTopology{id_, topology_}));
    write_epoch(effects);
    write_target_epoch(effects);
    for (const auto& [id, member] : members_) {
        write_metadata(id, effects);
        write_target(id, effects);
        write_current(id, effects);
    }
}

// In a compacted log, the records of a member come in any order.
StreamsGroup::Member* StreamsGroup::loaded_member(const std::string& id, Moment moment) {
    Member* member = &members_[id];
    member->was_loaded = true;
    // The group's own session timeout is not known yet.
    member->expires = moment.now + Duration::milliseconds(settings_->session_timeout_ms);
    return member;
}

void StreamsGroup::replay(const StreamsEpoch& record, Moment) {
    if (record.value) epochs_ = *record.value;
}

void StreamsGroup::replay(const StreamsTopology& record, Moment) {
    if (!record.value) return;
    Topology topology = *record.value;
    std::ranges::sort(topology.subtopologies, {}, &Topology::Subtopology::subtopology_id);
    set_topology(std::move(topology));
}

void StreamsGroup::replay(const StreamsTargetEpoch& record, Moment) {
    if (record.value) target_ = *record.value;
}

void StreamsGroup::replay(const StreamsMemberMetadata& record, Moment moment) {
    if (record.value) {
        loaded_member(record.member, moment)->metadata = *record.value;
    } else {
        members_.erase(record.member);
    }
}

void StreamsGroup::replay(const StreamsTarget& record, Moment moment) {
    if (const auto& value = record.value) {
        loaded_member(record.member, moment)->target =
            tasks_from_wire(value->active_tasks, value->standby_tasks, value->warmup_tasks);
    } else if (const auto found = members_.find(record.member); found != members_.end()) {
        found->second.target.clear();
    }
}

void StreamsGroup::replay(const StreamsCurrent& record, Moment moment) {
    if (!record.value && !members_.contains(record.member)) return;
    Member* member = loaded_member(record.member, moment);
    Member::Progress& current = member->current;
    current = {};
    member->revoke_by = Instant::never();
    if (!record.value) return;
    const auto& value = *record.value;
    current.epoch = value.member_epoch;
    current.previous_epoch = value.previous_member_epoch;
    current.state = static_cast<MemberState>(value.state - first_streams_state);
    current.assigned = tasks_from_wire(value.active_tasks, value.standby_tasks, value.warmup_tasks);
    current.pending_revocation = tasks_from_wire(value.active_tasks_pending_revocation,
                                                 value.standby_tasks_pending_revocation,
                                                 value.warmup_tasks_pending_revocation);
    for (const auto* list : {&value.active_tasks, &value.active_tasks_pending_revocation}) {
        for (const auto& ids : *list) {
            // Records from before KIP-1251 have no assignment epochs.
            const auto& epochs = ids.assignment_epochs;
            const bool has_epochs = epochs && epochs->size() == ids.partitions.size();
            for (std::size_t i = 0; i < ids.partitions.size(); ++i) {
                current.assignment_epochs[{ids.subtopology_id, ids.partitions[i]}] =
                    has_epochs ? (*epochs)[i] : current.epoch;
            }
        }
    }
    if (current.state == MemberState::unrevoked) {
        // The member first has to find this coordinator, for which it has its session.
        member->revoke_by = member->expires + Duration::milliseconds(std::max(
                                                  member->metadata.rebalance_timeout_ms, 0));
    }
}

}  // namespace pabal::group
