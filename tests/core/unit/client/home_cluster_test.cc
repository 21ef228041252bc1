#include "client/home_cluster.h"

#include <gtest/gtest.h>

namespace pabal::client {
namespace {

class HomeClusterTest : public testing::Test {
protected:
    HomeClusterTest() { home_.set("home"); }

    // Lets `host` lead to `cluster` at this time, and returns whether the client moves there.
    bool moves(const std::string& host, const std::string& cluster, int seconds) {
        const Instant now = Instant() + Duration::seconds(seconds);
        const io::Address address{host, 9092};
        return !home_.admit(address, cluster, now).ok() && home_.follow(address, now);
    }

    HomeCluster home_;
};

TEST_F(HomeClusterTest, an_address_without_dns_is_followed_at_once) {
    for (const std::string host : {"localhost", "Kafka.LOCALHOST.", "192.0.2.1", "::1"}) {
        EXPECT_TRUE(moves(host, "behind " + host, 0));
        EXPECT_EQ(home_.id(), "behind " + host);
    }
}

TEST_F(HomeClusterTest, a_name_must_lead_to_the_same_cluster_for_a_minute) {
    EXPECT_FALSE(moves("kafka", "passing", 0));
    EXPECT_FALSE(moves("kafka", "new", 30));
    EXPECT_FALSE(moves("kafka", "new", 90));
    EXPECT_FALSE(moves("another-name", "new", 91));
    EXPECT_TRUE(moves("kafka", "new", 91));
}

TEST_F(HomeClusterTest, any_contact_with_the_home_cluster_restarts_the_wait) {
    EXPECT_FALSE(moves("kafka-0", "other", 0));
    EXPECT_FALSE(moves("kafka-1", "home", 1));
    EXPECT_FALSE(moves("kafka-0", "other", 3600));
}

TEST_F(HomeClusterTest, a_pinned_cluster_is_never_left) {
    home_.pin("home");
    EXPECT_FALSE(moves("localhost", "other", 0));
}

}  // namespace
}  // namespace pabal::client
