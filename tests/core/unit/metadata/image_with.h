// An image of the metadata with some topics, for the tests of pure machines.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "base/prng.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::metadata {

// The values are numbers of partitions. The n-th topic always has the same id.
inline std::shared_ptr<ClusterImage> image_with(const std::map<std::string, int>& topics) {
    auto image = std::make_shared<ClusterImage>();
    Prng random(1);
    for (const auto& [name, size] : topics) {
        const wire::TopicRecord topic{name, TopicId(Uuid::random(random))};
        EXPECT_TRUE(image->replay(Record(topic), nullptr).ok());
        for (int index = 0; index < size; ++index) {
            wire::PartitionRecord partition;
            partition.topic_id = topic.topic_id;
            partition.partition_id = PartitionIndex(index);
            partition.replicas = partition.isr = {BrokerId(0)};
            EXPECT_TRUE(image->replay(Record(partition), nullptr).ok());
        }
    }
    image->advance(Offset(10), LeaderEpoch(1), WallTime());
    return image;
}

}  // namespace pabal::metadata
