// The commit journal with flush.messages=1: the syncs that it saves, and that a power failure loses
// no acknowledged record.

#include <gtest/gtest.h>

#include "runtime/storage/partition_directory.h"
#include "tests/core/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

using replication::RequiredAcks;
using Values = std::vector<std::string>;

const std::string journal_path = "/data/pabal-journal";
const std::map<std::string, std::string> synced_topic{{"flush.messages", "1"}};

std::map<std::string, std::string> small_journal() {
    return {{"pabal.journal.bytes", "65536"}};
}

// Appends one batch to each partition, then waits for all acknowledgements.
void produce_to_all(DataWorld& world, int count, const std::string& value) {
    std::vector<AppendOutcome> outcomes;
    for (int i = 0; i < count; ++i) {
        outcomes.push_back(
            world.partition("orders", i)->append(world.batch({value}), RequiredAcks::all, true));
        ASSERT_EQ(outcomes.back().error, ErrorCode::none);
    }
    const auto deadline = world.ports->clock.now() + Duration::seconds(10);
    for (int i = 0; i < count; ++i) {
        const auto& outcome = outcomes[static_cast<std::size_t>(i)];
        EXPECT_EQ(world.run(world.partition("orders", i)
                                ->acknowledged(outcome.end_offset, outcome.awaits_flush,
                                               outcome.reign, RequiredAcks::all, deadline)),
                  ErrorCode::none);
    }
}

TEST(Durability, one_sync_covers_all_partitions) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 20, synced_topic);
    // The first acknowledgement syncs each partition's files and directory.
    produce_to_all(world, 20, "first");
    const auto before = world.partitions->traffic();
    EXPECT_GE(before.file_syncs, 20u);
    produce_to_all(world, 20, "second");
    const auto after = world.partitions->traffic();
    EXPECT_EQ(after.file_syncs, before.file_syncs);
    EXPECT_LE(after.journal_syncs - before.journal_syncs, 2u);
    EXPECT_EQ(after.durable_acknowledgements - before.durable_acknowledgements, 20u);
    world.crash(sim::Death::power_lost);
    ASSERT_TRUE(world.start().ok());
    for (int i = 0; i < 20; ++i)
        EXPECT_EQ(world.values(world.partition("orders", i)), (Values{"first", "second"})) << i;
}

TEST(Durability, a_lone_replica_syncs_unless_a_flush_setting_says_otherwise) {
    using Settings = std::map<std::string, std::string>;
    const auto syncs = [](Settings broker, Settings topic) {
        broker.emplace("pabal.sync.replicas", "lone");
        DataWorld world(1, std::move(broker));
        EXPECT_TRUE(world.start().ok());
        world.create_topic("orders", 1, std::move(topic));
        produce_to_all(world, 1, "first");
        return world.partitions->traffic().durable_acknowledgements == 1;
    };
    EXPECT_TRUE(syncs({}, {}));
    EXPECT_TRUE(syncs({{"pabal.sync.replicas", "all"}}, {}));
    EXPECT_FALSE(syncs({{"pabal.sync.replicas", "none"}}, {}));
    EXPECT_FALSE(syncs({}, {{"flush.messages", "9223372036854775807"}}));
    EXPECT_FALSE(syncs({{"pabal.sync.replicas", "all"}}, {{"flush.ms", "60000"}}));
    EXPECT_FALSE(syncs({{"log.flush.interval.ms", "60000"}}, {}));
    EXPECT_FALSE(syncs({{"log.flush.interval.messages", "1000"}}, {}));
}

// The leader of a partition whose follower on broker 1 is in sync, but never fetches.
Partition* lead_with_a_silent_follower(DataWorld& world) {
    wire::TopicRecord topic;
    topic.name = "orders";
    topic.topic_id = TopicId(Uuid::random(world.ids));
    auto partition = DataWorld::partition_record(topic.topic_id, 0);
    partition.replicas = partition.isr = {BrokerId(0), BrokerId(1)};
    partition.directories.emplace_back();
    world.apply({metadata::Record(topic), metadata::Record(partition)});
    return world.partition("orders");
}

