// Which clients allow their heartbeats to be delayed.
#include "broker/request.h"

#include <gtest/gtest.h>

namespace pabal::broker {
namespace {

bool supports_long_heartbeats(std::string name, std::string version) {
    Peer peer;
    peer.software_name = std::move(name);
    peer.software_version = std::move(version);
    return peer.supports_long_heartbeats();
}

TEST(Peer, sends_other_requests_during_a_heartbeat_if_its_client_is_known_to) {
    EXPECT_TRUE(supports_long_heartbeats("apache-kafka-java", "4.3.0"));
    EXPECT_TRUE(supports_long_heartbeats("librdkafka", "2.11.0"));
    EXPECT_TRUE(supports_long_heartbeats("confluent-kafka-python", "2.11.0-rdkafka-2.11.0"));
    EXPECT_FALSE(supports_long_heartbeats("sarama", "1.46.0"));
    EXPECT_FALSE(supports_long_heartbeats("kgo", "v1.19.0"));
    EXPECT_FALSE(supports_long_heartbeats("", ""));
}

}  // namespace
}  // namespace pabal::broker
