// The access control lists of a cluster, and the rules by which Kafka's StandardAuthorizer matches
// them (KIP-801). Part of the ClusterImage, and like it a value whose copies share structure. A
// decision walks the resource's name once through a radix tree, so its cost hardly depends on the
// number of ACLs.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/uuid.h"
#include "metadata/persistent_map.h"

namespace pabal::metadata {

// The numbers are those of Kafka's requests and records. `any` and `match` occur only in filters.
enum class AclResource : std::int8_t {
    unknown,
    any,
    topic,
    group,
    cluster,
    transactional_id,
    delegation_token,
    user,
};
enum class AclPattern : std::int8_t { unknown, any, match, literal, prefixed };
enum class AclPermission : std::int8_t { unknown, any, deny, allow };
enum class AclOperation : std::int8_t {
    unknown,
    any,
    all,
    read,
    write,
    create,
    delete_,
    alter,
    describe,
    cluster_action,
    describe_configs,
    alter_configs,
    idempotent_write,
    create_tokens,
    describe_tokens,
    two_phase_commit,
};

// Return "transactional id" and "DESCRIBE_CONFIGS", for example.
std::string_view name_of(AclResource resource);
std::string_view name_of(AclOperation operation);

// The name of the only resource of the type `cluster`.
inline constexpr std::string_view cluster_resource_name = "kafka-cluster";

struct Acl {
    AclResource resource_type = AclResource::unknown;
    std::string resource_name;  // The literal name "*" stands for all resources of the type.
    AclPattern pattern_type = AclPattern::literal;
    std::string principal;  // "User:*" stands for all principals.
    std::string host;       // An IP address, or "*".
    AclOperation operation = AclOperation::unknown;
    AclPermission permission_type = AclPermission::unknown;

    // Returns "DENY User:bob from * READ on topic prefix orders-", for example.
    std::string text() const;
    auto operator<=>(const Acl&) const = default;
};

// The filter of DescribeAcls and DeleteAcls. A field without a value matches every ACL.
struct AclFilter {
    AclResource resource_type = AclResource::any;
    std::optional<std::string> resource_name;
    AclPattern pattern_type = AclPattern::any;  // `match` selects all patterns that cover the name.
    std::optional<std::string> principal;
    std::optional<std::string> host;
    AclOperation operation = AclOperation::any;
    AclPermission permission_type = AclPermission::any;

    bool matches(const Acl& acl) const;
};

// What a client wants to do.
struct Action {
    std::string_view principal;
    std::string_view host;
    AclOperation operation = AclOperation::unknown;
    AclResource resource_type = AclResource::unknown;
    std::string_view resource_name;
};

struct AclDecision {
    // A matching DENY, otherwise a matching ALLOW, otherwise null. Valid as long as the ACLs.
    const Acl* rule = nullptr;
    bool resource_has_acls = false;  // For any principal and operation.

    bool allowed() const { return rule && rule->permission_type == AclPermission::allow; }
};

class Acls {
public:
    using ById = PersistentMap<Uuid, std::shared_ptr<const Acl>>;

    // Replaces an ACL with the same id.
    void add(const Uuid& id, Acl acl);
    // Returns false if no ACL has this id.
    bool remove(const Uuid& id);

    const ById& by_id() const { return by_id_; }
    std::size_t size() const { return by_id_.size(); }
    bool empty() const { return by_id_.empty(); }
    bool contains(const Acl& acl) const;
    // Returns whether one was copied from the other, and neither has changed since.
    bool is_copy_of(const Acls& other) const { return root_ == other.root_; }

    AclDecision decide(const Action& action) const;
    // Returns whether the ACLs allow the action for at least one name (KIP-679). Ignores the
    // action's name, and may read all ACLs.
    bool allows_some(const Action& action) const;

private:
    class Rules;
    struct Node;
    AclDecision decide(const Action& action, bool with_literal_name) const;

    ById by_id_;
    std::shared_ptr<Node> root_;
};

}  // namespace pabal::metadata
