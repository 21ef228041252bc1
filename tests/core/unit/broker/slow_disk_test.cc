// Readers of a broker with two log directories, whose disks are slow or have bad sectors. A read
// that must not wait for the disk gets one on which each read takes an hour.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "tests/core/unit/broker/handler_world.h"

namespace pabal::broker {
namespace {

constexpr Duration hour_long_read = Duration::seconds(3600);
constexpr std::int64_t backlog_count = 60;  // Batches of one record.

class SlowDisk : public testing::Test {
protected:
    using Wishes = std::vector<HandlerWorld::Wish>;

    SlowDisk() { disk().faults.evicts_at_random = false; }
    ~SlowDisk() override {
        disk().end_delays();
        for (const auto& fetch : fetches_) world.end(fetch.get());
    }

    sim::Disk& disk() { return world.machine.disk(); }
    Instant now() { return world.ports->clock.now(); }
    void pass(Duration time) {
        world.scheduler.run_until([] { return false; }, now() + time);
    }

    void create(const std::string& topic, std::int32_t count = 1,
                std::size_t value_bytes = 10'000) {
        world.create_topic(topic, count);
        for (std::int32_t index = 0; index < count; ++index) {
            runtime::Partition* partition = world.partition(topic, index);
            for (std::int64_t i = 0; i < backlog_count; ++i)
                ASSERT_EQ(world.produce(partition, {std::string(value_bytes, 'x')}),
                          ErrorCode::none);
            partition->writable_log()->forget_recent();
        }
    }
    std::string file_of(const std::string& topic) {
        return world.partition(topic)->log()->file_of(Offset(0));
    }
    void evict(const std::string& topic, std::int32_t count = 1) {
        for (std::int32_t index = 0; index < count; ++index)
            disk().evict(world.partition(topic, index)->log()->directory());
    }
    // Begins a fetch on a connection of its own.
    HandlerWorld::Pending* begin(Wishes wishes) {
        auto& fetch = *fetches_.emplace_back(std::make_unique<HandlerWorld::Pending>());
        fetch.request = world.request(12);
        fetch.request.peer = &peers_.emplace_back();
        io::detach(finish(world.context.get(), &fetch, HandlerWorld::fetch_request(wishes)));
        return &fetch;
    }
    wire::FetchResponse fetch(Wishes wishes) {
        return world.call(HandlerWorld::fetch_request(std::move(wishes)), 12);
    }
    static const auto& part(const wire::FetchResponse& response, std::size_t index = 0) {
        std::vector<const wire::FetchResponse::PartitionData*> all;
        for (const auto& topic : response.responses) {
            for (const auto& partition : topic.partitions) all.push_back(&partition);
        }
        return *all.at(index);
    }
    ErrorCode error_at(const std::string& topic, std::int64_t offset) {
        return part(fetch({{topic, 0, offset, 1}})).error_code;
    }

    std::deque<Peer> peers_;
    HandlerWorld world;

private:
    static io::Task<void> finish(Context* context, HandlerWorld::Pending* pending,
                                 wire::FetchRequest message) {
        auto response = co_await handle_fetch(context, &pending->request, std::move(message));
        context->fetch_sessions.close_implicit(pending->request.peer);
        pending->response.emplace(std::move(response));
    }

