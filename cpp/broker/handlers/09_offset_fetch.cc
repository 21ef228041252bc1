// OffsetFetch: returns the committed offsets of groups.
//
// 1     one group, topics by name · 2 all topics (null), a top-level error (KIP-88)
// 5     leader epochs (KIP-320) · 7 only offsets that no open transaction may change (KIP-447)
// 8     several groups (KIP-709) · 9 member ids and epochs (KIP-848) · 10 topic ids (KIP-848)
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/routing.h"
#include "metadata/cluster_image.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/offset_fetch.h"

namespace pabal::broker {
namespace {

using RequestedGroup = wire::OffsetFetchRequest::OffsetFetchRequestGroup;
using FetchedGroup = wire::OffsetFetchResponse::OffsetFetchResponseGroup;
using FetchedTopics = std::vector<wire::OffsetFetchResponse::OffsetFetchResponseTopics>;

RequestedGroup only_group(wire::OffsetFetchRequest message) {
    RequestedGroup group;
    group.group_id = std::move(message.group_id);
    if (!message.topics) return group;
    group.topics.emplace();
    for (auto& topic : *message.topics) {
        auto& requested = group.topics->emplace_back();
        requested.name = std::move(topic.name);
        requested.partition_indexes = std::move(topic.partition_indexes);
    }
    return group;
}

wire::OffsetFetchResponse with_only_group(FetchedGroup group, int version) {
    wire::OffsetFetchResponse response;
    response.error_code = group.error_code;
    for (auto& topic : group.topics) {
        auto& topic_response = response.topics.emplace_back();
        topic_response.name = std::move(topic.name);
        for (auto& partition : topic.partitions) {
            topic_response.partitions.push_back(
                {partition.partition_index, partition.committed_offset,
                 partition.committed_leader_epoch, std::move(partition.metadata),
                 partition.error_code});
        }
    }
    if (version < 2) response.error_code = ErrorCode::none;
    return response;
}

// Adds the names of topics that are given by id. Moves topics with an unknown id, and those that
// the client may not see, into the returned part of the response.
FetchedTopics resolve_topics(RequestedGroup* group, bool by_id, const Access& access,
                             const metadata::ClusterImage& image) {
    FetchedTopics refused;
    if (!group->topics) return refused;
    std::erase_if(*group->topics, [&](auto& requested) {
        const auto topic = by_id ? image.topic(requested.topic_id) : nullptr;
        if (topic) requested.name = topic->name;
        Status found = Error{ErrorCode::unknown_topic_id, ""};
        if (topic || !by_id) found = access.check(AclResource::topic, requested.name);
        if (found.ok()) return false;
        auto& topic_response = refused.emplace_back();
        if (!by_id) topic_response.name = requested.name;
        topic_response.topic_id = requested.topic_id;
        for (const PartitionIndex index : requested.partition_indexes) {
            auto& partition = topic_response.partitions.emplace_back();
            partition.partition_index = index;
            partition.committed_offset = Offset(-1);
            partition.metadata = "";
            partition.error_code = found.error().code;
        }
        return true;
    });
    return refused;
}

// Adds the ids of the topics. Removes topics that were deleted in the meantime, as they have none.
void add_ids(FetchedGroup* group, const metadata::ClusterImage& image) {
    std::erase_if(group->topics, [&](auto& topic_response) {
        auto topic = image.topic(topic_response.name);
        if (topic) topic_response.topic_id = topic->id;
        return !topic;
    });
}

io::Task<FetchedGroup> fetch_group(Context* context, const Access* access, RequestedGroup group,
                                   bool by_id, bool require_stable) {
    FetchedGroup fetched;
    if (const Status allowed = access->check(AclResource::group, group.group_id); !allowed.ok()) {
        fetched.group_id = std::move(group.group_id);
        fetched.error_code = allowed.error().code;
        co_return fetched;
    }
    const FetchedTopics refused = resolve_topics(&group, by_id, *access, *context->image());
    const io::ShardId shard = shard_of_group(*context, group.group_id);
    fetched = co_await ask_groups(context, shard, &runtime::GroupCoordinator::fetch,
                                  std::move(group), require_stable);
    std::erase_if(fetched.topics, [&](const auto& topic) {
        return !access->allows(AclResource::topic, topic.name);
    });
    if (by_id) add_ids(&fetched, *context->image());
    if (fetched.error_code == ErrorCode::none)
        fetched.topics.insert(fetched.topics.end(), refused.begin(), refused.end());
    co_return fetched;
}

}  // namespace

io::Task<wire::OffsetFetchResponse> handle_offset_fetch(Context* context, RequestContext* request,
                                                        wire::OffsetFetchRequest message) {
    const Access access(context, request);
    constexpr int first_version_with_groups = 8;
    constexpr int first_version_with_ids = 10;
    const int version = request->version;
    const bool require_stable = message.require_stable;
    const bool several = version >= first_version_with_groups;
    std::vector<RequestedGroup> groups;
    const auto named = message.topics;
    if (several) {
        groups = std::move(message.groups);
    } else {
        groups.push_back(only_group(std::move(message)));
    }
    wire::OffsetFetchResponse response;
    for (auto& group : groups) {
        FetchedGroup fetched = co_await fetch_group(
            context, &access, std::move(group), version >= first_version_with_ids, require_stable);
        request->failed(fetched.error_code);
        if (several) {
            response.groups.push_back(std::move(fetched));
            continue;
        }
        const ErrorCode error = fetched.error_code;
        response = with_only_group(std::move(fetched), version);
        if (error == ErrorCode::none || version >= 2 || !named) continue;
        // Version 1 has no error for the group, so each partition carries it.
        for (const auto& topic : *named) {
            auto& topic_response = response.topics.emplace_back();
            topic_response.name = topic.name;
            for (const PartitionIndex index : topic.partition_indexes) {
                auto& partition = topic_response.partitions.emplace_back();
                partition.partition_index = index;
                partition.committed_offset = Offset(-1);
                partition.metadata = "";
                partition.error_code = error;
            }
        }
    }
    co_return response;
}

}  // namespace pabal::broker
