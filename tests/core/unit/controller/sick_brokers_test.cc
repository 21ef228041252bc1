// Whom the controller suspends, for how long, and what a suspended broker keeps.
#include "controller/sick_brokers.h"

#include <gtest/gtest.h>

#include "controller/brokers.h"
#include "controller/placement.h"
#include "controller/topics.h"

namespace pabal::controller {
namespace {

class SickBrokersTest : public testing::Test {
protected:
    using Wait = wire::BrokerHeartbeatRequest::CommitWait;
    using Ids = std::vector<int>;

    static Wait disk(std::int64_t milliseconds, bool is_stalled = true) {
        return {"log directory /data", no_broker, milliseconds, is_stalled};
    }
    static Wait peer(int id, bool is_stalled = true) {
        return {"broker " + std::to_string(id), BrokerId(id), 4000, is_stalled};
    }

    SickBrokersTest() {
        wire::FeatureLevelRecord level;
        level.name = "metadata.version";
        level.feature_level = metadata::highest_metadata_version;
        apply({level});
        for (int id = 0; id < 3; ++id) register_with_epoch(id, 1);
        pass(5);
    }

    void register_with_epoch(int id, std::int64_t epoch) {
        wire::RegisterBrokerRecord registration;
        registration.broker_id = BrokerId(id);
        registration.broker_epoch = BrokerEpoch(epoch);
        apply({registration});
        beats[id] = {};
        beats[id].broker_id = BrokerId(id);
        beats[id].broker_epoch = BrokerEpoch(epoch);
        beats[id].current_metadata_offset = Offset(epoch);
        beats[id].reports_waits = true;
    }

    void create(const std::string& name, const Ids& replicas) {
        wire::CreateTopicsRequest request;
        auto& topic = request.topics.emplace_back();
        topic.name = name;
        topic.num_partitions = topic.replication_factor = -1;
        auto& assignment = topic.assignments.emplace_back();
        for (const int id : replicas) assignment.broker_ids.emplace_back(id);
        topic.configs.push_back({"min.insync.replicas", "2"});
        apply(topics.create(request, image).records);
    }

    void apply(const std::vector<metadata::Record>& records) {
        for (const auto& record : records) ASSERT_TRUE(image.replay(record, nullptr).ok());
        record_count += records.size();
    }

    // Lets the brokers send heartbeats. Returns those that are not active afterwards.
    Ids pass(int seconds) {
        for (int round = 0; round < 2 * seconds; ++round) {
            now = now + Duration::milliseconds(500);
            for (const auto& [id, beat] : beats) {
                sick.heard(beat, image, now);
                const bool is_suspended = sick.is_suspended(beat.broker_id);
                apply(heartbeat(beat, true, config, image, is_suspended).records);
            }
        }
        Ids inactive;
        for (int id = 0; id < 3; ++id) {
            if (!is_active(image, BrokerId(id))) inactive.push_back(id);
        }
        return inactive;
    }

    // Returns the seconds for which the broker stays away after a short stall.
    int probation_of(int id) {
        beats[id].waits = {disk(4000)};
        pass(1);
        beats[id].waits = {};
        int seconds = 1;
        while (!pass(1).empty()) ++seconds;
        return seconds;
    }

    // Returns the leader, followed by the in-sync replicas.
    Ids state_of(const std::string& topic) const {
        const auto& partition = image.topic(topic)->partitions[0];
        Ids state{partition.leader.value()};
        for (const BrokerId id : partition.isr) state.push_back(id.value());
        return state;
    }

