// A mistake of a coordinator's machine costs one request. Its id returns to the committed state,
// from the log or from the store, and other ids notice nothing.
#include <gmock/gmock.h>

#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/share_coordinator.h"
#include "tests/core/unit/runtime/data_world.h"
#include "tests/core/unit/runtime/planted_mistakes.h"

namespace pabal::runtime {
namespace {

// The parameter is the size of the cache. Without one, the state is kept in the store.
class MistakesTest : public testing::TestWithParam<const char*> {
protected:
    MistakesTest() : world(1, {{"pabal.coordinator.cache.bytes", GetParam()}}) {
        EXPECT_TRUE(world.start().ok());
        orders = world.create_topic("orders");
        world.create_topic(std::string(group_topic));
        world.create_topic(std::string(share_topic));
        groups.emplace(&*world.ports, &world.config, world.partitions.get(), &world.log);
        follow();
        EXPECT_EQ(world.run(commit(1)), ErrorCode::none);
    }
    ~MistakesTest() override { world.run(groups->stop()); }

    void follow() { groups->apply(metadata::ClusterDelta::all_of(*world.image), world.image); }
    io::Task<ErrorCode> commit(std::int64_t offset) {
        wire::OffsetCommitRequest request{"g"};
        request.topics.push_back({"orders", orders, {{PartitionIndex(0), Offset(offset)}}});
        const auto response = co_await groups->commit(request, 9);
        co_return response.topics.at(0).partitions.at(0).error_code;
    }
    std::int64_t committed() {
        wire::OffsetFetchRequest::OffsetFetchRequestGroup request{"g"};
        request.topics.reset();
        const auto response = world.run(groups->fetch(request, false));
        return response.topics.at(0).partitions.at(0).committed_offset.value();
    }
    io::Task<ErrorCode> join(std::string group) {
        wire::JoinGroupRequest request{group, 60'000, 60'000};
        request.protocol_type = "consumer";
        request.protocols.push_back({"range", Bytes()});
        const group::Joiner joiner;
        const auto response = co_await groups->join(request, joiner);
        co_return response.error_code;
    }
    static io::Task<void> keep(io::Task<ErrorCode> task, std::optional<ErrorCode>* result) {
        const ErrorCode error = co_await task;
        *result = error;
    }
    // Starts a commit, and makes a mistake in the next one before the first is written.
    io::Task<ErrorCode> commit_twice(std::optional<ErrorCode>* first) {
        std::string id = "g";
        co_await groups->describe(id);
        io::detach(keep(commit(2), first));
        const PlantedMistakes planted;
        co_return co_await commit(3);
    }

    DataWorld world;
    TopicId orders;
    std::optional<GroupCoordinator> groups;
    std::optional<ErrorCode> own;
    std::optional<ErrorCode> other;
};

TEST_P(MistakesTest, only_the_effects_of_the_mistaken_request_are_dropped) {
    EXPECT_EQ(world.run(commit_twice(&other)), ErrorCode::unknown_server_error);
    EXPECT_EQ(committed(), 2);
    EXPECT_EQ(other, ErrorCode::none);
    EXPECT_EQ(groups->mistake_count(), 1U);
    EXPECT_THAT(world.sink.lines(),
                testing::Contains(testing::ContainsRegex("made a mistake.* id=g .*\\.h:[0-9]+")));
    EXPECT_EQ(world.run(commit(4)), ErrorCode::none);
    EXPECT_EQ(committed(), 4);
}

TEST_P(MistakesTest, only_the_waiting_requests_of_the_same_group_end) {
    for (const auto& [id, result] : {std::pair("g", &own), std::pair("neighbour", &other)}) {
        ASSERT_EQ(world.run(join(id)), ErrorCode::none);
        io::detach(keep(join(id), result));
    }
    {
        const PlantedMistakes planted;
        EXPECT_EQ(world.run(join("g")), ErrorCode::unknown_server_error);
    }
    EXPECT_EQ(world.run(groups->describe("g")).group_state, "Empty");
    EXPECT_EQ(own, ErrorCode::coordinator_not_available);
    EXPECT_EQ(world.run(groups->describe("neighbour")).members.size(), 2U);
    EXPECT_EQ(other, std::nullopt);
}

TEST_P(MistakesTest, a_mistake_without_a_request_loads_the_partition_again_after_a_pause) {
    {
        const PlantedMistakes planted;
        follow();
        world.scheduler.run_for(Duration::milliseconds(2500));
    }
    EXPECT_EQ(groups->mistake_count(), 3U);
    world.scheduler.run_for(Duration::seconds(1));
    EXPECT_EQ(committed(), 1);
}

TEST_P(MistakesTest, a_failed_look_up_of_the_standard_library_is_a_mistake_too) {
    const auto look_up = [](auto...) { return std::map<int, Status>().at(1); };
    survive_mistakes(true);
    const Status status = world.run(groups->use_share_group("jobs", true, look_up));
    survive_mistakes(false);
    EXPECT_EQ(status.error().code, ErrorCode::unknown_server_error);
    EXPECT_EQ(world.run(groups->list()).groups.size(), 1U);
}

TEST_P(MistakesTest, the_share_coordinator_returns_to_its_committed_state) {
    ShareCoordinator shares(&*world.ports, &world.config, world.partitions.get(), &world.log);
    shares.apply(metadata::ClusterDelta::all_of(*world.image), world.image);
    const auto call = [&](share::StateCall::Kind kind, std::int64_t start) {
        share::StateCall made{
            kind, {"jobs", {orders, PartitionIndex(0)}}, {.start = Offset(start)}};
        world.run(shares.serve({&made}));
        return made;
    };
    call(share::StateCall::Kind::initialize, 5);
    {
        const PlantedMistakes planted;
        EXPECT_FALSE(call(share::StateCall::Kind::write, 9).outcome.ok());
    }
    EXPECT_EQ(call(share::StateCall::Kind::read, 0).state.start, Offset(5));
    world.run(shares.stop());
}

INSTANTIATE_TEST_SUITE_P(Caches, MistakesTest, testing::Values("0", "10000000"));

TEST(MistakesDeathTest, a_mistake_aborts_in_tests_and_outside_of_coordinators) {
    const auto check = [] { CHECK_STATE(false, "planted"); };
    EXPECT_DEATH(static_cast<void>(find_mistake(check)), "assertion failed.*planted");
    const PlantedMistakes survives;
    EXPECT_DEATH(check(), "assertion failed.*planted");
    EXPECT_DEATH(static_cast<void>(find_mistake([] { ASSERT(false, "of a log"); })), "of a log");
}

}  // namespace
}  // namespace pabal::runtime
