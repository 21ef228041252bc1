// Clients ask for records on a slow disk, and close their connections before the answer.
#include <gtest/gtest.h>

#include "rpc/connection.h"
#include "tests/core/unit/broker/replication_world.h"

namespace pabal::broker {
namespace {

class GoneClients : public testing::Test {
protected:
    static constexpr int partition_count = 40;
    static constexpr Duration read_delay = Duration::seconds(1);

    GoneClients() {
        disk().faults.evicts_at_random = false;
        topic_id = world.create_topic("old", {0}, {}, partition_count);
        for (int index = 0; index < partition_count; ++index) {
            runtime::Partition* partition = world.partition(0, "old", index);
            const auto acks = replication::RequiredAcks::leader;
            EXPECT_EQ(partition->append(world.batch({"tea"}), acks, true).error, ErrorCode::none);
            partition->writable_log()->forget_recent();
            disk().evict(partition->log()->directory());
        }
        disk().faults.uncached_read_delay = read_delay;
    }
    ~GoneClients() override { disk().end_delays(); }

    sim::Disk& disk() { return world.node(0).machine.disk(); }
    const io::Ports& client_ports() { return *world.node(1).ports; }

    wire::FetchRequest fetch_of(int index) const {
        wire::FetchRequest request;
        request.min_bytes = 1;
        auto& topic = request.topics.emplace_back();
        topic.topic_id = topic_id;
        auto& partition = topic.partitions.emplace_back();
        partition.partition = PartitionIndex(index);
        partition.partition_max_bytes = 1000;
        return request;
    }
    std::unique_ptr<rpc::Connection> connect() {
        const io::Address address{"b0", 9092};
        return std::move(*world.run(
            rpc::Connection::open(&client_ports(), address, "reader", Instant::never())));
    }
    template <class Request>
    void ask_and_leave(rpc::Connection* connection, Request request) {
        ASSERT_TRUE(world.run(connection->send(std::move(request), Instant::never())).ok());
        connection->close();
    }
    // Returns how long a new client waits for the records of a partition.
    Duration time_to_read(int index) {
        const Instant began = world.scheduler.now();
        const auto connection = connect();
        const auto response =
            world.run(connection->call<wire::FetchResponse>(fetch_of(index), Instant::never()));
        EXPECT_FALSE(response->responses.at(0).partitions.at(0).records->empty());
        return world.scheduler.now() - began;
    }

    ReplicationWorld world{1, 2, {{"pabal.scrub.bytes.per.second", "0"}}};
    TopicId topic_id;
};

TEST_F(GoneClients, their_fetches_leave_the_queue_of_the_disk) {
    for (const bool has_session : {false, true}) {
        const int first = has_session ? partition_count / 2 : 0;
        for (int index = first + 1; index < first + partition_count / 2; ++index) {
            const auto connection = connect();
            wire::FetchRequest request = fetch_of(index);
            if (has_session) {
                wire::FetchRequest opening = request;
                opening.session_epoch = 0;
                opening.topics[0].partitions[0].fetch_offset = Offset(1);
                const auto opened =
                    world.run(connection->call<wire::FetchResponse>(opening, Instant::never()));
                request.session_id = opened->session_id;
                request.session_epoch = 1;
            }
            ask_and_leave(connection.get(), request);
        }
        EXPECT_LT(time_to_read(first), Duration::seconds(6)) << has_session;
    }
}

TEST_F(GoneClients, their_searches_by_time_end) {
    wire::ListOffsetsRequest request;
    request.replica_id = no_broker;
    auto& topic = request.topics.emplace_back();
    topic.name = "old";
    for (int index = 0; index < partition_count; ++index)
        topic.partitions.emplace_back().partition_index = PartitionIndex(index);
    ask_and_leave(connect().get(), request);
    world.scheduler.run_for(Duration::seconds(200));
    EXPECT_GE(time_to_read(partition_count - 1), read_delay) << "it was loaded for the search";
}

}  // namespace
}  // namespace pabal::broker
