// Batches that share a write, compared with the same batches appended one after the other.
#include <gtest/gtest.h>

#include <array>

#include "base/prng.h"
#include "tests/core/unit/log/log_world.h"

namespace pabal::log {
namespace {

// Mostly batches in sequence, but also repeated ones, gaps, new epochs and leaps in time.
class RandomProducers {
public:
    explicit RandomProducers(Prng* random) : random_(random) {}

    record::ValidatedBatch next() {
        if (!sent_.empty() && random_->below(10) == 0)
            return sent_[sent_.size() - 1 - random_->below(std::min<std::size_t>(sent_.size(), 8))];
        BatchSpec spec;
        spec.records = static_cast<int>(random_->between(1, 5));
        spec.value_bytes = random_->below(200);
        spec.timestamp = time_ += random_->below(40) == 0 ? hour : 1;
        if (const auto id = random_->below(4); id < producers_.size()) {
            Producer& producer = producers_.at(id);
            if (random_->below(25) == 0) producer = {.epoch = producer.epoch + 1};
            producer.is_transactional ^= random_->below(20) == 0;
            spec.producer = ProducerId(static_cast<std::int64_t>(id));
            spec.epoch = ProducerEpoch(static_cast<std::int16_t>(producer.epoch));
            spec.transactional = producer.is_transactional;
            const bool leaves_gap = random_->below(15) == 0;
            spec.sequence = producer.sequence + (leaves_gap ? 1 : 0);
            if (!leaves_gap) producer.sequence += spec.records;
        }
        return sent_.emplace_back(batch(spec));
    }

private:
    struct Producer {
        int epoch = 0;
        int sequence = 0;
        bool is_transactional = false;
    };

    Prng* random_;
    std::array<Producer, 3> producers_{};
    std::vector<record::ValidatedBatch> sent_;
    std::int64_t time_ = noon.milliseconds;
};

std::string text_of(const Result<AppendedBatch>& result) {
    if (!result.ok()) return result.error().message;
    return std::to_string(result->base_offset.value()) + " to " +
           std::to_string(result->last_offset.value()) + (result->duplicate ? ", duplicate" : "") +
           (result->flush_is_due ? ", flush" : "");
}

TEST(AppendTogether, gives_the_results_and_files_of_single_appends) {
    std::size_t shared_count = 0;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Prng random(seed);
        LogConfig config;
        config.segment_bytes = static_cast<std::int32_t>(random.between(1000, 20'000));
        config.segment_age = Duration::milliseconds(2 * hour);
        config.segment_index_bytes = static_cast<std::int32_t>(random.between(24, 400));
        config.index_interval_bytes = static_cast<std::int32_t>(random.between(0, 1000));
        config.flush_messages = random.between(1, 200);
        MemoryDisk disk;
        MemoryDisk twin_disk;
        const auto log = open_log(disk, config);
        const auto twin = open_log(twin_disk, config);
        RandomProducers producers(&random);
        std::vector<record::ValidatedBatch> waiting;
        for (int round = 0; round < 40; ++round) {
            while (waiting.size() < 8) waiting.push_back(producers.next());
            const auto results = log->append_together(waiting, LeaderEpoch(0), noon, nullptr);
            shared_count += results.size() - 1;
            for (const auto& result : results) {
                ASSERT_EQ(text_of(result),
                          text_of(twin->append(waiting.front(), LeaderEpoch(0), noon)));
                waiting.erase(waiting.begin());
            }
        }
        ASSERT_TRUE(log->flush().ok() && twin->flush().ok());
        ASSERT_EQ(disk.files.size(), twin_disk.files.size());
        for (const auto& [path, content] : twin_disk.files)
            ASSERT_EQ(disk.bytes(path), content->bytes) << path;
    }
    EXPECT_GT(shared_count, 4000U);
}

TEST(AppendTogether, a_failed_write_leaves_none_of_its_batches) {
    MemoryDisk disk;
    const auto log = open_log(disk);
    must_append(*log);
    const std::vector batches{batch(), batch(), batch()};
    disk.free_space = 2 * log->size_bytes();

    const auto results = log->append_together(batches, LeaderEpoch(0), noon, nullptr);
    ASSERT_EQ(results.size(), 1U);
    EXPECT_EQ(results.front().error().code, ErrorCode::kafka_storage_error);
    EXPECT_EQ(std::ssize(disk.bytes(first_segment)), log->size_bytes());
    EXPECT_GT(disk.syncs, 0U);

    disk.free_space = INT64_MAX;
    EXPECT_EQ(log->append_together(batches, LeaderEpoch(0), noon, nullptr).size(), 3U);
    EXPECT_EQ(log->log_end_offset(), Offset(4));
}

}  // namespace
}  // namespace pabal::log
