// The lifecycle of partitions on a simulated machine: create, write, crash, reopen, delete.
#include "runtime/partitions/partitions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/core/unit/runtime/data_world.h"

namespace pabal::runtime {
namespace {

using replication::RequiredAcks;
using Values = std::vector<std::string>;

TEST(Partitions, records_can_be_appended_and_read) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    const auto id = world.create_topic("orders", 3);
    ASSERT_NE(world.partitions->topic("orders"), nullptr);
    EXPECT_EQ(world.partitions->topic(id), world.partitions->topic("orders"));
    EXPECT_EQ(world.partitions->partition_count(), 3u);
    EXPECT_EQ(world.partitions->topic("nothing"), nullptr);
    EXPECT_EQ(world.partition("orders", 3), nullptr);

    auto* partition = world.partition("orders", 1);
    const auto appended = partition->append(world.batch({"a", "b"}), RequiredAcks::all, true);
    EXPECT_EQ(appended.error, ErrorCode::none);
    EXPECT_EQ(appended.base_offset, Offset(0));
    EXPECT_EQ(appended.end_offset, Offset(2));
    EXPECT_FALSE(partition->must_wait(appended, RequiredAcks::all));
    EXPECT_EQ(partition->high_watermark(), Offset(2));
    EXPECT_EQ(world.values(partition), (Values{"a", "b"}));
    EXPECT_EQ(world.partition("orders", 0)->high_watermark(), Offset(0));
}

TEST(Partitions, an_invalid_batch_is_rejected_with_a_message) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    const auto outcome =
        world.partition("orders")->append(Bytes::copy_of("garbage"), RequiredAcks::all, true);
    EXPECT_NE(outcome.error, ErrorCode::none);
    EXPECT_FALSE(outcome.message.empty());
    EXPECT_EQ(world.partition("orders")->high_watermark(), Offset(0));
    EXPECT_EQ(world.partitions->traffic().batches_rejected, 1u);
}

TEST(Partitions, a_clean_shutdown_writes_kafkas_files_and_needs_no_store) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 2);
    ASSERT_EQ(world.produce(world.partition("orders", 1), {"a", "b", "c"}), ErrorCode::none);
    ASSERT_TRUE(world.partition("orders", 1)->delete_records(Offset(2)).ok());
    world.stop();

    world.process = world.machine.boot();
    auto& disk = world.process->ports().disk;
    EXPECT_TRUE(*disk.exists("/data/.kafka_cleanshutdown"));
    EXPECT_EQ(*io::read_file(disk, "/data/recovery-point-offset-checkpoint", 1000),
              "0\n2\norders 0 0\norders 1 3\n");
    EXPECT_EQ(*io::read_file(disk, "/data/log-start-offset-checkpoint", 1000),
              "0\n1\norders 1 2\n");
    EXPECT_EQ(*io::read_file(disk, "/data/replication-offset-checkpoint", 1000),
              "0\n2\norders 0 0\norders 1 3\n");
    world.process.reset();

    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.partitions->previous_broker_epoch(), BrokerEpoch(11));
    auto* partition = world.partition("orders", 1);
    EXPECT_EQ(partition->high_watermark(), Offset(3));
    EXPECT_EQ(partition->log()->log_start_offset(), Offset(2));
    EXPECT_EQ(world.values(partition, 2), (Values{"c"}));
    EXPECT_FALSE(world.exists("/data/.kafka_cleanshutdown"));
    // From now on the store has the current state. Only the log start offsets stay, for Kafka.
    world.wait([&] { return !world.exists("/data/replication-offset-checkpoint"); });
    EXPECT_FALSE(world.exists("/data/recovery-point-offset-checkpoint"));
    EXPECT_TRUE(world.exists("/data/log-start-offset-checkpoint"));
    world.crash(sim::Death::killed);
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.partition("orders", 1)->log()->log_start_offset(), Offset(2));
    // After a kill, the epoch of the last clean shutdown is unknown (KIP-966).
    EXPECT_EQ(world.partitions->previous_broker_epoch(), BrokerEpoch(-1));
}

