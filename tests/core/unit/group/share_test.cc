// Share groups (KIP-932). The conformance tests compare single responses with Kafka's; these cover
// time, the log, and the chores for the share coordinators.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "group/shard.h"
#include "group/share/assignor.h"
#include "tests/core/unit/metadata/image_with.h"

namespace pabal::group {
namespace {

class ShareGroupTest : public testing::Test {
protected:
    ShareGroupTest() { shard->learn(image, moment, &effects); }

    // Returns whether the response waits.
    bool join(const std::string& member) {
        const wire::ShareGroupHeartbeatRequest request{"senders", member, join_epoch, std::nullopt,
                                                       std::vector<std::string>{"mails"}};
        return shard->share_heartbeat(request, {.call = ++last_call}, moment, &effects) >
               Duration();
    }
    Status use(const std::function<Status(ShareGroup*)>& work) {
        const auto with_group = [&](ShareGroup* group, auto&&...) { return work(group); };
        return shard->use_share_group("senders", false, with_group, moment, &effects);
    }
    // Returns them.
    ShareChores do_chores() {
        ShareChores chores;
        const auto work = [&](ShareGroup* group) {
            chores = group->chores();
            group->chores_done(chores, *image, moment, &effects);
            return Status();
        };
        EXPECT_TRUE(use(work).ok());
        return chores;
    }
    ShareGroup::Described described() {
        ShareGroup::Described found;
        const auto work = [&](ShareGroup* group) {
            found = group->describe(*image);
            return Status();
        };
        EXPECT_TRUE(use(work).ok());
        return found;
    }
    void move_coordinator(const std::vector<record::KeyValue>& records) {
        shard.emplace(&settings, Prng(1));
        for (const auto& record : records) EXPECT_TRUE(shard->replay(record, moment).ok());
        shard->learn(image, moment, &effects);
    }
    void pass(Duration time) {
        moment.now = moment.now + time;
        shard->elapsed(moment, &effects);
    }

    Settings settings;
    std::shared_ptr<metadata::ClusterImage> image = metadata::image_with({{"mails", 2}});
    std::optional<Shard> shard{std::in_place, &settings, Prng(1)};
    Moment moment{Instant(), WallTime{1}};
    Effects effects;
    CallId last_call = 0;
};

TEST_F(ShareGroupTest, the_first_member_waits_until_its_partitions_are_initialized) {
    EXPECT_TRUE(join("one"));
    EXPECT_THAT(effects.with_chores, testing::Contains("senders"));
    EXPECT_TRUE(effects.replies.empty());
    EXPECT_EQ(partition_count(do_chores().to_initialize), 2u);
    const auto& response = std::get<ShareGroup::Response>(effects.replies.at(0).response);
    EXPECT_EQ(response.assignment->topic_partitions.at(0).partitions.size(), 2u);
    EXPECT_FALSE(join("two"));
}

TEST_F(ShareGroupTest, the_log_and_a_snapshot_restore_the_group_with_its_chores) {
    join("one");
    do_chores();
    join("two");
    image = metadata::image_with({{"mails", 3}});
    shard->learn(image, moment, &effects);
    const ShareGroup::Described before = described();
    move_coordinator(effects.records);
    EXPECT_EQ(described(), before);
    std::vector<record::KeyValue> snapshot;
    shard->snapshot("senders", [&](auto record, ProducerId) { snapshot.push_back(record); });
    move_coordinator(snapshot);
    EXPECT_EQ(described(), before);
    const ShareChores chores = do_chores();
    EXPECT_EQ(partition_count(chores.to_initialize), 1u);
    EXPECT_EQ(chores.known_topics.size(), 1u);
}

TEST_F(ShareGroupTest, a_group_never_expires_and_is_deleted_after_its_state) {
    join("one");
    do_chores();
    const auto begin = [&](ShareGroup* group) { return group->begin_deletion({}, &effects); };
    EXPECT_EQ(use(begin).error().code, ErrorCode::non_empty_group);
    pass(Duration::seconds(45));
    shard->expire_offsets({moment.now, WallTime{INT64_MAX / 2}}, &effects);
    EXPECT_EQ(described().group_state, "Empty");
    EXPECT_TRUE(use(begin).ok());
    EXPECT_EQ(shard->delete_group("senders", &effects), ErrorCode::coordinator_not_available);
    EXPECT_EQ(do_chores().to_delete.size(), 1u);
    EXPECT_EQ(shard->delete_group("senders", &effects), ErrorCode::none);
    move_coordinator(effects.records);
    EXPECT_EQ(shard->group_count(), 0u);
}

TEST_F(ShareGroupTest, a_member_that_joins_during_a_deletion_starts_with_a_new_state) {
    join("one");
    do_chores();
    pass(Duration::seconds(45));
    EXPECT_TRUE(use([&](ShareGroup* group) { return group->begin_deletion({}, &effects); }).ok());
    join("two");
    EXPECT_TRUE(do_chores().to_initialize.empty());
    const ShareChores chores = do_chores();
    EXPECT_EQ(partition_count(chores.to_initialize), 2u);
    EXPECT_TRUE(chores.known_topics.empty());
}

TEST(ShareAssignor, large_groups_are_even_and_no_partition_depends_on_one_member) {
    for (const int count : {1, 80, 90, 10'000}) {
        std::set<PartitionIndex> partitions;
        for (int i = 0; i < count; ++i) partitions.emplace(i);
        std::vector<Assignment> members(200);
        std::vector<Assignment*> subscribers;
        for (Assignment& member : members) subscribers.push_back(&member);
        assign_shared(TopicId(), partitions, partitions.size(), subscribers);
        std::map<PartitionIndex, int> sharers;
        for (const Assignment& member : members)
            for_each(member, [&](const TopicPartition& each) { ++sharers[each.partition]; });
        for (const PartitionIndex index : partitions)
            EXPECT_GE(sharers[index], count > 80 ? 2 : 200);
        const auto [least, most] = std::ranges::minmax(members, {}, partition_count);
        EXPECT_LE(partition_count(most) - partition_count(least), 1u);
    }
}

}  // namespace
}  // namespace pabal::group
