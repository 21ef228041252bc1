#include "metadata/security_records.h"

namespace pabal::metadata {

Acl acl_of(const wire::AccessControlEntryRecord& record) {
    return {AclResource{record.resource_type}, record.resource_name,
            AclPattern{record.pattern_type}, record.principal, record.host,
            AclOperation{record.operation}, AclPermission{record.permission_type}};
}

Record acl_record(const Uuid& id, const Acl& acl) {
    wire::AccessControlEntryRecord record;
    record.id = id;
    write_acl(acl, record);
    return record;
}

Record credential_record(const std::string& user, security::ScramMechanism mechanism,
                         const security::ScramCredential& credential) {
    wire::UserScramCredentialRecord record;
    record.name = user;
    record.mechanism = static_cast<std::int8_t>(mechanism);
    record.salt = Bytes::copy_of(credential.salt);
    record.stored_key = Bytes::copy_of(credential.stored_key);
    record.server_key = Bytes::copy_of(credential.server_key);
    record.iterations = credential.iterations;
    return record;
}

Record token_record(const DelegationToken& token) {
    wire::DelegationTokenRecord record;
    record.token_id = token.id;
    record.owner = token.owner;
    record.requester = token.requester;
    record.renewers = token.renewers;
    record.issue_timestamp = token.issued.milliseconds;
    record.expiration_timestamp = token.expires.milliseconds;
    record.max_timestamp = token.latest_expiry.milliseconds;
    return record;
}

Record quota_record(const QuotaEntity& entity, const std::string& key, std::optional<double> rate) {
    wire::ClientQuotaRecord record;
    entity.write_to(record.entity);
    record.key = key;
    record.value = rate.value_or(0);
    record.remove = !rate;
    return record;
}

}  // namespace pabal::metadata
