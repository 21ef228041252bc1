// Groups in the store: eviction changes no answer, a load reads only the tail of the log, and a
// store that does not fit its log is rebuilt.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/crc32c.h"
#include "group/group_record.h"
#include "io/gate.h"
#include "io/store.h"
#include "runtime/coordinators/group_coordinator.h"
#include "tests/core/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

class StoredGroupsTest : public testing::Test {
protected:
    using Contents = std::map<std::string, std::string>;
    static constexpr int group_count = 40;
    static constexpr std::size_t cache_bytes = 4000;
    static constexpr std::int64_t unstable = -2;

    StoredGroupsTest()
        : world(1, {{"pabal.coordinator.cache.bytes", std::to_string(cache_bytes)},
                    {"offsets.retention.minutes", "10"},
                    {"offsets.retention.check.interval.ms", "60000"}}) {
        EXPECT_TRUE(world.start().ok());
        orders = world.create_topic("orders", 4);
        offsets = world.create_topic(std::string(group_topic), 1, {{"cleanup.policy", "compact"}});
        begin();
        commit_all(100);
    }
    ~StoredGroupsTest() override { end(); }

    void begin() {
        groups = std::make_unique<GroupCoordinator>(&*world.ports, &world.config,
                                                    world.partitions.get(), &world.log);
        follow();
    }
    void follow() { groups->apply(metadata::ClusterDelta::all_of(*world.image), world.image); }
    void end() {
        world.run(groups->stop());
        groups.reset();
    }
    void restart() {
        end();
        world.crash(sim::Death::killed);
        ASSERT_TRUE(world.start().ok());
        begin();
    }
    void settle() { world.scheduler.run_for(Duration::seconds(1)); }
    void elect(int leader) {
        wire::PartitionChangeRecord change;
        change.topic_id = offsets;
        change.partition_id = PartitionIndex(0);
        change.replicas = {BrokerId(0), BrokerId(1)};
        change.directories = {DirectoryId(), DirectoryId()};
        change.isr = {BrokerId(leader)};
        change.leader = BrokerId(leader);
        world.apply({metadata::Record(change)});
        if (groups) follow();
    }
    Offset log_end() { return world.partition(group_topic)->log()->log_end_offset(); }
    // Appends a commit at offset `at` of the log, as a follower.
    void replicate(Offset at, const std::string& group, std::int64_t offset,
                   bool is_committed = true) {
        wire::OffsetCommitValue value;
        value.offset = Offset(offset);
        value.commit_timestamp = world.ports->clock.wall_now().milliseconds;
        const auto commit = group::offset_commit_record(group, "orders", PartitionIndex(0), value);
        record::BatchOptions options;
        options.base_offset = at;
        options.leader_epoch = LeaderEpoch(1);
        record::RecordBatchBuilder builder(options);
        builder.append(WallTime{value.commit_timestamp}, commit.key.view(), commit.value->view());
        replication::LeaderAnswer answer;
        answer.high_watermark = is_committed ? at + 1 : at;
        answer.tombstones.intact_from = Offset(0);
        const auto outcome =
            world.run(world.partition(group_topic)->replicate(builder.build(), answer));
        ASSERT_EQ(outcome.error, ErrorCode::none) << outcome.message;
    }

    static std::string name(int number) { return "group-" + std::to_string(number); }
    template <class Request>
    static Request request_for(const std::string& group, std::int64_t offset, int partition_count) {
        Request request;
        request.group_id = group;
        auto& topic = request.topics.emplace_back();
        topic.name = "orders";
        for (int i = 0; i < partition_count; ++i) {
            topic.partitions.emplace_back().partition_index = PartitionIndex(i);
            topic.partitions.back().committed_offset = Offset(offset);
        }
        return request;
    }
    void commit(const std::string& group, std::int64_t offset, int partition_count = 1) {
        const auto request = request_for<wire::OffsetCommitRequest>(group, offset, partition_count);
        ASSERT_EQ(world.run(groups->commit(request, 9)).topics.at(0).partitions.at(0).error_code,
                  ErrorCode::none);
    }
    void commit_all(std::int64_t first) {
        for (int i = 0; i < group_count; ++i) commit(name(i), first + i, 4);
        settle();
    }
    std::int64_t committed(const std::string& group, int partition = 0) {
        wire::OffsetFetchRequest::OffsetFetchRequestGroup request;
        request.group_id = group;
        request.topics.emplace().emplace_back().name = "orders";
        request.topics->back().partition_indexes = {PartitionIndex(partition)};
        const auto found = world.run(groups->fetch(request, true)).topics.at(0).partitions.at(0);
        return found.error_code == ErrorCode::unstable_offset_commit
                   ? unstable
                   : found.committed_offset.value();
    }
    void expect_all(std::int64_t first) {
        for (int i = 0; i < group_count; ++i) ASSERT_EQ(committed(name(i)), first + i);
    }
    void expect_group_count(std::size_t count) {
        EXPECT_EQ(world.run(groups->list()).groups.size(), count);
        EXPECT_EQ(groups->group_count(), count);
    }

