// Replication over a simulated network: acknowledged records are on all in-sync replicas, and
// survive every change of the leader.
#include <gtest/gtest.h>

#include <set>

#include "tests/core/unit/broker/replication_world.h"

namespace pabal::broker {
namespace {

TEST(Replication, an_acknowledged_batch_is_on_all_in_sync_replicas) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a", "b"}), ErrorCode::none);
    for (int id = 0; id < 3; ++id) EXPECT_EQ(world.values_on(id, "orders"), (Values{"a", "b"}));
    EXPECT_EQ(world.partition(0, "orders")->high_watermark(), Offset(2));
    world.wait([&] { return world.converged("orders"); });
}

TEST(Replication, an_acknowledgement_takes_two_round_trips) {
    ReplicationWorld world;
    world.network.profile.tail_one_in = 1u << 30;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"warm"}), ErrorCode::none);
    for (int i = 0; i < 50; ++i) {
        const auto begun = world.scheduler.now();
        ASSERT_EQ(world.produce(0, "orders", {std::to_string(i)}), ErrorCode::none);
        EXPECT_LT(world.scheduler.now() - begun, Duration::milliseconds(3));
    }
}

TEST(Replication, a_restarted_follower_catches_up_and_rejoins_the_isr) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    world.kill(2);
    const auto pending = world.begin_produce(0, "orders", {"b"});
    EXPECT_FALSE(world.within(Duration::seconds(2), [&] { return pending->done; }))
        << "an in-sync replica lacks the record";
    world.fail_over(2, "orders");
    world.wait([&] { return pending->done; });
    EXPECT_EQ(pending->error, ErrorCode::none);
    ASSERT_EQ(world.produce(0, "orders", {"c"}), ErrorCode::none);
    world.start(2);
    EXPECT_TRUE(world.within(Duration::seconds(5), [&] { return world.in_sync("orders"); }));
    world.wait([&] { return world.converged("orders"); });
    EXPECT_EQ(world.values_on(2, "orders"), (Values{"a", "b", "c"}));
}

TEST(Replication, a_hanging_follower_leaves_the_isr) {
    ReplicationWorld world(1, 3, {{"replica.lag.time.max.ms", "1000"}});
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    world.node(2).process->set_paused(true);
    ASSERT_EQ(world.produce(0, "orders", {"b"}), ErrorCode::none)
        << "producers no longer wait for it";
    EXPECT_EQ(world.state("orders").isr, (std::vector<BrokerId>{BrokerId(0), BrokerId(1)}));
    world.node(2).process->set_paused(false);
    EXPECT_TRUE(world.within(Duration::seconds(10), [&] { return world.converged("orders"); }));
}

TEST(Replication, a_new_leader_has_acknowledged_records_and_the_former_one_truncates_the_others) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a", "b"}), ErrorCode::none);
    // These records reach no follower.
    for (const char* other : {"b1", "b2"}) world.network.cut("b0", other);
    const auto lost = world.begin_produce(0, "orders", {"lost"});
    EXPECT_FALSE(world.within(Duration::seconds(1), [&] { return lost->done; }));
    world.kill(0);
    world.network.heal_all();
    world.fail_over(0, "orders");
    ASSERT_EQ(world.state("orders").leader, BrokerId(1));
    ASSERT_EQ(world.produce(1, "orders", {"c"}), ErrorCode::none);
    EXPECT_EQ(world.values_on(1, "orders"), (Values{"a", "b", "c"}));
    world.start(0);
    EXPECT_TRUE(world.within(Duration::seconds(5), [&] { return world.converged("orders"); }));
    EXPECT_EQ(world.values_on(0, "orders"), (Values{"a", "b", "c"}));
    // The truncated records do not reappear after a restart.
    world.kill(0);
    world.fail_over(0, "orders");
    world.start(0);
    EXPECT_TRUE(world.within(Duration::seconds(5), [&] { return world.converged("orders"); }));
    EXPECT_EQ(world.values_on(0, "orders"), (Values{"a", "b", "c"}));
}

TEST(Replication, a_former_leader_completes_pending_produce_requests) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    for (const char* other : {"b1", "b2"}) world.network.cut("b0", other);
    const auto lost = world.begin_produce(0, "orders", {"lost"});
    auto change = world.change_of("orders");
    change.leader = BrokerId(1);
    world.apply({metadata::Record(change)});
    EXPECT_TRUE(world.within(Duration::milliseconds(10), [&] { return lost->done; }));
    EXPECT_EQ(lost->error, ErrorCode::not_leader_or_follower);
    world.network.heal_all();
    world.wait([&] { return world.converged("orders"); });
    EXPECT_EQ(world.values_on(0, "orders"), (Values{"a"}));
}

