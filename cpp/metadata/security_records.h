// The metadata records of ACLs, users, delegation tokens and quotas, which the controller and
// snapshots both write. Pure.
#pragma once

#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::metadata {

// Sets the fields of a record or message that describes an ACL.
template <class Target>
void write_acl(const Acl& acl, Target& target) {
    target.resource_type = static_cast<std::int8_t>(acl.resource_type);
    target.resource_name = acl.resource_name;
    target.pattern_type = static_cast<std::int8_t>(acl.pattern_type);
    target.principal = acl.principal;
    target.host = acl.host;
    target.operation = static_cast<std::int8_t>(acl.operation);
    target.permission_type = static_cast<std::int8_t>(acl.permission_type);
}

Acl acl_of(const wire::AccessControlEntryRecord& record);
Record acl_record(const Uuid& id, const Acl& acl);
Record credential_record(const std::string& user, security::ScramMechanism mechanism,
                         const security::ScramCredential& credential);
Record token_record(const DelegationToken& token);
// Without a `rate`, the record removes the quota.
Record quota_record(const QuotaEntity& entity, const std::string& key, std::optional<double> rate);

}  // namespace pabal::metadata
