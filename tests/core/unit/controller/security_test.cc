// The limits and times that the comparison with Kafka in tests/system/security does not reach.
#include <gtest/gtest.h>

#include "base/base64.h"
#include "controller/acls.h"
#include "controller/mutation_quota.h"
#include "controller/users.h"

namespace pabal::controller {
namespace {

metadata::BrokerConfig config_with_authorizer() {
    return *metadata::BrokerConfig::parse(
        {{"node.id", "0"},
         {"process.roles", "broker,controller"},
         {"listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"},
         {"controller.listener.names", "CONTROLLER"},
         {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}});
}

TEST(ControllerAcls, too_many_changes_fail_as_a_whole) {
    const auto config = config_with_authorizer();
    metadata::ClusterImage image;
    Prng random(1);
    const auto create = [&](std::size_t count) {
        wire::CreateAclsRequest request;
        for (std::size_t i = 0; i < count; ++i)
            request.creations.push_back({2, std::to_string(i), 3, "User:ann", "*", 3, 3});
        const auto outcome = create_acls(request, config, image, random);
        for (const auto& record : outcome.records) EXPECT_TRUE(image.replay(record, nullptr).ok());
        return outcome.response.results.front().error_code;
    };
    EXPECT_EQ(create(max_records_per_request + 1), ErrorCode::policy_violation);
    EXPECT_TRUE(image.acls().empty());
    EXPECT_EQ(create(1), ErrorCode::none);
    EXPECT_EQ(create(max_records_per_request + 1), ErrorCode::none);

    wire::DeleteAclsRequest all;
    all.filters.push_back({1, {}, 1, {}, {}, 1, 1});
    const auto outcome = delete_acls(all, config, image);
    EXPECT_EQ(outcome.response.filter_results.front().error_code, ErrorCode::invalid_request);
    EXPECT_TRUE(outcome.records.empty());
}

TEST(MutationQuota, admits_changes_again_after_the_throttle_time) {
    MutationQuotas usage(config_with_authorizer());
    metadata::Quotas quotas;
    quotas.set({"", {}, {}}, std::string(metadata::controller_mutation_rate), 2);
    const auto quota_at = [&](int second, std::string_view user) {
        return usage.of(user, "app", true, quotas, Instant() + Duration::seconds(second));
    };
    MutationQuota quota = quota_at(0, "ann");
    EXPECT_TRUE(quota.admit(30).ok());  // 22 are saved from 11 windows.
    EXPECT_FALSE(quota.admit(1).ok());
    EXPECT_EQ(quota.throttle_time_ms(), 4000);
    EXPECT_TRUE(quota_at(0, "bob").admit(1).ok());
    EXPECT_FALSE(quota_at(3, "ann").admit(1).ok());
    EXPECT_TRUE(quota_at(4, "ann").admit(1).ok());
}

TEST(ParseScramUser, accepts_a_password_or_a_salted_one) {
    const std::string salted = security::pbkdf2(security::Hash::sha512, "a,b=]", "salt", 4097);
    const auto mechanism = security::ScramMechanism::sha512;
    for (const std::string& secret :
         {std::string("password=\"a,b=]\""), "saltedpassword=" + to_base64(salted)}) {
        const auto record = parse_scram_user("SCRAM-SHA-512=[name=ann," + secret +
                                             ",salt=\"c2FsdA==\",iterations=4097]");
        ASSERT_TRUE(record.ok()) << record.error().message;
        metadata::ClusterImage image;
        ASSERT_TRUE(image.replay(*record, nullptr).ok());
        EXPECT_EQ(*image.scram_credential("ann", mechanism),
                  security::ScramCredential::of(mechanism, salted, "salt", 4097));
    }
}

TEST(ParseScramUser, names_the_problem_but_never_the_password) {
    const std::pair<const char*, const char*> cases[] = {
        {"ann:tulips", "brackets"},
        {"PLAIN=[name=ann,password=tulips]", "mechanism"},
        {"SCRAM-SHA-256=[]", "name is missing"},
        {"SCRAM-SHA-256=[name=ann]", "password is missing"},
        {"SCRAM-SHA-256=[name=ann,saltedpassword=tulips]", "its salt"},
        {"SCRAM-SHA-256=[name=ann,password=]", "password is empty"},
        {"SCRAM-SHA-256=[name=ann,password=red,tulips]", "option 3"},
        {"SCRAM-SHA-256=[name=ann,name=bob,password=tulips]", "twice"},
        {"SCRAM-SHA-256=[name=ann,password=tulips,salt=!]", "base64"},
        {"SCRAM-SHA-256=[name=ann,password=tulips,iterations=1]", "4096 to 16384"},
        {"SCRAM-SHA-256=[name=ann,password=tulips,iterations=x]", "not a number"},
    };
    for (const auto& [argument, problem] : cases) {
        const auto record = parse_scram_user(argument);
        ASSERT_FALSE(record.ok()) << argument;
        EXPECT_NE(record.error().message.find(problem), std::string::npos) << argument;
        EXPECT_EQ(record.error().message.find("tulips"), std::string::npos);
    }
}

}  // namespace
}  // namespace pabal::controller
