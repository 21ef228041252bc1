// A connection to a broker. It sends requests in the highest version that both sides support
// (KIP-35). `call` sends one request at a time; with `send` and `receive`, further requests can be
// sent before the first one is answered. Lives on one shard. All calls must end before it is
// destroyed.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "io/network.h"
#include "io/task.h"
#include "rpc/served_versions.h"
#include "rpc/session.h"
#include "wire/api_table.h"
#include "wire/header.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::rpc {

class Connection {
public:
    // A larger response is considered invalid.
    static constexpr std::size_t max_response_bytes = 256u << 20;

    // Connects, requests the broker's versions and logs in. `ports` outlive the connection. Errors:
    // broker_not_available with the address and the reason; request_timed_out; is_login_failure.
    // `reach_by` is an earlier deadline for the TCP connection alone. See also rpc/identity.h.
    static io::Task<Result<std::unique_ptr<Connection>>> open(
        const io::Ports* ports, io::Address address, std::string client_id, Instant deadline,
        std::shared_ptr<Credentials> credentials = nullptr, Instant reach_by = Instant::never());
    // Does the same on a stream that is connected already. Closing that stream ends the wait.
    static io::Task<Result<std::unique_ptr<Connection>>> open_on(
        const io::Ports* ports, std::unique_ptr<io::Stream> stream, io::Address address,
        std::string client_id, Instant deadline, std::shared_ptr<Credentials> credentials);
    ~Connection();

    // Sends `request` and waits for its response. After any error except unsupported_version, the
    // connection can no longer be used. Errors: unsupported_version if there is no common version
    // of the API; network_exception; request_timed_out; invalid_request if the response is
    // malformed.
    template <class Response, class Request>
    io::Task<Result<Response>> call(Request request, Instant deadline) {
        Result<Outgoing> outgoing = encode_request(std::move(request));
        auto incoming = co_await exchange(std::move(outgoing), deadline);
        co_return decode_response<Response>(incoming);
    }

    // A request that was sent, as needed by `receive`.
    struct Sent {
        wire::ApiKey api;
        int version;
        std::int32_t correlation_id;
    };
    // The two halves of `call`. Only one request can be sent at a time, and only one response
    // received, in the order of the requests. A response can be awaited while another request is
    // sent.
    template <class Request>
    io::Task<Result<Sent>> send(Request request, Instant deadline) {
        Result<Outgoing> outgoing = encode_request(std::move(request));
        co_return co_await write_request(std::move(outgoing), deadline);
    }
    template <class Response>
    io::Task<Result<Response>> receive(Sent sent, Instant deadline) {
        auto incoming = co_await read_response(sent, deadline);
        co_return decode_response<Response>(incoming);
    }

    const io::Address& address() const { return address_; }
    const ServedVersions& served() const { return served_; }
    const Session& session() const { return session_; }
    void doubt_node() { session_.doubt_node(); }
    // Gives up the stream. No response may be outstanding, and no call may follow.
    std::unique_ptr<io::Stream> release() { return std::move(stream_); }
    // Closes the connection. A pending call ends with an error.
    void close();
    // Does the same abruptly: the peer sees a reset.
    void reset();

private:
    // Messages of any API. The steps that wait use these, so they are compiled only once.
    struct Outgoing {
        Sent sent;
        Rope frame;
    };
    struct Incoming {
        wire::Reader body;
        int version;
    };

    Connection(std::unique_ptr<io::Stream> stream, io::Address address, std::string client_id,
               Session session);

    template <class Request>
    Result<Outgoing> encode_request(Request request) {
        PABAL_TRY_ASSIGN(const int version, version_of(request.api_key));
        // Some requests have fields that depend on the version.
        if constexpr (requires { request.fill(0); }) request.fill(version);
        wire::Writer writer;
        const Sent sent{request.api_key, version, begin(&writer, request.api_key, version)};
        encode(writer, request, version);
        return Outgoing{sent, writer.take()};
    }
    template <class Response>
    Result<Response> decode_response(Result<Incoming>& incoming) {
        if (!incoming.ok()) return incoming.error();
        Response response;
        PABAL_TRY(decode(incoming->body, response, incoming->version));
        session_.received(response);
        return response;
    }

    Result<int> version_of(wire::ApiKey api) const;
    std::int32_t begin(wire::Writer* writer, wire::ApiKey api, int version);
    Status check_header(wire::Reader* reader, wire::ApiKey api, int version,
                        std::int32_t correlation_id) const;
    io::Task<Result<Incoming>> exchange(Result<Outgoing> outgoing, Instant deadline);
    io::Task<Result<Sent>> write_request(Result<Outgoing> outgoing, Instant deadline);
    io::Task<Result<Incoming>> read_response(Sent sent, Instant deadline);
    io::Task<Result<Bytes>> read_frame(Instant deadline);
    Buffer take_buffer();
    static Buffer larger(Buffer small, std::size_t filled, std::size_t needed);
    io::Task<Status> negotiate(Instant deadline);
    io::Task<Status> log_in(Instant deadline);

    std::unique_ptr<io::Stream> stream_;
    io::Address address_;
    std::string client_id_;
    Session session_;
    bool closed_ = false;
    std::size_t unanswered_count_ = 0;
    std::int32_t last_correlation_id_ = 0;
    ServedVersions served_;
    // The buffer of the last frame, for reuse when no slice refers to it any more, and the position
    // in it of bytes that belong to the next frame.
    Bytes last_buffer_;
    std::size_t rest_begin_ = 0;
    std::size_t rest_size_ = 0;
};

}  // namespace pabal::rpc
