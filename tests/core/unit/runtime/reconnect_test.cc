// How long the group coordinator keeps a member whose connection was closed.
#include <gtest/gtest.h>

#include "runtime/coordinators/group_coordinator.h"
#include "tests/core/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

// A coordinator with one group of one member.
struct LoneMember {
    explicit LoneMember(std::map<std::string, std::string> properties = {})
        : world(1, with_reconnect_timeout(std::move(properties))) {
        EXPECT_TRUE(world.start().ok());
        world.create_topic(std::string(group_topic), 1);
        groups.emplace(&*world.ports, &world.config, world.partitions.get(), &world.log);
        groups->apply(metadata::ClusterDelta::all_of(*world.image), world.image);
        heartbeat();
    }
    ~LoneMember() { world.run(groups->stop()); }

    static std::map<std::string, std::string> with_reconnect_timeout(
        std::map<std::string, std::string> properties) {
        properties.emplace("pabal.group.reconnect.timeout.ms", "500");
        return properties;
    }
    void heartbeat() {
        wire::ConsumerGroupHeartbeatRequest request;
        request.group_id = last.group_id = "g";
        request.member_id = last.member_id = "member";
        request.member_epoch = epoch;
        group::Caller caller;
        caller.received = last.received = world.ports->clock.now();
        const auto response = world.run(groups->consumer_heartbeat(request, caller, nullptr));
        EXPECT_EQ(response.error_code, ErrorCode::none);
        epoch = response.member_epoch;
    }
    void disconnect() { groups->connection_lost(last); }
    void stall_broker() {
        world.process->set_paused(true);
        world.scheduler.run_for(Duration::seconds(5));
        world.process->set_paused(false);
    }
    bool remains_after(std::int64_t milliseconds) {
        world.scheduler.run_for(Duration::milliseconds(milliseconds));
        return !world.run(groups->describe_consumer("g")).members.empty();
    }

    DataWorld world;
    std::optional<GroupCoordinator> groups;
    group::LastHeartbeat last;
    std::int32_t epoch = 0;
};

TEST(Reconnect, the_settings_decide_when_a_disconnected_member_is_removed) {
    const std::pair<std::map<std::string, std::string>, int> cases[] = {
        {{}, 1'500},
        {{{"group.consumer.heartbeat.interval.ms", "5000"}}, 5'500},
        {{{"group.consumer.session.timeout.ms", "20000"}}, 20'000},
        {{{"pabal.group.reconnect.timeout.ms", "0"}}, 45'000},
    };
    for (const auto& [properties, milliseconds] : cases) {
        LoneMember member(properties);
        member.disconnect();
        EXPECT_TRUE(member.remains_after(milliseconds - 100)) << milliseconds;
        EXPECT_FALSE(member.remains_after(300)) << milliseconds;
    }
}

TEST(Reconnect, a_member_that_returns_has_its_whole_session) {
    LoneMember member;
    member.disconnect();
    EXPECT_TRUE(member.remains_after(1'400));
    member.heartbeat();
    EXPECT_TRUE(member.remains_after(44'000));
}

TEST(Reconnect, moving_the_clock_does_not_use_up_the_time) {
    LoneMember member;
    member.disconnect();
    member.world.process->clock().advance_policy(Duration::seconds(30));
    EXPECT_TRUE(member.remains_after(1'400));
    EXPECT_FALSE(member.remains_after(300));
}

TEST(Reconnect, a_slow_response_allows_for_the_clients_backoff) {
    LoneMember member;
    member.last.response_time = Duration::seconds(1);
    member.disconnect();
    EXPECT_TRUE(member.remains_after(14'000));
    EXPECT_FALSE(member.remains_after(3'000));
}

TEST(Reconnect, a_stall_of_the_broker_allows_for_the_clients_backoff) {
    for (const bool disconnects_first : {true, false}) {
        LoneMember member;
        if (disconnects_first) member.disconnect();
        member.stall_broker();
        EXPECT_TRUE(member.remains_after(50));
        if (!disconnects_first) member.disconnect();
        EXPECT_TRUE(member.remains_after(14'000));
        EXPECT_FALSE(member.remains_after(3'000));
    }
}

TEST(Reconnect, an_earlier_stall_makes_no_difference) {
    LoneMember member;
    member.stall_broker();
    EXPECT_TRUE(member.remains_after(1'000));
    member.disconnect();
    EXPECT_FALSE(member.remains_after(1'700));
}

}  // namespace
}  // namespace pabal::runtime
