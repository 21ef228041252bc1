// Decides what a principal may do: by the ACLs of an image, and by the node's settings super.users
// and allow.everyone.if.no.acl.found. Immutable.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::metadata {

struct Action;
class BrokerConfig;
class ClusterImage;

class AccessPolicy {
public:
    // Returns nothing if authorizer.class.name is empty.
    static std::optional<AccessPolicy> of(const BrokerConfig& config);
    // `super_users` are separated by semicolons.
    AccessPolicy(std::string_view super_users, bool allows_without_acls);

    bool is_super_user(std::string_view principal) const;
    // A node publishes its first image when it has caught up with the metadata log. Until then it
    // does not know the ACLs, and allows only super users.
    static bool is_loaded(const ClusterImage& image);

    bool allows(const ClusterImage& image, const Action& action) const;
    // Ignores the action's name; see Acls::allows_some.
    bool allows_some(const ClusterImage& image, const Action& action) const;
    // Returns the rule because of which `allows` is false, for the log.
    static std::string refusing_rule(const ClusterImage& image, const Action& action);

private:
    std::vector<std::string> super_users_;
    bool allows_without_acls_;
};

}  // namespace pabal::metadata
