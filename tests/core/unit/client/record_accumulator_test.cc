#include "client/record_accumulator.h"

#include <gtest/gtest.h>

#include <set>

#include "record/batch_builder.h"
#include "record/partitioner.h"
#include "record/record_batch.h"

namespace pabal::client {
namespace {

class RecordAccumulatorTest : public testing::Test {
protected:
    std::shared_ptr<RecordAccumulator> make(RecordAccumulator::Options options) {
        made.push_back(std::make_shared<RecordAccumulator>(
            options, Prng(1), [this] { return now; }, [this] { ++wakes; }, [this] { ++tellings; }));
        return made.back();
    }
    // Deliveries reference their accumulator until it is closed.
    ~RecordAccumulatorTest() override {
        for (const auto& one : made) {
            one->close(Error{ErrorCode::network_exception, "closed"});
            const auto lock = one->lock();
            one->take_ended(lock);
        }
    }
    // A topic with this number of partitions.
    ProducedTopic* topic(RecordAccumulator& to, std::size_t partitions) {
        ProducedTopic* topic = nullptr;
        {
            const auto lock = to.lock();
            topic = to.topic(lock, "orders").value();
        }
        to.set_partitions("orders", partitions);
        return topic;
    }
    static RecordAccumulator::Appended append(RecordAccumulator& to, Lane* lane,
                                              std::string_view value) {
        const auto lock = to.lock();
        return to.append(lock, lane, WallTime{1000}, std::nullopt, as_bytes(value));
    }

