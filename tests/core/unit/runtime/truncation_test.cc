// What a power failure leaves of a truncated log. The removed batches may come back, but never
// together with batches that were appended in their place: replicas compare only the last leader
// epoch of their logs, so they would not notice.

#include <gtest/gtest.h>

#include "log/partition_log.h"
#include "tests/core/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

// A log on a simulated disk. All batches have the same size, so that each fits another's place.
class CutLog {
public:
    CutLog(std::uint64_t seed, int batches_per_segment)
        : scheduler_(seed),
          network_(scheduler_),
          machine_(scheduler_, network_, "alpha", 1u << 30, sim::Skew()),
          process_(machine_.boot()) {
        config_.segment_bytes = batches_per_segment * static_cast<int>(batch(0, 0).size());
        open();
        EXPECT_TRUE(process_->ports().disk.sync_directory("/").ok());
    }

    static Bytes batch(std::int64_t offset, std::int32_t epoch) {
        record::BatchOptions options;
        options.base_offset = Offset(offset);
        options.leader_epoch = LeaderEpoch(epoch);
        record::RecordBatchBuilder builder(options);
        builder.append(now, as_bytes("key"), as_bytes("value"));
        return builder.build();
    }
    void append(std::initializer_list<std::int32_t> epochs) {
        for (const auto epoch : epochs) {
            const auto next = batch(log->log_end_offset().value(), epoch);
            ASSERT_TRUE(log->append_as_follower(next, now).ok());
        }
    }
    void crash(sim::Death death) {
        process_->die(death);
        log.reset();
        process_.reset();
        process_ = machine_.boot();
        checkpoint.writes_survived = death == sim::Death::killed;
        open();
    }
    // Returns the leader epoch of each batch as a digit, and checks the log's history against it.
    std::string epochs() const {
        std::string all;
        for (Offset at(0); at < log->log_end_offset(); at = at + 1) {
            const auto bytes = log->read(at, at + 1, 1, true)->records.flatten();
            record::BatchWalker walker(*bytes);
            const auto epoch = (*walker.next())->leader_epoch();
            EXPECT_EQ(log->epoch_of(at), epoch) << "offset " << at.value();
            all += std::to_string(epoch.value());
        }
        return all;
    }
    sim::Disk& disk() { return machine_.disk(); }

    static constexpr WallTime now{1'700'000'000'000};

private:
    void open() {
        auto opened =
            log::PartitionLog::open(process_->ports().disk, "/orders-0", config_, checkpoint, now);
        ASSERT_TRUE(opened.ok()) << opened.error().message;
        log = std::move(opened).value();
    }

    sim::Scheduler scheduler_;
    sim::Network network_;
    sim::Machine machine_;
    std::unique_ptr<sim::Process> process_;
    log::LogConfig config_;

public:
    log::LogCheckpoint checkpoint;  // What the next start finds in the store.
    std::unique_ptr<log::PartitionLog> log;
};

void replace_batches(int batches_per_segment, bool killed_between) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        CutLog world(seed, batches_per_segment);
        world.append({0, 1, 1, 1});
        ASSERT_TRUE(world.log->flush().ok());
        ASSERT_TRUE(world.log->truncate_to(Offset(1)).ok());
        world.checkpoint = world.log->checkpoint();
        if (killed_between) world.crash(sim::Death::killed);
        world.append({2, 2, 2, 2});
        world.crash(sim::Death::power_lost);
        const std::string left = world.epochs();
        ASSERT_TRUE(std::string("02222").starts_with(left) || std::string("0111").starts_with(left))
            << "seed " << seed << " leaves " << left;
    }
}

TEST(Truncation, removed_batches_do_not_mix_with_later_ones) {
    replace_batches(100, false);
}

TEST(Truncation, removed_segments_do_not_mix_with_later_batches) {
    replace_batches(2, false);
}

TEST(Truncation, the_next_process_completes_it) {
    replace_batches(100, true);
}

TEST(Truncation, batches_that_come_back_keep_their_leader_epochs) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        SCOPED_TRACE(seed);
        CutLog world(seed, 3);
        world.append({0, 0, 0, 0, 1, 1});
        ASSERT_TRUE(world.log->flush().ok());
        world.checkpoint = world.log->checkpoint();
        // The power fails before the new checkpoint is stored.
        ASSERT_TRUE(world.log->truncate_to(Offset(4)).ok());
        world.crash(sim::Death::power_lost);
        ASSERT_TRUE(std::string("000011").starts_with(world.epochs()));
        if (HasFailure()) return;
    }
}

TEST(Truncation, batches_of_a_failed_write_do_not_mix_with_later_ones) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        CutLog world(seed, 100);
        world.append({0});
        ASSERT_TRUE(world.log->flush().ok());
        // The disk has room for the first of two batches.
        const auto first = CutLog::batch(1, 1);
        const auto both = std::string(as_text(first)) + std::string(as_text(CutLog::batch(2, 1)));
        world.disk().set_capacity(world.disk().used_bytes() + first.size());
        ASSERT_FALSE(
            world.log->append_as_follower(Bytes::copy_of(as_bytes(both)), CutLog::now).ok());
        world.disk().set_capacity(1u << 30);
        world.append({2, 2});
        world.crash(sim::Death::power_lost);
        ASSERT_NE(world.epochs(), "012") << "seed " << seed;
    }
}

TEST(Truncation, a_follower_fetches_again_once_the_disk_pool_has_synced_it) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    auto* partition = world.partition("orders");
    for (const char* value : {"a", "b"})
        ASSERT_EQ(world.produce(partition, {value}), ErrorCode::none);
    ASSERT_TRUE(partition->truncate(Offset(1)).ok());
    ASSERT_FALSE(partition->may_claim_end());
    const auto deadline = world.ports->clock.now() + Duration::seconds(10);
    ASSERT_EQ(world.run(partition->flushed(Offset(1), deadline)), ErrorCode::none);
    EXPECT_TRUE(partition->may_claim_end());
    EXPECT_FALSE(world.exists("/data/orders-0/pabal-truncating"));
}

}  // namespace
}  // namespace pabal::runtime
