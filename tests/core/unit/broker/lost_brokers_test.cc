#include "broker/lost_brokers.h"

#include <gtest/gtest.h>

#include "broker/request.h"
#include "metadata/record.h"
#include "sim/clock.h"

namespace pabal::broker {
namespace {

class LostBrokersTest : public testing::Test {
protected:
    LostBrokersTest() {
        for (const int id : {1, 2}) {
            wire::RegisterBrokerRecord record;
            record.broker_id = BrokerId(id);
            record.broker_epoch = BrokerEpoch(7);
            record.end_points.emplace_back().name = "PLAINTEXT";
            replay(record);
            publish();
            change(id, -1);
        }
        publish();
        peer_.listener_name = "PLAINTEXT";
        peer_.software_name = "confluent-kafka-python";
        peer_.software_version = "2.6.1-rdkafka-2.6.1";
    }

    template <class Content>
    void replay(Content content) {
        metadata::Record record;
        record.content = std::move(content);
        ASSERT_TRUE(image_.replay(record, &delta_).ok());
    }
    void publish() {
        lost_brokers_.apply(delta_, image_);
        delta_ = {};
    }
    // 1 sets the flag, -1 clears it, 0 leaves it.
    void change(int id, int fenced, int leaving = 0) {
        wire::BrokerRegistrationChangeRecord record;
        record.broker_id = BrokerId(id);
        record.broker_epoch = BrokerEpoch(7);
        record.fenced = static_cast<std::int8_t>(fenced);
        record.in_controlled_shutdown = static_cast<std::int8_t>(leaving);
        replay(record);
    }
    // The brokers that are listed in addition to the live ones.
    std::vector<BrokerId> listed() {
        wire::MetadataResponse response;
        lost_brokers_.add_to(&response, image_, peer_);
        std::vector<BrokerId> ids;
        for (const auto& broker : response.brokers) ids.push_back(broker.node_id);
        return ids;
    }

    sim::Scheduler scheduler_{1};
    sim::Clock clock_{scheduler_, "broker", {}};
    metadata::ClusterImage image_;
    metadata::ClusterDelta delta_;
    LostBrokers lost_brokers_{&clock_};
    Peer peer_;
};

const std::vector<BrokerId> none;
const std::vector<BrokerId> the_lost{BrokerId(1)};

TEST_F(LostBrokersTest, ALostBrokerIsListedForAWhile) {
    EXPECT_EQ(listed(), none);
    change(1, 1);
    publish();
    EXPECT_EQ(listed(), the_lost);
    scheduler_.run_for(LostBrokers::listed_for - Duration::milliseconds(1));
    EXPECT_EQ(listed(), the_lost);
    scheduler_.run_for(Duration::milliseconds(1));
    EXPECT_EQ(listed(), none);
}

TEST_F(LostBrokersTest, ABrokerThatShutDownIsListedForAWhile) {
    change(1, 0, 1);
    publish();
    EXPECT_EQ(listed(), none);
    change(1, 1);
    publish();
    EXPECT_EQ(listed(), the_lost);
}

TEST_F(LostBrokersTest, OtherClientsNeverSeeALostBroker) {
    peer_.software_name = "apache-kafka-java";
    peer_.software_version = "4.3.0";
    change(1, 1);
    publish();
    EXPECT_EQ(listed(), none);
}

TEST_F(LostBrokersTest, ABrokerThatReturnedIsListedOnce) {
    change(1, 1);
    publish();
    change(1, -1);
    publish();
    EXPECT_EQ(listed(), none);
}

}  // namespace
}  // namespace pabal::broker
