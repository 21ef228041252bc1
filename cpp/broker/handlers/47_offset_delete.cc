// OffsetDelete (KIP-496): deletes a group's committed offsets for topics to which it is not
// subscribed.
#include <algorithm>
#include <iterator>

#include "broker/access.h"
#include "broker/audit.h"
#include "broker/dispatch.h"
#include "metadata/cluster_image.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/offset_delete.h"

namespace pabal::broker {

io::Task<wire::OffsetDeleteResponse> handle_offset_delete(Context* context, RequestContext* request,
                                                          wire::OffsetDeleteRequest message) {
    const Access access(context, request);
    wire::OffsetDeleteResponse response;
    if (message.group_id.empty()) {
        response.error_code = ErrorCode::invalid_group_id;
        co_return response;
    }
    // Partitions that do not exist have no committed offsets either.
    wire::OffsetDeleteResponse refused;
    auto image = context->image();
    for (auto& requested : message.topics) {
        const Status allowed = access.check(AclResource::topic, requested.name);
        const ErrorCode error =
            allowed.ok() ? ErrorCode::unknown_topic_or_partition : allowed.error().code;
        const auto existing = allowed.ok() ? image->topic(requested.name) : nullptr;
        auto& topic = refused.topics.emplace_back();
        topic.name = requested.name;
        std::erase_if(requested.partitions, [&](const auto& partition) {
            if (existing && existing->partition(partition.partition_index)) return false;
            topic.partitions.push_back({partition.partition_index, error});
            return true;
        });
    }
    std::erase_if(message.topics,
                  [](const auto& requested) { return requested.partitions.empty(); });
    image.reset();
    const Logger audit = audit_log(*context, *request).with({{"group", message.group_id}});
    response = co_await context->groups.delete_offsets(std::move(message));
    if (response.error_code == ErrorCode::none) {
        for (auto& topic : refused.topics) {
            if (topic.partitions.empty()) continue;
            auto topic_response =
                std::find_if(response.topics.begin(), response.topics.end(),
                             [&](const auto& each) { return each.name == topic.name; });
            if (topic_response == response.topics.end()) {
                response.topics.push_back(std::move(topic));
            } else {
                std::move(topic.partitions.begin(), topic.partitions.end(),
                          std::back_inserter(topic_response->partitions));
            }
        }
    }
    for (const auto& topic : response.topics) {
        for (const auto& [partition, error] : topic.partitions) {
            request->failed(error);
            if (error == ErrorCode::none && response.error_code == ErrorCode::none)
                audit.info("deleted offsets", {{"topic", topic.name}, {"partition", partition}});
        }
    }
    co_return response;
}

}  // namespace pabal::broker