TEST(Durability, a_leader_that_drops_its_last_follower_syncs_before_it_commits) {
    DataWorld world(1, {{"pabal.sync.replicas", "lone"}, {"replica.lag.time.max.ms", "-1"}});
    ASSERT_TRUE(world.start().ok());
    Partition* partition = lead_with_a_silent_follower(world);
    const auto appended = partition->append(world.batch({"first"}), RequiredAcks::all, true);
    EXPECT_FALSE(appended.awaits_flush);

    const auto change = partition->next_isr_change();
    ASSERT_TRUE(change);
    replication::IsrAnswer answer{.state = partition->leadership()};
    answer.state.partition_epoch = PartitionEpoch(1);
    answer.state.in_sync = {BrokerId(0)};
    partition->isr_answered(*change, answer);
    EXPECT_EQ(partition->high_watermark(), Offset(0));

    const auto deadline = world.ports->clock.now() + Duration::seconds(10);
    EXPECT_EQ(world.run(partition->acknowledged(appended.end_offset, false, appended.reign,
                                                RequiredAcks::all, deadline)),
              ErrorCode::none);
    EXPECT_EQ(partition->log()->recovery_point(), Offset(1));
}

TEST(Durability, without_a_journal_each_partition_is_flushed) {
    DataWorld world(1, {{"pabal.journal.bytes", "0"}});
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 5, synced_topic);
    produce_to_all(world, 5, "first");
    const auto before = world.partitions->traffic().file_syncs;
    produce_to_all(world, 5, "second");
    EXPECT_GE(world.partitions->traffic().file_syncs, before + 5);
    EXPECT_EQ(world.partitions->traffic().journal_syncs, 0u);
    EXPECT_FALSE(world.exists(journal_path));
}

TEST(Durability, journaled_records_survive_power_failures) {
    for (std::uint64_t seed = 1; seed <= 25; ++seed) {
        DataWorld world(seed, small_journal());
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 3, synced_topic);
        Prng random(seed);
        std::vector<Values> written(3);
        for (int round = 0; round < 3; ++round) {
            // The journal wraps around several times, while segments are flushed in the background.
            for (int i = 0; i < 60; ++i) {
                const auto index = static_cast<int>(random.below(3));
                const std::string value(1 + random.below(6000), static_cast<char>('a' + i % 26));
                ASSERT_EQ(world.produce(world.partition("orders", index), {value}),
                          ErrorCode::none);
                written[static_cast<std::size_t>(index)].push_back(value);
            }
            const auto death = random.chance(3, 4) ? sim::Death::power_lost : sim::Death::killed;
            world.crash(death);
            ASSERT_TRUE(world.start().ok());
            for (int i = 0; i < 3; ++i) {
                ASSERT_EQ(world.values(world.partition("orders", i)),
                          written[static_cast<std::size_t>(i)])
                    << "seed " << seed << ", round " << round << ", partition " << i;
            }
        }
        EXPECT_FALSE(world.exists(journal_path))
            << "a replayed journal is removed until it is needed again";
    }
}

TEST(Durability, a_clean_shutdown_removes_the_journal) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, synced_topic);
    for (const auto* value : {"a", "b", "c"})
        ASSERT_EQ(world.produce(world.partition("orders"), {value}), ErrorCode::none);
    EXPECT_TRUE(world.exists(journal_path));
    world.stop();
    ASSERT_TRUE(world.start().ok());
    EXPECT_FALSE(world.exists(journal_path));
    EXPECT_EQ(world.values(world.partition("orders")), (Values{"a", "b", "c"}));
}

