// A base offset that changes within a gap of a compacted log is found like any other damage.
#include <gtest/gtest.h>

#include "log/segment_check.h"
#include "log/segment_list.h"
#include "tests/core/unit/log/keyed_log.h"
#include "tests/core/unit/log/log_world.h"

namespace pabal::log {
namespace {

enum class GapOrigin : std::uint8_t { compaction, leader, older_version };

void check_segments(PartitionLog& log) {
    for (const Offset base : log.segment_bases()) {
        SegmentCheck check(*log.plan_check(base));
        ASSERT_TRUE(check.step(INT32_MAX).ok() && log.conclude(check, noon).ok());
    }
}

// A closed log with gaps, and the records that it has.
struct LogWithGaps {
    LogWithGaps(Prng& random, GapOrigin origin, std::size_t value_bytes) {
        config.compacted = true;
        config.segment_bytes = static_cast<std::int32_t>(40 * (value_bytes + 80));
        checkpoint.copies = Copies::several;
        MemoryDisk leader_disk;
        auto log = open_log(origin == GapOrigin::leader ? leader_disk : disk, config, checkpoint);
        for (int i = 0; i < 90; ++i) {
            const KeyedRecord record{std::to_string(random.chance(1, 3) ? i : 0),
                                     std::string(value_bytes, 'v'), noon.milliseconds};
            const auto batch = record::trusted(keyed_batch({record}, {}));
            EXPECT_TRUE(log->append(batch, LeaderEpoch(0), noon, AppendOrigin::coordinator).ok());
        }
        const Offset end = log->log_end_offset();
        EXPECT_TRUE(log->roll(noon).ok() && log->flush().ok() &&
                    clean(*log, {}, end, noon).cleaned);
        EXPECT_EQ(read_all(*log, records), "");
        if (origin == GapOrigin::leader) {
            const auto leader = std::exchange(log, open_log(disk, config, checkpoint));
            while (log->log_end_offset() < end) {
                const auto read = leader->read(log->log_end_offset(), end, 300, true);
                EXPECT_TRUE(log->append_as_follower(*read->records.flatten(), noon).ok());
            }
        }
        EXPECT_TRUE(log->close(noon).ok());
        checkpoint = log->checkpoint();
        checkpoint.clean_shutdown = true;
        if (origin != GapOrigin::older_version) return;
        disk.files.erase(log->directory() + '/' + std::string(segment_list_file));
        check_segments(*open_log(disk, config, checkpoint));
    }

    void move_a_batch(Prng& random) {
        std::vector<std::uint8_t*> lowest_bytes;
        for (const auto& [path, content] : disk.files) {
            if (!path.ends_with(".log")) continue;
            for (record::BatchWalker walker(content->bytes);
                 walker.position() < content->bytes.size(); (void)walker.next())
                lowest_bytes.push_back(&content->bytes[walker.position() + sizeof(Offset) - 1]);
        }
        *lowest_bytes[random.below(lowest_bytes.size())] ^=
            static_cast<std::uint8_t>(1U << random.below(3));
    }

    MemoryDisk disk;
    LogConfig config;
    LogCheckpoint checkpoint;
    KeyedRecords records;
};

TEST(OffsetChecksums, keep_a_moved_batch_from_readers_and_compaction) {
    for (std::uint64_t seed = 1; seed <= 150 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Prng random(seed);
        // Large values give a segment several runs.
        LogWithGaps world(random, static_cast<GapOrigin>(seed % 3), seed % 16 == 0 ? 40'000 : 5);
        KeyedRecords found;
        EXPECT_EQ(read_all(*open_log(world.disk, world.config, world.checkpoint), found), "");
        EXPECT_TRUE(found == world.records);

        world.move_a_batch(random);
        const auto log = open_log(world.disk, world.config, world.checkpoint);
        EXPECT_FALSE(clean(*log, {}, log->log_end_offset(), noon).cleaned);
        EXPECT_NE(read_all(*log, found), "");
        for (const auto& [offset, record] : found) EXPECT_TRUE(world.records[offset] == record);
        check_segments(*log);
        EXPECT_EQ(log->damage().size(), 1U);
    }
}

}  // namespace
}  // namespace pabal::log
