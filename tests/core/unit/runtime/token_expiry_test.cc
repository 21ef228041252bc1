#include "tests/core/unit/runtime/metadata_world.h"
#include "wire/create_delegation_token.h"

namespace pabal::runtime {
namespace {

TEST(TokenExpiry, a_restarted_controller_removes_each_token_after_its_expiry) {
    MetadataWorld world(1, {{"delegation.token.secret.key", "key"},
                            {"delegation.token.max.lifetime.ms", std::to_string(INT64_MAX)},
                            {"delegation.token.expiry.check.interval.ms", "1000"}});
    ASSERT_TRUE(world.start().ok());
    const auto create = [&](std::int64_t lifetime_ms) {
        wire::CreateDelegationTokenRequest request;
        request.max_lifetime_ms = lifetime_ms;
        CallContext call;
        call.principal = security::Principal::user("ann");
        return world.run<wire::CreateDelegationTokenResponse>(
            [&] { return world.controller().answer(request, 3, call); });
    };
    const auto brief = create(30'000);
    const auto lasting = create(-1);
    EXPECT_EQ(lasting.max_timestamp_ms, INT64_MAX);
    world.stop();
    ASSERT_TRUE(world.start().ok());
    ASSERT_TRUE(world.wait([&] { return !world.image().delegation_token(brief.token_id); }));
    EXPECT_GT(world.ports().clock.wall_now().milliseconds, brief.expiry_timestamp_ms);
    EXPECT_TRUE(world.image().delegation_token(lasting.token_id));
}

}  // namespace
}  // namespace pabal::runtime
