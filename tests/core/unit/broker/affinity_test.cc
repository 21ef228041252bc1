#include "broker/affinity.h"

#include <gmock/gmock.h>

#include <map>

namespace pabal::broker {
namespace {

using AdvisedShards = std::map<int, io::ShardId>;

// The advice after each of 64 requests of a connection that was dealt to shard 0. They begin with
// shard 1, and change between the two shards after every `run_length` of them.
AdvisedShards advised_shards(int run_length) {
    Affinity affinity;
    AdvisedShards advised;
    for (int request = 0; request < 64; ++request) {
        affinity.used(request / run_length % 2 == 0 ? 1 : 0);
        if (const auto shard = affinity.request_ended(0)) advised[request + 1] = *shard;
    }
    return advised;
}

TEST(Affinity, a_new_connection_follows_its_first_two_requests) {
    EXPECT_EQ(advised_shards(64), (AdvisedShards{{2, 1}, {33, 1}}));
}

TEST(Affinity, a_connection_that_uses_both_shards_alike_stays_at_home_or_returns) {
    EXPECT_EQ(advised_shards(1), (AdvisedShards{{32, 0}, {64, 0}}));
    EXPECT_EQ(advised_shards(4), (AdvisedShards{{2, 1}, {33, 0}}));
}

}  // namespace
}  // namespace pabal::broker
