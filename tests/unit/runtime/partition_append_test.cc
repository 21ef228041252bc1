// Appends that let the shard do other work meanwhile.
#include "tests/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

class LongAppend : public testing::Test {
protected:
    LongAppend() {
        EXPECT_TRUE(world.start().ok());
        topic = world.create_topic("orders", 2);
    }

    io::Task<void> append(std::string value, bool allowed = true) {
        const std::function<bool()> allow = [allowed] { return allowed; };
        const Bytes batch = world.batch({value});
        Partition* partition = world.partition("orders");
        const auto outcome =
            co_await partition->append_in_turns(batch, replication::RequiredAcks::all, true, allow);
        errors.push_back(outcome.error);
    }
    void slow_down() {
        WritePace& pace = world.partition("orders")->directory()->pace;
        pace.record(Duration::milliseconds(20));
        EXPECT_FALSE(pace.is_slow());
        while (!pace.is_slow()) pace.record(Duration::milliseconds(20));
    }

    DataWorld world{1, {{"pabal.shards.turn.bytes", "1000"}}};
    TopicId topic;
    const std::string large = std::string(3500, 'x');
    std::vector<ErrorCode> errors;
};

TEST_F(LongAppend, is_invisible_until_it_ends_and_delays_only_its_partition) {
    io::detach(append(large));
    EXPECT_EQ(world.partition("orders")->log()->log_end_offset(), Offset(0));
    EXPECT_FALSE(world.partition("orders", 0)->appends_at_once(world.batch({"small"})));
    EXPECT_TRUE(world.partition("orders", 1)->appends_at_once(world.batch({"small"})));
    world.run(append("small"));
    EXPECT_EQ(world.values(world.partition("orders")), (std::vector<std::string>{large, "small"}));
}

TEST_F(LongAppend, asks_again_before_it_writes) {
    world.run(append(large + large, false));
    EXPECT_EQ(errors, std::vector{ErrorCode::concurrent_transactions});
    EXPECT_EQ(world.partition("orders")->log()->size_bytes(), 0);
}

TEST_F(LongAppend, ends_before_the_metadata_changes) {
    slow_down();
    io::detach(append(large));
    world.delete_topic(topic);
    EXPECT_EQ(errors, std::vector{ErrorCode::none});
}

TEST_F(LongAppend, leaves_nothing_if_the_process_is_killed) {
    world.run(append("kept"));
    io::detach(append(large));
    world.crash(sim::Death::killed);
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(errors.back(), ErrorCode::kafka_storage_error);
    EXPECT_EQ(world.values(world.partition("orders")), std::vector<std::string>{"kept"});
}

TEST_F(LongAppend, a_slow_directory_is_written_by_the_disk_pool_until_it_recovers) {
    slow_down();
    io::detach(append("small"));
    EXPECT_TRUE(errors.empty());
    for (int i = 0; i < 5; ++i) world.run(append("small"));
    EXPECT_TRUE(world.partition("orders")->appends_at_once(world.batch({"small"})));
    EXPECT_EQ(world.values(world.partition("orders")).size(), 6u);
}

}  // namespace
}  // namespace pabal::runtime
