// A read gives the same result with and without a ReadAhead, and verifies no batch twice.
#include "log/read_ahead.h"

#include <gtest/gtest.h>

#include "base/prng.h"
#include "tests/core/unit/log/log_world.h"

namespace pabal::log {
namespace {

constexpr int backlog_batch_count = 100;

std::unique_ptr<PartitionLog> make_backlog(MemoryDisk& disk) {
    LogConfig config;
    config.segment_bytes = 4000;
    config.index_interval_bytes = 300;
    auto log = open_log(disk, config);
    for (int i = 0; i < backlog_batch_count; ++i) must_append(*log, {.records = 1 + i % 3});
    return log;
}

std::unique_ptr<ReadAhead> finished_read_ahead(const PartitionLog& log, Offset from,
                                               std::int32_t max_bytes, bool at_least_one = true) {
    auto ahead = log.plan_read_ahead(from, max_bytes, at_least_one, Checks::all, 0);
    if (ahead) ahead->run();
    return ahead;
}

// Returns the bytes, or the error.
std::string outcome_of_read(const PartitionLog& log, Offset from, std::int32_t max_bytes,
                            bool at_least_one, const ReadAhead* ahead) {
    const auto read =
        log.read(from, log.log_end_offset(), max_bytes, at_least_one, Checks::all, ahead);
    if (!read.ok()) return "error: " + read.error().message;
    const auto bytes = read->records.flatten();
    return bytes ? std::string(as_text(bytes->view())) : "unreadable";
}

void damage_first_value(MemoryDisk& disk) {
    disk.files.at(first_segment)->bytes.at(record::header_size + 12) ^= 1;
}

TEST(ReadAhead, changes_no_result_whichever_bit_of_a_file_is_wrong) {
    int error_count = 0;
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        Prng random(seed);
        MemoryDisk disk;
        const auto log = make_backlog(disk);
        const std::string suffix = random.chance(1, 4) ? ".index" : ".log";
        auto& bytes = disk.files.at(directory + "/00000000000000000000" + suffix)->bytes;
        const std::uint64_t wrong_byte = random.below(bytes.size());
        bytes[wrong_byte] ^= static_cast<std::uint8_t>(1 << random.below(8));
        for (int round = 0; round < 20; ++round) {
            const Offset from(random.between(0, backlog_batch_count));
            const auto max_bytes = static_cast<std::int32_t>(random.between(0, 2000));
            const bool at_least_one = random.chance(1, 2);
            const auto ahead = finished_read_ahead(*log, from, max_bytes, at_least_one);
            ASSERT_TRUE(ahead || suffix == ".index") << "seed " << seed;
            const auto expected = outcome_of_read(*log, from, max_bytes, at_least_one, nullptr);
            ASSERT_EQ(outcome_of_read(*log, from, max_bytes, at_least_one, ahead.get()), expected)
                << "seed " << seed;
            if (expected.starts_with("error")) ++error_count;
        }
    }
    EXPECT_GT(error_count, 100);
}

TEST(ReadAhead, saves_the_read_its_verification) {
    MemoryDisk disk;
    const auto log = make_backlog(disk);
    const auto ahead = finished_read_ahead(*log, Offset(0), 1000);
    damage_first_value(disk);
    EXPECT_TRUE(log->read(Offset(0), Offset(100), 1000, true, Checks::all, ahead.get()).ok());
    EXPECT_FALSE(log->read(Offset(0), Offset(100), 2000, true, Checks::all, ahead.get()).ok());
}

TEST(ReadAhead, is_void_after_a_truncation) {
    MemoryDisk disk;
    const auto log = make_backlog(disk);
    const auto ahead = finished_read_ahead(*log, Offset(0), 1000);
    ASSERT_TRUE(log->truncate_to(Offset(30)).ok());
    damage_first_value(disk);
    EXPECT_FALSE(log->read(Offset(0), Offset(30), 1000, true, Checks::all, ahead.get()).ok());
}

TEST(ReadAhead, keeps_no_file_of_a_closed_log_open) {
    MemoryDisk disk;
    auto log = make_backlog(disk);
    const auto content = disk.files.at(first_segment);
    const auto ahead = finished_read_ahead(*log, Offset(0), 1000);
    log.reset();
    disk.files.erase(first_segment);
    EXPECT_EQ(content.use_count(), 1);
    ahead->run();
}

TEST(ReadAhead, finds_a_rebuilt_index_in_its_file) {
    MemoryDisk disk;
    auto log = make_backlog(disk);
    ASSERT_TRUE(log->close(noon).ok());
    auto checkpoint = log->checkpoint();
    checkpoint.clean_shutdown = true;
    const std::string index = directory + "/00000000000000000000.index";
    const auto entries = disk.bytes(index);
    disk.files.erase(index);
    LogConfig config;
    config.index_interval_bytes = 300;
    log = open_log(disk, config, checkpoint);
    ASSERT_TRUE(log->read(Offset(30), Offset(100), 1000, true).ok());
    ASSERT_TRUE(disk.has(index));
    EXPECT_EQ(disk.bytes(index).size(), entries.size());
}

TEST(ReadAhead, is_not_needed_for_the_newest_batches_nor_for_a_few_cached_ones) {
    MemoryDisk disk;
    const auto log = make_backlog(disk);
    const auto reads_before = disk.reads;
    EXPECT_FALSE(
        log->plan_read_ahead(log->log_end_offset() - 1, 1 << 20, true, Checks::unless_recent, 0));
    EXPECT_EQ(disk.reads, reads_before);
    EXPECT_FALSE(log->plan_read_ahead(Offset(0), 1000, true, Checks::unless_recent, 1000));
    EXPECT_TRUE(log->plan_read_ahead(Offset(0), 1001, true, Checks::unless_recent, 1000));
}

}  // namespace
}  // namespace pabal::log