    metadata::BrokerConfig config = *metadata::BrokerConfig::parse(
        {{"node.id", "0"},
         {"process.roles", "broker,controller"},
         {"listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"},
         {"controller.listener.names", "CONTROLLER"}});
    Topics topics{config, Prng(1)};
    SickBrokers sick{&config, true};
    metadata::ClusterImage image;
    std::map<int, wire::BrokerHeartbeatRequest> beats;
    Instant now;
    std::size_t record_count = 0;
};

TEST_F(SickBrokersTest, the_broker_that_explains_all_waits_is_suspended) {
    beats[0].waits = {peer(1, false), peer(2, false)};
    EXPECT_EQ(pass(10), Ids{});
    beats[0].waits = {peer(1), peer(2, false)};
    EXPECT_EQ(pass(1), Ids{0});
    EXPECT_EQ(sick.list(now).at(0).reason, "broker 0 gets no answer from broker 1");
}

TEST_F(SickBrokersTest, a_bad_link_costs_one_of_its_ends) {
    beats[1].waits = {peer(2)};
    EXPECT_EQ(pass(1), Ids{2});
    beats[2].waits = {peer(1)};
    const std::size_t before = record_count;
    EXPECT_EQ(pass(1000), Ids{2});
    EXPECT_EQ(record_count, before);
}

TEST_F(SickBrokersTest, nothing_moves_unless_the_others_are_known_to_be_better_off) {
    beats[1].waits = {disk(1500, false)};
    beats[2].waits = {disk(4000)};
    EXPECT_EQ(pass(10), Ids{});
    EXPECT_EQ(sick.list(now).at(0).reason, "its log directory /data is stalled");
    beats[1].reports_waits = false;
    EXPECT_EQ(pass(10), Ids{});
    beats[1].reports_waits = true;
    beats[1].waits = {disk(1000, false)};
    EXPECT_EQ(pass(1), Ids{2});
}

TEST_F(SickBrokersTest, each_relapse_doubles_the_probation_until_a_restart) {
    for (const int seconds : {3, 6, 12, 24, 48, 96, 192, 300, 300})
        EXPECT_EQ(probation_of(1), seconds);
    register_with_epoch(1, 2);
    EXPECT_EQ(probation_of(1), 3);
    pass(1000);
    EXPECT_EQ(probation_of(1), 3);
}

TEST_F(SickBrokersTest, a_broker_on_probation_stands_in_for_a_sick_or_dead_one) {
    for (int relapse = 0; relapse < 6; ++relapse) probation_of(1);
    beats[1].waits = {disk(4000)};
    EXPECT_EQ(pass(1), Ids{1});
    beats[1].waits = {peer(2)};
    beats[2].waits = {disk(4000)};
    EXPECT_EQ(pass(2), Ids{2});
    beats.erase(0);
    apply(fence_broker(BrokerId(0), config, image));
    EXPECT_EQ(pass(1), Ids{0});
}

TEST_F(SickBrokersTest, a_new_controller_continues_a_suspension) {
    beats[1].waits = beats[2].waits = {peer(0)};
    EXPECT_EQ(pass(1), Ids{0});
    beats[0].suspended_for = sick.list(now).at(0).reason;
    sick.begin();
    const std::size_t before = record_count;
    EXPECT_EQ(pass(60), Ids{0});
    EXPECT_EQ(record_count, before);
}

TEST_F(SickBrokersTest, a_suspended_broker_keeps_what_relies_on_it) {
    create("one", {0});
    create("two", {0, 1});
    create("three", {0, 1, 2});
    beats[0].waits = {disk(4000)};
    EXPECT_EQ(pass(1), Ids{0});
    const std::size_t before = record_count;
    pass(60);
    EXPECT_EQ(record_count, before);
    EXPECT_EQ(state_of("one"), (Ids{0, 0}));
    EXPECT_EQ(state_of("two"), (Ids{1, 0, 1}));
    EXPECT_EQ(state_of("three"), (Ids{1, 1, 2}));
    beats[0].waits = {};
    EXPECT_EQ(pass(3), Ids{});
}

TEST_F(SickBrokersTest, a_slow_trial_is_listed_and_prolongs_a_suspension_but_begins_none) {
    Wait trial = disk(4000);
    trial.is_only_trial = true;
    beats[0].waits = {trial};
    EXPECT_EQ(pass(60), Ids{});
    EXPECT_EQ(sick.list(now).at(0).reason, "its log directory /data is stalled");
    beats[1].waits = {peer(0)};
    EXPECT_EQ(pass(1), Ids{0});
    beats[1].waits = {};
    EXPECT_EQ(pass(60), Ids{0});
}

}  // namespace
}  // namespace pabal::controller
