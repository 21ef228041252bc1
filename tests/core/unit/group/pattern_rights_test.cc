#include <gtest/gtest.h>

#include "group/shard.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::group {
namespace {

// Returns an image with these topics, in which ann may read those that start with "open".
std::shared_ptr<metadata::ClusterImage> guarded_image(std::vector<std::string> topics) {
    auto image = std::make_shared<metadata::ClusterImage>();
    Prng random(1);
    const wire::AccessControlEntryRecord acl{Uuid::random(random), 2,   "open", 4,
                                             "User:ann",           "*", 3,      3};
    EXPECT_TRUE(image->replay(metadata::Record(acl), nullptr).ok());
    for (const std::string& name : topics) {
        const wire::TopicRecord topic{name, TopicId(Uuid::random(random))};
        wire::PartitionRecord partition;
        partition.topic_id = topic.topic_id;
        partition.partition_id = PartitionIndex(0);
        partition.replicas = partition.isr = {BrokerId(0)};
        EXPECT_TRUE(image->replay(metadata::Record(topic), nullptr).ok());
        EXPECT_TRUE(image->replay(metadata::Record(partition), nullptr).ok());
    }
    image->advance(Offset(10), LeaderEpoch(1), WallTime());
    return image;
}

std::set<std::string> target_topics(const Shard& shard) {
    const auto group = shard.describe_consumer("audit");
    std::set<std::string> names;
    for (const auto& topic : group.members.at(0).target_assignment.topic_partitions)
        names.insert(topic.topic_name);
    return names;
}

TEST(PatternRights, a_new_coordinator_adds_topics_once_it_knows_the_principal) {
    Settings settings;
    settings.access.emplace("", false);
    Caller ann;
    ann.call = 1;
    ann.principal = "User:ann";
    wire::ConsumerGroupHeartbeatRequest request;
    request.group_id = "audit";
    request.member_id = "first";
    request.rebalance_timeout_ms = 1000;
    request.subscribed_topic_regex = ".*";

    Effects log;
    Shard former(&settings, Prng(1));
    former.learn(guarded_image({"open-1", "secret"}), Moment(), &log);
    former.consumer_heartbeat(request, ann, Moment(), &log);

    Shard next(&settings, Prng(2));
    for (const auto& record : log.records) ASSERT_TRUE(next.replay(record, Moment()).ok());
    next.learn(guarded_image({"open-1", "secret", "open-2"}), Moment(), &log);
    EXPECT_EQ(target_topics(next), std::set<std::string>{"open-1"});

    request.member_epoch = next.describe_consumer("audit").members.at(0).member_epoch;
    next.consumer_heartbeat(request, ann, Moment(), &log);
    EXPECT_EQ(target_topics(next), (std::set<std::string>{"open-1", "open-2"}));
}

}  // namespace
}  // namespace pabal::group
