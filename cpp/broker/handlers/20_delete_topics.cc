// DeleteTopics: deletes topics by name or by id.
//
// 5     error messages (KIP-599) · 6 topic ids (KIP-516)
#include "broker/access.h"
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/delete_topics.h"

namespace pabal::broker {
namespace {

Status check_deletion(const Access& access, const std::string& name) {
    PABAL_TRY(access.check(AclOperation::describe, AclResource::topic, name));
    if (!access.image().topic(name) && !access.allows(AclResource::topic, name))
        return Error{ErrorCode::unknown_topic_or_partition, "There is no topic '" + name + "'."};
    return access.check(AclResource::topic, name);
}

// Sets `name` if the client may see the topic.
Status check_deletion(const Access& access, const TopicId& id, std::optional<std::string>* name) {
    // An unknown id must not reach the controller, which may know the topic already.
    const auto topic = access.image().topic(id);
    if (!topic) return Error{ErrorCode::unknown_topic_id, "There is no topic with this id."};
    if (access.allows(AclOperation::describe, AclResource::topic, topic->name)) *name = topic->name;
    return access.check_topic_id(id, topic->name);
}

// Moves the topics that the client may not delete from `message` into a response. The controller
// rejects a topic that has both a name and an id.
wire::DeleteTopicsResponse refuse_deletions(const Access& access,
                                            wire::DeleteTopicsRequest* message) {
    wire::DeleteTopicsResponse response;
    const auto refuses = [&](std::optional<std::string> name, TopicId id) {
        const Status allowed =
            name ? check_deletion(access, *name) : check_deletion(access, id, &name);
        if (allowed.ok()) return false;
        response.responses.push_back(
            {std::move(name), id, allowed.error().code, allowed.error().message});
        return true;
    };
    std::erase_if(message->topic_names, [&](const auto& name) { return refuses(name, TopicId()); });
    std::erase_if(message->topics,
                  [&](const auto& topic) { return refuses(topic.name, topic.topic_id); });
    return response;
}

}  // namespace

io::Task<wire::DeleteTopicsResponse> handle_delete_topics(Context* context, RequestContext* request,
                                                          wire::DeleteTopicsRequest message) {
    const Access access(context, request);
    wire::DeleteTopicsResponse response, refused;
    if (!access.allows(AclOperation::delete_, AclResource::cluster, cluster_resource_name))
        refused = refuse_deletions(access, &message);
    if (!message.topics.empty() || !message.topic_names.empty() || refused.responses.empty()) {
        const std::int32_t timeout_ms = message.timeout_ms;
        response = co_await ask_controller<wire::DeleteTopicsResponse>(
            context, request, std::move(message), timeout_ms);
    }
    for (auto& topic : refused.responses) response.responses.push_back(std::move(topic));
    for (const auto& topic : response.responses) request->failed(topic.error_code);
    co_return response;
}

}  // namespace pabal::broker
