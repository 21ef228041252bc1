// The steps that a broker logs for a timeline.
#include "broker/faults/traffic_meter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/exchange.h"
#include "broker/faults/fault_hook.h"
#include "tests/core/unit/broker/handler_world.h"
#include "wire/consumer_group_heartbeat.h"
#include "wire/consumer_protocol.h"
#include "wire/join_group.h"
#include "wire/offset_commit.h"
#include "wire/versioned.h"

namespace pabal::broker {
namespace {

class MeteredWorld final : public HandlerWorld, public SharedFaults {
public:
    MeteredWorld() {
        context->faults = &hook;
        peer.application = "billing";
        orders = create_topic("orders", 2);
    }

    void write(std::int16_t acks, std::vector<std::string> values) {
        auto message = produce_request(acks);
        add(&message, "orders", 0, batch(std::move(values)));
        call(std::move(message), 9);
    }
    TrafficMeter meter() { return TrafficMeter(&*context, this); }

    std::optional<std::vector<Fault>> faults_after(std::uint64_t*) const override { return {}; }
    std::int64_t count(std::int32_t) override { return 0; }
    std::int64_t counted(std::int32_t) const override { return 0; }
    void confirm(std::int32_t) override {}
    void log(const LoggedRequest&) override {}
    void note(const ClientFact&) override {}
    bool is_metered() const override { return has_timeline; }
    void log(Traffic step) override { steps.push_back(std::move(step)); }
    bool identifies_processes() const override { return false; }
    ClientProcess process_at(std::uint16_t) const override { return {}; }
    const Subjects& subjects_of(std::int16_t) const override { std::abort(); }

    FaultHook hook{&*context, this};
    TopicId orders;
    bool has_timeline = true;
    std::vector<Traffic> steps;
};

auto step_of(Traffic::Kind kind) {
    return testing::Field(&Traffic::kind, kind);
}

auto step_of(Traffic::Kind kind, std::int64_t begin, std::int64_t end) {
    const auto offsets = [](const Traffic& step) {
        return std::pair(step.records.begin, step.records.end);
    };
    return testing::AllOf(step_of(kind), testing::ResultOf(offsets, std::pair(begin, end)));
}

TEST(TrafficMeter, nothing_is_logged_without_a_timeline) {
    MeteredWorld world;
    world.has_timeline = false;
    world.write(-1, {"a"});
    world.call(HandlerWorld::fetch_request({{"orders"}}), 12);
    EXPECT_TRUE(world.steps.empty());
}

TEST(TrafficMeter, a_write_is_acknowledged_unless_its_producer_waits_for_nothing) {
    using enum Traffic::Kind;
    MeteredWorld world;
    world.write(-1, {"a", "b"});
    world.write(0, {"c"});
    world.write(1, {"d"});
    EXPECT_THAT(world.steps,
                testing::ElementsAre(step_of(written, 0, 2), step_of(acknowledged, 0, 2),
                                     step_of(written, 2, 3), step_of(written, 3, 4),
                                     step_of(acknowledged, 3, 4)));
}

TEST(TrafficMeter, a_fetch_ends_with_the_last_batch_that_fits) {
    MeteredWorld world;
    // The headers of these batches fill more than one buffer.
    for (int index = 0; index < 100; ++index) world.write(-1, {"a", "b"});
    const auto batch_bytes = static_cast<std::int32_t>(world.batch({"a", "b"}).size());
    for (const std::int32_t batch_count : {1, 2, 60, 97}) {
        world.steps.clear();
        world.call(HandlerWorld::fetch_request({{"orders", 0, 7, batch_count * batch_bytes}}), 12);
        EXPECT_THAT(world.steps,
                    testing::ElementsAre(step_of(Traffic::Kind::fetched, 7, 6 + 2 * batch_count)));
    }
}

TEST(TrafficMeter, only_records_that_reach_an_application_are_fetched) {
    MeteredWorld world;
    world.write(-1, {"a"});
    world.steps.clear();
    world.call(HandlerWorld::fetch_request({{"orders", 0, 1}}), 12);
    world.peer.application.reset();
    world.call(HandlerWorld::fetch_request({{"orders"}}), 12);
    EXPECT_TRUE(world.steps.empty());
}

TEST(TrafficMeter, a_classic_member_holds_the_partitions_that_its_join_lists) {
    MeteredWorld world;
    auto request = world.request(9);
    ExchangeOf<wire::JoinGroupRequest, wire::JoinGroupResponse, &handle_join_group> join(&request);
    wire::ConsumerProtocolSubscription subscription;
    auto& owned = subscription.owned_partitions.emplace_back();
    owned.topic = "orders";
    owned.partitions = {PartitionIndex(1)};
    join.request.member_id = "ann";
    join.request.protocols.emplace_back().metadata = wire::encode_versioned(subscription, 1);
    for (const char* type : {"connect", "consumer"}) {
        join.request.protocol_type = type;
        world.meter().note_request(request, join);
    }
    ASSERT_THAT(world.steps, testing::ElementsAre(step_of(Traffic::Kind::holds)));
    EXPECT_THAT(world.steps[0].topics, testing::ElementsAre("orders"));
    EXPECT_THAT(world.steps[0].partitions, testing::ElementsAre(1));
}

TEST(TrafficMeter, heartbeats_of_the_new_protocol_show_a_members_life) {
    using enum Traffic::Kind;
    MeteredWorld world;
    auto request = world.request(1);
    ExchangeOf<wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupHeartbeatResponse,
               &handle_consumer_group_heartbeat>
        beat(&request);
    beat.request.member_id = "ann";
    const std::string member = world.meter().note_request(request, beat);
    auto& given = beat.response.assignment.emplace().topic_partitions.emplace_back();
    given.topic_id = world.orders;
    given.partitions = {PartitionIndex(0), PartitionIndex(1)};
    world.meter().note_response(request, beat, {.groups = {"billing"}}, member);
    beat.request.topic_partitions.emplace();
    world.meter().note_request(request, beat);
    beat.request.member_epoch = -1;
    world.meter().note_request(request, beat);
    ASSERT_THAT(world.steps, testing::ElementsAre(step_of(heard), step_of(assigned), step_of(holds),
                                                  step_of(left)));
    EXPECT_EQ(world.steps[1].member, "ann");
    EXPECT_THAT(world.steps[1].topics, testing::ElementsAre("orders", "orders"));
    EXPECT_TRUE(world.steps[2].partitions.empty());
}

TEST(TrafficMeter, a_refused_commit_is_not_logged) {
    MeteredWorld world;
    auto request = world.request(8);
    ExchangeOf<wire::OffsetCommitRequest, wire::OffsetCommitResponse, &handle_offset_commit> commit(
        &request);
    LoggedRequest logged{.api = std::to_underlying(wire::ApiKey::offset_commit),
                         .groups = {"billing"},
                         .topics = {"orders"},
                         .partitions = {{.offset = 5}}};
    for (const ErrorCode error : {ErrorCode::illegal_generation, ErrorCode::none}) {
        logged.error = error;
        world.meter().note_response(request, commit, logged, "ann");
    }
    EXPECT_THAT(world.steps, testing::ElementsAre(step_of(Traffic::Kind::committed, -1, 5)));
}

}  // namespace
}  // namespace pabal::broker
