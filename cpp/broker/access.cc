#include "broker/access.h"

#include <fmt/format.h>

#include <span>

#include "base/probe.h"
#include "broker/authorizer.h"
#include "metadata/cluster_image.h"

namespace pabal::broker {
namespace {

// Cuts a name to the length of the longest topic name, between two UTF-8 characters. A response may
// repeat its message for each partition.
std::string_view abridged(std::string_view name) {
    std::size_t size = 249;
    if (name.size() <= size) return name;
    while (size > 0 && (name[size] & 0xC0) == 0x80) --size;
    return name.substr(0, size);
}

// The message starts with Kafka's. It does not name the rule: ACLs are not public.
Error authorization_error(const metadata::Action& action) {
    const auto error = [&](ErrorCode code, std::string_view subject) {
        return Error{code, fmt::format("{} authorization failed. {} needs {} on {} {}.", subject,
                                       abridged(action.principal), name_of(action.operation),
                                       name_of(action.resource_type), action.resource_name)};
    };
    switch (action.resource_type) {
        case AclResource::topic: return error(ErrorCode::topic_authorization_failed, "Topic");
        case AclResource::group: return error(ErrorCode::group_authorization_failed, "Group");
        case AclResource::transactional_id:
            return error(ErrorCode::transactional_id_authorization_failed, "Transactional Id");
        case AclResource::delegation_token:
        case AclResource::user:
            return error(ErrorCode::delegation_token_authorization_failed, "Delegation Token");
        default: return error(ErrorCode::cluster_authorization_failed, "Cluster");
    }
}

std::span<const AclOperation> possible_operations(AclResource resource) {
    using enum AclOperation;
    static constexpr AclOperation on_topics[] = {read,  write,    create,           delete_,
                                                 alter, describe, describe_configs, alter_configs};
    static constexpr AclOperation on_groups[] = {read, delete_, describe, describe_configs,
                                                 alter_configs};
    static constexpr AclOperation on_cluster[] = {
        create, alter, describe, cluster_action, describe_configs, alter_configs, idempotent_write};
    if (resource == AclResource::topic) return on_topics;
    if (resource == AclResource::group) return on_groups;
    return on_cluster;
}

}  // namespace

void Access::take_image() {
    if (context_->authorizer->policy().is_super_user(request_->peer->principal.text)) return;
    authorizer_ = context_->authorizer;
    // Invariant: acl-changes-atomic.
    image_ = context_->image();
    row_ = rights_of(wire::ApiKey{request_->api_key});
    const AclOperation instead = row_.operation(NeededFor::instead, AclResource::cluster);
    checks_row_ = instead == AclOperation::unknown ||
                  !allows(instead, AclResource::cluster, cluster_resource_name);
}

AclOperation Access::operation_for(AclResource resource) const {
    const AclOperation operation = row_.operation(NeededFor::each, resource);
    ASSERT(operation != AclOperation::unknown, "a handler checks what its row of rights lists");
    return operation;
}

metadata::Action Access::action(AclOperation operation, AclResource resource,
                                std::string_view name) const {
    return {request_->peer->principal.text, request_->peer->host, operation, resource, name};
}

bool Access::allows(AclOperation operation, AclResource resource, std::string_view name) const {
    if (!authorizer_) return true;
    const auto& judging = SABOTAGED("acls-change-within-a-request") ? *context_->image() : *image_;
    return authorizer_->policy().allows(judging, action(operation, resource, name));
}

bool Access::allows_some(AclOperation operation, AclResource resource) const {
    return !authorizer_ ||
           authorizer_->policy().allows_some(*image_, action(operation, resource, ""));
}

Status Access::check(AclOperation operation, AclResource resource, std::string_view name) const {
    if (allows(operation, resource, name)) return Status();
    const metadata::Action shown = action(operation, resource, abridged(name));
    authorizer_->refused(
        *request_, shown,
        metadata::AccessPolicy::refusing_rule(*image_, action(operation, resource, name)));
    return authorization_error(shown);
}

Status Access::check_topic_id(const TopicId& id, std::string_view name) const {
    constexpr AclResource topic = AclResource::topic;
    Status status = check(topic, name);
    if (status.ok() || allows(AclOperation::describe, topic, name)) return status;
    return authorization_error(action(operation_for(topic), topic, id.value().text()));
}

Status Access::check_config_resource(std::int8_t type, std::string_view name) const {
    switch (metadata::ResourceType{type}) {
        case metadata::ResourceType::topic: return check(AclResource::topic, name);
        case metadata::ResourceType::group: return check(AclResource::group, name);
        default: return check(AclResource::cluster, cluster_resource_name);
    }
}

Status Access::check_request(std::string_view transactional_id, std::string_view group) const {
    if (!checks_row_) return Status();
    const bool on_controller = request_->peer->role == ListenerRole::controller;
    for (const auto& [scope, operation, resource] : row_.needs) {
        if (scope != NeededFor::request && !(scope == NeededFor::controllers && on_controller))
            continue;
        std::string_view name = cluster_resource_name;
        if (resource == AclResource::group) name = group;
        if (resource == AclResource::transactional_id) name = transactional_id;
        PABAL_TRY(check(operation, resource, name));
    }
    return Status();
}

std::int32_t Access::operations(AclResource resource, std::string_view name) const {
    if (resource == AclResource::cluster && !allows(AclOperation::describe, resource, name))
        return 0;
    std::int32_t bits = 0;
    for (const AclOperation operation : possible_operations(resource))
        if (allows(operation, resource, name)) bits |= 1 << static_cast<int>(operation);
    return bits;
}

}  // namespace pabal::broker
