// The metadata image in the broker's store: a start uses it only if it fits the metadata log, and
// arrives at the same image either way.
#include "runtime/quorum/image_store.h"

#include <gtest/gtest.h>

#include "metadata/image_records.h"
#include "metadata/record.h"
#include "tests/core/unit/runtime/metadata_world.h"
#include "wire/create_topics.h"

namespace pabal::runtime {
namespace {

using StoreContent = std::map<std::string, std::string>;

// A running node with the topic "large", which makes its log long enough to use the store.
class StoringNode : LogSink, public MetadataWorld {
public:
    explicit StoringNode(std::uint64_t seed = 1) : LogSink(LogLevel::info), MetadataWorld(seed) {
        publisher_log = Logger(*this);
        EXPECT_TRUE(start().ok());
        create("large", static_cast<int>(ImageStore::short_log_end.value()));
    }
    ~StoringNode() override { kill(); }

    void create(const std::string& name, int partition_count = 1) {
        wire::CreateTopicsRequest request;
        auto& topic = request.topics.emplace_back();
        topic.name = name;
        topic.num_partitions = partition_count;
        topic.replication_factor = 1;
        const auto response = run<wire::CreateTopicsResponse>(
            [&] { return controller().answer(request, 7, CallContext()); });
        EXPECT_EQ(response.topics.at(0).error_code, ErrorCode::none);
    }
    void pass(Duration time) {
        bool passed = false;
        process().clock().at(process().clock().now() + time, [&] { passed = true; });
        scheduler().run_until([&] { return passed; }, Instant::never());
    }
    void await_save() { pass(ImageStore::save_delay + ImageStore::save_delay); }
    void await_snapshot() {
        pass(Duration::milliseconds(config().integer("metadata.log.max.snapshot.interval.ms")));
        EXPECT_TRUE(wait([&] { return controller().quorum().log_start_offset() > Offset(0); }));
    }

    // Stops the node, and returns the keys of its store.
    StoreContent stored() {
        StoreContent content;
        with_store([&](io::Store& store) {
            return store.scan(
                "", [&](auto key, auto value) { return content.emplace(key, value).second; });
        });
        return content;
    }
    // Stops the node, and replaces the keys of its store.
    void replace_store(const StoreContent& content) {
        io::StoreBatch batch;
        batch.remove_range("\1", "\xff");
        for (const auto& [key, value] : content) batch.put(key, value);
        with_store([&](io::Store& store) { return store.write(batch, io::Durability::synced); });
    }

    // Restarts the node, which must log `text` and publish the image that its files give.
    void expect_start(std::string_view text) {
        stop();
        lines.clear();
        ASSERT_TRUE(start().ok());
        EXPECT_NE(lines.find(text), std::string::npos) << lines;
        metadata::ClusterImage replayed;
        const auto visit = [&](const MetadataEntry& entry) {
            return entry.control ? Status()
                                 : replayed.replay(*metadata::decode(entry.value), nullptr);
        };
        Quorum& quorum = this->quorum();
        ASSERT_TRUE(quorum.read_snapshot(visit).ok());
        ASSERT_TRUE(quorum.read(quorum.log_start_offset(), image().offset() + 1, visit).ok());
        EXPECT_TRUE(records_of(image(), level_of(image())) ==
                    records_of(replayed, level_of(replayed)));
    }
    // Only the first record of the new leader epoch is replayed.
    void expect_start_from_store() { expect_start("records_to_replay=1\n"); }
    void expect_rebuild(std::string_view reason) {
        expect_start(reason);
        EXPECT_EQ(lines.find("read from the store"), std::string::npos) << lines;
        expect_start_from_store();
    }

