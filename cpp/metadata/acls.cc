#include "metadata/acls.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "base/probe.h"
#include "metadata/ip_address.h"
#include "metadata/subnet.h"

namespace pabal::metadata {
namespace {

constexpr std::string_view wildcard = "*";
constexpr std::string_view wildcard_principal = "User:*";

// Returns the host if it cannot be compared as text: a subnet (KIP-1276), or an IPv6 address, which
// has several spellings. Java writes "0:0:0:0:0:0:0:1" for "::1".
std::optional<Subnet> subnet_of(const Acl& acl) {
    if (acl.host.find('/') != std::string::npos) return Subnet::parse(acl.host);
    if (acl.host.find(':') != std::string::npos) return Subnet::parse(acl.host + "/128");
    return std::nullopt;
}

// Permission to use a resource includes permission to describe it; a DENY implies nothing.
bool covers_operation(const Acl& acl, AclOperation wanted) {
    using Operation = AclOperation;
    const Operation named = acl.operation;
    if (named == Operation::all || named == wanted) return true;
    if (acl.permission_type != AclPermission::allow) return false;
    if (wanted == Operation::describe_configs) return named == Operation::alter_configs;
    return wanted == Operation::describe &&
           (named == Operation::read || named == Operation::write || named == Operation::delete_ ||
            named == Operation::alter);
}

bool covers_name(const Acl& acl, std::string_view name) {
    if (acl.pattern_type == AclPattern::prefixed) return name.starts_with(acl.resource_name);
    return acl.resource_name == wildcard || acl.resource_name == name;
}

bool covers_principal(const Acl& acl, std::string_view principal) {
    return acl.principal == principal || acl.principal == wildcard_principal;
}

// An ACL's key in the tree: one byte for the type, then the name.
std::string tree_key(const Acl& acl) {
    return static_cast<char>(acl.resource_type) + acl.resource_name;
}

}  // namespace

std::string_view name_of(AclResource resource) {
    static constexpr std::string_view names[] = {
        "unknown",          "any", "topic", "group", "cluster", "transactional id",
        "delegation token", "user"};
    const auto index = static_cast<std::size_t>(resource);
    return names[index < std::size(names) ? index : 0];
}

std::string_view name_of(AclOperation operation) {
    static constexpr std::string_view names[] = {"UNKNOWN",
                                                 "ANY",
                                                 "ALL",
                                                 "READ",
                                                 "WRITE",
                                                 "CREATE",
                                                 "DELETE",
                                                 "ALTER",
                                                 "DESCRIBE",
                                                 "CLUSTER_ACTION",
                                                 "DESCRIBE_CONFIGS",
                                                 "ALTER_CONFIGS",
                                                 "IDEMPOTENT_WRITE",
                                                 "CREATE_TOKENS",
                                                 "DESCRIBE_TOKENS",
                                                 "TWO_PHASE_COMMIT"};
    const auto index = static_cast<std::size_t>(operation);
    return names[index < std::size(names) ? index : 0];
}

std::string Acl::text() const {
    return fmt::format("{} {} from {} {} on {} {}{}",
                       permission_type == AclPermission::allow ? "ALLOW" : "DENY", principal, host,
                       name_of(operation), name_of(resource_type),
                       pattern_type == AclPattern::prefixed ? "prefix " : "", resource_name);
}

bool AclFilter::matches(const Acl& acl) const {
    if (resource_type != AclResource::any && resource_type != acl.resource_type) return false;
    if (operation != AclOperation::any && operation != acl.operation) return false;
    if (permission_type != AclPermission::any && permission_type != acl.permission_type)
        return false;
    if ((principal && *principal != acl.principal) || (host && *host != acl.host)) return false;
    if (pattern_type == AclPattern::match)
        return !resource_name || covers_name(acl, *resource_name);
    return (pattern_type == AclPattern::any || pattern_type == acl.pattern_type) &&
           (!resource_name || *resource_name == acl.resource_name);
}

// The ACLs of one resource pattern, by a hash of their principal and host.
class Acls::Rules {
public:
    // The hashes of a client's principal and host, for each form of rule: without a wildcard, with
    // one for the host, for the principal, and for both.
    using Hashes = std::array<std::size_t, 4>;
    static Hashes hashes_of(std::string_view principal, std::string_view host) {
        const std::hash<std::string_view> hash;
        const std::size_t of_principal = hash(principal), of_host = hash(host);
        return {of_principal ^ of_host, of_principal, of_host, 0};
    }