// Kafka creates empty checkpoint files. If it is killed before it writes them, they have no
// content.
TEST(Partitions, an_empty_checkpoint_file_is_ignored) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    ASSERT_EQ(world.produce(world.partition("orders"), {"a", "b"}), ErrorCode::none);
    for (const char* file :
         {"/data/recovery-point-offset-checkpoint", "/data/log-start-offset-checkpoint",
          "/data/replication-offset-checkpoint"}) {
        ASSERT_TRUE(io::replace_file(world.ports->disk, file, "").ok());
    }
    world.crash(sim::Death::killed);
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.values(world.partition("orders")), (Values{"a", "b"}));
}

TEST(Partitions, a_killed_broker_loses_no_acknowledged_record) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        DataWorld world(seed);
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 2, {{"segment.bytes", "1048576"}});
        Values written;
        for (int round = 0; round < 3; ++round) {
            for (int i = 0; i < 20; ++i) {
                const auto value = std::to_string(round) + ":" + std::to_string(i);
                ASSERT_EQ(world.produce(world.partition("orders"), {value}), ErrorCode::none);
                written.push_back(value);
            }
            world.crash(sim::Death::killed);
            ASSERT_TRUE(world.start().ok());
            ASSERT_EQ(world.values(world.partition("orders")), written) << "seed " << seed;
        }
    }
}

// A bit flips in records that a killed broker had not synced. The machine stayed up, so this is no
// result of the crash, and the log must not be truncated.
TEST(Partitions, a_log_corrupted_while_its_broker_was_down_stays_unchanged) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 2);
    Values written;
    for (int i = 0; i < 20; ++i) {
        written.push_back("value " + std::to_string(i));
        ASSERT_EQ(world.produce(world.partition("orders"), {written.back()}), ErrorCode::none);
    }
    world.wait([&] { return world.exists("/data/pabal-boot"); });
    const std::string file = "/data/orders-0/00000000000000000000.log";
    for (int start = 0; start < 3; ++start) {
        world.crash(sim::Death::killed);
        const bool rotten = start != 2;
        if (start != 1) {
            ASSERT_TRUE(world.machine.disk().rot(file, 500, 2).ok());
        }
        ASSERT_TRUE(world.start().ok());
        EXPECT_TRUE(world.partition("orders", 1)->log());
        ASSERT_EQ(world.partition("orders")->log()->log_end_offset(), Offset(20));
        ASSERT_EQ(world.partition("orders")->log()->is_damaged(), rotten) << "start " << start;
    }
    EXPECT_EQ(world.values(world.partition("orders")), written);
}

// A few files are synced one by one, many with their whole file system.
TEST(Partitions, after_a_clean_shutdown_records_survive_a_power_failure) {
    for (const std::int32_t count : {3, 100}) {
        DataWorld world;
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", count);
        for (std::int32_t i = 0; i < count; ++i)
            ASSERT_EQ(world.produce(world.partition("orders", i), {"value"}), ErrorCode::none);
        world.stop();
        world.machine.lose_power();
        ASSERT_TRUE(world.start().ok());
        for (std::int32_t i = 0; i < count; ++i) {
            ASSERT_EQ(world.values(world.partition("orders", i)), Values{"value"}) << i;
            EXPECT_EQ(world.partition("orders", i)->log()->recovery_point(), Offset(1));
        }
    }
}