    std::vector<std::shared_ptr<RecordAccumulator>> made;
    Instant now = Instant::from_nanoseconds(1'000'000'000);
    int wakes = 0;
    int tellings = 0;
};

TEST_F(RecordAccumulatorTest, EncodesLikeTheBatchBuilder) {
    auto to = make({});
    Lane* lane = &topic(*to, 1)->lanes[0];
    record::RecordBatchBuilder builder;
    const std::string header_value = "v";
    const record::RecordHeader headers[] = {{"h", as_bytes(header_value)}, {"null", std::nullopt}};
    const std::pair<std::optional<std::string>, std::optional<std::string>> samples[] = {
        {"key", "value"}, {std::nullopt, "x"}, {"", std::nullopt}, {std::string(300, 'k'), ""}};
    std::int64_t timestamp = 5000;
    for (const auto& [key, value] : samples) {
        const auto view = [](const std::optional<std::string>& text) {
            return text ? std::optional<ByteView>(as_bytes(*text)) : std::nullopt;
        };
        const auto lock = to->lock();
        to->append(lock, lane, WallTime{timestamp}, view(key), view(value), headers);
        builder.append(WallTime{timestamp}, view(key), view(value), headers);
        timestamp -= 700;  // Timestamps may decrease.
    }
    Instant due;
    auto batch = to->pull(lane, now + Duration::seconds(1), &due);
    ASSERT_TRUE(batch);
    const Bytes built = builder.build();
    const ByteView expected = built.view().subspan(record::header_size);
    ASSERT_EQ(batch->size_bytes, expected.size());
    EXPECT_TRUE(std::equal(expected.begin(), expected.end(), batch->content.data()));
    EXPECT_EQ(batch->record_count, 4);
    EXPECT_EQ(batch->base_timestamp, 5000);
    EXPECT_EQ(batch->max_timestamp, 5000);
    to->complete(std::move(batch), 0, WallTime{});
}

TEST_F(RecordAccumulatorTest, ABatchLingersUnlessItIsFullOrFlushed) {
    RecordAccumulator::Options options;
    options.batch_size = 200;
    options.linger = Duration::milliseconds(10);
    auto to = make(options);
    Lane* lane = &topic(*to, 1)->lanes[0];
    const auto first = *append(*to, lane, "a").delivery;
    Instant due;
    EXPECT_FALSE(to->pull(lane, now, &due));
    EXPECT_EQ(due, now + options.linger);
    {
        const auto lock = to->lock();
        to->hurry(lock, first.get());
    }
    auto batch = to->pull(lane, now, &due);
    ASSERT_TRUE(batch);
    to->complete(std::move(batch), 7, WallTime{});
    EXPECT_TRUE(first->done.load());
    EXPECT_EQ(first->offset(0), 7);

    append(*to, lane, std::string(150, 'x'));
    append(*to, lane, std::string(150, 'x'));
    batch = to->pull(lane, now, &due);
    ASSERT_TRUE(batch);  // The first one is full.
    EXPECT_EQ(batch->record_count, 1);
    to->complete(std::move(batch), 8, WallTime{});
    EXPECT_FALSE(to->pull(lane, now, &due));
    std::uint64_t all = 0;
    {
        const auto lock = to->lock();
        all = to->flush(lock);
        EXPECT_FALSE(to->ended_before(lock, all));
    }
    batch = to->pull(lane, now, &due);
    ASSERT_TRUE(batch);
    to->fail(std::move(batch), Error{ErrorCode::message_too_large, "large"});
    const auto lock = to->lock();
    EXPECT_TRUE(to->ended_before(lock, all));
    const auto failures = to->take_failures(lock);
    ASSERT_EQ(failures.size(), 1u);
    EXPECT_EQ(failures[0].record_count, 1u);
    EXPECT_EQ(failures[0].error.message, "large");
    EXPECT_EQ(to->outstanding_records(lock), 0u);
}

TEST_F(RecordAccumulatorTest, MemoryIsLimitedAndReleased) {
    RecordAccumulator::Options options;
    options.buffer_memory = 1000;
    auto to = make(options);
    Lane* lane = &topic(*to, 1)->lanes[0];
    append(*to, lane, std::string(900, 'x'));
    {
        const auto lock = to->lock();
        EXPECT_FALSE(to->has_room(lock, 200));
    }
    Instant due;
    auto batch = to->pull(lane, now, &due);  // Batches do not linger when memory is short.
    ASSERT_TRUE(batch);
    to->complete(std::move(batch), 0, WallTime{});
    const auto lock = to->lock();
    EXPECT_TRUE(to->has_room(lock, 900));
}

TEST_F(RecordAccumulatorTest, KeysUseMurmur2AndOtherRecordsFillOneBatch) {
    RecordAccumulator::Options options;
    options.batch_size = 500;
    auto to = make(options);
    ProducedTopic* orders = topic(*to, 5);
    const auto lock = to->lock();
    for (const std::string key : {"a", "b", "table-7", ""}) {
        EXPECT_EQ(to->choose(lock, orders, as_bytes(key), 30),
                  record::partition_for_key(as_bytes(key), 5));
    }
    std::set<PartitionIndex> chosen;
    int changes = 0;
    PartitionIndex last(-1);
    const std::string value(100, 'x');
    const std::size_t bytes = RecordAccumulator::size_bound(std::nullopt, as_bytes(value), {});
    for (int count = 0; count < 500; ++count) {
        const PartitionIndex partition = to->choose(lock, orders, std::nullopt, bytes);
        changes += partition != last;
        last = partition;
        chosen.insert(partition);
        Lane* lane = &orders->lanes[static_cast<std::size_t>(partition.value())];
        to->append(lock, lane, WallTime{1}, std::nullopt, as_bytes(value));
    }
    EXPECT_EQ(chosen.size(), 5u);
    EXPECT_LT(changes, 150);
    for (const Lane& lane : orders->lanes) {
        EXPECT_TRUE(!lane.open || lane.partition == last);
        for (const auto& batch : lane.closed) EXPECT_EQ(batch->record_count, 4);
    }
}

TEST_F(RecordAccumulatorTest, NoMetadataIsRequestedForInvalidTopicNames) {
    auto to = make({});
    for (const std::string name : {"", ".", "a b", "a/b"}) {
        const auto lock = to->lock();
        const auto refused = to->topic(lock, name);
        ASSERT_FALSE(refused.ok()) << name;
        EXPECT_EQ(refused.error().code, ErrorCode::invalid_topic_exception);
    }
    EXPECT_TRUE(to->topic_names().empty());
    EXPECT_FALSE(to->survey().metadata_missing);
}

TEST_F(RecordAccumulatorTest, CompletedRecordsAreReportedIfWatched) {
    auto to = make({});
    Lane* lane = &topic(*to, 1)->lanes[0];
    const auto delivery = *append(*to, lane, "a").delivery;
    {
        const auto lock = to->lock();
        delivery->watched = true;
    }
    to->close(Error{ErrorCode::network_exception, "closed"});
    EXPECT_EQ(tellings, 1);
    EXPECT_TRUE(delivery->done.load());
    const auto lock = to->lock();
    EXPECT_EQ(to->take_ended(lock).size(), 1u);
    EXPECT_TRUE(to->is_closed(lock));
}

TEST_F(RecordAccumulatorTest, ReportsTheResultsOfBatchesWhileALogIsOpen) {
    auto to = make({});
    Lane* lane = &topic(*to, 2)->lanes[1];
    const auto end_of_a_batch = [&](bool failed) {
        append(*to, lane, "tea");
        append(*to, lane, "coffee");
        Instant due;
        now = now + Duration::seconds(1);
        auto batch = to->pull(lane, now, &due);
        ASSERT_TRUE(batch);
        if (failed) {
            to->fail(std::move(batch), Error{ErrorCode::request_timed_out, "late"});
        } else {
            to->complete(std::move(batch), 0, WallTime{-1});
        }
    };
    end_of_a_batch(false);
    auto log = std::make_shared<DeliveryLog>();
    for (int twice = 0; twice < 2; ++twice) {
        const auto lock = to->lock();
        to->report_to(lock, log);
    }
    end_of_a_batch(false);
    end_of_a_batch(true);
    const auto entries = log->take();
    ASSERT_EQ(entries.size(), 2u);
    EXPECT_EQ(*entries[0].topic, "orders");
    EXPECT_EQ(entries[0].partition, PartitionIndex(1));
    EXPECT_EQ(entries[0].record_count, 2);
    EXPECT_EQ(entries[0].ended - entries[0].began, Duration::seconds(1));
    EXPECT_FALSE(entries[0].failed);
    EXPECT_TRUE(entries[1].failed);
    EXPECT_TRUE(log->take().empty());
    log.reset();
    end_of_a_batch(false);
}

}  // namespace
}  // namespace pabal::client
