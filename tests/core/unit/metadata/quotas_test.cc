#include "metadata/quotas.h"

#include <gtest/gtest.h>

namespace pabal::metadata {
namespace {

TEST(Quotas, the_most_specific_entity_applies_and_decides_who_shares_it) {
    const QuotaEntity by_precedence[] = {{"ann", "app", {}}, {"ann", "", {}}, {"ann", {}, {}},
                                         {"", "app", {}},    {"", "", {}},    {"", {}, {}},
                                         {{}, "app", {}},    {{}, "", {}}};
    Quotas quotas;
    double rate = 0;
    for (const QuotaEntity& entity : by_precedence) quotas.set(entity, "key", ++rate);
    EXPECT_FALSE(quotas.of_client("other key", "ann", "app"));
    rate = 0;
    for (const QuotaEntity& entity : by_precedence) {
        const Quota quota = quotas.of_client("key", "ann", "app").value();
        EXPECT_EQ(quota.rate, ++rate);
        EXPECT_EQ(quota.bucket == quotas.of_client("key", "bob", "app")->bucket, !entity.user);
        EXPECT_EQ(quota.bucket == quotas.of_client("key", "ann", "")->bucket, !entity.client_id);
        quotas.set(entity, "key", std::nullopt);
    }
    EXPECT_TRUE(quotas.empty());
}

TEST(Quotas, an_address_matches_in_any_spelling_before_the_default) {
    Quotas quotas;
    const QuotaEntity loopback{{}, {}, "0:0:0:0:0:0:0:1"};
    quotas.set(loopback, "key", 1);
    EXPECT_FALSE(quotas.of_address("key", "127.0.0.1"));
    quotas.set({{}, {}, ""}, "key", 2);
    EXPECT_EQ(quotas.of_address("key", "::1")->rate, 1);
    quotas.set(loopback, "key", std::nullopt);
    EXPECT_EQ(quotas.of_address("key", "::1")->rate, 2);
    EXPECT_NE(quotas.of_address("key", "::1")->bucket, quotas.of_address("key", "::2")->bucket);
}

}  // namespace
}  // namespace pabal::metadata
