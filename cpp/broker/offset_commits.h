// The steps that OffsetCommit and TxnOffsetCommit share: partitions that do not exist or that the
// client may not read are refused before the group coordinator sees the request, and its errors are
// merged into the response.
#pragma once

#include <cstddef>
#include <vector>

#include "base/error_code.h"
#include "broker/access.h"
#include "metadata/cluster_image.h"

namespace pabal::broker {

// Removes these partitions from `request`, and gives the remaining topics both name
// and id. Returns a response with all partitions, in which the removed ones have an error.
template <class Response, class Request>
Response refuse_partitions(Request* request, bool by_id, const Access& access,
                           const metadata::ClusterImage& image) {
    Response response;
    for (auto& requested : request->topics) {
        const auto topic = by_id ? image.topic(requested.topic_id) : image.topic(requested.name);
        Status found = Error{ErrorCode::unknown_topic_id, ""};
        if (topic || !by_id)
            found = access.check(AclResource::topic, topic ? topic->name : requested.name);
        const auto is_refused = [&](const auto& partition) {
            return !found.ok() || !topic || !topic->partition(partition.partition_index);
        };
        const ErrorCode error =
            found.ok() ? ErrorCode::unknown_topic_or_partition : found.error().code;
        auto& topic_response = response.topics.emplace_back();
        topic_response.name = requested.name;
        topic_response.topic_id = requested.topic_id;
        for (const auto& partition : requested.partitions) {
            topic_response.partitions.push_back(
                {partition.partition_index, is_refused(partition) ? error : ErrorCode::none});
        }
        std::erase_if(requested.partitions, is_refused);
        if (!topic) continue;
        requested.name = topic->name;
        requested.topic_id = topic->id;
    }
    std::erase_if(request->topics, [](const auto& topic) { return topic.partitions.empty(); });
    return response;
}

// Copies the errors of `committed`, the coordinator's response for the remaining partitions.
template <class Response>
void merge_commit_errors(const Response& committed, Response* response) {
    std::size_t next_topic = 0;
    for (auto& topic : response->topics) {
        std::size_t next = 0;
        for (auto& partition : topic.partitions) {
            if (partition.error_code != ErrorCode::none) continue;
            partition.error_code = committed.topics[next_topic].partitions[next++].error_code;
        }
        if (next > 0) ++next_topic;
    }
}

}  // namespace pabal::broker