// A pending fetch does not keep a follower from adding another partition.
TEST(Replication, a_follower_fetches_from_a_new_leader_at_once) {
    ReplicationWorld world;
    world.network.profile.tail_one_in = 1u << 30;
    world.create_topic("quiet", {1, 0, 2});
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(1, "quiet", {"q"}), ErrorCode::none);
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    auto change = world.change_of("orders");
    change.leader = BrokerId(1);
    world.apply({metadata::Record(change)});
    const auto begun = world.scheduler.now();
    ASSERT_EQ(world.produce(1, "orders", {"b"}), ErrorCode::none);
    EXPECT_LT(world.scheduler.now() - begun, Duration::milliseconds(50));
}

TEST(Replication, delete_records_responds_after_all_replicas_have_deleted) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a", "b", "c"}), ErrorCode::none);
    wire::DeleteRecordsRequest request;
    request.timeout_ms = 10'000;
    request.topics.emplace_back().name = "orders";
    request.topics[0].partitions.push_back({PartitionIndex(0), Offset(2)});
    RequestContext call;
    call.peer = &world.node(0).peer;
    const auto begun = world.scheduler.now();
    const auto response =
        world.run(handle_delete_records(world.node(0).context.get(), &call, request));
    EXPECT_EQ(response.topics[0].partitions[0].error_code, ErrorCode::none);
    EXPECT_EQ(response.topics[0].partitions[0].low_watermark, Offset(2));
    EXPECT_LT(world.scheduler.now() - begun, Duration::milliseconds(400));
    for (int id = 0; id < 3; ++id)
        EXPECT_EQ(world.partition(id, "orders")->log()->log_start_offset(), Offset(2)) << id;
    world.network.cut("b0", "b2");
    ASSERT_EQ(world.begin_produce(0, "orders", {"d"})->done, false);
    request.timeout_ms = 100;
    request.topics[0].partitions[0].offset = Offset(3);
    const auto late = world.run(handle_delete_records(world.node(0).context.get(), &call, request));
    EXPECT_EQ(late.topics[0].partitions[0].error_code, ErrorCode::request_timed_out);
}

TEST(Replication, a_follower_below_the_log_start_offset_restarts_there) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a", "b", "c"}), ErrorCode::none);
    world.kill(2);
    world.fail_over(2, "orders");
    for (int i = 0; i < 5; ++i)
        ASSERT_EQ(world.produce(0, "orders", {"x", "y", "z"}), ErrorCode::none);
    ASSERT_TRUE(world.partition(0, "orders")->delete_records(Offset(10)).ok());
    world.start(2);
    EXPECT_TRUE(world.within(Duration::seconds(10), [&] { return world.converged("orders"); }));
    EXPECT_EQ(world.partition(2, "orders")->log()->log_start_offset(), Offset(10));
    EXPECT_EQ(world.values_on(2, "orders"), world.values_on(0, "orders"));
    ASSERT_EQ(world.produce(0, "orders", {"end"}), ErrorCode::none);
}

// The follower must request the leader's log start offset, even while another partition is busy.
TEST(Replication, a_follower_below_the_log_start_offset_recovers_next_to_a_busy_partition) {
    for (const bool leader_keeps_sessions : {true, false}) {
        SCOPED_TRACE(leader_keeps_sessions);
        ReplicationWorld world(1, 2);
        if (!leader_keeps_sessions) world.node(0).sessions.emplace(0, Prng(5));
        world.create_topic("busy", {0, 1});
        world.create_topic("orders", {0});
        for (int i = 0; i < 5; ++i)
            ASSERT_EQ(world.produce(0, "orders", {"x", "y", "z"}), ErrorCode::none);
        ASSERT_TRUE(world.partition(0, "orders")->delete_records(Offset(10)).ok());
        ASSERT_EQ(world.produce(0, "busy", {"warm"}), ErrorCode::none);
        auto grow = world.change_of("orders");
        grow.replicas = std::vector<BrokerId>{BrokerId(0), BrokerId(1)};
        grow.adding_replicas = std::vector<BrokerId>{BrokerId(1)};
        grow.directories = std::vector<DirectoryId>(2);
        world.apply({metadata::Record(grow)});
        for (int i = 0; i < 20'000 && !world.in_sync("orders"); ++i) {
            static_cast<void>(world.begin_produce(0, "busy", {std::to_string(i)}));
            world.scheduler.run_for(Duration::microseconds(100));
        }
        EXPECT_TRUE(world.in_sync("orders"));
        EXPECT_EQ(world.partition(1, "orders")->log()->log_start_offset(), Offset(10));
        EXPECT_TRUE(world.within(Duration::seconds(10), [&] { return world.converged("busy"); }));
    }
}

