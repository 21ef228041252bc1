// FindCoordinator: returns the broker that coordinates a group, a transactional id or a share
// partition.
//
// 0-3   one key · 1 key types, error messages · 4 several keys (KIP-699)
// 6     share partitions (KIP-932)
//
// The coordinator of a group is the leader of the group's partition of __consumer_offsets. The
// others lead partitions of __transaction_state and __share_group_state. The first request creates
// the topic and waits up to a second for it. Without shortcuts it fails all the same, as in Kafka.
#include "broker/access.h"
#include "broker/cluster_view.h"
#include "broker/dispatch.h"
#include "broker/topic_creation.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/share_coordinator.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/find_coordinator.h"

namespace pabal::broker {
namespace {

using Coordinator = wire::FindCoordinatorResponse::Coordinator;

enum class KeyType : std::int8_t { group = 0, transaction = 1, share = 2 };

void refuse(Coordinator* coordinator, ErrorCode code, std::string message) {
    coordinator->node_id = no_broker;
    coordinator->port = -1;
    coordinator->error_code = code;
    coordinator->error_message = std::move(message);
}

// Returns the topic of the coordinators of this type.
Result<std::string_view> coordinator_topic(KeyType type, int version, std::string_view key) {
    const auto invalid = [](std::string why) {
        return Error{ErrorCode::invalid_request, std::move(why)};
    };
    switch (type) {
        case KeyType::group: return runtime::group_topic;
        case KeyType::transaction: return runtime::transaction_topic;
        case KeyType::share:
            if (version < 6) return invalid("share coordinators need version 6 of this request");
            if (!share::Key::parse(key)) return invalid("the key must be group:topicId:partition");
            return runtime::share_topic;
    }
    return invalid("unknown coordinator type " + std::to_string(static_cast<int>(type)) +
                   ": expected 0 (group), 1 (transaction) or 2 (share)");
}

Status check_key(const Access& access, KeyType type, std::string_view key) {
    switch (type) {
        case KeyType::group: return access.check(AclResource::group, key);
        case KeyType::transaction: return access.check(AclResource::transactional_id, key);
        case KeyType::share: return access.check(AclResource::cluster, cluster_resource_name);
    }
    return Status();
}

// Sets the coordinator to the leader of the key's partition of `topic_name`.
void find(Coordinator* coordinator, std::string_view topic_name,
          const metadata::ClusterImage& image, const ClusterView& view) {
    auto topic = image.topic(topic_name);
    if (!topic) {
        refuse(coordinator, ErrorCode::coordinator_not_available,
               std::string(topic_name) + " does not exist yet");
        return;
    }
    const PartitionIndex index = runtime::coordinating_partition(
        coordinator->key, static_cast<std::int32_t>(topic->partitions.size()));
    const BrokerId leader = view.reachable_leader(*topic->partition(index));
    const metadata::Endpoint* endpoint = leader == no_broker ? nullptr : view.reachable(leader);
    if (!endpoint) {
        refuse(coordinator, ErrorCode::coordinator_not_available,
               std::string(topic_name) + "-" + std::to_string(index.value()) + " has no leader");
        return;
    }
    coordinator->node_id = leader;
    coordinator->host = endpoint->host;
    coordinator->port = endpoint->port;
    coordinator->error_message = "";
}

}  // namespace

io::Task<wire::FindCoordinatorResponse> handle_find_coordinator(
    Context* context, RequestContext* request, wire::FindCoordinatorRequest message) {
    const Access access(context, request);
    const KeyType type = static_cast<KeyType>(message.key_type);
    bool has_tried_to_create = false;
    Status created;
    auto image = context->image();
    const bool one = request->version < 4;
    if (one) message.coordinator_keys = {std::move(message.key)};
    wire::FindCoordinatorResponse response;
    for (std::string& key : message.coordinator_keys) {
        Coordinator coordinator;
        coordinator.key = std::move(key);
        const Status allowed = check_key(access, type, coordinator.key);
        const auto topic = coordinator_topic(type, request->version, coordinator.key);
        if (!allowed.ok()) {
            refuse(&coordinator, allowed.error().code, allowed.error().message);
        } else if (topic.ok()) {
            if (!image->topic(*topic) && !std::exchange(has_tried_to_create, true)) {
                created = co_await context->topic_creation->create_internal(*topic);
                if (context->takes_shortcuts()) image = context->image();
            }
            find(&coordinator, *topic, *image, ClusterView(*image, context, request));
            if (!created.ok()) coordinator.error_message = created.error().message;
        } else {
            refuse(&coordinator, topic.error().code, topic.error().message);
        }
        request->failed(coordinator.error_code);
        if (one) {
            response.error_code = coordinator.error_code;
            response.error_message = std::move(coordinator.error_message);
            response.node_id = coordinator.node_id;
            response.host = std::move(coordinator.host);
            response.port = coordinator.port;
        } else {
            response.coordinators.push_back(std::move(coordinator));
        }
    }
    co_return response;
}

}  // namespace pabal::broker
