// A replica copies its backlog over a connection of its own. The tests watch the fetches on the
// wire, and read them as a Kafka leader does: each fetch repeats all offsets of its session.
#include <gtest/gtest.h>

#include <deque>

#include "base/big_endian.h"
#include "tests/core/unit/broker/replication_world.h"
#include "wire/header.h"
#include "wire/reader.h"

namespace pabal::broker {
namespace {

using FetchOffsets = std::map<TopicPartition, Offset>;

// The Network port of a follower. Checks the order of the fetches of all its connections.
class FetchWatch final : public io::Network {
public:
    struct Line {
        FetchOffsets session;
        std::deque<FetchOffsets> unanswered;  // Empty for requests other than Fetch.
        bool is_open = true;
    };

    io::Network* network = nullptr;
    std::deque<Line> lines;
    std::map<TopicPartition, const Line*> last_line;
    std::map<TopicPartition, int> move_count;
    std::size_t longest_read_bytes = 0;

    std::ptrdiff_t open_count() const { return std::ranges::count(lines, true, &Line::is_open); }

    IoResult<std::unique_ptr<io::Listener>> listen(io::Address address) override {
        return network->listen(std::move(address));
    }
    io::Task<IoResult<std::unique_ptr<io::Stream>>> connect(io::Address address,
                                                            Instant deadline) override {
        auto stream = co_await network->connect(address, deadline);
        if (stream.ok()) *stream = std::make_unique<Stream>(this, std::move(*stream));
        co_return stream;
    }

private:
    class Stream final : public io::Stream {
    public:
        Stream(FetchWatch* watch, std::unique_ptr<io::Stream> stream)
            : watch_(watch), line_(&watch->lines.emplace_back()), stream_(std::move(stream)) {}
        ~Stream() override { *line_ = {.is_open = false}; }

        io::Task<IoStatus> write(Rope rope, Instant deadline) override {
            watch_->sent(line_, rope.flatten()->slice(length_bytes));
            return stream_->write(std::move(rope), deadline);
        }
        IoResult<io::ReadSome> read_some(MutableByteView into) override {
            watch_->longest_read_bytes = std::max(watch_->longest_read_bytes, into.size());
            const auto read = stream_->read_some(into);
            if (read.ok()) received_.append(as_text(into.first(read->count)));
            while (received_.size() >= length_bytes && received_.size() >= frame_bytes()) {
                received_.erase(0, frame_bytes());
                line_->unanswered.pop_front();
            }
            return read;
        }
        io::Task<IoResult<bool>> readable(Instant until) override {
            return stream_->readable(until);
        }
        void close() override { stream_->close(); }
        void reset() override { stream_->reset(); }
        void leave_shard() override { stream_->leave_shard(); }
        void join_shard(io::Network& joined) override { stream_->join_shard(joined); }
        const io::Address& local() const override { return stream_->local(); }
        const io::Address& peer() const override { return stream_->peer(); }

    private:
        static constexpr std::size_t length_bytes = 4;

        std::size_t frame_bytes() const {
            return length_bytes + load_big_endian<std::uint32_t>(as_bytes(received_).data());
        }

        FetchWatch* watch_;
        Line* line_;
        std::unique_ptr<io::Stream> stream_;
        std::string received_;
    };

    void sent(Line* line, const Bytes& frame) {
        line->unanswered.emplace_back();
        wire::Reader reader(frame);
        wire::RequestHeader header;
        ASSERT_TRUE(wire::decode_request_header(reader, header).ok());
        if (wire::ApiKey{header.request_api_key} != wire::ApiKey::fetch) return;
        wire::FetchRequest request;
        ASSERT_TRUE(decode(reader, request, header.request_api_version).ok());
        if (request.session_epoch <= 0) line->session.clear();
        for (const auto& topic : request.topics) {
            for (const auto& partition : topic.partitions)
                line->session[{topic.topic_id, partition.partition}] = partition.fetch_offset;
        }
        for (const auto& topic : request.forgotten_topics_data) {
            for (const auto index : topic.partitions) line->session.erase({topic.topic_id, index});
        }
        for (const auto& [id, offset] : line->session) check(line, id, offset);
        line->unanswered.back() = line->session;
    }

    void check(const Line* line, const TopicPartition& id, Offset offset) {
        EXPECT_GE(offset, std::exchange(offsets_[id], offset)) << "a fetch goes back";
        for (const Line& other : lines) {
            if (&other == line) continue;
            for (const FetchOffsets& fetch : other.unanswered)
                EXPECT_FALSE(fetch.contains(id)) << "two connections fetch one partition";
        }
        const Line* last = std::exchange(last_line[id], line);
        if (last && last != line) ++move_count[id];
    }

