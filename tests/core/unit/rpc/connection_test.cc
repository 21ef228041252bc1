#include "rpc/connection.h"

#include <gtest/gtest.h>

#include <vector>

#include "io/gate.h"
#include "tests/core/unit/os/os_world.h"

namespace pabal::rpc {
namespace {

using io::Address;
using io::Task;

// The response to the request with this number: ApiVersions with `count` APIs.
std::string response(std::int32_t number, int count) {
    constexpr int version = 3;
    wire::ApiVersionsResponse message;
    message.api_keys.resize(static_cast<std::size_t>(count));
    message.api_keys[0].api_key = static_cast<std::int16_t>(wire::ApiVersionsRequest::api_key);
    message.api_keys[0].min_version = version;
    message.api_keys[0].max_version = version;
    for (std::size_t i = 1; i < message.api_keys.size(); ++i) {
        message.api_keys[i].api_key = 1000;
        message.api_keys[i].max_version = static_cast<std::int16_t>(i % 30'000);
    }
    wire::Writer writer;
    wire::begin_response(writer, *wire::find_api(wire::ApiVersionsRequest::api_key), version,
                         number);
    encode(writer, message, version);
    const Bytes frame = writer.take_bytes();
    return std::string(frame.text());
}

class RpcConnectionTest : public testing::Test {
protected:
    Instant soon() { return world_.clock().now() + Duration::seconds(20); }

    // Sends `bytes` to the first client that connects, `piece` bytes at a time, for any request.
    static Task<void> serve(io::Clock* clock, io::Listener* listener, std::string bytes,
                            std::size_t piece, Instant deadline, io::Gate* ended) {
        auto accepted = co_await listener->accept();
        EXPECT_TRUE(accepted.ok());
        for (std::size_t at = 0; at < bytes.size(); at += piece) {
            Rope part(Bytes::copy_of(bytes.substr(at, piece)));
            auto written = co_await (*accepted)->write(part, deadline);
            EXPECT_TRUE(written.ok());
            io::Turn turn(*clock);
            co_await turn;
        }
        // This side stays open until the client, which may still be sending, has closed.
        std::vector<std::uint8_t> requests(1024);
        for (;;) {
            auto readable = co_await (*accepted)->readable(deadline);
            if (!readable.ok() || !*readable) break;
            const auto read = (*accepted)->read_some(requests);
            if (!read.ok() || read->end_of_stream) break;
        }
        ended->open();
    }

    // Sends one request per element of `counts`, and expects as many APIs in each response.
    void expect_responses(std::vector<int> counts, std::size_t piece) {
        world_.run([this, counts, piece]() -> Task<void> {
            auto listener = world_.network().listen(Address{"127.0.0.1", 0});
            REQUIRE(listener.ok());
            std::string bytes =
                response(1, 1);  // The connection itself requests ApiVersions first.
            std::int32_t number = 1;
            for (const int count : counts) bytes += response(++number, count);
            io::Gate ended(world_.clock());
            io::detach(serve(&world_.clock(), listener->get(), bytes, piece, soon(), &ended));
            Address address = (*listener)->local();
            std::string client_id = "test";
            auto connection =
                co_await Connection::open(&world_.node().ports(), address, client_id, soon());
            REQUIRE(connection.ok());
            std::vector<Connection::Sent> sent;
            for (std::size_t i = 0; i < counts.size(); ++i) {
                auto request = ServedVersions::request();
                auto one = co_await (*connection)->send(request, soon());
                REQUIRE(one.ok());
                sent.push_back(*one);
            }
            for (std::size_t i = 0; i < counts.size(); ++i) {
                const auto awaited = sent[i];
                auto got =
                    co_await (*connection)->receive<wire::ApiVersionsResponse>(awaited, soon());
                REQUIRE(got.ok());
                const auto count = static_cast<std::size_t>(counts[i]);
                EXPECT_EQ(got->api_keys.size(), count);
                EXPECT_EQ(got->api_keys.back().max_version,
                          count == 1 ? 3 : static_cast<int>((count - 1) % 30'000));
            }
            connection.value().reset();
            co_await ended.opened(soon());
        });
    }

    os::OsWorld world_;
};

TEST_F(RpcConnectionTest, responses_received_together_are_read_one_by_one) {
    expect_responses({1, 30, 1, 500, 2, 3, 400, 1}, 1 << 20);
}

TEST_F(RpcConnectionTest, responses_may_arrive_in_any_pieces) {
    for (const std::size_t piece : {1, 3, 7, 100}) expect_responses({1, 20, 5}, piece);
}

TEST_F(RpcConnectionTest, the_buffer_grows_for_large_responses_and_is_reused) {
    expect_responses({1, 2'000, 1, 30'000, 29'999, 1}, 10'000);
}

TEST_F(RpcConnectionTest, bytes_after_a_response_larger_than_the_buffer_are_kept) {
    expect_responses({3, 700'000, 4, 5, 700'000, 1}, 1 << 20);
}

TEST_F(RpcConnectionTest, an_impossible_length_is_rejected_before_memory_is_allocated) {
    world_.run([this]() -> Task<void> {
        auto listener = world_.network().listen(Address{"127.0.0.1", 0});
        REQUIRE(listener.ok());
        io::Gate ended(world_.clock());
        const std::string bytes = "\x7f\xff\xff\xff and no more";
        io::detach(serve(&world_.clock(), listener->get(), bytes, 1000, soon(), &ended));
        Address address = (*listener)->local();
        std::string client_id = "test";
        auto connection =
            co_await Connection::open(&world_.node().ports(), address, client_id, soon());
        REQUIRE(!connection.ok());
        EXPECT_EQ(connection.error().code, ErrorCode::invalid_request);
        EXPECT_NE(connection.error().message.find("2147483647"), std::string::npos)
            << connection.error().message;
        co_await ended.opened(soon());
    });
}

}  // namespace
}  // namespace pabal::rpc
