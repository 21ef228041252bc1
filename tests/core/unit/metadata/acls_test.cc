#include "metadata/acls.h"

#include <gtest/gtest.h>

#include "base/prng.h"
#include "metadata/access_policy.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::metadata {
namespace {

Acl reading_rule(bool allows, std::string name, bool prefixed = false, std::string host = "*") {
    return {AclResource::topic,
            std::move(name),
            prefixed ? AclPattern::prefixed : AclPattern::literal,
            "User:ann",
            std::move(host),
            AclOperation::read,
            allows ? AclPermission::allow : AclPermission::deny};
}

Action ann_reads(std::string_view topic, std::string_view host = "10.0.0.1") {
    return {"User:ann", host, AclOperation::read, AclResource::topic, topic};
}

Acls acls_with(std::vector<Acl> rules) {
    Prng random(1);
    Acls acls;
    for (Acl& rule : rules) acls.add(Uuid::random(random), std::move(rule));
    return acls;
}

TEST(Acls, name_the_rule_that_decides) {
    const Acls acls = acls_with({reading_rule(true, "*"), reading_rule(false, "pay", true)});
    EXPECT_EQ(acls.decide(ann_reads("orders")).rule->text(),
              "ALLOW User:ann from * READ on topic *");
    EXPECT_EQ(acls.decide(ann_reads("payments")).rule->text(),
              "DENY User:ann from * READ on topic prefix pay");
}

TEST(Acls, match_every_spelling_of_an_ipv6_address) {
    const Acls acls = acls_with({reading_rule(true, "orders", false, "0:0:0:0:0:0:0:1")});
    EXPECT_TRUE(acls.decide(ann_reads("orders", "::1")).allowed());
    EXPECT_FALSE(acls.decide(ann_reads("orders", "::2")).allowed());
}

TEST(Acls, deny_a_subnet) {
    const Acls acls =
        acls_with({reading_rule(true, "*"), reading_rule(false, "*", false, "10.0.0.0/15")});
    EXPECT_FALSE(acls.decide(ann_reads("orders", "10.1.255.255")).allowed());
    EXPECT_TRUE(acls.decide(ann_reads("orders", "10.2.0.0")).allowed());
}

TEST(Acls, allow_some_name_unless_a_deny_covers_all_allowed_ones) {
    const auto some = [](Acl allow, Acl deny) {
        return acls_with({allow, deny}).allows_some(ann_reads(""));
    };
    EXPECT_TRUE(some(reading_rule(true, "ab", true), reading_rule(false, "ab")));
    EXPECT_TRUE(some(reading_rule(true, "ab", true), reading_rule(false, "abc", true)));
    EXPECT_FALSE(some(reading_rule(true, "ab", true), reading_rule(false, "a", true)));
    EXPECT_FALSE(some(reading_rule(true, "ab", true), reading_rule(false, "*")));
    EXPECT_FALSE(some(reading_rule(true, "ab"), reading_rule(false, "ab")));
}

void expect_decision_of_a_scan(const Acls& acls, const std::string& topic) {
    AclFilter filter;
    filter.resource_type = AclResource::topic;
    filter.resource_name = topic;
    filter.pattern_type = AclPattern::match;
    bool covered = false, allowed = false, denied = false;
    for (const auto& [id, acl] : acls.by_id()) {
        EXPECT_TRUE(acls.contains(*acl));
        if (!filter.matches(*acl)) continue;
        covered = true;
        if (acl->principal == "User:bob" || acl->host == "10.0.0.2") continue;
        (acl->permission_type == AclPermission::allow ? allowed : denied) = true;
    }
    const AclDecision decision = acls.decide(ann_reads(topic));
    EXPECT_EQ(decision.resource_has_acls, covered) << topic;
    EXPECT_EQ(decision.allowed(), allowed && !denied) << topic;
}

TEST(Acls, decide_like_a_scan_while_they_and_their_copies_change) {
    Prng random(7);
    const auto any_name = [&] {
        std::string name(1 + random.below(4), ' ');
        for (char& letter : name) letter = "aabb*"[random.below(5)];
        return name;
    };
    const char* const hosts[] = {"*", "10.0.0.1", "10.0.0.2"};
    const char* const principals[] = {"User:*", "User:ann", "User:bob"};
    Acls acls, copy;
    for (int step = 0; step < 3000; ++step) {
        if (random.chance(1, 10)) copy = acls;
        Uuid id;
        id.bytes[0] = static_cast<std::uint8_t>(random.below(24));
        if (random.chance(1, 3)) {
            const bool existed = acls.by_id().contains(id);
            EXPECT_EQ(acls.remove(id), existed);
        } else {
            Acl acl = reading_rule(step % 4 != 0, any_name(), step % 3 == 0);
            acl.host = hosts[random.below(3)];
            acl.principal = principals[random.below(3)];
            if (random.chance(1, 5)) acl.resource_type = AclResource::group;
            acls.add(id, acl);
            EXPECT_FALSE(acls.is_copy_of(copy));
        }
        expect_decision_of_a_scan(acls, any_name());
        expect_decision_of_a_scan(copy, any_name());
    }
}

TEST(AccessPolicy, allows_only_super_users_until_the_metadata_is_loaded) {
    const AccessPolicy policy(" User:CN=a b,O=c ;;User:root", true);
    const ClusterImage image;
    Action action = ann_reads("orders");
    EXPECT_FALSE(policy.allows(image, action));
    EXPECT_FALSE(policy.allows_some(image, action));
    for (const char* principal : {"User:CN=a b,O=c", "User:root"}) {
        action.principal = principal;
        EXPECT_TRUE(policy.allows(image, action));
    }
}

TEST(AccessPolicy, allows_everyone_only_on_resources_without_any_acl) {
    ClusterImage image;
    const wire::AccessControlEntryRecord bob_writes{Uuid{{1}}, 2, "pay", 4, "User:bob", "*", 4, 3};
    ASSERT_TRUE(image.replay(Record(bob_writes), nullptr).ok());
    image.advance(Offset(0), LeaderEpoch(1), WallTime());
    EXPECT_TRUE(AccessPolicy("", true).allows(image, ann_reads("orders")));
    EXPECT_FALSE(AccessPolicy("", true).allows(image, ann_reads("payments")));
    EXPECT_FALSE(AccessPolicy("", false).allows(image, ann_reads("orders")));
}

}  // namespace
}  // namespace pabal::metadata