    FetchOffsets offsets_;
};

// Broker 1 follows the topic "live" of broker 0, and is to get the topic "old" too.
class BacklogWorld {
public:
    BacklogWorld(std::uint64_t seed, ReplicationWorld::Properties properties)
        : world(seed, 2, std::move(properties)) {
        ReplicationWorld::Node& follower = world.node(1);
        const io::Ports& ports = *follower.ports;
        watch.network = &ports.network;
        watched_ports.emplace(
            io::Ports{ports.clock, watch, ports.disk, ports.random, nullptr, ports.compute});
        world.run(follower.fetchers->stop());
        follower.fetchers = std::make_unique<runtime::Fetchers>(
            &*watched_ports, &follower.config, follower.partitions.get(), &follower.log);
        live = {world.create_topic("live", {0, 1}), PartitionIndex(0)};
        EXPECT_EQ(world.produce(0, "live", {"first"}), ErrorCode::none);
    }

    void create_old(int count, ReplicationWorld::Properties settings = {}) {
        world.create_topic("old", {0}, std::move(settings), count);
        old_count = count;
    }
    void append(int index, std::size_t size_bytes, int count = 1) {
        for (int i = 0; i < count; ++i) {
            const Bytes batch = world.batch({std::string(size_bytes, 'x')});
            const auto acks = replication::RequiredAcks::leader;
            ASSERT_EQ(old(0, index)->append(batch, acks, true).error, ErrorCode::none);
        }
    }
    void add_replica(int index) {
        auto change = world.change_of("old", index);
        change.replicas = std::vector{BrokerId(0), BrokerId(1)};
        change.directories = std::vector<DirectoryId>(2);
        world.apply({metadata::Record(change)});
    }
    runtime::Partition* old(int broker, int index) { return world.partition(broker, "old", index); }
    bool has_joined(int index) { return world.state("old", index).isr.size() == 2; }
    bool is_copied() {
        for (int index = 0; index < old_count; ++index) {
            if (!has_joined(index) ||
                old(1, index)->log()->log_end_offset() != old(0, index)->log()->log_end_offset())
                return false;
        }
        return true;
    }
    // Returns the simulated time that a write with acks=all takes.
    Duration write_live() {
        const Instant began = world.scheduler.now();
        EXPECT_EQ(world.produce(0, "live", {"next"}), ErrorCode::none);
        return world.scheduler.now() - began;
    }

