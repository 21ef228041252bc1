#include "group/consumer/metadata_hash.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::group {
namespace {

// The hash that Kafka 4.3 wrote for a group that subscribes to this topic.
TEST(MetadataHash, equals_kafkas) {
    metadata::ClusterImage image;
    wire::TopicRecord topic;
    topic.name = "t-c514a9";
    const std::uint8_t id[] = {0x5b, 0xf0, 0x15, 0x5e, 0x60, 0x93, 0x47, 0xb8,
                               0x9f, 0xd4, 0x9f, 0x38, 0x9e, 0x64, 0x34, 0xac};
    Uuid uuid;
    std::copy(std::begin(id), std::end(id), uuid.bytes.begin());
    topic.topic_id = TopicId(uuid);
    ASSERT_TRUE(image.replay(metadata::Record(topic), nullptr).ok());
    for (std::int32_t index = 0; index < 4; ++index) {
        wire::PartitionRecord partition;
        partition.topic_id = topic.topic_id;
        partition.partition_id = PartitionIndex(index);
        partition.replicas = {BrokerId(1)};
        partition.isr = {BrokerId(1)};
        partition.leader = BrokerId(1);
        partition.directories = {DirectoryId()};
        ASSERT_TRUE(image.replay(metadata::Record(partition), nullptr).ok());
    }
    EXPECT_EQ(metadata_hash({topic.topic_id}, image), 7814122165261880631);
    EXPECT_EQ(metadata_hash({}, image), 0);
}

}  // namespace
}  // namespace pabal::group
