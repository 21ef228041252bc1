#include "controller/acls.h"

#include <map>
#include <set>

#include "metadata/security_records.h"
#include "metadata/subnet.h"

namespace pabal::controller {
namespace {

using metadata::Acl;
using metadata::AclFilter;
using metadata::AclOperation;
using metadata::AclPattern;
using metadata::AclPermission;
using metadata::AclResource;
using metadata::ClusterImage;

constexpr std::int16_t subnet_level = 32;  // 4.4-IV1
// Bounds the response to DeleteAcls, in which overlapping filters repeat their ACLs.
constexpr std::size_t max_listed_acls = 10 * max_records_per_request;

template <class Code>
Status check_code(const std::string& field, Code code, Code first, Code last) {
    if (code >= first && code <= last) return {};
    const auto text = [](Code each) { return std::to_string(static_cast<int>(each)); };
    return invalid_request("The " + field + " must be " + text(first) + " to " + text(last) +
                           "; it is " + text(code) + ".");
}

Status check_acl(const Acl& acl, const metadata::BrokerConfig& config, const ClusterImage& image) {
    PABAL_TRY(check_acls_enabled(config));
    PABAL_TRY(
        check_code("resource type", acl.resource_type, AclResource::topic, AclResource::user));
    PABAL_TRY(
        check_code("pattern type", acl.pattern_type, AclPattern::literal, AclPattern::prefixed));
    PABAL_TRY(
        check_code("operation", acl.operation, AclOperation::all, AclOperation::two_phase_commit));
    PABAL_TRY(check_code("permission type", acl.permission_type, AclPermission::deny,
                         AclPermission::allow));
    if (acl.resource_name.empty())
        return invalid_request("The resource name is empty; use '*' for all resources.");
    if (acl.resource_type == AclResource::cluster &&
        acl.resource_name != metadata::cluster_resource_name)
        return invalid_request("The name of the cluster resource must be 'kafka-cluster'.");
    if (acl.principal.find(':') == std::string::npos)
        return invalid_request("Principal '" + acl.principal +
                               "' has no type; write it like 'User:alice'.");
    if (acl.host.empty()) return invalid_request("The host is empty; use '*' for all hosts.");
    if (acl.host.find('/') == std::string::npos) return {};
    PABAL_TRY(require_metadata_version(image, subnet_level, "Subnets in ACLs"));
    if (!metadata::Subnet::parse(acl.host))
        return invalid_request("Host '" + acl.host + "' is not a subnet such as '10.0.0.0/8'.");
    return {};
}

Status check_filter(const AclFilter& filter, const metadata::BrokerConfig& config) {
    PABAL_TRY(check_acls_enabled(config));
    PABAL_TRY(
        check_code("resource type", filter.resource_type, AclResource::any, AclResource::user));
    PABAL_TRY(
        check_code("pattern type", filter.pattern_type, AclPattern::any, AclPattern::prefixed));
    PABAL_TRY(check_code("operation", filter.operation, AclOperation::any,
                         AclOperation::two_phase_commit));
    return check_code("permission type", filter.permission_type, AclPermission::any,
                      AclPermission::allow);
}

Outcome<wire::DeleteAclsResponse> too_many_deletions(const wire::DeleteAclsRequest& request) {
    Outcome<wire::DeleteAclsResponse> outcome;
    outcome.response.filter_results.resize(request.filters.size());
    for (auto& result : outcome.response.filter_results)
        set_error(result, invalid_request(too_many_records().message));
    return outcome;
}

}  // namespace

Status check_acls_enabled(const metadata::BrokerConfig& config) {
    if (!config.text("authorizer.class.name").empty()) return {};
    return Error{
        ErrorCode::security_disabled,
        "No authorizer is configured; set authorizer.class.name on all nodes to use ACLs."};
}

Outcome<wire::CreateAclsResponse> create_acls(const wire::CreateAclsRequest& request,
                                              const metadata::BrokerConfig& config,
                                              const ClusterImage& image, Prng& random) {
    Outcome<wire::CreateAclsResponse> outcome;
    std::set<Acl> added;
    for (const auto& each : request.creations) {
        auto& result = outcome.response.results.emplace_back();
        const Acl acl{AclResource{each.resource_type},
                      each.resource_name,
                      AclPattern{each.resource_pattern_type},
                      each.principal,
                      each.host,
                      AclOperation{each.operation},
                      AclPermission{each.permission_type}};
        if (auto valid = check_acl(acl, config, image); !valid.ok()) {
            set_error(result, valid.error());
        } else if (!outcome.is_too_large() && !image.acls().contains(acl) &&
                   added.insert(acl).second) {
            Uuid id = Uuid::random(random);
            while (image.acls().by_id().contains(id)) id = Uuid::random(random);
            outcome.records.push_back(metadata::acl_record(id, acl));
        }
    }
    outcome.refuse_if_too_large(outcome.response.results);
    return outcome;
}

Outcome<wire::DeleteAclsResponse> delete_acls(const wire::DeleteAclsRequest& request,
                                              const metadata::BrokerConfig& config,
                                              const ClusterImage& image) {
    // Tools send one filter for each ACL, so a filter must not have to read all ACLs.
    std::multimap<std::string_view, std::pair<Uuid, const Acl*>> by_name;
    for (const auto& [id, acl] : image.acls().by_id())
        by_name.emplace(acl->resource_name, std::pair(id, acl.get()));

    Outcome<wire::DeleteAclsResponse> outcome;
    std::set<Uuid> removed;
    std::size_t listed_count = 0;
    for (const auto& requested : request.filters) {
        auto& result = outcome.response.filter_results.emplace_back();
        const AclFilter filter = acl_filter(requested);
        if (auto valid = check_filter(filter, config); !valid.ok()) {
            set_error(result, valid.error());
            continue;
        }
        const auto [first, last] = filter.resource_name && filter.pattern_type != AclPattern::match
                                       ? by_name.equal_range(*filter.resource_name)
                                       : std::pair(by_name.begin(), by_name.end());
        for (auto candidate = first; candidate != last; ++candidate) {
            const auto& [id, acl] = candidate->second;
            if (!filter.matches(*acl)) continue;
            metadata::write_acl(*acl, result.matching_acls.emplace_back());
            if (removed.insert(id).second)
                outcome.records.emplace_back(wire::RemoveAccessControlEntryRecord{id});
            if (outcome.is_too_large() || ++listed_count > max_listed_acls)
                return too_many_deletions(request);
        }
    }
    return outcome;
}

}  // namespace pabal::controller