    FetchWatch watch;
    std::optional<io::Ports> watched_ports;
    ReplicationWorld world;
    TopicPartition live;
    int old_count = 0;
};

// A response of the backlog takes about 60 ms here, and a round trip takes 2 ms.
TEST(Backlog, writes_wait_for_one_of_its_responses_at_most) {
    // Below min.insync.replicas, the backlog lies above the high watermark.
    for (const bool is_committed : {true, false}) {
        SCOPED_TRACE(is_committed);
        BacklogWorld test(1, {{"replica.fetch.max.bytes", "40000"}});
        sim::NetworkProfile& network = test.world.network.profile;
        network.latency_least = network.latency_most = network.latency_tail =
            Duration::milliseconds(1);
        network.window_bytes = 4096;
        test.create_old(3, {{"min.insync.replicas", is_committed ? "1" : "2"}});
        test.world.network.cut("b1", "b0");
        for (int index = 0; index < 3; ++index) {
            if (!is_committed) test.add_replica(index);
            test.append(index, 5000, 100);
            if (is_committed) test.add_replica(index);
        }
        test.world.network.heal_all();
        test.world.wait([&] { return test.old(1, 0)->log()->log_end_offset() > Offset(0); });
        int write_count = 0, slow_count = 0;
        for (; !test.is_copied(); ++write_count)
            slow_count += test.write_live() > Duration::milliseconds(10);
        EXPECT_GT(write_count, 100);
        EXPECT_LE(slow_count, 1);
        test.world.wait([&] { return test.watch.open_count() == 1; });
    }
}

TEST(Backlog, a_large_response_is_read_in_turns) {
    BacklogWorld test(1, {});
    test.create_old(1);
    test.append(0, 100'000, 20);
    test.add_replica(0);
    test.world.wait([&] { return test.is_copied(); });
    EXPECT_EQ(test.watch.longest_read_bytes, 256u << 10);
}

TEST(Backlog, a_replica_returns_to_the_main_connection_before_it_joins) {
    BacklogWorld test(1, {{"replica.fetch.max.bytes", "1000"}});
    test.create_old(2, {{"min.insync.replicas", "1"}});
    test.append(0, 300, 20);
    test.append(1, 300, 2000);
    test.add_replica(0);
    test.add_replica(1);
    test.world.wait([&] { return test.old(0, 0)->followers()[0].log_end == Offset(20); });
    EXPECT_EQ(test.watch.move_count[test.old(0, 0)->id()], 2);
    EXPECT_EQ(test.watch.last_line[test.old(0, 0)->id()], test.watch.last_line[test.live]);
    EXPECT_NE(test.watch.last_line[test.old(0, 1)->id()], test.watch.last_line[test.live]);
}

TEST(Backlog, a_replica_that_drops_out_while_it_fetches_moves_at_once) {
    BacklogWorld test(1,
                      {{"replica.fetch.max.bytes", "1000"}, {"replica.lag.time.max.ms", "2000"}});
    sim::NetworkProfile& network = test.world.network.profile;
    network.latency_least = network.latency_most = network.latency_tail =
        Duration::milliseconds(10);
    test.create_old(1, {{"min.insync.replicas", "1"}});
    test.add_replica(0);
    test.world.wait([&] { return test.has_joined(0); });
    const int& move_count = test.watch.move_count[test.old(0, 0)->id()];
    test.append(0, 300, 1000);
    test.world.wait([&] { return !test.has_joined(0); });
    EXPECT_EQ(move_count, 0);
    EXPECT_TRUE(test.world.within(Duration::milliseconds(500), [&] { return move_count == 1; }));
    test.world.wait([&] { return test.is_copied(); });
    EXPECT_EQ(move_count, 2);
}

TEST(Backlog, a_replica_that_one_response_brings_up_to_date_opens_no_connection) {
    BacklogWorld test(1, {});
    test.create_old(3);
    for (int index = 0; index < 3; ++index) test.append(index, 100, 10);
    for (int index = 0; index < 3; ++index) test.add_replica(index);
    test.world.wait([&] { return test.is_copied(); });
    EXPECT_EQ(test.watch.lines.size(), 1u);
}

TEST(Backlog, it_is_copied_if_the_leader_allows_one_connection_only) {
    BacklogWorld test(1, {{"replica.fetch.max.bytes", "1000"}, {"max.connections.per.ip", "1"}});
    test.create_old(1);
    test.append(0, 300, 200);
    test.add_replica(0);
    test.world.wait([&] { return test.is_copied(); });
    EXPECT_EQ(test.watch.lines.size(), 2u) << "one attempt is refused";
}

TEST(Backlog, fetches_keep_their_order_and_replicas_join_once) {
    for (std::uint64_t seed = 1; seed <= 30 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Prng random(seed);
        const auto draw = [&](int least, int most) {
            return static_cast<int>(random.between(least, most));
        };
        const std::string rate = random.chance(1, 3) ? "20000" : "1000000000";
        BacklogWorld test(seed,
                          {{"replica.fetch.max.bytes", std::to_string(draw(1, 4000))},
                           {"replica.fetch.response.max.bytes", std::to_string(draw(1, 12000))},
                           {"replica.fetch.min.bytes", random.chance(1, 4) ? "2000" : "1"},
                           {"pabal.shards.turn.bytes", std::to_string(draw(256, 4000))},
                           {"leader.replication.throttled.rate", rate},
                           {"follower.replication.throttled.rate", rate}});
        ReplicationWorld& world = test.world;
        if (random.chance(1, 4)) world.node(0).sessions.emplace(0, Prng(seed));  // No sessions.
        const std::string side = random.chance(1, 2) ? "leader" : "follower";
        test.create_old(draw(1, 8), {{"min.insync.replicas", std::to_string(draw(1, 2))},
                                     {"flush.messages", random.chance(1, 4) ? "1" : "1000000"},
                                     {side + ".replication.throttled.replicas", "*"}});
        for (int index = 0; index < test.old_count; ++index) test.append(index, 300, draw(0, 100));

        // The replicas are added one by one, so that the main connection has two fetches open.
        for (int added = 0, round = 0; !test.is_copied(); ++round) {
            ASSERT_LT(round, 20'000);
            if (added < test.old_count && random.chance(2, 3)) test.add_replica(added++);
            if (random.chance(1, 4)) test.append(draw(0, test.old_count - 1), 100, draw(1, 3));
            if (random.chance(1, 4)) world.begin_produce(0, "live", {"next"});
            world.scheduler.run_for(Duration::microseconds(draw(1, round < 100 ? 1000 : 100'000)));
        }
        // A leader that was left with an old offset would drop an idle replica by now.
        world.scheduler.run_for(Duration::seconds(60));
        for (int index = 0; index < test.old_count; ++index) {
            EXPECT_EQ(world.state("old", index).partition_epoch, PartitionEpoch(2))
                << "the replica is added, and joins";
            EXPECT_LE(test.watch.move_count[test.old(0, index)->id()], 2);
        }
        EXPECT_EQ(world.state("live").partition_epoch, PartitionEpoch(0));
        EXPECT_EQ(test.watch.move_count[test.live], 0);
        EXPECT_EQ(test.watch.open_count(), 1);
        EXPECT_EQ(world.values_on(1, "old"), world.values_on(0, "old"));
    }
}

}  // namespace
}  // namespace pabal::broker
