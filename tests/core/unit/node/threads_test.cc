// A broker whose shards are real threads, above all for ThreadSanitizer.
#include <filesystem>
#include <future>

#include "embedded/broker.h"
#include "os/node_ports.h"
#include "tests/core/unit/node/topic_client.h"

namespace pabal::node {
namespace {

io::Task<void> fulfil(io::Task<void> task, std::promise<void> ended) {
    co_await task;
    ended.set_value();
}

TEST(Threads, records_survive_moves_stops_and_kills) {
    std::string directory = testing::TempDir() + "pabal-shards-XXXXXX";
    ASSERT_TRUE(mkdtemp(directory.data()));
    os::NodePorts client("client", std::make_shared<os::PolicyTime>(), nullptr);
    const auto run = [&](io::Task<void> task) {
        std::promise<void> ended;
        auto future = ended.get_future();
        client.shard().run([&] { io::detach(fulfil(std::move(task), std::move(ended))); });
        future.wait();
    };
    TopicId topic;
    TopicClient::Offsets ends{{0, 0}, {1, 0}, {2, 0}, {3, 0}};
    for (const int shard_count : {2, 3, 4}) {
        const auto broker =
            embedded::Broker::make(
                {
                    {"process.roles", "broker,controller"},
                    {"node.id", "0"},
                    {"log.dirs", directory},
                    {"listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"},
                    {"controller.listener.names", "CONTROLLER"},
                    {"pabal.shards", std::to_string(shard_count)},
                    {"pabal.shards.turn.bytes", "1000"},
                    {"pabal.shards.balance.interval.ms", "2"},
                    {"pabal.shards.balance.busy.percent", "0"},
                },
                Logger())
                .value();
        ASSERT_TRUE(broker->start().get().ok());
        const io::Address address{"127.0.0.1", broker->listeners().front().port};
        TopicClient writer(&client.ports(), run, address, &topic);
        TopicClient reader(&client.ports(), run, address, &topic);
        if (topic == TopicId()) writer.create_topic(4);
        const auto moves = [&](const std::string& kind) {
            return metric(broker->metrics().get(), "pabal_" + kind + "_moves_total");
        };
        for (int i = 0; !HasFailure() && moves("connection") < 4; ++i)
            exchange_records(&writer, &reader, {i / 10 % 4}, &ends);
        for (int i = 0; !HasFailure() && shard_count == 2 && moves("partition") < 10; ++i)
            exchange_records(&writer, &reader, {i / 5 % 3, (i / 5 + 1) % 3}, &ends);
        reader.send_fetch(ends, 600'000);
        if (shard_count == 3) broker->stop().wait();
    }
    std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace pabal::node
