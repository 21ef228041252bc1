#include "metadata/access_policy.h"

#include <algorithm>

#include "metadata/acls.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"

namespace pabal::metadata {

std::optional<AccessPolicy> AccessPolicy::of(const BrokerConfig& config) {
    if (config.text("authorizer.class.name").empty()) return std::nullopt;
    return AccessPolicy(config.text("super.users"),
                        config.boolean("allow.everyone.if.no.acl.found"));
}

AccessPolicy::AccessPolicy(std::string_view super_users, bool allows_without_acls)
    : allows_without_acls_(allows_without_acls) {
    for (std::size_t start = 0;;) {
        start = super_users.find_first_not_of("; \t", start);
        if (start == std::string_view::npos) break;
        const std::string_view user =
            super_users.substr(start, super_users.find(';', start) - start);
        super_users_.emplace_back(user.substr(0, user.find_last_not_of(" \t") + 1));
        start += user.size();
    }
}

bool AccessPolicy::is_super_user(std::string_view principal) const {
    return std::find(super_users_.begin(), super_users_.end(), principal) != super_users_.end();
}

bool AccessPolicy::is_loaded(const ClusterImage& image) {
    return image.offset() >= Offset(0);
}

bool AccessPolicy::allows(const ClusterImage& image, const Action& action) const {
    if (is_super_user(action.principal)) return true;
    if (!is_loaded(image)) return false;
    const AclDecision decision = image.acls().decide(action);
    return decision.resource_has_acls ? decision.allowed() : allows_without_acls_;
}

bool AccessPolicy::allows_some(const ClusterImage& image, const Action& action) const {
    // The empty name stands for the names that only the wildcard matches.
    Action unnamed = action;
    unnamed.resource_name = "";
    return allows(image, unnamed) || image.acls().allows_some(action);
}

std::string AccessPolicy::refusing_rule(const ClusterImage& image, const Action& action) {
    if (!is_loaded(image)) return "only super.users are allowed until the metadata is loaded";
    const Acl* rule = image.acls().decide(action).rule;
    return rule ? rule->text() : "no ACL allows it";
}

}  // namespace pabal::metadata