TEST(Partitions, with_flush_messages_1_acknowledged_records_survive_a_power_failure) {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        DataWorld world(seed);
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 1, {{"flush.messages", "1"}});
        Values written;
        for (int round = 0; round < 2; ++round) {
            for (int i = 0; i < 5; ++i) {
                const auto value = std::to_string(round) + ":" + std::to_string(i);
                const auto acks = i % 2 == 0 ? RequiredAcks::all : RequiredAcks::leader;
                ASSERT_EQ(world.produce(world.partition("orders"), {value}, acks), ErrorCode::none);
                written.push_back(value);
            }
            // The record is neither acknowledged nor readable before it is on disk.
            auto* partition = world.partition("orders");
            const auto pending =
                partition->append(world.batch({"pending"}), RequiredAcks::leader, true);
            EXPECT_TRUE(partition->must_wait(pending, RequiredAcks::leader));
            EXPECT_EQ(partition->high_watermark(), pending.base_offset);
            world.crash(sim::Death::power_lost);
            ASSERT_TRUE(world.start().ok());
            auto kept = world.values(world.partition("orders"));
            if (kept.size() == written.size() + 1) {
                EXPECT_EQ(kept.back(), "pending");
                written.push_back("pending");
            }
            ASSERT_EQ(kept, written) << "seed " << seed;
        }
    }
}

TEST(Partitions, one_sync_completes_all_pending_acknowledgements) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, {{"flush.messages", "1"}});
    auto* partition = world.partition("orders");
    std::vector<AppendOutcome> outcomes;
    for (int i = 0; i < 50; ++i)
        outcomes.push_back(partition->append(world.batch({"x"}), RequiredAcks::all, true));
    const auto deadline = world.ports->clock.now() + Duration::seconds(10);
    for (const auto& outcome : outcomes) {
        EXPECT_EQ(world.run(partition->acknowledged(outcome.end_offset, outcome.awaits_flush,
                                                    outcome.reign, RequiredAcks::all, deadline)),
                  ErrorCode::none);
    }
    EXPECT_EQ(partition->high_watermark(), Offset(50));
    EXPECT_LE(world.partitions->traffic().flushes, 3u);
}

TEST(Partitions, an_acknowledged_log_start_offset_survives_a_power_failure) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        DataWorld world(seed);
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 1, {{"flush.messages", "1"}});
        ASSERT_EQ(world.produce(world.partition("orders"), {"a", "b", "c"}), ErrorCode::none);
        const auto low = world.partition("orders")->delete_records(Offset(-1));
        ASSERT_TRUE(low.ok());
        EXPECT_EQ(*low, Offset(3));
        ASSERT_TRUE(world.run(world.partitions->checkpoints_synced()).ok());
        world.crash(sim::Death::power_lost);
        ASSERT_TRUE(world.start().ok());
        EXPECT_EQ(world.partition("orders")->log()->log_start_offset(), Offset(3));
        EXPECT_EQ(world.partition("orders")->high_watermark(), Offset(3));
    }
}

TEST(Partitions, delete_records_checks_its_offset) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    auto* partition = world.partition("orders");
    ASSERT_EQ(world.produce(partition, {"a", "b", "c"}), ErrorCode::none);
    EXPECT_EQ(partition->delete_records(Offset(4)).error().code, ErrorCode::offset_out_of_range);
    EXPECT_EQ(partition->delete_records(Offset(-2)).error().code, ErrorCode::offset_out_of_range);
    EXPECT_EQ(*partition->delete_records(Offset(2)), Offset(2));
    EXPECT_EQ(*partition->delete_records(Offset(1)), Offset(2))
        << "the log start offset never decreases";
}

TEST(Partitions, a_full_disk_acknowledges_nothing_until_there_is_space) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        DataWorld world(seed);
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders", 1, {{"max.message.bytes", "1000000"}});
        auto* partition = world.partition("orders");
        ASSERT_EQ(world.produce(partition, {"before"}), ErrorCode::none);
        auto& disk = world.machine.disk();
        disk.set_capacity(disk.used_bytes() + 100);
        const std::string large(100'000, 'x');
        EXPECT_EQ(world.produce(partition, {large}), ErrorCode::kafka_storage_error);
        EXPECT_EQ(world.produce(partition, {large}), ErrorCode::kafka_storage_error);
        EXPECT_EQ(world.values(partition), (Values{"before"}));
        disk.set_capacity(1u << 30);
        world.wait([&] { return partition->log() != nullptr; });
        EXPECT_EQ(world.produce(partition, {"after"}), ErrorCode::none);
        world.crash(sim::Death::killed);
        ASSERT_TRUE(world.start().ok());
        EXPECT_EQ(world.values(world.partition("orders")), (Values{"before", "after"}));
        EXPECT_TRUE(world.fatal.empty());
    }
}