TEST(Durability, a_journal_is_ignored_if_the_directory_was_closed_cleanly_since) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, synced_topic);
    for (const auto* value : {"a", "b"})
        ASSERT_EQ(world.produce(world.partition("orders"), {value}), ErrorCode::none);
    const auto left = *io::read_file(world.ports->disk, journal_path, 1 << 26);
    world.stop();
    // Kafka has used the directory since: it deleted records and shut down cleanly.
    world.process = world.machine.boot();
    world.ports.emplace(world.process->ports());
    ASSERT_TRUE(io::replace_file(world.ports->disk, journal_path, left).ok());
    ASSERT_TRUE(world.ports->disk.remove("/data/orders-0/00000000000000000000.log").ok());
    ASSERT_TRUE(
        io::replace_file(world.ports->disk, "/data/orders-0/00000000000000000002.log", "").ok());
    world.process->die(sim::Death::killed);
    world.ports.reset();
    world.process.reset();
    ASSERT_TRUE(world.start().ok());
    EXPECT_FALSE(world.exists(journal_path));
    EXPECT_EQ(world.values(world.partition("orders"), 2), Values{});
}

// A journal that cannot grow must not fail appends for which the segments have space.
TEST(Durability, on_a_full_disk_partitions_are_flushed_instead_of_journaled) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, synced_topic);
    ASSERT_EQ(world.produce(world.partition("orders"), {"a"}), ErrorCode::none);
    auto& disk = world.machine.disk();
    disk.set_capacity(disk.used_bytes() + 3000);
    ASSERT_EQ(world.produce(world.partition("orders"), {"b"}), ErrorCode::none);
    ASSERT_EQ(world.produce(world.partition("orders"), {"c"}), ErrorCode::none);
    EXPECT_EQ(world.partitions->traffic().journal_syncs, 0u);
    disk.set_capacity(1u << 30);
    const auto later = world.ports->clock.now() + Duration::seconds(3);
    world.wait([&] { return world.ports->clock.now() >= later; });
    ASSERT_EQ(world.produce(world.partition("orders"), {"d"}), ErrorCode::none);
    EXPECT_GE(world.partitions->traffic().journal_syncs, 1u);
    world.crash(sim::Death::power_lost);
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.values(world.partition("orders")), (Values{"a", "b", "c", "d"}));
}

TEST(Durability, a_kill_ends_a_deletion_that_waits_for_the_journal) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    wire::RemoveTopicRecord removal;
    removal.topic_id = world.create_topic("orders", 1, synced_topic);
    produce_to_all(world, 1, "first");
    produce_to_all(world, 1, "second");
    auto image = std::make_shared<metadata::ClusterImage>(*world.image);
    auto delta = std::make_shared<metadata::ClusterDelta>();
    ASSERT_TRUE(image->replay(metadata::Record(removal), delta.get()).ok());
    world.image = image;
    io::detach(world.partitions->apply(delta, image));
    world.crash(sim::Death::killed);
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.partitions->topic("orders"), nullptr);
}

TEST(Durability, a_topic_is_deleted_while_the_journal_is_being_removed) {
    for (int microseconds = 0; microseconds < 2000; microseconds += 50) {
        DataWorld world;
        ASSERT_TRUE(world.start().ok());
        std::vector<TopicId> topics;
        for (const auto* name : {"orders", "bills"}) {
            topics.push_back(world.create_topic(name, 1, synced_topic));
            for (const auto* value : {"flushed", "journaled"})
                ASSERT_EQ(world.produce(world.partition(name), {value}), ErrorCode::none);
        }
        const auto remove_topic = [&](TopicId id) {
            wire::RemoveTopicRecord removal;
            removal.topic_id = id;
            world.apply({removal});
        };
        // The first deletion removes the journal after 50 ms, when the other log is flushed.
        const Instant second = world.ports->clock.now() + Duration::milliseconds(50) +
                               Duration::microseconds(microseconds);
        remove_topic(topics[0]);
        world.ports->clock.at(second, [] {});
        world.wait([&] { return world.ports->clock.now() >= second; });
        remove_topic(topics[1]);
        world.wait([&] { return !world.exists(journal_path); });
        EXPECT_EQ(world.partitions->topic("bills"), nullptr);
        world.stop();
    }
}

