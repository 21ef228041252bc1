// Compaction leaves the records of a group in an order in which they were never written.
#include <gtest/gtest.h>

#include "group/shard.h"

namespace pabal::group {
namespace {

TEST(CompactedGroupLog, a_member_keeps_an_epoch_that_precedes_its_metadata) {
    Settings settings;
    Shard shard(&settings, Prng(1));
    wire::ConsumerGroupCurrentMemberAssignmentValue current;
    current.member_epoch = 5;
    const wire::ConsumerGroupMemberMetadataValue metadata;
    ASSERT_TRUE(shard.replay(to_record(ConsumerCurrent{"g", "m", current}), Moment()).ok());
    ASSERT_TRUE(shard.replay(to_record(ConsumerMemberMetadata{"g", "m", metadata}), Moment()).ok());

    wire::OffsetFetchRequest::OffsetFetchRequestGroup request;
    request.group_id = "g";
    request.member_id = "m";
    request.member_epoch = 5;
    EXPECT_EQ(shard.fetch(request, false).error_code, ErrorCode::none);
}

}  // namespace
}  // namespace pabal::group