// A producer with several batches in flight gets no sequence error for a gap that the disk caused.
TEST(Partitions, batches_after_one_that_the_disk_rejected_get_the_same_error) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    auto* partition = world.partition("orders");
    const auto send = [&](std::int32_t sequence, std::int64_t producer = 7) {
        record::BatchOptions options;
        options.producer_id = ProducerId(producer);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = sequence;
        record::RecordBatchBuilder builder(options);
        builder.append(world.ports->clock.wall_now(), as_bytes("key"),
                       as_bytes(std::string(1000, 'x')));
        return partition->append(builder.build(), replication::RequiredAcks::all, true).error;
    };
    EXPECT_EQ(send(0), ErrorCode::none);
    EXPECT_EQ(send(2), ErrorCode::out_of_order_sequence_number);
    auto& disk = world.machine.disk();
    disk.set_capacity(disk.used_bytes());
    EXPECT_EQ(send(1), ErrorCode::kafka_storage_error);
    disk.set_capacity(1u << 30);
    EXPECT_EQ(send(2), ErrorCode::kafka_storage_error);
    EXPECT_EQ(send(0, 8), ErrorCode::none);
    EXPECT_EQ(send(2, 8), ErrorCode::out_of_order_sequence_number)
        << "this gap is the producer's own";
    EXPECT_EQ(send(1), ErrorCode::none);
    EXPECT_EQ(send(2), ErrorCode::none);
    EXPECT_EQ(send(4), ErrorCode::out_of_order_sequence_number);
}

TEST(Partitions, a_topic_created_on_a_full_disk_works_once_there_is_space) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    auto& disk = world.machine.disk();
    disk.set_capacity(disk.used_bytes());
    world.create_topic("orders");
    auto* partition = world.partition("orders");
    ASSERT_NE(partition, nullptr);
    if (!partition->log()) {
        EXPECT_EQ(world.produce(partition, {"a"}), ErrorCode::kafka_storage_error);
        disk.set_capacity(1u << 30);
        world.wait([&] { return partition->log() != nullptr; });
    }
    disk.set_capacity(1u << 30);
    EXPECT_EQ(world.produce(partition, {"a"}), ErrorCode::none);
}

TEST(Partitions, a_failed_sync_takes_the_directory_offline) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 2, {{"flush.messages", "1"}});
    auto* partition = world.partition("orders");
    ASSERT_EQ(world.produce(partition, {"a"}), ErrorCode::none);
    world.machine.disk().faults.sync_errors_per_million = 1'000'000;
    EXPECT_EQ(world.produce(partition, {"b"}), ErrorCode::kafka_storage_error);
    EXPECT_EQ(world.produce(partition, {"c"}), ErrorCode::kafka_storage_error);
    EXPECT_EQ(world.partition("orders", 1)->unavailable(), ErrorCode::kafka_storage_error);
    EXPECT_FALSE(world.partitions->log_directories().front()->online());
    EXPECT_FALSE(world.fatal.empty());
}