    bool empty() const { return buckets_.empty(); }

    bool contains(const Acl& acl) const {
        const Bucket* bucket = buckets_.find(hash_of(acl));
        return bucket &&
               std::ranges::any_of(*bucket, [&](const Rule& rule) { return *rule.acl == acl; });
    }

    void add(const Acl* acl) {
        const std::size_t hash = hash_of(*acl);
        if (!buckets_.contains(hash)) buckets_.insert_or_assign(hash, {});
        Bucket& bucket = *buckets_.edit(hash);
        const auto later =
            std::ranges::find_if(bucket, [&](const Rule& rule) { return *acl < *rule.acl; });
        bucket.insert(later, {acl, subnet_of(*acl)});
        ++form_counts_[form_of(*acl)];
    }

    void remove(const Acl* acl) {
        const std::size_t hash = hash_of(*acl);
        Bucket& bucket = *buckets_.edit(hash);
        std::erase_if(bucket, [&](const Rule& rule) { return rule.acl == acl; });
        if (bucket.empty()) buckets_.erase(hash);
        --form_counts_[form_of(*acl)];
    }

    void apply(const Action& action, const Hashes& hashes, AclDecision* decision) const {
        if (empty()) return;
        decision->resource_has_acls = true;
        for (std::size_t form = 0; form < hashes.size(); ++form) {
            const Bucket* bucket = form_counts_[form] > 0 ? buckets_.find(hashes[form]) : nullptr;
            if (!bucket) continue;
            for (const Rule& rule : *bucket) {
                const Acl* acl = rule.acl;
                const bool prevails =
                    !decision->rule ||
                    (decision->allowed() && acl->permission_type != AclPermission::allow);
                if (prevails && covers_operation(*acl, action.operation) &&
                    covers_principal(*acl, action.principal) && rule.covers_host(action.host))
                    decision->rule = acl;
            }
        }
    }

private:
    struct Rule {
        const Acl* acl;  // Owned by Acls::by_id_.
        std::optional<Subnet> subnet;

        bool covers_host(std::string_view host) const {
            if (!subnet) return acl->host == wildcard || acl->host == host;
            return subnet->contains(parse_ip_address(host));
        }
    };
    // Sorted, so that all nodes name the same rule, in whichever order they loaded the ACLs.
    using Bucket = std::vector<Rule>;

    static std::size_t form_of(const Acl& acl) {
        return (acl.principal == wildcard_principal ? 2 : 0) +
               (acl.host == wildcard || subnet_of(acl) ? 1 : 0);
    }
    static std::size_t hash_of(const Acl& acl) {
        return hashes_of(acl.principal, acl.host)[form_of(acl)];
    }

    PersistentMap<std::size_t, Bucket> buckets_;
    std::array<std::uint32_t, 4> form_counts_{};
};

// A node of the radix tree. Its key consists of the labels on the path from the root. The children
// of the root are the resource types, whose labels have one byte.
struct Acls::Node {
    std::string label;
    std::string initials;  // The first byte of each child's label.
    std::vector<std::shared_ptr<Node>> children;
    Rules literal;
    Rules prefixed;

    Rules& rules_for(const Acl& acl) {
        return acl.pattern_type == AclPattern::prefixed ? prefixed : literal;
    }

    // Returns the child whose label starts `*rest`, and removes the label from `*rest`.
    const Node* descend(std::string_view* rest) const {
        const std::size_t index = rest->empty() ? initials.npos : initials.find(rest->front());
        if (index == initials.npos || !rest->starts_with(children[index]->label)) return nullptr;
        rest->remove_prefix(children[index]->label.size());
        return children[index].get();
    }

    const Node* find(std::string_view key) const {
        const Node* node = this;
        while (node && !key.empty()) node = node->descend(&key);
        return node;
    }