TEST(Durability, the_journal_is_replayed_although_a_topic_id_is_lost) {
    const std::string path = "/data/orders-0/partition.metadata";
    for (const std::string_view loss : {"unreadable", "zeroed", "missing"}) {
        DataWorld world;
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 1, synced_topic);
        const Values written{"flushed", "journaled", "journaled too"};
        for (const auto& value : written)
            ASSERT_EQ(world.produce(world.partition("orders"), {value}), ErrorCode::none);
        io::Disk& disk = world.ports->disk;
        if (loss == "zeroed") ASSERT_TRUE(io::replace_file(disk, path, std::string(43, '\0')).ok());
        if (loss == "missing") ASSERT_TRUE(disk.remove(path).ok());
        ASSERT_TRUE(disk.sync_directory("/data/orders-0").ok());
        world.crash(sim::Death::power_lost);
        if (loss == "unreadable") ASSERT_TRUE(world.machine.disk().spoil(path, 0));

        ASSERT_TRUE(world.start().ok()) << loss;
        EXPECT_EQ(world.values(world.partition("orders")), written) << loss;
    }
}

TEST(Durability, the_journal_is_replayed_although_a_topic_id_is_damaged) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        DataWorld world(seed);
        ASSERT_TRUE(world.start().ok());
        const TopicId id = world.create_topic("orders", 1, synced_topic);
        const Values written{"flushed", "journaled", "journaled too"};
        for (const auto& value : written)
            ASSERT_EQ(world.produce(world.partition("orders"), {value}), ErrorCode::none);
        Uuid damaged = id.value();
        damaged.bytes[5] ^= 1;
        io::Disk& disk = world.ports->disk;
        ASSERT_TRUE(write_partition_metadata(disk, "/data/orders-0", TopicId(damaged)).ok());
        ASSERT_TRUE(sync_partition_names(disk, "/data", "/data/orders-0").ok());
        world.crash(sim::Death::power_lost);
        ASSERT_TRUE(world.start().ok());
        ASSERT_EQ(world.values(world.partition("orders")), written) << seed;
    }
}

TEST(Durability, a_batch_too_large_for_the_journal_is_flushed) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        DataWorld world(seed, small_journal());
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 1, synced_topic);
        Values written;
        for (const std::size_t size : {10u, 100u, 60'000u, 50u, 40'000u, 20u, 30u}) {
            written.emplace_back(size, 'x');
            ASSERT_EQ(world.produce(world.partition("orders"), {written.back()}), ErrorCode::none);
        }
        world.crash(sim::Death::power_lost);
        ASSERT_TRUE(world.start().ok());
        ASSERT_EQ(world.values(world.partition("orders")), written) << seed;
    }
}

TEST(Durability, a_large_batch_is_written_once_and_costs_one_sync) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        DataWorld world(seed, {{"pabal.shards.turn.bytes", "1000"}});
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 1, synced_topic);
        Values written{"first"};
        produce_to_all(world, 1, written.back());
        for (const std::size_t size : {5000u, 10u, 3000u, 2000u, 20u, 4000u}) {
            const auto before = world.partitions->traffic();
            produce_to_all(world, 1, written.emplace_back(size, 'x'));
            const auto after = world.partitions->traffic();
            EXPECT_EQ(after.file_syncs - before.file_syncs, size > 1000 ? 1u : 0u);
            EXPECT_EQ(after.journal_syncs - before.journal_syncs, size > 1000 ? 0u : 1u);
        }
        world.crash(sim::Death::power_lost);
        ASSERT_TRUE(world.start().ok());
        ASSERT_EQ(world.values(world.partition("orders")), written) << seed;
    }
}

