#include "controller/sessions.h"

#include <gtest/gtest.h>

#include "metadata/broker_config.h"
#include "metadata/features.h"

namespace pabal::controller {
namespace {

// By what a broker shows that it is pabal.
enum class Sign : std::uint8_t { none, feature, heartbeat };

// Returns after how many whole seconds a new controller ends the session of a silent broker.
std::int64_t session_seconds(Sign sign, std::map<std::string, std::string> settings = {}) {
    settings.insert({{"node.id", "0"},
                     {"process.roles", "controller"},
                     {"listeners", "CONTROLLER://:0"},
                     {"controller.listener.names", "CONTROLLER"}});
    wire::RegisterBrokerRecord broker;
    broker.broker_id = BrokerId(1);
    broker.fenced = false;
    if (sign == Sign::feature)
        broker.features.push_back({std::string(metadata::pabal_feature.name), 0, 1});
    metadata::ClusterImage image;
    EXPECT_TRUE(image.replay(broker, nullptr).ok());
    Sessions sessions(*metadata::BrokerConfig::parse(settings));
    Instant now;
    sessions.begin(image, now);
    if (sign == Sign::heartbeat) sessions.spoke_as_pabal(broker.broker_id);
    while (sessions.elapsed(image, now).empty()) now = now + Sessions::tick;
    return (now - Instant()).to_milliseconds() / 1000;
}

TEST(BrokerSessions, a_broker_of_kafka_gets_the_default_of_kafka) {
    EXPECT_EQ(session_seconds(Sign::feature), 3);
    EXPECT_EQ(session_seconds(Sign::heartbeat), 3);
    EXPECT_EQ(session_seconds(Sign::none), 9);
}

TEST(BrokerSessions, a_timeout_that_is_set_holds_for_all) {
    EXPECT_EQ(session_seconds(Sign::feature, {{"broker.session.timeout.ms", "5000"}}), 5);
    EXPECT_EQ(session_seconds(Sign::none, {{"broker.session.timeout.ms", "5000"}}), 5);
}

}  // namespace
}  // namespace pabal::controller
