// Logs with messages of magic 0 and 1.
#include <gmock/gmock.h>

#include "tests/core/unit/log/keyed_log.h"
#include "tests/core/unit/log/log_world.h"
#include "tests/core/unit/record/legacy_messages.h"

namespace pabal::log {
namespace {

using record::legacy_message;
using record::legacy_range;

class LegacyLog : public testing::TestWithParam<std::int8_t> {
protected:
    Result<Offset> copy(const std::string& messages) {
        return log_->append_as_follower(Bytes::copy_of(as_bytes(messages)), noon);
    }
    std::string single(std::int64_t offset, std::size_t value_bytes = 0) const {
        return legacy_message(
            {.magic = GetParam(), .offset = offset, .value = std::string(value_bytes, 'v')});
    }
    std::string range(std::int64_t first, std::int64_t last) const {
        return legacy_range(GetParam(), first, last);
    }

    MemoryDisk disk_;
    std::unique_ptr<PartitionLog> log_ = open_log(disk_);
};

TEST_P(LegacyLog, RecoveryCutsOnlyATornMessage) {
    const std::string whole = single(0) + range(1, 4) + single(5);
    ASSERT_TRUE(copy(whole + range(6, 9)).ok());
    for (std::size_t size = whole.size(); size < disk_.bytes(first_segment).size(); ++size) {
        MemoryDisk crashed(disk_);
        crashed.bytes(first_segment).resize(size);
        EXPECT_EQ(open_log(crashed)->log_end_offset(), Offset(6));
        EXPECT_EQ(as_text(crashed.bytes(first_segment)), whole);
    }
}

TEST_P(LegacyLog, RecoveryKeepsLargeAndUnreadableMessagesWithRightChecksums) {
    const auto unreadable = legacy_message({.magic = GetParam(), .offset = 3, .attributes = 1});
    ASSERT_TRUE(copy(single(0, 2 * BatchScanner::recovery_window) + unreadable + single(4)).ok());
    EXPECT_EQ(open_log(disk_)->log_end_offset(), Offset(5));
}

TEST_P(LegacyLog, RecoveryKeepsTheGapsOfAnEarlierCompaction) {
    ASSERT_TRUE(copy(range(2, 4) + std::string(as_text(batch_bytes({.base = Offset(9)})))).ok());
    EXPECT_EQ(open_log(disk_)->log_end_offset(), Offset(10));
}

TEST_P(LegacyLog, DamageBeforeAValidMessageIsNotTakenForACrash) {
    ASSERT_TRUE(copy(range(0, 4) + single(5)).ok());
    disk_.bytes(first_segment)[50] ^= 1;
    LogCheckpoint checkpoint;
    checkpoint.writes_survived = true;
    const auto opened = PartitionLog::open(disk_, directory, {}, checkpoint, noon);
    ASSERT_FALSE(opened.ok());
    EXPECT_THAT(opened.error().message, testing::HasSubstr("valid batches follow"));
}

TEST_P(LegacyLog, TruncationRemovesAWholeWrapper) {
    ASSERT_TRUE(copy(range(0, 4) + range(5, 9)).ok());
    ASSERT_TRUE(log_->truncate_to(Offset(7)).ok());
    EXPECT_EQ(must_append(*log_), Offset(5));
    EXPECT_EQ(open_log(disk_)->log_end_offset(), Offset(6));
}

TEST_P(LegacyLog, AFollowerGoesByTheFirstOffsetOfAWrapper) {
    LogConfig config;
    config.segment_bytes = 150;
    log_->set_config(config);
    ASSERT_TRUE(copy(range(0, 4) + range(5, 9)).ok());
    EXPECT_TRUE(disk_.has(directory + "/00000000000000000005.log"));
    EXPECT_EQ(copy(range(9, 12)).error().code, ErrorCode::offset_out_of_range);
}

TEST_P(LegacyLog, CompactionKeepsTheLastOffset) {
    ASSERT_TRUE(copy(range(0, 4) + single(5) + single(6)).ok());  // The last two have no key.
    ASSERT_TRUE(log_->roll(noon).ok() && log_->flush().ok());
    ASSERT_TRUE(clean(*log_, std::nullopt, Offset(7), noon).cleaned);
    EXPECT_EQ(read_spans(*log_, 0), (std::vector<Span>{{0, 4}, {6, 6}}));
}

TEST_P(LegacyLog, RetentionDeletesOldSegments) {
    ASSERT_TRUE(copy(range(0, 4)).ok());
    const WallTime later{noon.milliseconds + log_->config().retention_milliseconds + 1};
    ASSERT_TRUE(log_->apply_retention(Offset(5), later).ok());
    EXPECT_EQ(log_->log_start_offset(), Offset(5));
}

INSTANTIATE_TEST_SUITE_P(Magic, LegacyLog, testing::Values(std::int8_t{0}, std::int8_t{1}));

TEST(LegacySegment, IsNotSearchedForEpochsAndTimestampsAtEveryStart) {
    MemoryDisk disk;
    auto log = open_log(disk);
    std::string messages;
    for (int offset = 0; offset < 200; ++offset)
        messages += legacy_message({.magic = 0, .offset = offset, .value = std::string(5000, 'v')});
    ASSERT_TRUE(log->append_as_follower(Bytes::copy_of(as_bytes(messages)), noon).ok());
    ASSERT_TRUE(log->roll(noon).ok() && log->close(noon).ok());
    ASSERT_TRUE(open_log(disk, {}, log->checkpoint())->close(noon).ok());
    disk.log_reads = 0;
    log = open_log(disk, {}, log->checkpoint());
    EXPECT_FALSE(log->find_timestamp(WallTime{0}, Offset(200)).value());
    EXPECT_LT(disk.log_reads, 10u);
}

}  // namespace
}  // namespace pabal::log
