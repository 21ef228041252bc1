// Commits, fetches, deletes and expires the offsets of a shard's groups.
#include <algorithm>
#include <optional>
#include <string>

#include "base/mistake.h"
#include "base/probe.h"
#include "group/group_record.h"
#include "group/shard.h"
#include "metadata/cluster_image.h"
#include "metadata/links.h"
#include "wire/renewal.h"

namespace pabal::group {
namespace {

// Kafka's limit counts UTF-16 code units. Characters with four bytes in UTF-8 count as two.
bool is_too_long(const std::optional<std::string>& metadata, std::size_t limit) {
    if (!metadata || metadata->size() <= limit) return false;
    std::size_t units = 0;
    for (const char each : *metadata) {
        const auto byte = static_cast<unsigned char>(each);
        if ((byte & 0xC0) != 0x80) units += byte >= 0xF0 ? 2 : 1;
    }
    return units > limit;
}

// Invariant: copied-offsets-never-regress.
template <class Group>
bool is_behind(const Group* group, const std::string& topic, PartitionIndex index, Offset offset) {
    const CommittedOffset* stored = group ? group->offsets.find(topic, index) : nullptr;
    return stored && offset < stored->offset && !SABOTAGED("copied-offsets-go-backwards");
}

// Returns true if a commit would change an offset that the group has stored.
template <class Group, class Partition>
bool would_change(const Group& group, const std::string& topic, const Partition& partition) {
    const CommittedOffset* stored = group.offsets.find(topic, partition.partition_index);
    return stored && (stored->offset != partition.committed_offset ||
                      stored->leader_epoch != partition.committed_leader_epoch ||
                      stored->metadata != partition.committed_metadata.value_or(""));
}

}  // namespace

// Checks the epoch of a commit. An epoch before the member's current one is accepted if the member
// has held all partitions of the request since then (KIP-1251).
template <class Topics>
ErrorCode Shard::check_member(const Group& group, const std::string& member, std::int32_t epoch,
                              int version, const Topics& topics) const {
    if (group.share()) return ErrorCode::group_id_not_found;
    bool former = false;
    const ErrorCode error = group.streams()
                                ? group.streams()->check_commit(member, epoch, version, &former)
                                : group.consumer()->check_commit(member, epoch, version, &former);
    if (!former) return error;
    for (const auto& topic : topics) {
        for (const auto& partition : topic.partitions) {
            if (is_too_long(partition.committed_metadata, settings_->offset_metadata_max_bytes))
                continue;
            const PartitionIndex index = partition.partition_index;
            const ErrorCode refusal = group.streams() ? group.streams()->check_partition_commit(
                                                            member, epoch, topic.name, index)
                                                      : group.consumer()->check_partition_commit(
                                                            member, epoch, {topic.topic_id, index});
            if (refusal != ErrorCode::none) return refusal;
        }
    }
    return ErrorCode::none;
}

// Commits the offsets of a request, or responds with `error` for every partition if there is one.
template <class Response, class Request>
Response Shard::write_commits(const Request& request, ErrorCode error, ProducerId producer,
                              Moment moment, Effects* effects) {
    const Group* renewed =
        request.member_id.starts_with(wire::renewal_prefix) ? find(request.group_id) : nullptr;
    Response response;
    response.topics.reserve(request.topics.size());
    for (const auto& topic : request.topics) {
        auto& topic_response = response.topics.emplace_back();
        topic_response.name = topic.name;
        topic_response.topic_id = topic.topic_id;
        topic_response.partitions.reserve(topic.partitions.size());
        for (const auto& partition : topic.partitions) {
            const PartitionIndex index = partition.partition_index;
            auto& partition_response = topic_response.partitions.emplace_back();
            partition_response.partition_index = index;
            partition_response.error_code = error;
            if (error != ErrorCode::none) continue;
            if (is_too_long(partition.committed_metadata, settings_->offset_metadata_max_bytes)) {
                partition_response.error_code = ErrorCode::offset_metadata_too_large;
                continue;
            }
            if (request.member_id == metadata::link_member_id &&
                is_behind(find(request.group_id), topic.name, index, partition.committed_offset))
                continue;
            // Invariant: renewal-undoes-no-commit.
            if (renewed && (would_change(*renewed, topic.name, partition) ||
                            has_pending(*renewed, topic.name, index)))
                continue;
            CommittedOffset offset;
            offset.metadata = partition.committed_metadata.value_or("");
            offset.offset = partition.committed_offset;
            offset.leader_epoch = partition.committed_leader_epoch;
            offset.commit_timestamp = moment.wall.milliseconds;
            if constexpr (requires { request.retention_time_ms; }) {
                if (request.retention_time_ms >= 0)
                    offset.expire_timestamp =
                        moment.wall.milliseconds +
                        std::min(request.retention_time_ms, INT64_MAX - moment.wall.milliseconds);
            }
            offset.topic_id = topic.topic_id;
            effects->records.push_back(
                offset_commit_record(request.group_id, topic.name, index, offset_value(offset)));
            if (producer != no_producer_id && SABOTAGED("positions-count-at-once"))
                set_offset(request.group_id, topic.name, index, offset, no_producer_id, moment);
            set_offset(request.group_id, topic.name, index, std::move(offset), producer, moment);
        }
    }
    return response;
}

void Shard::set_offset(const std::string& id, const std::string& topic, PartitionIndex partition,
                       CommittedOffset offset, ProducerId producer, Moment moment) {
    // A group that has no members exists through its offsets.
    Group* group = find_or_create(id, moment);
    offset.order = ++last_order_;
    if (producer != no_producer_id) transactions_[producer].insert(id);
    Offsets& offsets = producer == no_producer_id ? group->offsets : group->pending[producer];
    offsets.set(topic, partition, std::move(offset));
}

wire::OffsetCommitResponse Shard::commit(const wire::OffsetCommitRequest& request, int version,
                                         Moment moment, Effects* effects) {
    Group* group = find(request.group_id);
    const std::int32_t epoch = request.generation_id_or_member_epoch;
    const bool is_renewal = request.member_id.starts_with(wire::renewal_prefix);
    const std::string member =
        request.member_id.substr(is_renewal ? wire::renewal_prefix.size() : 0);
    ErrorCode error = ErrorCode::none;
    if (group && !group->is_classic()) {
        error = check_member(*group, member, epoch, version, request.topics);
    } else if (group) {
        error = group->classic.commit(member, request.group_instance_id, epoch, moment);
    } else if (epoch >= 0) {
        error = version >= 9 ? ErrorCode::group_id_not_found : ErrorCode::illegal_generation;
    }
    if (SABOTAGED("fenced-member-commits")) error = ErrorCode::none;
    return write_commits<wire::OffsetCommitResponse>(request, error, no_producer_id, moment,
                                                     effects);
}

ErrorCode Shard::check_commit_in_transaction(const wire::TxnOffsetCommitRequest& request,
                                             Moment moment) {
    Group* group = find(request.group_id);
    const std::int32_t epoch = request.generation_id_or_member_epoch;
    if (!group) return epoch >= 0 ? ErrorCode::group_id_not_found : ErrorCode::none;
    if (group->share()) return ErrorCode::group_id_not_found;
    // Before KIP-447, producers did not send the member for which they commit.
    const bool names_member =
        epoch >= 0 || !request.member_id.empty() || request.group_instance_id.has_value();
    if (!names_member) return ErrorCode::none;
    if (group->is_classic()) {
        return group->classic.commit(request.member_id, request.group_instance_id, epoch, moment,
                                     true);
    }
    return check_member(*group, request.member_id, epoch, first_commit_version_with_epochs,
                        request.topics);
}

wire::TxnOffsetCommitResponse Shard::commit_in_transaction(
    const wire::TxnOffsetCommitRequest& request, Moment moment, Effects* effects) {
    const ErrorCode error = check_commit_in_transaction(request, moment);
    return write_commits<wire::TxnOffsetCommitResponse>(request, error, request.producer_id, moment,
                                                        effects);
}

std::vector<std::string> Shard::end_transaction(ProducerId producer, bool commit) {
    auto ended = transactions_.extract(producer);
    if (!ended) return {};
    std::vector<std::string> changed;
    for (const std::string& id : ended.mapped()) {
        Group* group = find(id);
        if (!group) continue;
        auto pending = group->pending.extract(producer);
        if (pending) changed.push_back(id);
        // Invariant: positions-follow-their-transaction.
        if (pending && commit) {
            for (const auto& [topic, partitions] : pending.mapped().topics()) {
                for (const auto& [index, offset] : partitions) {
                    // A later commit outside of the transaction takes precedence.
                    const CommittedOffset* current = group->offsets.find(topic, index);
                    if (!current || current->order < offset.order)
                        group->offsets.set(topic, index, offset);
                }
            }
        }
        if (!group->has_records() && group->classic.is_empty() &&
            group->classic.deadline() == Instant::never())
            remove(id);
    }
    return changed;
}

void Shard::remove_pending(Group* group, const std::string& topic, PartitionIndex partition) {
    for (auto& [producer, pending] : group->pending) pending.remove(topic, partition);
    std::erase_if(group->pending, [](const auto& each) { return each.second.empty(); });
}

bool Shard::has_pending(const Group& group, const std::string& topic, PartitionIndex partition) {
    return std::any_of(group.pending.begin(), group.pending.end(), [&](const auto& each) {
        return each.second.find(topic, partition) != nullptr;
    });
}

wire::OffsetFetchResponse::OffsetFetchResponseGroup Shard::fetch(
    const wire::OffsetFetchRequest::OffsetFetchRequestGroup& request, bool require_stable) const {
    using Response = wire::OffsetFetchResponse;
    Response::OffsetFetchResponseGroup response;
    response.group_id = request.group_id;
    // A group that does not exist has no committed offsets, which is not an error.
    const Group* group = find(request.group_id);
    if (group && group->consumer())
        response.error_code =
            group->consumer()->check_fetch(request.member_id, request.member_epoch);
    if (group && group->streams())
        response.error_code =
            group->streams()->check_fetch(request.member_id, request.member_epoch);
    if (response.error_code != ErrorCode::none) return response;
    const auto answer = [&](const std::string& topic, PartitionIndex index,
                            const CommittedOffset* offset) {
        Response::OffsetFetchResponsePartitions answered;
        answered.partition_index = index;
        if (require_stable && group && has_pending(*group, topic, index)) {
            answered.error_code = ErrorCode::unstable_offset_commit;
            offset = nullptr;
        }
        answered.committed_offset = offset ? offset->offset : Offset(-1);
        answered.committed_leader_epoch = offset ? offset->leader_epoch : no_leader_epoch;
        answered.metadata = offset ? offset->metadata : "";
        return answered;
    };
    if (!request.topics) {
        if (!group) return response;
        for (const auto& [name, partitions] : group->offsets.topics()) {
            auto& topic = response.topics.emplace_back();
            topic.name = name;
            for (const auto& [index, offset] : partitions)
                topic.partitions.push_back(answer(name, index, &offset));
        }
        return response;
    }
    for (const auto& requested : *request.topics) {
        auto& topic = response.topics.emplace_back();
        topic.name = requested.name;
        topic.topic_id = requested.topic_id;
        for (const PartitionIndex index : requested.partition_indexes) {
            const auto* offset = group ? group->offsets.find(requested.name, index) : nullptr;
            // The offset was committed for a deleted topic with the same name.
            const bool of_deleted_topic = offset && !requested.topic_id.value().is_zero() &&
                                          !offset->topic_id.value().is_zero() &&
                                          offset->topic_id != requested.topic_id;
            topic.partitions.push_back(
                answer(requested.name, index, of_deleted_topic ? nullptr : offset));
        }
    }
    return response;
}

wire::OffsetDeleteResponse Shard::delete_offsets(const wire::OffsetDeleteRequest& request, Moment,
                                                 Effects* effects) {
    wire::OffsetDeleteResponse response;
    Group* group = find(request.group_id);
    if (!group || group->share()) {
        response.error_code = ErrorCode::group_id_not_found;
        return response;
    }
    if (!group->consumer() && !group->classic.is_empty() && !group->classic.is_consumer_group()) {
        response.error_code = ErrorCode::non_empty_group;
        return response;
    }
    for (const auto& topic : request.topics) {
        auto& answered_topic = response.topics.emplace_back();
        answered_topic.name = topic.name;
        const bool subscribed = subscribes(*group, topic.name);
        for (const auto& partition : topic.partitions) {
            auto& answered = answered_topic.partitions.emplace_back();
            answered.partition_index = partition.partition_index;
            if (subscribed) {
                answered.error_code = ErrorCode::group_subscribed_to_topic;
            } else if (group->offsets.find(topic.name, partition.partition_index) ||
                       has_pending(*group, topic.name, partition.partition_index)) {
                remove_offset(request.group_id, group, topic.name, partition.partition_index,
                              effects);
            }
        }
    }
    return response;
}

void Shard::remove_offset(const std::string& id, Group* group, const std::string& topic,
                          PartitionIndex partition, Effects* effects) {
    effects->records.push_back(offset_tombstone(id, topic, partition));
    group->offsets.remove(topic, partition);
    remove_pending(group, topic, partition);
}

void Shard::topic_deleted(const std::string& topic, TopicId id, Effects* effects) {
    for (const auto& [group_id, group] : groups_) topic_deleted(group_id, topic, id, effects);
}

void Shard::topic_deleted(const std::string& group_id, const std::string& topic, TopicId id,
                          Effects* effects) {
    Group* group = find(group_id);
    if (!group) return;
    std::set<PartitionIndex> deleted;
    const auto collect = [&](const Offsets& offsets) {
        const auto found = offsets.topics().find(topic);
        if (found == offsets.topics().end()) return;
        for (const auto& [index, offset] : found->second) {
            // A new topic with the same name keeps its offsets.
            if (offset.topic_id == id || offset.topic_id.value().is_zero()) deleted.insert(index);
        }
    };
    collect(group->offsets);
    for (const auto& [producer, pending] : group->pending) collect(pending);
    for (const PartitionIndex index : deleted)
        remove_offset(group_id, group, topic, index, effects);
}

// KIP-211: in a classic group without members, the retention time starts when the last member
// leaves; otherwise with the commit.
std::int64_t Shard::retained_since(const Group& group, const CommittedOffset& offset) {
    const ClassicGroup& classic = group.classic;
    const bool was_left = group.is_classic() && classic.protocol_type() && classic.is_empty() &&
                          classic.state_timestamp() >= 0;
    return was_left ? classic.state_timestamp() : offset.commit_timestamp;
}

void Shard::expire_offsets(Moment moment, Effects* effects, const AbsentMembers& absent) {
    for (const std::string& id : ids()) expire_offsets(id, moment, effects, absent);
}

void Shard::expire_offsets(const std::string& id, Moment moment, Effects* effects,
                           const AbsentMembers& absent) {
    Group* group = find(id);
    if (!group || !may_expire(id, *group)) return;
    for (const auto& [topic, index] : expired_offsets(id, moment.wall, absent))
        remove_offset(id, group, topic, index, effects);
    if (absent.contains(id)) {
        restart_retention(id, group, moment, effects);
    } else if (is_unused(*group)) {
        remove_group(id, effects);
    }
}

// A classic group counts as empty only from the time when its absent members were last alive.
void Shard::restart_retention(const std::string& id, Group* group, Moment moment,
                              Effects* effects) {
    if (!group->is_classic() || !group->has_record || !group->classic.is_empty() ||
        group->classic.deadline() != Instant::never())
        return;
    wire::GroupMetadataValue value = group->classic.metadata();
    value.current_state_timestamp = moment.wall.milliseconds;
    effects->records.push_back(group_metadata_record(id, value));
    group->classic = ClassicGroup(id, settings_, value, moment);
}

bool Shard::has_expired(WallTime then, const AbsentMembers& absent) const {
    return std::ranges::any_of(groups_, [&](const auto& entry) {
        const auto& [id, group] = entry;
        return may_expire(id, *group) && ((is_unused(*group) && !absent.contains(id)) ||
                                          !expired_offsets(id, then, absent).empty());
    });
}

std::set<std::string> Shard::unread_topics(const std::string& id) const {
    std::set<std::string> unread;
    const Group* group = find(id);
    if (!group) return unread;
    const auto named = group->is_classic() ? group->classic.subscribed_topics() : std::nullopt;
    if (!named && !is_reading(*group)) return unread;
    for (const auto& [topic, partitions] : group->offsets.topics())
        if (named ? !named->contains(topic) : !subscribes(*group, topic)) unread.insert(topic);
    return unread;
}

bool Shard::is_reading(const Group& group) const {
    if (!group.is_classic()) return !is_empty(group);
    const ClassicGroup& classic = group.classic;
    return classic.state() == GroupState::stable && classic.is_consumer_group() &&
           classic.knows_subscriptions();
}

bool Shard::may_expire(const std::string& id, const Group& group) const {
    return !group.share() && !exempt_from_expiry_.contains(id);
}

// KIP-211: offsets of topics to which the members subscribe do not expire.
std::vector<std::pair<std::string, PartitionIndex>> Shard::expired_offsets(
    const std::string& id, WallTime now, const AbsentMembers& absent) const {
    const Group& group = *must_exist(find(id));
    const auto unread = absent.find(id);
    const bool has_absent = unread != absent.end();
    const std::int64_t retention = settings_->offsets_retention.to_milliseconds();
    const ClassicGroup& classic = group.classic;
    const bool simple = !group.is_classic() || !classic.protocol_type().has_value();
    const bool reads = is_reading(group);
    if (!simple && !classic.is_empty() && !reads) return {};
    std::vector<std::pair<std::string, PartitionIndex>> expired;
    for (const auto& [topic, partitions] : group.offsets.topics()) {
        if (reads && subscribes(group, topic)) continue;
        if (has_absent && !unread->second.contains(topic)) continue;
        for (const auto& [index, offset] : partitions) {
            const std::int64_t since =
                has_absent ? offset.commit_timestamp : retained_since(group, offset);
            const bool due = offset.expire_timestamp >= 0
                                 ? now.milliseconds >= offset.expire_timestamp
                                 : now.milliseconds - since >= retention;
            if (due && !has_pending(group, topic, index)) expired.emplace_back(topic, index);
        }
    }
    return expired;
}

// A member that was given a member id is about to join, so its group is in use.
bool Shard::is_unused(const Group& group) const {
    return group.offsets.empty() && group.pending.empty() && is_empty(group) &&
           group.classic.deadline() == Instant::never();
}

}  // namespace pabal::group