TEST(Partitions, files_of_a_deleted_topic_are_removed_after_a_delay) {
    DataWorld world(1, {{"pabal.deleted.topics.retention.ms", "0"}});
    ASSERT_TRUE(world.start().ok());
    const auto id = world.create_topic("orders", 2, {{"file.delete.delay.ms", "60000"}});
    ASSERT_EQ(world.produce(world.partition("orders"), {"a"}), ErrorCode::none);
    const auto kept = world.partitions->find({id, PartitionIndex(0)});
    world.delete_topic(id);
    EXPECT_EQ(world.partitions->topic("orders"), nullptr);
    EXPECT_EQ(world.partitions->partition_count(), 0u);
    EXPECT_TRUE(kept->deleted());
    EXPECT_EQ(kept->unavailable(), ErrorCode::unknown_topic_or_partition);
    const auto deleted_directories = [&] {
        int count = 0;
        for (const auto& name : world.names_in("/data"))
            count += name.starts_with("orders-") && name.ends_with("-delete");
        return count;
    };
    EXPECT_FALSE(world.exists("/data/orders-0"));
    EXPECT_EQ(deleted_directories(), 2);

    // A new topic with the same name is another topic.
    world.create_topic("orders", 1);
    EXPECT_EQ(world.values(world.partition("orders")), Values{});
    world.process->clock().advance_policy(Duration::seconds(61));
    world.wait([&] { return deleted_directories() == 0; });
    EXPECT_TRUE(world.exists("/data/orders-0"));
}

TEST(Partitions, a_failed_removal_is_repeated) {
    DataWorld world(1, {{"pabal.deleted.topics.retention.ms", "0"}});
    ASSERT_TRUE(world.start().ok());
    world.delete_topic(world.create_topic("orders"));
    std::string folder;
    for (const auto& name : world.names_in("/data"))
        if (name.ends_with("-delete")) folder = "/data/" + name;
    world.machine.disk().faults.broken_path = folder;
    world.scheduler.run_until([] { return false; }, world.scheduler.now() + Duration::seconds(300));
    world.machine.disk().faults.broken_path.clear();
    EXPECT_TRUE(world.exists(folder));
    world.wait([&] { return !world.exists(folder); });
}

TEST(Partitions, a_deletion_interrupted_by_a_crash_is_completed_at_the_next_start) {
    DataWorld world(1, {{"pabal.deleted.topics.retention.ms", "0"}});
    ASSERT_TRUE(world.start().ok());
    const auto id = world.create_topic("orders", 2);
    world.delete_topic(id);
    world.crash(sim::Death::killed);
    ASSERT_TRUE(world.start().ok());
    world.wait([&] {
        for (const auto& name : world.names_in("/data")) {
            if (name.ends_with("-delete")) return false;
        }
        return true;
    });
}

TEST(Partitions, a_directory_unknown_to_the_metadata_is_set_aside) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    ASSERT_EQ(world.produce(world.partition("orders"), {"a"}), ErrorCode::none);
    world.stop();
    world.image = std::make_shared<metadata::ClusterImage>();
    ASSERT_TRUE(world.start().ok());
    EXPECT_FALSE(world.exists("/data/orders-0"));
    bool stray = false;
    for (const auto& name : world.names_in("/data"))
        stray |= name.starts_with("orders-0.") && name.ends_with("-stray");
    EXPECT_TRUE(stray);
}

TEST(Partitions, a_directory_of_another_topic_of_that_name_is_set_aside) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    ASSERT_EQ(world.produce(world.partition("orders"), {"old"}), ErrorCode::none);
    world.crash(sim::Death::killed);
    world.image = std::make_shared<metadata::ClusterImage>();
    world.create_topic("orders");
    ASSERT_TRUE(world.start().ok());
    EXPECT_EQ(world.values(world.partition("orders")), Values{});
    ASSERT_EQ(world.produce(world.partition("orders"), {"new"}), ErrorCode::none);
    EXPECT_EQ(world.values(world.partition("orders")), Values{"new"});
}