// A follower truncates records that its new leader lacks. The journal must not restore them.
TEST(Durability, truncated_records_do_not_replace_later_ones) {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        DataWorld world(seed);
        ASSERT_TRUE(world.start().ok());
        std::vector<metadata::Record> records;
        wire::TopicRecord topic;
        topic.name = "orders";
        topic.topic_id = TopicId(Uuid::random(world.ids));
        records.emplace_back(topic);
        auto row = DataWorld::partition_record(topic.topic_id, 0);
        row.replicas = row.isr = {BrokerId(0), BrokerId(1)};
        row.directories = {DirectoryId(), DirectoryId()};
        row.leader = BrokerId(1);
        records.emplace_back(row);
        records.emplace_back(DataWorld::setting("orders", "flush.messages", "1"));
        world.apply(std::move(records));

        Values written;
        const auto replicate = [&](const std::string& value, std::int32_t epoch) {
            auto* partition = world.partition("orders");
            record::BatchOptions options;
            options.base_offset = partition->log()->log_end_offset();
            options.leader_epoch = LeaderEpoch(epoch);
            record::RecordBatchBuilder builder(options);
            builder.append(world.ports->clock.wall_now(), as_bytes("key"), as_bytes(value));
            replication::LeaderAnswer answer;
            const auto outcome = world.run(partition->replicate(builder.build(), answer));
            ASSERT_EQ(outcome.error, ErrorCode::none);
            EXPECT_TRUE(outcome.awaits_flush);
            const auto deadline = world.ports->clock.now() + Duration::seconds(10);
            ASSERT_EQ(world.run(partition->durable(partition->log()->log_end_offset(), deadline)),
                      ErrorCode::none);
            EXPECT_TRUE(partition->may_claim_end());
            written.push_back(value);
        };
        for (int i = 0; i < 6; ++i) replicate(std::string(40, static_cast<char>('a' + i)), 0);
        const auto journaled = world.partitions->traffic().journal_syncs;
        EXPECT_GE(journaled, 3u);
        ASSERT_TRUE(world.partition("orders")->truncate(Offset(3)).ok());
        written.resize(3);
        ASSERT_TRUE(world.run(world.partitions->checkpoints_synced()).ok());
        for (int i = 0; i < 5; ++i) replicate(std::string(40, static_cast<char>('p' + i)), 1);
        EXPECT_GT(world.partitions->traffic().journal_syncs, journaled);
        world.crash(sim::Death::power_lost);
        ASSERT_TRUE(world.start().ok());
        const auto* partition = world.partition("orders");
        ASSERT_EQ(partition->log()->log_end_offset(), Offset(8)) << "seed " << seed;
        const auto read = partition->log()->read(Offset(0), Offset(8), 1 << 20, true);
        ASSERT_TRUE(read.ok());
        const auto bytes = read->records.flatten();
        record::BatchWalker walker(*bytes);
        for (const auto& value : written) {
            auto batch = walker.next();
            ASSERT_TRUE(batch.ok() && *batch);
            record::RecordReader reader(**batch, (*batch)->records());
            const auto record = reader.next();
            ASSERT_TRUE(record.ok() && *record);
            ASSERT_EQ(as_text(*(*record)->value), value) << "seed " << seed;
        }
    }
}

TEST(Durability, a_sync_does_not_wait_for_a_deleted_topic) {
    DataWorld world(1, small_journal());
    ASSERT_TRUE(world.start().ok());
    const auto gone = world.create_topic("gone", 1, synced_topic);
    world.create_topic("orders", 1, synced_topic);
    for (int i = 0; i < 3; ++i) {
        ASSERT_EQ(world.produce(world.partition("gone"), {"x"}), ErrorCode::none);
        ASSERT_EQ(world.produce(world.partition("orders"), {"y"}), ErrorCode::none);
    }
    world.delete_topic(gone);
    Values written(3, "y");
    for (int i = 0; i < 60; ++i) {
        written.emplace_back(5000, 'z');
        ASSERT_EQ(world.produce(world.partition("orders"), {written.back()}), ErrorCode::none);
    }
    world.crash(sim::Death::power_lost);
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.values(world.partition("orders")), written);
}

}  // namespace
}  // namespace pabal::runtime