    // Like `descend`, but creates the child if necessary, and unshares it.
    Node* descend_to_edit(std::string_view* rest) {
        if (initials.find(rest->front()) == initials.npos) {
            initials += rest->front();
            children.push_back(std::make_shared<Node>());
            children.back()->label = label.empty() ? rest->substr(0, 1) : *rest;
        }
        std::shared_ptr<Node>& slot = children[initials.find(rest->front())];
        std::string& old_label = unshare(slot).label;
        const auto shared_bytes = static_cast<std::size_t>(
            std::ranges::mismatch(old_label, *rest).in1 - old_label.begin());
        if (shared_bytes < old_label.size()) {
            auto fork = std::make_shared<Node>();
            fork->label = old_label.substr(0, shared_bytes);
            old_label.erase(0, shared_bytes);
            fork->initials += old_label.front();
            fork->children.push_back(std::move(slot));
            slot = std::move(fork);
        }
        rest->remove_prefix(shared_bytes);
        return slot.get();
    }

    // Returns the nodes from this one to that of `key`, ready for changes.
    std::vector<Node*> path_to_edit(std::string_view key) {
        std::vector<Node*> path{this};
        while (!key.empty()) path.push_back(path.back()->descend_to_edit(&key));
        return path;
    }

    void drop_if_unused(const Node& child) {
        if (!child.literal.empty() || !child.prefixed.empty() || !child.children.empty()) return;
        const std::size_t index = initials.find(child.label.front());
        initials.erase(index, 1);
        children.erase(children.begin() + static_cast<std::ptrdiff_t>(index));
    }
};

void Acls::add(const Uuid& id, Acl acl) {
    // Only the replay of the metadata log calls this. Invariant: acl-changes-in-order.
    if (SABOTAGED("acl-change-is-skipped") && acl.resource_name.ends_with('7')) return;
    remove(id);
    auto added = std::make_shared<const Acl>(std::move(acl));
    if (!root_) root_ = std::make_shared<Node>();
    unshare(root_).path_to_edit(tree_key(*added)).back()->rules_for(*added).add(added.get());
    by_id_.insert_or_assign(id, std::move(added));
}

bool Acls::remove(const Uuid& id) {
    const auto* found = by_id_.find(id);
    if (!found) return false;
    const Acl* acl = found->get();
    const std::vector<Node*> path = unshare(root_).path_to_edit(tree_key(*acl));
    path.back()->rules_for(*acl).remove(acl);
    for (std::size_t i = path.size() - 1; i > 0; --i) path[i - 1]->drop_if_unused(*path[i]);
    return by_id_.erase(id);
}

bool Acls::contains(const Acl& acl) const {
    const Node* node = root_ ? root_->find(tree_key(acl)) : nullptr;
    return node && (node->literal.contains(acl) || node->prefixed.contains(acl));
}

AclDecision Acls::decide(const Action& action) const {
    return decide(action, true);
}

AclDecision Acls::decide(const Action& action, bool with_literal_name) const {
    AclDecision decision;
    const char type = static_cast<char>(action.resource_type);
    const Node* node = root_ ? root_->find({&type, 1}) : nullptr;
    if (!node) return decision;
    const Rules::Hashes hashes = Rules::hashes_of(action.principal, action.host);
    if (const Node* all = node->find(wildcard)) all->literal.apply(action, hashes, &decision);
    for (std::string_view rest = action.resource_name; node; node = node->descend(&rest)) {
        node->prefixed.apply(action, hashes, &decision);
        if (rest.empty() && with_literal_name) node->literal.apply(action, hashes, &decision);
    }
    return decision;
}

bool Acls::allows_some(const Action& action) const {
    Action example = action;
    for (const auto& [id, acl] : by_id_) {
        if (acl->resource_type != action.resource_type ||
            !covers_operation(*acl, action.operation) || !covers_principal(*acl, action.principal))
            continue;
        // A DENY for one name does not cancel an ALLOW for all names with that prefix.
        example.resource_name = acl->resource_name;
        if (decide(example, acl->pattern_type == AclPattern::literal).allowed()) return true;
    }
    return false;
}

}  // namespace pabal::metadata