    io::Store* store() { return *world.run(world.store->opened()); }
    Contents stored() {
        Contents all;
        const auto add = [&](std::string_view key, std::string_view value) {
            return all.emplace(key, value).second;
        };
        EXPECT_TRUE(store()->scan("\1g", add).ok());
        return all;
    }
    void replace_stored(const Contents& contents) {
        io::StoreBatch batch;
        batch.remove_range("\1g", "\1h");
        for (const auto& [key, value] : contents) batch.put(key, value);
        ASSERT_TRUE(store()->write(batch, io::Durability::logged).ok());
    }
    void damage_stored() {
        Contents all = stored();
        for (auto& [key, value] : all) value[value.size() / 2] ^= 1;
        replace_stored(all);
    }
    bool logged(const std::string& text) {
        return testing::Value(world.sink.lines(), testing::Contains(testing::HasSubstr(text)));
    }

    DataWorld world;
    TopicId orders;
    TopicId offsets;
    std::unique_ptr<GroupCoordinator> groups;
};

TEST_F(StoredGroupsTest, idle_groups_leave_memory_and_return_on_demand) {
    EXPECT_LE(groups->cached_bytes(), cache_bytes);
    expect_group_count(group_count);
    expect_all(100);
    for (int i = 0; i < 100; ++i) EXPECT_EQ(committed("unknown-" + name(i)), -1);
    EXPECT_EQ(world.run(groups->delete_group(name(0))), ErrorCode::none);
    expect_group_count(group_count - 1);
    settle();
    EXPECT_LE(groups->cached_bytes(), cache_bytes);
}

TEST_F(StoredGroupsTest, expired_deleted_and_unknown_groups_leave_a_cache_that_has_room) {
    EXPECT_EQ(world.run(groups->delete_group(name(0))), ErrorCode::none);
    EXPECT_EQ(committed("unknown"), -1);
    world.scheduler.run_for(Duration::seconds(13 * 60));
    EXPECT_EQ(groups->cached_bytes(), 0u);
    expect_group_count(0);
    EXPECT_EQ(committed(name(1)), -1);
}

TEST_F(StoredGroupsTest, a_deleted_group_does_not_return_from_a_store_that_is_behind) {
    world.machine.stores().begin()->second->refuses_writes = true;
    EXPECT_EQ(world.run(groups->delete_group(name(0))), ErrorCode::none);
    world.scheduler.run_for(Duration::seconds(2 * 60));
    EXPECT_EQ(committed(name(0)), -1);
}

TEST_F(StoredGroupsTest, a_forgotten_group_does_not_return_with_the_first_eviction) {
    world.delete_topic(offsets);
    follow();
    settle();
    world.create_topic(std::string(group_topic));
    follow();
    // The log gets long enough for a copy, while both groups fit in the cache.
    for (int i = 0; i < 100; ++i) commit(i % 2 == 0 ? "kept" : "deleted", i);
    settle();
    world.machine.stores().begin()->second->refuses_writes = true;
    const std::size_t with_both = groups->cached_bytes();
    EXPECT_EQ(world.run(groups->delete_group("deleted")), ErrorCode::none);
    world.scheduler.run_for(Duration::seconds(2 * 60));
    EXPECT_LE(groups->cached_bytes(), with_both / 2);
    commit_all(200);
    EXPECT_EQ(committed("deleted"), -1);
}

TEST_F(StoredGroupsTest, a_start_applies_the_tail_and_loads_no_idle_group) {
    commit("late", 7);
    restart();
    expect_group_count(group_count + 1);
    EXPECT_EQ(groups->cached_bytes(), 0u);
    EXPECT_EQ(committed("late"), 7);
    expect_all(100);
    EXPECT_FALSE(logged("rebuilding"));
}

io::Task<Status> note_later(io::Clock* clock, std::string* notes, char note) {
    io::Sleep sleep(*clock, clock->now() + Duration::milliseconds(1));
    co_await sleep;
    *notes += note;
    co_return Status();
}

io::Task<void> note_in_turn(CopyContext* context, std::string* notes, char note, Urgency urgency) {
    io::Task<Status> noting = note_later(&context->ports->clock, notes, note);
    const Status status = co_await context->in_turn(std::move(noting), urgency);
    EXPECT_TRUE(status.ok());
}

