#include <gmock/gmock.h>

#include "tests/core/unit/log/log_world.h"

namespace pabal::log {
namespace {

using Firsts = std::vector<std::int64_t>;

// Returns the first offsets of the batches that are not aborted, and then the listing's end.
Firsts listed(const PartitionLog& log, BatchQuery query) {
    const BatchListing listing = log.list_batches(query).value();
    Firsts firsts;
    for (const ListedBatch& batch : listing.batches) {
        if (!batch.is_aborted) firsts.push_back(batch.first.value());
    }
    firsts.push_back(listing.end.value());
    return firsts;
}

TEST(BatchListing, ends_at_the_last_offset_the_bound_the_size_or_the_segment) {
    MemoryDisk disk;
    const auto log = open_log(disk);
    for (int i = 0; i < 4; ++i) must_append(*log, {.records = 10});
    ASSERT_TRUE(log->roll(noon).ok());
    must_append(*log, {.records = 10});
    EXPECT_EQ(listed(*log, {Offset(15), Offset(20), Offset(50), 9999}), (Firsts{10, 20, 30}));
    EXPECT_EQ(listed(*log, {Offset(15), Offset(49), Offset(20), 9999}), (Firsts{10, 20}));
    EXPECT_EQ(listed(*log, {Offset(15), Offset(49), Offset(50), 1, true}), (Firsts{10, 20}));
    EXPECT_EQ(listed(*log, {Offset(15), Offset(49), Offset(50), 1, false}), (Firsts{15}));
    EXPECT_EQ(listed(*log, {Offset(35), Offset(49), Offset(50), 9999}), (Firsts{30, 40}));
}

TEST(BatchListing, marks_only_the_aborted_transaction_of_a_producer) {
    using enum record::ControlRecordType;
    MemoryDisk disk;
    const auto log = open_log(disk);
    BatchSpec spec{.producer = ProducerId(1), .epoch = ProducerEpoch(0), .transactional = true};
    for (const auto end : {commit, abort, commit}) {
        ++spec.sequence;
        must_append(*log, spec);
        must_append(*log);
        const auto ended = marker(end, spec.producer, spec.epoch);
        ASSERT_TRUE(log->append(ended, LeaderEpoch(0), noon, AppendOrigin::coordinator).ok());
    }
    EXPECT_EQ(listed(*log, {Offset(0), Offset(8), Offset(9), 9999, true, true}),
              (Firsts{0, 1, 2, 4, 5, 6, 7, 8, 9}));
    EXPECT_EQ(listed(*log, {Offset(3), Offset(3), Offset(9), 9999, true, true}), (Firsts{4}));
}

}  // namespace
}  // namespace pabal::log
