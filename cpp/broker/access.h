// What the client of one request may do. It keeps the image that was current when it was created.
// A handler creates it before it first suspends, so that one image judges the whole request, and
// uses it only on that shard. Without an authorizer, a check costs one comparison.
#pragma once

#include <memory>
#include <string_view>

#include "base/result.h"
#include "broker/api_rights.h"
#include "broker/context.h"
#include "broker/request.h"

namespace pabal::broker {

using metadata::cluster_resource_name;

class Access {
public:
    // Both arguments must outlive this object.
    Access(const Context* context, const RequestContext* request)
        : context_(context), request_(request) {
        if (context->authorizer) take_image();
    }

    // False without an authorizer, and for super users.
    bool is_restricted() const { return authorizer_ != nullptr; }
    // The image that judges a restricted request.
    const metadata::ClusterImage& image() const { return *image_; }

    // Methods without an operation take it from the API's row in api_rights.h. `allows` is silent,
    // for resources that a response leaves out. `check` logs and counts a refusal, and its error
    // names principal, operation and resource.
    bool allows(AclOperation operation, AclResource resource, std::string_view name) const;
    bool allows(AclResource resource, std::string_view name) const {
        return !checks_row_ || allows(operation_for(resource), resource, name);
    }
    Status check(AclOperation operation, AclResource resource, std::string_view name) const;
    Status check(AclResource resource, std::string_view name) const {
        return checks_row_ ? check(operation_for(resource), resource, name) : Status();
    }
    // For a topic that the client gave by id: the error has the name only if the client may see it.
    Status check_topic_id(const TopicId& id, std::string_view name) const;
    // For a resource of the APIs for settings, which number their types differently.
    Status check_config_resource(std::int8_t type, std::string_view name) const;
    // Checks what the row needs for the whole request.
    Status check_request(std::string_view transactional_id, std::string_view group) const;
    bool allows_some(AclOperation operation, AclResource resource) const;

    // Returns the authorized operations on a topic, a group or the cluster, as bits (KIP-430).
    std::int32_t operations(AclResource resource, std::string_view name) const;

private:
    void take_image();
    AclOperation operation_for(AclResource resource) const;
    metadata::Action action(AclOperation operation, AclResource resource,
                            std::string_view name) const;

    const Context* context_;
    const RequestContext* request_;
    Authorizer* authorizer_ = nullptr;  // Null unless the request is restricted.
    std::shared_ptr<const metadata::ClusterImage> image_;
    ApiRights row_;
    bool checks_row_ = false;  // Restricted, and without the right that replaces the row's others.
};

}  // namespace pabal::broker