TEST(Replication, with_flush_messages_1_all_in_sync_replicas_sync_before_the_acknowledgement) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2}, {{"flush.messages", "1"}});
    for (int i = 0; i < 10; ++i) {
        ASSERT_EQ(world.produce(0, "orders", {std::to_string(i)}), ErrorCode::none);
        for (int id = 0; id < 3; ++id) {
            EXPECT_EQ(world.partition(id, "orders")->log()->log_end_offset(), Offset(i + 1)) << id;
            EXPECT_TRUE(world.partition(id, "orders")->may_claim_end()) << id;
        }
    }
    for (int id = 0; id < 3; ++id) world.kill(id, sim::Death::power_lost);
    for (int id = 0; id < 3; ++id) world.start(id);
    for (int id = 0; id < 3; ++id) EXPECT_EQ(world.values_on(id, "orders").size(), 10u) << id;
}

TEST(Replication, a_consumer_reads_from_the_replica_in_its_rack) {
    ReplicationWorld world(
        1, 3,
        {{"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"}});
    const auto id = world.create_topic("orders", {0, 1, 2});
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    // The follower learns the high watermark at once.
    EXPECT_TRUE(world.within(Duration::milliseconds(100), [&] {
        return world.partition(1, "orders")->high_watermark() == Offset(1);
    }));
    const auto fetch = [&](int broker, std::int64_t offset, std::string rack) {
        wire::FetchRequest request;
        request.max_wait_ms = 0;
        request.min_bytes = 1;
        request.rack_id = std::move(rack);
        auto& topic = request.topics.emplace_back();
        topic.topic_id = id;
        auto& wish = topic.partitions.emplace_back();
        wish.fetch_offset = Offset(offset);
        wish.partition_max_bytes = 1 << 20;
        RequestContext call;
        call.peer = &world.node(broker).peer;
        call.version = 17;
        auto response =
            world.run(handle_fetch(world.node(broker).context.get(), &call, std::move(request)));
        return std::move(response.responses.at(0).partitions.at(0));
    };
    EXPECT_EQ(fetch(0, 0, "rack-1").preferred_read_replica, BrokerId(1));
    EXPECT_TRUE(!fetch(0, 0, "rack-1").records || fetch(0, 0, "rack-1").records->empty());
    EXPECT_EQ(fetch(0, 0, "rack-0").preferred_read_replica, no_broker);
    EXPECT_EQ(fetch(0, 0, "").preferred_read_replica, no_broker);
    EXPECT_EQ(fetch(0, 0, "elsewhere").preferred_read_replica, no_broker);
    const auto near = fetch(1, 0, "rack-1");
    EXPECT_EQ(near.error_code, ErrorCode::none);
    EXPECT_GT(near.records->size(), 0u);
    EXPECT_EQ(fetch(1, 5, "rack-1").error_code, ErrorCode::offset_out_of_range);
}

TEST(Replication, an_acknowledgement_needs_min_insync_replicas) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1, 2}, {{"min.insync.replicas", "2"}});
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    for (const int id : {1, 2}) {
        world.kill(id);
        world.fail_over(id, "orders");
    }
    EXPECT_EQ(world.produce(0, "orders", {"b"}), ErrorCode::not_enough_replicas);
    world.start(1);
    world.wait([&] { return world.state("orders").isr.size() == 2; });
    EXPECT_EQ(world.produce(0, "orders", {"c"}), ErrorCode::none);
}

TEST(Replication, a_partition_is_reassigned) {
    ReplicationWorld world;
    world.create_topic("orders", {0, 1});
    ASSERT_EQ(world.produce(0, "orders", {"a"}), ErrorCode::none);
    auto grow = world.change_of("orders");
    grow.replicas = std::vector<BrokerId>{BrokerId(0), BrokerId(1), BrokerId(2)};
    grow.adding_replicas = std::vector<BrokerId>{BrokerId(2)};
    grow.directories = std::vector<DirectoryId>(3);
    world.apply({metadata::Record(grow)});
    EXPECT_TRUE(world.within(Duration::seconds(5), [&] { return world.in_sync("orders"); }));
    auto shrink = world.change_of("orders");
    shrink.replicas = std::vector<BrokerId>{BrokerId(1), BrokerId(2)};
    shrink.isr = shrink.replicas;
    shrink.adding_replicas = std::vector<BrokerId>();
    shrink.directories = std::vector<DirectoryId>(2);
    shrink.leader = BrokerId(2);
    world.apply({metadata::Record(shrink)});
    EXPECT_EQ(world.partition(0, "orders"), nullptr);
    ASSERT_EQ(world.produce(2, "orders", {"b"}), ErrorCode::none);
    EXPECT_EQ(world.values_on(1, "orders"), (Values{"a", "b"}));
}

