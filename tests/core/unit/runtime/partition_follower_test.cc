// A follower whose batches the disk pool writes, and what else happens to the partition meanwhile.

#include <gtest/gtest.h>

#include "tests/core/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

using Do = replication::FollowerStep::Do;

class BacklogWrite : public testing::Test {
protected:
    static constexpr std::int64_t batch_count = 20;

    void SetUp() override {
        ASSERT_TRUE(world.start().ok());
        topic = world.create_topic("orders", 0, {{"segment.bytes", "1048576"}});
        make_leader(BrokerId(1), LeaderEpoch(0));
        partition = world.partition("orders")->shared_from_this();
    }
    void make_leader(BrokerId leader, LeaderEpoch epoch) {
        auto row = DataWorld::partition_record(topic, 0);
        row.replicas = row.isr = {BrokerId(0), BrokerId(1)};
        row.directories = {DirectoryId(), DirectoryId()};
        row.leader = leader;
        row.leader_epoch = epoch;
        row.partition_epoch = PartitionEpoch(epoch.value());
        world.apply({metadata::Record(row)});
    }
    // Returns batches that fill more than a segment.
    Bytes backlog() {
        std::string all;
        for (std::int64_t offset = 0; offset < batch_count; ++offset) {
            record::BatchOptions options;
            options.base_offset = Offset(offset);
            options.leader_epoch = LeaderEpoch(0);
            record::RecordBatchBuilder builder(options);
            const std::string value(100'000, 'x');
            builder.append(world.ports->clock.wall_now(), as_bytes("key"), as_bytes(value));
            const Bytes batch = builder.build();
            all += as_text(batch.view());
        }
        return Bytes::copy_of(as_bytes(all));
    }
    io::Task<void> append_backlog() {
        const Bytes batches = backlog();
        const replication::LeaderAnswer answer;
        auto appended = co_await partition->replicate(batches, answer, Writer::disk_pool);
        outcome = std::move(appended);
    }
    // Returns while the disk pool has the first write.
    void begin_write() {
        io::detach(append_backlog());
        ASSERT_FALSE(outcome);
    }

    DataWorld world;
    TopicId topic;
    std::shared_ptr<Partition> partition;
    std::optional<ReplicateOutcome> outcome;
};

TEST_F(BacklogWrite, continues_in_the_next_segment) {
    begin_write();
    world.wait([&] { return outcome.has_value(); });
    EXPECT_EQ(outcome->error, ErrorCode::none);
    EXPECT_EQ(partition->log()->log_end_offset(), Offset(batch_count));
    EXPECT_EQ(partition->log()->segment_bases().size(), 2u);
}

TEST_F(BacklogWrite, ends_before_the_leader_changes) {
    begin_write();
    make_leader(BrokerId(0), LeaderEpoch(1));
    ASSERT_TRUE(outcome);
    EXPECT_EQ(outcome->error, ErrorCode::none);
    const auto next = partition->append(world.batch({"new"}), replication::RequiredAcks::all, true);
    EXPECT_EQ(next.base_offset, Offset(batch_count));
}

// A link hands a partition to another fetcher without a change of the metadata.
TEST_F(BacklogWrite, makes_another_fetcher_ask_again) {
    struct Fetcher final : PartitionObserver {
        void partition_changed(bool) override { asks_again = true; }
        bool asks_again = false;
        replication::PartitionFollower follower;
    } other;
    other.observe(partition->observers(), PartitionObserver::Interest::standing);
    const LeaderEpoch epoch(0);
    partition->ask(&other.follower, epoch);
    ASSERT_EQ(partition->answered(other.follower, {}, epoch).what, Do::take);

    begin_write();
    EXPECT_EQ(partition->answered(other.follower, {}, epoch).what, Do::nothing);
    const replication::LogBounds later{Offset(50), Offset(60)};
    EXPECT_EQ(partition->bounds_told(other.follower, later, epoch).what, Do::nothing);
    world.wait([&] { return outcome.has_value(); });
    EXPECT_TRUE(other.asks_again);
}

}  // namespace
}  // namespace pabal::runtime
