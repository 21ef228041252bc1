// A simulated node with two shards, as its clients see it. Partitions 0 and 1 of a topic with
// fewer than four begin on different shards.
#include <numeric>

#include "metadata/broker_config.h"
#include "node/node.h"
#include "sim/machine.h"
#include "tests/core/unit/node/topic_client.h"
#include "tests/core/unit/sim/run_task.h"

namespace pabal::node {
namespace {

using Offsets = TopicClient::Offsets;
using Bases = std::vector<std::int64_t>;

class Shards : public testing::TestWithParam<std::uint64_t> {
protected:
    ~Shards() override { crash(sim::Death::killed); }

    void start(int balance_interval_ms = 0, std::size_t shard_count = 2) {
        process = machine.boot();
        std::vector<io::Ports> ports{process->ports()};
        while (ports.size() < shard_count) ports.push_back(process->add_shard());
        auto config = metadata::BrokerConfig::parse({
            {"process.roles", "broker,controller"},
            {"node.id", "0"},
            {"log.dirs", "/data"},
            {"listeners", "PLAINTEXT://:9092,CONTROLLER://:0"},
            {"controller.listener.names", "CONTROLLER"},
            // Otherwise a lone broker would sync every topic, not only those that ask for it.
            {"log.flush.interval.messages", "9223372036854775807"},
            {"pabal.shards.turn.bytes", "1000"},
            {"pabal.sync.replicas", "none"},
            {"pabal.shards.balance.interval.ms", std::to_string(balance_interval_ms)},
        });
        node.emplace(std::move(ports), *config, NodeOptions(), Logger());
        ASSERT_TRUE(sim::run_task(scheduler, node->start()).ok());
    }
    void crash(sim::Death death) {
        process->die(death);
        sim::run_task(scheduler, node->kill());
        node.reset();
        process.reset();
    }
    TopicClient client() {
        const auto run = [this](io::Task<void> task) { sim::run_task(scheduler, std::move(task)); };
        return TopicClient(&client_ports, run, {"broker", 9092}, &topic);
    }
    std::int64_t count(const std::string& name) {
        return metric(sim::run_task(scheduler, node->metrics()), name);
    }

