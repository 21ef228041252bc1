#include "client/outages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace pabal::client {
namespace {

using testing::HasSubstr;

class OutagesTest : public testing::Test {
protected:
    OutagesTest() {
        outages.add_client({bootstrap}, Duration::seconds(1));
        outages.connected(no_broker, bootstrap);
    }
    // Lets a connection be refused once a second, and returns the last error.
    std::string refuse(const io::Address& address, int count) {
        Error error{ErrorCode::broker_not_available, "refused"};
        for (; count > 1; --count, pass(1)) outages.unreachable(broker, address, error, now);
        return outages.unreachable(broker, address, error, now).message;
    }
    void pass(int seconds) { now = now + Duration::seconds(seconds); }

    const io::Address bootstrap{"localhost", 9092};
    const io::Address advertised{"kafka", 9092};
    const BrokerId broker{1};
    Instant now = Instant() + Duration::seconds(1000);
    Outages outages;
};

TEST_F(OutagesTest, only_an_advertised_address_that_never_worked_is_doubted) {
    EXPECT_THAT(refuse(advertised, 11), HasSubstr("advertised.listeners"));
    EXPECT_TRUE(outages.misconfiguration(Duration::seconds(10), now));
    EXPECT_FALSE(outages.misconfiguration(Duration::seconds(11), now));
    outages.connected(broker, advertised);
    EXPECT_EQ(outages.explain("late", now), "late");
    EXPECT_EQ(refuse(advertised, 100), "broker 1: refused");
    EXPECT_EQ(refuse(bootstrap, 100), "broker 1: refused");
    EXPECT_FALSE(outages.misconfiguration(Duration(), now));
}

TEST_F(OutagesTest, the_loss_of_the_cluster_is_no_misconfiguration) {
    refuse(advertised, 100);
    outages.cluster_unreachable({ErrorCode::broker_not_available, "all are down"}, now);
    EXPECT_EQ(outages.explain("late", now), "late: all are down");
    EXPECT_FALSE(outages.misconfiguration(Duration(), now));
}

TEST_F(OutagesTest, a_short_outage_is_forgotten_without_a_warning) {
    refuse(bootstrap, 5);
    pass(2);
    EXPECT_EQ(outages.explain("late", now), "late: broker 1: refused");
    EXPECT_FALSE(outages.take_warning(now));
    pass(2);
    EXPECT_EQ(outages.explain("late", now), "late");
    refuse(bootstrap, 5);
    EXPECT_FALSE(outages.take_warning(now));
}

TEST_F(OutagesTest, a_long_outage_gives_one_warning_a_minute) {
    refuse(bootstrap, 6);
    EXPECT_EQ(outages.take_warning(now), "broker 1: refused");
    refuse(bootstrap, 60);
    EXPECT_FALSE(outages.take_warning(now));
    refuse(bootstrap, 2);
    EXPECT_TRUE(outages.take_warning(now));
}

TEST_F(OutagesTest, an_address_that_drops_packets_is_named_before_the_attempt_ends) {
    outages.connecting(broker, advertised, now, now + Duration::seconds(10));
    EXPECT_EQ(outages.explain("late", now), "late");
    pass(1);
    EXPECT_THAT(outages.explain("late", now), HasSubstr("still connecting to kafka:9092"));
    EXPECT_FALSE(outages.misconfiguration(Duration(), now));
}

}  // namespace
}  // namespace pabal::client