    std::vector<std::unique_ptr<HandlerWorld::Pending>> fetches_;
};

TEST_F(SlowDisk, cached_records_pass_the_readers_of_the_disk) {
    create("old", 3);
    create("live");
    evict("old", 3);
    disk().faults.uncached_read_delay = hour_long_read;
    for (std::int32_t index = 0; index < 3; ++index) begin({{"old", index}});
    EXPECT_GT(part(fetch({{"live"}})).records->size(), 500'000u);
    EXPECT_EQ(disk().blocking_read_count(), 0u);
}

TEST_F(SlowDisk, cached_records_do_not_wait_for_the_rest_of_their_fetch) {
    create("old");
    create("live");
    evict("old");
    disk().faults.uncached_read_delay = hour_long_read;
    const Instant began = now();
    const auto response = fetch({{"old"}, {"live"}});
    EXPECT_TRUE(part(response, 0).records->empty());
    EXPECT_FALSE(part(response, 1).records->empty());
    EXPECT_LT(now() - began, Duration::milliseconds(10));
}

TEST_F(SlowDisk, an_error_does_not_wait_for_the_disk) {
    create("old", 2);
    evict("old");
    disk().faults.uncached_read_delay = hour_long_read;
    const auto response = fetch({{"old", 0}, {"old", 1, backlog_count + 1}});
    EXPECT_TRUE(part(response, 0).records->empty());
    EXPECT_EQ(part(response, 1).error_code, ErrorCode::offset_out_of_range);
}

TEST_F(SlowDisk, a_new_record_ends_the_wait_for_the_disk) {
    create("old");
    create("live");
    evict("old");
    disk().faults.uncached_read_delay = hour_long_read;
    auto* waiting = begin({{"old"}, {"live", 0, backlog_count}});
    pass(Duration::seconds(10));
    ASSERT_FALSE(waiting->response);
    ASSERT_EQ(world.produce(world.partition("live"), {"new"}), ErrorCode::none);
    world.wait([&] { return waiting->response.has_value(); });
    EXPECT_FALSE(part(*waiting->response, 1).records->empty());
}

TEST_F(SlowDisk, one_log_directory_does_not_wait_for_another) {
    create("old", 2);
    runtime::LogDirectory other;
    other.path = "/data";
    other.index = 1;
    runtime::LogDirectory* first = world.partition("old", 1)->directory();
    world.partition("old", 1)->change_directory(&other);
    evict("old", 2);
    disk().faults.uncached_read_delay = hour_long_read;
    begin({{"old", 0}});
    pass(Duration::seconds(1));
    disk().faults.uncached_read_delay = Duration();
    EXPECT_FALSE(part(fetch({{"old", 1}})).records->empty());
    world.partition("old", 1)->change_directory(first);
}

TEST_F(SlowDisk, a_hole_in_the_page_cache_does_not_block_the_shard) {
    create("old", 1, 1000);
    for (std::uint64_t position = 0; position < 60'000; position += 2345) {
        world.partition("old")->writable_log()->forget_recent();
        ASSERT_TRUE(disk().spoil(file_of("old"), position));
        disk().mend_sectors();
        EXPECT_GT(part(fetch({{"old"}})).records->size(), 60'000u);
    }
    EXPECT_EQ(disk().blocking_read_count(), 0u);
}

TEST_F(SlowDisk, a_look_up_by_time_does_not_block_the_shard) {
    create("old");
    evict("old");
    wire::ListOffsetsRequest message;
    message.replica_id = no_broker;
    auto& topic = message.topics.emplace_back();
    topic.name = "old";
    topic.partitions.emplace_back().timestamp = 0;
    auto request = world.request(7);
    const auto response = world.run(handle_list_offsets(world.context.get(), &request, message));
    EXPECT_EQ(response.topics.at(0).partitions.at(0).error_code, ErrorCode::none);
    EXPECT_EQ(response.topics.at(0).partitions.at(0).offset, Offset(0));
    EXPECT_EQ(disk().blocking_read_count(), 0u);
}

TEST_F(SlowDisk, no_partition_starves_in_a_fixed_order) {
    constexpr std::int32_t count = 12;
    create("old", count, 1000);
    for (const bool reconnects : {false, true}) {
        Wishes wishes;
        for (std::int32_t index = 0; index < count; ++index)
            wishes.push_back({"old", index, 0, 1500});
        std::vector<bool> served(count);
        for (int round = 0; round < (reconnects ? 100 : count); ++round) {
            evict("old", count);
            disk().faults.uncached_read_delay = Duration::milliseconds(50);
            if (reconnects) world.sessions.close_implicit(&world.peer);
            const auto response = fetch(wishes);
            for (std::size_t index = 0; index < served.size(); ++index)
                served[index] = served[index] || !part(response, index).records->empty();
        }
        EXPECT_EQ(std::ranges::count(served, true), count) << "reconnects: " << reconnects;
    }
    EXPECT_EQ(disk().blocking_read_count(), 0u);
}

TEST_F(SlowDisk, a_reader_of_many_partitions_takes_turns_with_one_of_few) {
    create("wide", 8, 1000);
    create("narrow", 1, 1000);
    evict("wide", 8);
    evict("narrow");
    disk().faults.uncached_read_delay = Duration::seconds(1);
    Wishes wishes;
    for (std::int32_t index = 0; index < 8; ++index) wishes.push_back({"wide", index});
    auto wide = world.begin(HandlerWorld::fetch_request(wishes), 12);
    pass(Duration::milliseconds(100));
    auto* narrow = begin({{"narrow"}});
    world.wait([&] { return narrow->response.has_value(); });
    world.end(wide.get());
    EXPECT_TRUE(part(fetch(wishes), 7).records->empty()) << "the last one is not loaded yet";
}

TEST_F(SlowDisk, a_bad_sector_of_an_only_copy_costs_one_batch_until_it_can_be_read) {
    create("old");
    ASSERT_TRUE(disk().spoil(file_of("old"), 205'000));
    EXPECT_EQ(part(fetch({{"old"}})).error_code, ErrorCode::kafka_storage_error);
    EXPECT_EQ(disk().blocking_read_count(), 0u);
    const log::PartitionLog* log = world.partition("old")->log();
    world.wait([&] { return log->is_damaged(); });
    for (std::int64_t offset = 0; offset < backlog_count; ++offset) {
        EXPECT_EQ(error_at("old", offset),
                  offset == 20 ? ErrorCode::corrupt_message : ErrorCode::none);
    }
    EXPECT_EQ(world.produce(world.partition("old"), {"new"}), ErrorCode::none);
    EXPECT_EQ(world.fatal, "");

    disk().mend_sectors();
    world.wait([&] { return !log->is_damaged(); });
    EXPECT_EQ(error_at("old", 20), ErrorCode::none);
}

TEST_F(SlowDisk, a_bad_sector_that_only_the_network_meets_is_found) {
    world.create_topic("new");
    ASSERT_EQ(world.produce(world.partition("new"), {std::string(5000, 'x')}), ErrorCode::none);
    ASSERT_TRUE(disk().spoil(file_of("new"), 2000));
    EXPECT_FALSE(part(fetch({{"new"}})).records->flatten());
    EXPECT_EQ(error_at("new", 0), ErrorCode::kafka_storage_error);
    world.wait([&] { return world.partition("new")->log()->is_damaged(); });
}

TEST_F(SlowDisk, an_only_directory_that_fails_all_reads_goes_offline_at_once) {
    create("old");
    disk().faults.read_errors_per_million = 1'000'000;
    const Instant began = now();
    EXPECT_EQ(error_at("old", 0), ErrorCode::kafka_storage_error);
    world.wait([&] { return !world.fatal.empty(); });
    EXPECT_LT(now() - began, Duration::milliseconds(10));
}

}  // namespace
}  // namespace pabal::broker
