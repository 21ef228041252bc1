#include <gmock/gmock.h>

#include "tests/core/unit/log/keyed_log.h"
#include "tests/core/unit/log/log_world.h"

namespace pabal::log {
namespace {

TEST(BatchRecords, ACompressedRecordAboveTheLimitStopsSearchAndCompaction) {
    MemoryDisk disk;
    LogConfig config;
    config.max_decompressed_record_bytes = 100;
    const auto log = open_log(disk, config);
    must_append(*log, {.timestamp = 1, .value_bytes = 100});
    must_append(*log,
                {.timestamp = 2, .value_bytes = 100, .compression = record::Compression::lz4});
    ASSERT_TRUE(log->roll(noon).ok() && log->flush().ok());

    EXPECT_TRUE(log->find_timestamp(WallTime{1}, Offset(2)).ok());
    EXPECT_EQ(log->find_timestamp(WallTime{2}, Offset(2)).error().code, ErrorCode::invalid_record);
    EXPECT_EQ(log->find_max_timestamp(Offset(2)).error().code, ErrorCode::invalid_record);
    EXPECT_THAT(clean(*log, std::nullopt, Offset(2), noon).status.error().message,
                testing::HasSubstr("max.decompressed.message.bytes of 100"));
    EXPECT_EQ(read_spans(*log, 0).size(), 2u);

    log->set_config({});
    EXPECT_TRUE(clean(*log, std::nullopt, Offset(2), noon).cleaned);
}

}  // namespace
}  // namespace pabal::log