    sim::Scheduler scheduler{GetParam()};
    sim::Network network{scheduler};
    sim::Machine machine{scheduler, network, "broker", 1 << 30, {}};
    sim::Machine client_machine{scheduler, network, "client", 0, {}};
    std::unique_ptr<sim::Process> client_process = client_machine.boot();
    io::Ports client_ports = client_process->ports();
    std::unique_ptr<sim::Process> process;
    std::optional<Node> node;
    TopicId topic;
};
INSTANTIATE_TEST_SUITE_P(seeds, Shards, testing::Values(1, 2, 3));

TEST_P(Shards, a_split_request_is_answered_in_its_own_order) {
    start();
    auto writer = client();
    writer.create_topic(4);
    EXPECT_EQ(count("pabal_shard_partitions{shard=\"1\"}"), 2);
    EXPECT_EQ(writer.produce({1, 1, 2}), (Bases{0, 1, 0}));
    EXPECT_EQ(writer.produce({1, 0, 9, 3, 2, 1}), (Bases{2, 0, -1, 0, 1, 3}));
}

TEST_P(Shards, a_slow_batch_delays_its_own_connection_and_no_other) {
    start();
    auto slow = client();
    auto other = client();
    slow.create_topic(2);
    machine.disk().faults.job_least = machine.disk().faults.job_most = Duration::seconds(2);
    slow.send_produce({1}, 10'000);
    slow.send_produce({0});
    scheduler.run_for(Duration::milliseconds(500));
    EXPECT_EQ(other.produce({0, 1}), (Bases{0, 0}));
    EXPECT_EQ(slow.produced(), Bases{1});
    EXPECT_EQ(slow.produced(), Bases{1});
}

TEST_P(Shards, requests_that_follow_a_slow_one_to_its_shard_do_not_overtake_it) {
    start();
    auto slow = client();
    auto other = client();
    slow.create_topic(4);  // Partitions 2 and 3 are on the other shard.
    machine.disk().faults.job_least = machine.disk().faults.job_most = Duration::seconds(2);
    slow.send_produce({2}, 10'000);
    for (const int partition : {2, 3, 0}) slow.send_produce({partition});
    scheduler.run_for(Duration::milliseconds(500));
    EXPECT_EQ(other.produce({3, 0}), (Bases{0, 0}));
    for (const std::int64_t base : {0, 1, 1, 1}) EXPECT_EQ(slow.produced(), Bases{base});
}

TEST_P(Shards, a_response_does_not_wait_for_slow_batches_behind_it) {
    start();
    auto writer = client();
    writer.create_topic(2);
    machine.disk().faults.job_least = machine.disk().faults.job_most = Duration::seconds(2);
    const Instant began = scheduler.now();
    writer.send_produce({0});
    for (int count = 0; count < 3; ++count) writer.send_produce({1}, 10'000);
    EXPECT_EQ(writer.produced(), Bases{0});
    EXPECT_LT(scheduler.now() - began, Duration::seconds(1));
    for (std::int64_t base = 0; base < 3; ++base) EXPECT_EQ(writer.produced(), Bases{base});
}

TEST_P(Shards, a_new_topic_does_not_wait_for_the_flushes_of_other_partitions) {
    start();
    auto writer = client();
    auto other = client();
    std::vector<int> partitions(200);
    std::iota(partitions.begin(), partitions.end(), 0);
    writer.create_topic(200, true);
    machine.disk().faults.job_least = machine.disk().faults.job_most = Duration::milliseconds(200);
    machine.disk().faults.thread_count = 2;
    // Each partition is flushed before its first record is acknowledged, which takes 20 s.
    writer.send_produce(partitions);
    scheduler.run_for(Duration::seconds(1));
    const Instant began = scheduler.now();
    other.create_topic(1, false, "payments");
    EXPECT_EQ(other.produce({0}), Bases{0});
    EXPECT_LT(scheduler.now() - began, Duration::seconds(2));
    EXPECT_EQ(writer.produced(), Bases(200, 0));
    EXPECT_GT(scheduler.now() - began, Duration::seconds(10));
}

TEST_P(Shards, min_bytes_counts_the_records_of_all_shards) {
    start();
    auto writer = client();
    auto reader = client();
    writer.create_topic(2);
    reader.send_fetch({{0, 0}, {1, 0}}, 600'000, 1000);
    for (const int partition : {0, 1}) {
        scheduler.run_for(Duration::seconds(1));
        writer.produce({partition}, 600);
    }
    EXPECT_EQ(reader.fetched(), (Offsets{{0, 1}, {1, 1}}));
}

TEST_P(Shards, max_bytes_limits_all_shards_together_and_each_partition_gets_its_turn) {
    start();
    auto both = client();
    both.create_topic(3);
    both.produce({0, 1, 2}, 600);
    both.send_fetch({{0, 0}, {1, 0}, {2, 0}}, 0, 1, 1000);
    for (const int partition : {0, 1, 2, 0}) {
        EXPECT_EQ(both.fetched(), (Offsets{{partition, 1}}));
        both.send_fetch({}, 0, 1, 100);
    }
}

TEST_P(Shards, connections_and_their_sessions_follow_their_partitions) {
    start();
    auto writer = client();
    auto reader = client();
    writer.create_topic(2);
    Offsets ends{{0, 0}, {1, 0}};
    for (int i = 0; i < 40; ++i) exchange_records(&writer, &reader, {0, 1}, &ends);
    EXPECT_EQ(count("pabal_connection_moves_total"), 0);
    for (const int partition : {0, 1})
        for (int i = 0; i < 70; ++i) exchange_records(&writer, &reader, {partition}, &ends);
    // The writer began on shard 0 and the reader on shard 1.
    EXPECT_EQ(count("pabal_connection_moves_total"), 3);
    EXPECT_EQ(count("pabal_fetch_sessions"), 1);
    // Otherwise all connections that once shared a favourite would stay on one core.
    for (int i = 0; i < 70; ++i) exchange_records(&writer, &reader, {0, 1}, &ends);
    EXPECT_EQ(count("pabal_connection_moves_total"), 4);
}

TEST_P(Shards, partitions_move_unnoticed_and_synced_records_survive_a_power_failure) {
    start(10);
    auto writer = client();
    auto reader = client();
    writer.create_topic(3, true);
    Offsets ends{{0, 0}, {1, 0}, {2, 0}};
    // Two of the three partitions always share a shard.
    for (int i = 0; i < 60; ++i)
        exchange_records(&writer, &reader, {i / 5 % 3, (i / 5 + 1) % 3}, &ends);
    EXPECT_GE(count("pabal_partition_moves_total"), 3);
    EXPECT_TRUE(*process->ports().disk.exists("/data/pabal-journal-1"));
    crash(sim::Death::power_lost);
    start(0, 1);
    EXPECT_EQ(client().produce({0, 1, 2}), (Bases{ends[0], ends[1], ends[2]}));
}

}  // namespace
}  // namespace pabal::node
