// Creates and deletes ACLs (KIP-140, KIP-801). Pure. Each item of a request succeeds or fails on
// its own, but a request with more than max_records_per_request changes fails as a whole. Without
// an authorizer, all items fail with SECURITY_DISABLED.
#pragma once

#include "base/prng.h"
#include "controller/outcome.h"
#include "metadata/broker_config.h"
#include "wire/create_acls.h"
#include "wire/delete_acls.h"

namespace pabal::controller {

// Creating an ACL that exists succeeds and changes nothing.
Outcome<wire::CreateAclsResponse> create_acls(const wire::CreateAclsRequest& request,
                                              const metadata::BrokerConfig& config,
                                              const metadata::ClusterImage& image, Prng& random);
// Each filter lists all ACLs that it matches, also those that other filters match.
Outcome<wire::DeleteAclsResponse> delete_acls(const wire::DeleteAclsRequest& request,
                                              const metadata::BrokerConfig& config,
                                              const metadata::ClusterImage& image);

// Returns the filter in a DescribeAcls or DeleteAcls request.
template <class Message>
metadata::AclFilter acl_filter(const Message& message) {
    return {metadata::AclResource{message.resource_type_filter},
            message.resource_name_filter,
            metadata::AclPattern{message.pattern_type_filter},
            message.principal_filter,
            message.host_filter,
            metadata::AclOperation{message.operation},
            metadata::AclPermission{message.permission_type}};
}

Status check_acls_enabled(const metadata::BrokerConfig& config);

}  // namespace pabal::controller