TEST(Partitions, where_case_is_ignored_a_deleted_topic_makes_way_before_a_log_is_opened) {
    DataWorld world;
    world.data_ignores_case = true;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("Orders");
    world.stop();
    world.image = std::make_shared<metadata::ClusterImage>();
    world.create_topic("orders");
    ASSERT_TRUE(world.start().ok());
    EXPECT_FALSE(world.exists("/data/Orders-0"));
    EXPECT_EQ(world.produce(world.partition("orders"), {"new"}), ErrorCode::none);
    // Other strays are set aside after the logs were opened, with another warning.
    EXPECT_THAT(world.sink.lines(),
                testing::Contains(testing::HasSubstr("set aside the directory of another topic")));
}

TEST(Partitions, a_directory_that_ignores_case_goes_offline_before_topics_share_a_folder) {
    for (const std::string twin : {"oRDers", "__Cluster_Metadata"}) {
        DataWorld world;
        world.data_ignores_case = true;
        ASSERT_TRUE(world.start().ok());
        world.create_topic("orders");
        world.create_topic("Orders2");
        EXPECT_EQ(world.fatal, "");
        world.create_topic(twin);
        world.wait([&] { return !world.fatal.empty(); });
        EXPECT_NE(world.fatal.find("ignores case, so topics " + twin), std::string::npos);
        EXPECT_FALSE(world.exists("/data/" + twin + "-0"));
    }
}

TEST(Partitions, changed_settings_take_effect_at_once) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders");
    auto* partition = world.partition("orders");
    EXPECT_EQ(world.produce(partition, {std::string(2000, 'x')}), ErrorCode::none);
    world.apply({metadata::Record(DataWorld::setting("orders", "max.message.bytes", "1000"))});
    EXPECT_EQ(world.produce(partition, {std::string(2000, 'x')}), ErrorCode::message_too_large);
    world.apply({metadata::Record(DataWorld::setting("orders", "min.insync.replicas", "2"))});
    // min.insync.replicas is capped by the number of replicas.
    EXPECT_EQ(world.produce(partition, {"x"}), ErrorCode::none);
    EXPECT_EQ(world.produce(partition, {"x"}, RequiredAcks::leader), ErrorCode::none);
}

TEST(Partitions, retention_follows_policy_time) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, {{"retention.ms", "3600000"}, {"segment.ms", "600000"}});
    auto* partition = world.partition("orders");
    ASSERT_EQ(world.produce(partition, {"a", "b"}), ErrorCode::none);
    world.process->clock().advance_policy(Duration::seconds(24 * 3600));
    world.wait([&] { return partition->log()->log_start_offset() == Offset(2); });
    EXPECT_EQ(partition->high_watermark(), Offset(2));
}

std::int64_t unflushed_order_bytes(DataWorld& world, int partition_count) {
    std::int64_t sum = 0;
    for (int index = 0; index < partition_count; ++index)
        sum += world.partition("orders", index)->log()->unflushed_bytes();
    return sum;
}

