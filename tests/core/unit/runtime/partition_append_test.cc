// Appends that let the shard do other work meanwhile.
#include "tests/core/unit/runtime/data_world.h"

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

class WaitingBatches : public LongAppend {
protected:
    void append_soon(const std::string& value, AppendOutcome* outcome) {
        partition->append_soon(world.batch({value}), all, true, outcome);
    }
    void lose_and_regain_the_lead() {
        const BrokerId self(0);
        partition->lead({no_broker, LeaderEpoch(1), PartitionEpoch(1), {self}, {self}});
        partition->lead({self, LeaderEpoch(2), PartitionEpoch(2), {self}, {self}});
    }

    static constexpr auto all = replication::RequiredAcks::all;
    Partition* partition = world.partition("orders");
    AppendOutcome first;
    AppendOutcome second;
};

TEST_F(WaitingBatches, are_invisible_until_they_are_written) {
    append_soon("a", &first);
    append_soon("b", &second);
    EXPECT_EQ(partition->log()->log_end_offset(), Offset(0));
    partition->append_waiting();
    EXPECT_EQ(first.base_offset, Offset(0));
    EXPECT_EQ(second.base_offset, Offset(1));
    EXPECT_EQ(partition->high_watermark(), Offset(2));
}

TEST_F(WaitingBatches, are_not_overtaken_by_a_large_batch_or_one_of_the_broker) {
    append_soon("a", &first);
    world.run(append(large));
    append_soon("b", &second);
    partition->append_trusted(world.batch({"own"}), all, log::AppendOrigin::coordinator);
    EXPECT_EQ(world.values(partition), (std::vector<std::string>{"a", large, "b", "own"}));
}

TEST_F(WaitingBatches, hold_no_more_than_a_turn) {
    append_soon(std::string(600, 'a'), &first);
    append_soon(std::string(600, 'b'), &second);
    EXPECT_EQ(partition->log()->log_end_offset(), Offset(1));
    partition->append_waiting();
}

TEST_F(WaitingBatches, are_neither_written_nor_acknowledged_in_a_later_reign) {
    append_soon("written", &first);
    partition->append_waiting();
    append_soon("waiting", &second);
    lose_and_regain_the_lead();
    partition->append_waiting();
    EXPECT_TRUE(partition->must_wait(first, all));
    EXPECT_EQ(second.error, ErrorCode::not_leader_or_follower);
    EXPECT_EQ(world.values(partition), std::vector<std::string>{"written"});
}

}  // namespace
}  // namespace pabal::runtime
