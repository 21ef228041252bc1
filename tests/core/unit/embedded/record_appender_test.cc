// What callers of a producer get while they wait. The function that blocks them acts as the
// producer's shard, so the tests need no threads.
#include "embedded/record_appender.h"

#include <gtest/gtest.h>

#include <string>

namespace pabal::embedded {
namespace {

using client::RecordAccumulator;
using Kind = AppendError::Kind;

class RecordAppenderTest : public testing::Test {
protected:
    // Deliveries reference their accumulator until it is closed.
    ~RecordAppenderTest() override { records->close({ErrorCode::network_exception, "closed"}); }

    static RecordAccumulator::Options small_buffer() {
        RecordAccumulator::Options options;
        options.buffer_memory = 100;
        return options;
    }
    static bool learn_partitions(RecordAccumulator& accumulator, std::uint64_t, Duration) {
        accumulator.set_partitions("orders", 2);
        return true;
    }
    static bool fail_batches(RecordAccumulator& accumulator, std::uint64_t, Duration) {
        for (auto& batch : accumulator.take_begun_before(Instant::never())) {
            accumulator.fail(std::move(batch), {ErrorCode::not_leader_or_follower, "no leader"});
        }
        return true;
    }
    static bool close(RecordAccumulator& accumulator, std::uint64_t, Duration) {
        accumulator.close({ErrorCode::network_exception, "closed"});
        return true;
    }
    static bool change_nothing(RecordAccumulator&, std::uint64_t, Duration) { return true; }
    static bool interrupt(RecordAccumulator&, std::uint64_t, Duration) { return false; }

    NewRecord record(std::int64_t timestamp = 1000) const {
        return {as_bytes(value), std::nullopt, WallTime{timestamp}, {}};
    }
    Kind failure(BlockUntilChange block, std::optional<std::int64_t> partition = std::nullopt) {
        const auto appended = appender.append("orders", partition, record(), block);
        EXPECT_FALSE(appended.ok());
        return appended.error().kind;
    }

    const std::string value = std::string(60, 'v');
    const std::shared_ptr<RecordAccumulator> records = std::make_shared<RecordAccumulator>(
        small_buffer(), Prng(1), [] { return Instant(); }, [] {}, [] {});
    RecordAppender appender{records, {Duration::milliseconds(1), 100}};
};

TEST_F(RecordAppenderTest, WaitsForTheTopicAndForRoom) {
    ASSERT_TRUE(appender.append("orders", 1, record(), learn_partitions).ok());
    const auto second = appender.append("orders", 1, record(), fail_batches);
    ASSERT_TRUE(second.ok());
    EXPECT_EQ(second->delivery->partition, PartitionIndex(1));
    EXPECT_EQ(second->index, 0u);
}

TEST_F(RecordAppenderTest, SaysWhyAnUnknownTopicEndsTheWait) {
    EXPECT_EQ(failure(nullptr), Kind::would_block);
    EXPECT_EQ(failure(interrupt), Kind::interrupted);
    EXPECT_EQ(failure(change_nothing), Kind::rejected);
    EXPECT_EQ(failure(close), Kind::closed);
}

TEST_F(RecordAppenderTest, SaysWhyAFullBufferEndsTheWait) {
    ASSERT_TRUE(appender.append("orders", 0, record(), learn_partitions).ok());
    EXPECT_EQ(failure(nullptr), Kind::would_block);
    EXPECT_EQ(failure(interrupt), Kind::interrupted);
    EXPECT_EQ(failure(change_nothing), Kind::buffer_full);
    EXPECT_EQ(failure(close), Kind::closed);
}

TEST_F(RecordAppenderTest, RejectsAPartitionThatDoesNotExist) {
    EXPECT_EQ(failure(learn_partitions, 2), Kind::invalid_argument);
}

TEST_F(RecordAppenderTest, KeepsTheRecordsBeforeAnError) {
    BulkDelivery delivery;
    const NewRecord given[] = {record(), record(-1)};
    const auto appended = appender.append("orders", 0, given, learn_partitions, &delivery);
    ASSERT_FALSE(appended.ok());
    EXPECT_EQ(appended.error().kind, Kind::invalid_argument);
    EXPECT_EQ(delivery.size(), 1u);
}

TEST_F(RecordAppenderTest, CountsTheRecordsThatWereNotDelivered) {
    BulkDelivery delivery;
    const NewRecord given[] = {record(), record(), record()};
    ASSERT_TRUE(appender.partition_count("orders", learn_partitions).ok());
    ASSERT_TRUE(appender.append("orders", 0, given, fail_batches, &delivery).ok());
    EXPECT_FALSE(delivery.done());
    EXPECT_EQ(delivery.wait(Instant::never(), interrupt), Waited::interrupted);
    EXPECT_EQ(delivery.wait(Instant::never(), fail_batches), Waited::ready);
    const BulkDelivery twice = delivery.joined(delivery);
    EXPECT_EQ(twice.outcome().error().message, "6 of 6 records were not delivered: no leader");
}

}  // namespace
}  // namespace pabal::embedded