TEST_F(StoredGroupsTest, urgent_steps_of_copies_overtake_those_that_wait) {
    CopyContext context;
    context.ports = &*world.ports;
    std::string notes;
    for (const char note : {'a', 'b', 'c'})
        context.start(note_in_turn(&context, &notes, note, Urgency::normal));
    for (const char note : {'X', 'Y'})
        context.start(note_in_turn(&context, &notes, note, Urgency::urgent));
    world.run(context.ended());
    EXPECT_EQ(notes, "aXYbc");
}

TEST_F(StoredGroupsTest, a_list_spans_several_pages_of_the_store) {
    elect(1);
    for (int i = group_count; i < 2100; ++i) replicate(log_end(), name(i), i);
    elect(0);
    expect_group_count(2100);
}

TEST_F(StoredGroupsTest, small_commits_to_a_large_group_are_appended_and_merged_later) {
    commit("large", 0, 100);
    settle();
    const std::size_t key_count = stored().size();
    for (int i = 1; i <= 40; ++i) {
        commit("large", i);
        settle();
        ASSERT_EQ(committed("large"), i);
        ASSERT_EQ(stored().size(), key_count + static_cast<std::size_t>(i % 32));
    }
    EXPECT_EQ(committed("large", 99), 0);
}

TEST_F(StoredGroupsTest, an_offset_takes_few_bytes_in_the_store) {
    const auto stored_bytes = [this] {
        std::size_t bytes = 0;
        for (const auto& [key, value] : stored()) bytes += key.size() + value.size();
        return bytes;
    };
    world.create_topic("payments", 100);
    follow();
    auto request = request_for<wire::OffsetCommitRequest>("a-group-with-a-long-name", 0, 100);
    request.topics[0].name = "payments";
    Prng random(1);
    for (auto& partition : request.topics[0].partitions)
        partition.committed_offset = Offset(random.between(0, 1'000'000'000));
    const std::size_t before = stored_bytes();
    ASSERT_EQ(world.run(groups->commit(request, 9)).topics.at(0).partitions.at(99).error_code,
              ErrorCode::none);
    settle();
    EXPECT_THAT((stored_bytes() - before) / 100, testing::AllOf(testing::Gt(3u), testing::Lt(20u)));
}

TEST_F(StoredGroupsTest, pending_offsets_keep_their_order_in_the_store) {
    auto request = request_for<wire::TxnOffsetCommitRequest>("pending", 5, 2);
    request.producer_id = ProducerId(9);
    request.producer_epoch = ProducerEpoch(0);
    world.run(groups->commit_in_transaction(request, 0));
    commit("pending", 6);
    settle();
    restart();
    EXPECT_EQ(committed("pending"), unstable);
    const CoordinatorLog::Marker marker{{request.producer_id, request.producer_epoch}, 0, true};
    ASSERT_EQ(world.run(groups->end_transaction(PartitionIndex(0), marker)), ErrorCode::none);
    commit_all(200);
    EXPECT_EQ(committed("pending", 0), 6);
    EXPECT_EQ(committed("pending", 1), 5);
}

TEST_F(StoredGroupsTest, a_session_times_out_without_a_request_after_a_start) {
    wire::ConsumerGroupHeartbeatRequest join;
    join.group_id = "busy";
    join.member_id = "member";
    join.rebalance_timeout_ms = 10'000;
    join.subscribed_topic_names = {"orders"};
    ASSERT_EQ(world.run(groups->consumer_heartbeat(join, {}, nullptr)).error_code, ErrorCode::none);
    settle();
    restart();
    world.scheduler.run_for(Duration::seconds(50));
    EXPECT_EQ(world.run(groups->describe_consumer("busy")).group_state, "Empty");
}

TEST_F(StoredGroupsTest, evicted_offsets_expire) {
    world.scheduler.run_for(Duration::seconds(300));
    commit(name(3), 7);
    restart();
    world.scheduler.run_for(Duration::seconds(400));
    expect_group_count(1);
    EXPECT_EQ(committed(name(3), 0), 7);
    EXPECT_EQ(committed(name(3), 1), -1);
}

TEST_F(StoredGroupsTest, evicted_offsets_of_a_deleted_topic_are_gone_at_once) {
    metadata::ClusterDelta delta;
    delta.topics[orders].deleted = true;
    delta.topics[orders].before = world.image->topic(orders);
    groups->apply(delta, world.image);
    EXPECT_EQ(committed(name(9)), -1);
    commit(name(9), 7);
    settle();
    restart();
    expect_group_count(1);
    EXPECT_EQ(committed(name(9)), 7);
}

TEST_F(StoredGroupsTest, a_follower_stores_only_committed_records) {
    elect(1);
    const Contents before = stored();
    replicate(log_end(), "first", 1, false);
    settle();
    EXPECT_EQ(stored(), before);
    replicate(log_end(), "second", 2, false);
    settle();
    EXPECT_THAT(stored(), testing::Contains(testing::Key(testing::HasSubstr("first"))));
    EXPECT_THAT(stored(), testing::Each(testing::Key(testing::Not(testing::HasSubstr("second")))));
}

TEST_F(StoredGroupsTest, a_truncation_below_the_applied_offset_is_noticed) {
    commit("lost", 1);
    settle();
    elect(1);
    ASSERT_TRUE(world.partition(group_topic)->truncate(Offset(4 * group_count)).ok());
    replicate(log_end(), "other", 2);
    elect(0);
    EXPECT_EQ(committed("lost"), -1);
    EXPECT_EQ(committed("other"), 2);
}

TEST_F(StoredGroupsTest, a_store_of_a_log_with_another_end_is_rebuilt) {
    for (const bool regrown : {false, true}) {
        commit("lost", 1);
        settle();
        end();
        elect(1);
        ASSERT_TRUE(world.partition(group_topic)->truncate(Offset(4 * group_count)).ok());
        if (regrown) replicate(log_end(), "other", 2);
        elect(0);
        begin();
        EXPECT_EQ(committed("lost"), -1);
        EXPECT_TRUE(logged(regrown ? "another batch" : "ahead of the log"));
        expect_all(100);
    }
}

TEST_F(StoredGroupsTest, a_gap_above_the_applied_offset_may_hide_a_tombstone) {
    end();
    elect(1);
    replicate(log_end() + 1, "after", 2);
    elect(0);
    begin();
    EXPECT_EQ(committed("after"), 2);
    EXPECT_TRUE(logged("compacted beyond the applied offset"));
}

TEST_F(StoredGroupsTest, the_keys_leave_with_the_replica_and_never_serve_another_topic) {
    const Contents old = stored();
    world.delete_topic(offsets);
    follow();
    settle();
    EXPECT_EQ(stored(), Contents());
    replace_stored(old);
    world.create_topic(std::string(group_topic));
    follow();
    commit_all(200);
    expect_all(200);
    EXPECT_TRUE(logged("another topic"));
}

TEST_F(StoredGroupsTest, an_older_or_empty_store_catches_up) {
    const Contents old = stored();
    commit_all(200);
    for (const Contents& contents : {old, Contents()}) {
        replace_stored(contents);
        restart();
        expect_group_count(group_count);
        EXPECT_EQ(groups->cached_bytes(), 0u);
        expect_all(200);
    }
}

TEST_F(StoredGroupsTest, a_store_of_another_version_is_rebuilt) {
    end();
    Contents all = stored();
    // The position starts with the version and ends with a checksum, which also covers its key.
    auto& [key, position] = *all.rbegin();
    ASSERT_TRUE(key.ends_with('p'));
    position.resize(position.size() - 4);
    --position[0];
    const std::uint32_t crc = crc32c(crc32c(as_bytes(key)), as_bytes(position));
    for (const int shift : {24, 16, 8, 0}) position += static_cast<char>(crc >> shift);
    replace_stored(all);
    begin();
    expect_all(100);
    EXPECT_TRUE(logged("another version"));
    settle();
    EXPECT_NE(stored().at(key), position);
    EXPECT_LE(groups->cached_bytes(), cache_bytes);
}

TEST_F(StoredGroupsTest, damage_is_repaired_once_and_then_the_store_is_given_up) {
    damage_stored();
    expect_all(100);
    settle();
    EXPECT_LE(groups->cached_bytes(), cache_bytes);
    damage_stored();
    expect_all(100);
    EXPECT_TRUE(logged("delete the store"));
    commit_all(200);
    restart();
    expect_all(200);
}

TEST_F(StoredGroupsTest, groups_stay_in_memory_while_the_store_refuses_writes) {
    bool& refuses = world.machine.stores().begin()->second->refuses_writes;
    refuses = true;
    commit_all(200);
    expect_all(200);
    end();
    begin();
    expect_all(200);
    EXPECT_GT(groups->cached_bytes(), cache_bytes);
    refuses = false;
    world.wait([&] { return groups->cached_bytes() <= cache_bytes; });
    expect_all(200);
    expect_group_count(group_count);
}

}  // namespace
}  // namespace pabal::runtime
