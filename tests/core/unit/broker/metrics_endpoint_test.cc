// The responses of the metrics endpoint, over the simulated network.
#include "broker/metrics_endpoint.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <optional>
#include <string>

#include "base/log.h"
#include "io/task.h"
#include "sim/machine.h"

namespace pabal::broker {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

class EndpointWorld {
public:
    EndpointWorld()
        : scheduler(3),
          network(scheduler),
          server_machine(scheduler, network, "alpha", 1 << 20, sim::Skew()),
          client_machine(scheduler, network, "client", 1 << 20, sim::Skew()),
          server(server_machine.boot()),
          client(client_machine.boot()),
          endpoint(&server->clock(), &log, [this] { return render(); }, [this] { return why; }) {
        auto listener = server->ports().network.listen({"", 9090});
        EXPECT_TRUE(listener.ok());
        endpoint.serve(std::move(*listener));
    }
    ~EndpointWorld() {
        bool stopped = false;
        io::detach(stop(&endpoint, &stopped));
        EXPECT_TRUE(soon([&] { return stopped; }));
    }
    bool soon(const std::function<bool()>& done) {
        return scheduler.run_until(done, scheduler.now() + Duration::seconds(100));
    }
    // Sends a text; sets the response once the endpoint has closed the connection.
    void say(std::string text, std::optional<std::string>* answer) {
        io::detach(exchange(&client->ports().network, std::move(text), answer));
    }
    std::string ask(std::string text) {
        std::optional<std::string> answer;
        say(std::move(text), &answer);
        EXPECT_TRUE(soon([&] { return answer.has_value(); }));
        return answer.value_or("");
    }

    int render_count = 0;
    std::string why;  // Not ready.
    sim::Scheduler scheduler;
    sim::Network network;
    sim::Machine server_machine;
    sim::Machine client_machine;
    std::unique_ptr<sim::Process> server;
    std::unique_ptr<sim::Process> client;
    KeptLogSink sink;
    Logger log{sink};
    MetricsEndpoint endpoint;

private:
    io::Task<std::string> render() {
        ++render_count;
        co_return "pabal_connections 3\n";
    }
    static io::Task<void> stop(MetricsEndpoint* endpoint, bool* stopped) {
        co_await endpoint->stop();
        *stopped = true;
    }
    static io::Task<void> exchange(io::Network* network, std::string text,
                                   std::optional<std::string>* answer) {
        const io::Address address{"alpha", 9090};
        auto stream = co_await network->connect(address, Instant::never());
        if (!stream.ok()) co_return;
        if (!text.empty()) {
            Rope rope(Bytes::copy_of(text));
            auto written = co_await (*stream)->write(std::move(rope), Instant::never());
            static_cast<void>(written);  // May fail if the endpoint closes early.
        }
        std::string received;
        while (true) {
            auto readable = co_await (*stream)->readable(Instant::never());
            if (!readable.ok()) break;
            std::uint8_t bytes[512];
            const auto read = (*stream)->read_some({bytes, sizeof bytes});
            if (!read.ok() || read->end_of_stream) break;
            received.append(reinterpret_cast<const char*>(bytes), read->count);
        }
        answer->emplace(std::move(received));
    }
};

TEST(MetricsEndpoint, the_response_depends_on_method_and_path) {
    EndpointWorld world;
    const std::string head = " HTTP/1.1\r\nHost: here\r\n\r\n";
    const auto found = world.ask("GET /metrics" + head);
    EXPECT_THAT(found, StartsWith("HTTP/1.1 200 OK\r\n"));
    EXPECT_THAT(found, HasSubstr("Content-Type: text/plain; version=0.0.4"));
    EXPECT_THAT(found, HasSubstr("Content-Length: 20\r\n"));
    EXPECT_THAT(found, EndsWith("\r\n\r\npabal_connections 3\n"));
    EXPECT_THAT(world.ask("GET /metrics?name=x" + head), HasSubstr("200 OK"));
    EXPECT_THAT(world.ask("HEAD /metrics" + head), EndsWith("\r\n\r\n"));
    EXPECT_THAT(world.ask("GET /" + head), HasSubstr("404 Not Found"));
    EXPECT_THAT(world.ask("POST /metrics" + head), HasSubstr("405 Method"));
    for (const std::string wrong : {"", " ", "GET", "GET /metrics", "GET /metrics SPDY/3"})
        EXPECT_THAT(world.ask(wrong + "\r\n\r\n"), HasSubstr("400 Bad Request")) << wrong;
    EXPECT_EQ(world.render_count, 3) << "refused requests collect no metrics";
}

TEST(MetricsEndpoint, a_node_that_is_not_ready_says_why_and_stays_healthy) {
    EndpointWorld world;
    const std::string head = " HTTP/1.1\r\n\r\n";
    EXPECT_THAT(world.ask("GET /ready" + head), StartsWith("HTTP/1.1 200 OK"));
    world.why = "it is starting";
    const auto refused = world.ask("GET /ready" + head);
    EXPECT_THAT(refused, StartsWith("HTTP/1.1 503 "));
    EXPECT_THAT(refused, EndsWith("not ready: it is starting\n"));
    EXPECT_THAT(world.ask("HEAD /ready" + head), EndsWith("\r\n\r\n"));
    EXPECT_THAT(world.ask("GET /health" + head), StartsWith("HTTP/1.1 200 OK"));
}

TEST(MetricsEndpoint, silent_clients_are_disconnected) {
    EndpointWorld world;
    std::optional<std::string> silent, asked, garbage, endless;
    world.say("", &silent);
    world.say(std::string(100'000, 'x'), &endless);
    world.say("GET /metrics HTTP/1.0\r\n\r\n", &asked);
    world.say("\x16\x03\x01 no http\r\n\r\n", &garbage);
    EXPECT_TRUE(world.soon([&] { return asked && garbage; }));
    EXPECT_THAT(*asked, HasSubstr("pabal_connections 3"));
    EXPECT_THAT(*garbage, HasSubstr("400 Bad Request"));
    EXPECT_FALSE(silent);
    EXPECT_TRUE(world.soon([&] { return silent && endless; }));
    EXPECT_EQ(*silent, "");
}

TEST(MetricsEndpoint, the_number_of_connections_is_limited) {
    EndpointWorld world;
    std::vector<std::optional<std::string>> silent(20);
    for (auto& each : silent) world.say("", &each);
    EXPECT_TRUE(world.soon([&] {
        return std::count_if(silent.begin(), silent.end(),
                             [](const auto& each) { return each.has_value(); }) == 4;
    }));
    std::optional<std::string> asked;
    for (const auto& each : silent) EXPECT_TRUE(world.soon([&] { return each.has_value(); }));
    world.say("GET /metrics HTTP/1.1\r\n\r\n", &asked);
    EXPECT_TRUE(world.soon([&] { return asked.has_value(); }));
    EXPECT_THAT(*asked, HasSubstr("200 OK"));
}

}  // namespace
}  // namespace pabal::broker