TEST(Partitions, unsynced_bytes_are_flushed_above_a_limit) {
    DataWorld world;
    world.limits.unflushed_limits.bytes_of_one = 50'000;
    world.limits.unflushed_limits.bytes_of_all = 100'000;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 20);
    const std::string value(5000, 'x');
    for (int i = 0; i < 30; ++i)
        ASSERT_EQ(world.produce(world.partition("orders", 0), {value}), ErrorCode::none);
    world.wait([&] { return world.partition("orders", 0)->log()->unflushed_bytes() < 50'000; });
    EXPECT_GT(world.partition("orders", 0)->log()->recovery_point(), Offset(0));
    for (int i = 0; i < 30; ++i) {
        for (int index = 1; index < 20; ++index)
            ASSERT_EQ(world.produce(world.partition("orders", index), {value}), ErrorCode::none);
        world.scheduler.run_for(Duration::milliseconds(2));
    }
    EXPECT_LT(unflushed_order_bytes(world, 20), 300'000);
}

TEST(Partitions, the_limit_for_unsynced_bytes_holds_after_many_flushes_and_a_burst) {
    DataWorld world;
    world.limits.unflushed_limits.bytes_of_all = 100'000;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 20);
    const std::string value(5000, 'x');
    const auto write_round = [&] {
        for (int index = 0; index < 20; ++index)
            ASSERT_EQ(world.produce(world.partition("orders", index), {value}), ErrorCode::none);
    };
    auto& faults = world.machine.disk().faults;
    faults.job_least = faults.job_most = Duration::milliseconds(100);
    for (int round = 0; round < 10; ++round) write_round();
    for (int round = 0; round < 20; ++round) {
        write_round();
        world.scheduler.run_for(Duration::seconds(10));
        ASSERT_LT(unflushed_order_bytes(world, 20), 100'000) << "in round " << round;
    }
}

TEST(Partitions, flush_ms_limits_how_long_records_stay_unsynced) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, {{"flush.ms", "100"}});
    auto* partition = world.partition("orders");
    ASSERT_EQ(world.produce(partition, {"a"}), ErrorCode::none);
    EXPECT_EQ(partition->log()->recovery_point(), Offset(0));
    world.wait([&] { return partition->log()->recovery_point() == Offset(1); });
}

TEST(Partitions, a_pending_wait_ends_when_the_broker_stops) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    world.create_topic("orders", 1, {{"flush.messages", "1"}});
    auto* partition = world.partition("orders");
    const auto kept = partition->shared_from_this();
    const auto outcome = partition->append(world.batch({"a"}), RequiredAcks::all, true);
    std::optional<ErrorCode> answer;
    const auto wait = [](std::shared_ptr<Partition> held, Offset end, Instant deadline,
                         std::optional<ErrorCode>* result) -> io::Task<void> {
        const auto error = co_await held->acknowledged(end, true, 0, RequiredAcks::all, deadline);
        *result = error;
    };
    io::detach(
        wait(kept, outcome.end_offset, world.ports->clock.now() + Duration::seconds(60), &answer));
    EXPECT_FALSE(answer);
    world.process->die(sim::Death::killed);
    world.run(world.partitions->kill());
    world.wait([&] { return answer.has_value(); });
    EXPECT_NE(*answer, ErrorCode::none);
}

TEST(Partitions, an_epoch_ends_where_the_next_one_starts_or_at_the_log_end_offset) {
    DataWorld world;
    ASSERT_TRUE(world.start().ok());
    const auto id = world.create_topic("orders");
    auto* partition = world.partition("orders");
    using End = replication::EpochEnd;
    EXPECT_EQ(partition->end_of_epoch(LeaderEpoch(0)), (End{LeaderEpoch(0), Offset(0)}));
    EXPECT_EQ(partition->end_of_epoch(LeaderEpoch(1)), std::nullopt);
    ASSERT_EQ(world.produce(partition, {"a", "b"}), ErrorCode::none);
    wire::PartitionChangeRecord change;
    change.topic_id = id;
    change.partition_id = PartitionIndex(0);
    change.leader = BrokerId(0);
    world.apply({metadata::Record(change)});
    ASSERT_EQ(partition->leader_epoch(), LeaderEpoch(1));
    EXPECT_EQ(partition->end_of_epoch(LeaderEpoch(1)), (End{LeaderEpoch(1), Offset(2)}));
    EXPECT_EQ(partition->end_of_epoch(LeaderEpoch(0)), (End{LeaderEpoch(0), Offset(2)}));
    ASSERT_EQ(world.produce(partition, {"c"}), ErrorCode::none);
    EXPECT_EQ(partition->end_of_epoch(LeaderEpoch(1)), (End{LeaderEpoch(1), Offset(3)}));
    EXPECT_EQ(partition->end_of_epoch(LeaderEpoch(0)), (End{LeaderEpoch(0), Offset(2)}));
    EXPECT_EQ(partition->check_leads(LeaderEpoch(0)), ErrorCode::fenced_leader_epoch);
}

}  // namespace
}  // namespace pabal::runtime