    std::string lines;  // What the publisher has logged.

private:
    void write(LogLevel, std::string_view line) override { lines.append(line).push_back('\n'); }
    void with_store(const std::function<IoStatus(io::Store&)>& work) {
        stop();
        boot();
        EXPECT_TRUE(work(**ports().open_store(store_directory)).ok());
        kill();
    }
};

TEST(ImageStore, is_complete_after_each_clean_stop) {
    StoringNode node;
    node.expect_start_from_store();
    node.create("second");
    node.expect_start_from_store();
}

TEST(ImageStore, leaves_only_the_tail_to_replay_after_a_kill) {
    StoringNode node;
    node.await_save();
    node.create("tail", 5);
    node.kill();
    node.expect_start("records_to_replay=7\n");
}

TEST(ImageStore, continues_after_a_snapshot) {
    StoringNode node;
    node.await_snapshot();
    node.create("second");
    node.expect_start_from_store();
}

TEST(ImageStore, is_not_opened_for_a_short_log) {
    MetadataWorld world;
    for (int run = 0; run < 2; ++run) {
        ASSERT_TRUE(world.start().ok());
        EXPECT_FALSE(world.wait([&] { return !world.machine().stores().empty(); }));
        world.stop();
    }
    EXPECT_TRUE(world.machine().stores().empty());
}

TEST(ImageStore, is_rebuilt_if_missing_and_leaves_other_keys_alone) {
    StoringNode node;
    const StoreContent others{{"\1l", "before"}, {"\1n", "after"}};
    node.replace_store(others);
    node.expect_rebuild("");
    EXPECT_TRUE(std::ranges::includes(node.stored(), others));
}

TEST(ImageStore, is_rebuilt_if_damaged) {
    // The first key is the header; the last one is the last partition.
    const std::function<void(StoreContent&)> damages[] = {
        [](auto& content) { content.begin()->second.resize(3); },
        [](auto& content) { content.begin()->second.end()[-9] ^= 1; },
        [](auto& content) { content.rbegin()->second.end()[-3] ^= 1; },
        [](auto& content) { content.rbegin()->second = "not a record"; },
        [](auto& content) { content.erase(std::prev(content.end())); },
        [](auto& content) {
            content.emplace(content.rbegin()->first + "x", content.rbegin()->second);
        },
    };
    for (const auto& damage : damages) {
        StoringNode node;
        StoreContent content = node.stored();
        damage(content);
        node.replace_store(content);
        node.expect_rebuild("damaged");
    }
}

TEST(ImageStore, is_rebuilt_if_older_than_the_snapshot) {
    StoringNode node;
    const StoreContent old = node.stored();
    ASSERT_TRUE(node.start().ok());
    node.create("second");
    node.await_snapshot();
    node.replace_store(old);
    node.expect_rebuild("older than the latest snapshot");
}

TEST(ImageStore, is_rebuilt_if_ahead_of_the_log) {
    StoringNode node, twin;
    twin.create("second", 5);
    node.replace_store(twin.stored());
    node.expect_rebuild("ahead of the metadata log");
}

TEST(ImageStore, is_rebuilt_if_other_records_led_to_the_same_offset_and_epoch) {
    StoringNode node, twin;
    node.create("ours");
    twin.create("twin");
    ASSERT_EQ(node.image().offset(), twin.image().offset());
    ASSERT_EQ(node.image().epoch(), twin.image().epoch());
    node.replace_store(twin.stored());
    node.expect_rebuild("another metadata log");
}

TEST(ImageStore, is_rebuilt_if_of_another_cluster) {
    StoringNode node;
    node.cluster_id = "another-cluster";
    node.expect_rebuild("another cluster");
}

TEST(ImageStore, is_not_needed_if_it_cannot_be_opened) {
    StoringNode node;
    node.stop();
    {
        const sim::Store other_user(node.machine().stores().at(MetadataWorld::store_directory));
        node.expect_start("cannot open");
        node.create("second");
        node.stop();
    }
    node.expect_start("read from the store");
}

TEST(ImageStore, catches_up_after_failed_writes) {
    StoringNode node;
    node.await_save();
    sim::StoreImage& store = *node.machine().stores().at(MetadataWorld::store_directory);
    store.refuses_writes = true;
    node.create("second");
    node.await_save();
    EXPECT_NE(node.lines.find("No space left"), std::string::npos) << node.lines;
    store.refuses_writes = false;
    node.expect_start_from_store();
}

TEST(ImageStore, gives_the_right_image_after_a_power_failure_in_a_large_write) {
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
        StoringNode node(seed);
        node.await_save();
        node.create("second", 2100);
        node.await_save();
        node.kill(sim::Death::power_lost);
        node.expect_start("");
    }
}

}  // namespace
}  // namespace pabal::runtime