// The rate of a reassignment is limited by the leader or the follower (KIP-73).
TEST(Replication, a_throttled_replica_catches_up_slowly) {
    for (const char* side : {"leader", "follower"}) {
        ReplicationWorld world(1, 3, {{"replica.fetch.max.bytes", "4096"}});
        const std::string replicas = std::string(side) + ".replication.throttled.replicas";
        world.create_topic("orders", {0, 1, 2}, {{replicas, "0:0,0:2"}});
        wire::ConfigRecord rate;
        rate.resource_type = 4;
        rate.resource_name = side == std::string("leader") ? "0" : "2";
        rate.name = std::string(side) + ".replication.throttled.rate";
        rate.value = "10000";
        world.kill(2);
        world.fail_over(2, "orders");
        const std::string kilobyte(1000, 'x');
        for (int i = 0; i < 60; ++i)
            ASSERT_EQ(world.produce(0, "orders", {kilobyte}), ErrorCode::none);
        world.apply({metadata::Record(rate)});
        // Producers wait for a replica that was caught up within replica.lag.time.max.ms, so the
        // leader would not throttle it.
        world.within(Duration::seconds(31), [] { return false; });
        world.start(2);
        EXPECT_FALSE(world.within(Duration::seconds(3), [&] { return world.in_sync("orders"); }))
            << side;
        // In-sync replicas are not throttled.
        ASSERT_EQ(world.produce(0, "orders", {"end"}), ErrorCode::none);
        EXPECT_TRUE(world.within(Duration::seconds(20), [&] { return world.converged("orders"); }))
            << side;
        ASSERT_EQ(world.produce(0, "orders", {kilobyte}), ErrorCode::none);
    }
}

// Brokers crash and restart at random times. Each acknowledged record must be in the log once.
TEST(Replication, no_acknowledged_record_is_lost_while_brokers_crash) {
    for (std::uint64_t seed = 1; seed <= 25; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        ReplicationWorld world(seed);
        Prng random(seed * 7919);
        ReplicationWorld::Properties settings;
        if (seed % 3 == 0) settings["flush.messages"] = "1";
        world.create_topic("orders", {0, 1, 2}, settings);
        Values acknowledged;
        std::vector<std::pair<std::string, std::shared_ptr<ReplicationWorld::Produced>>> pending;
        int dead = -1;
        for (int i = 0; i < 120; ++i) {
            const auto leader = world.state("orders").leader.value();
            if (world.node(leader).alive()) {
                const auto value = std::to_string(i);
                pending.emplace_back(value, world.begin_produce(leader, "orders", {value}));
            }
            world.scheduler.run_for(
                Duration::microseconds(static_cast<std::int64_t>(random.below(2000))));
            if (dead < 0 && random.below(12) == 0) {
                dead = static_cast<int>(random.below(3));
                world.kill(dead);
            } else if (dead >= 0 && random.below(5) == 0) {
                world.fail_over(dead, "orders");
                world.scheduler.run_for(
                    Duration::milliseconds(static_cast<std::int64_t>(random.below(20))));
                world.start(dead);
                dead = -1;
                world.wait([&] { return world.in_sync("orders"); });
            }
            if (HasFatalFailure()) return;
        }
        if (dead >= 0) {
            world.fail_over(dead, "orders");
            world.start(dead);
        }
        world.wait([&] { return world.converged("orders"); });
        for (const auto& [value, produced] : pending) {
            world.wait([&] { return produced->done; });
            if (produced->error == ErrorCode::none) acknowledged.push_back(value);
        }
        const auto held = world.values_on(world.state("orders").leader.value(), "orders");
        const std::set<std::string> unique(held.begin(), held.end());
        EXPECT_EQ(unique.size(), held.size());
        for (const auto& value : acknowledged) EXPECT_EQ(unique.count(value), 1u) << value;
        EXPECT_GT(acknowledged.size(), 20u);
        for (int id = 0; id < 3; ++id) EXPECT_EQ(world.values_on(id, "orders"), held);
    }
}

}  // namespace
}  // namespace pabal::broker
