// The connections of an admin client, used by one call at a time and on one shard. One connection
// leads to any broker, and others to the brokers that the last metadata names. A lost connection is
// opened again; a refused login is not retried. A call stops waiting for a frozen broker once the
// others have taken over. The caller encodes, routes and repeats requests
// (python/pabal/_client/requests). Only Metadata, which is large, is decoded here.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/exported.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "client/dialer.h"
#include "client/outages.h"
#include "io/clock.h"
#include "io/gate.h"
#include "io/network.h"
#include "io/ports.h"
#include "io/task.h"
#include "rpc/connection.h"
#include "rpc/credentials.h"
#include "wire/metadata.h"

namespace pabal::client {

struct EncodedRequest {
    BrokerId broker = no_broker;  // Any broker will do, unless this is set.
    wire::ApiKey api_key{};
    int version = 0;
    std::string body;
};

struct EncodedResponse {
    std::string address;  // Of the broker, for messages.
    // The highest version that both sides support; -1 if there is none. If the request has another
    // version, it was not sent, and the body is empty.
    int version = -1;
    std::string body;
};

class PABAL_EXPORTED Admin {
public:
    struct Options {
        std::string client_id = "pabal-admin";
        // For one attempt. A call is repeated until its own timeout.
        Duration request_timeout = Duration::seconds(30);
        std::shared_ptr<rpc::Credentials> credentials;  // Null for PLAINTEXT.
        std::shared_ptr<Outages> outages = std::make_shared<Outages>();
        Duration max_idle = Duration::seconds(540);  // Of a connection that is used again.
    };

    // Tries the addresses in `bootstrap` in turn, then the brokers from the last metadata. `ports`
    // must outlive this object.
    Admin(const io::Ports* ports, std::vector<io::Address> bootstrap, Options options);
    ~Admin();

    // Returns the metadata of these topics, or of all, and stores the addresses of the brokers.
    // Errors: broker_not_available with every address that was tried.
    io::Task<Result<wire::MetadataResponse>> metadata(
        std::optional<std::vector<std::string>> topics, Duration timeout);
    // Sends each request to its broker, and returns the results in order. Brokers are asked at the
    // same time.
    io::Task<std::vector<Result<EncodedResponse>>> exchange(std::vector<EncodedRequest> requests,
                                                            Duration timeout);
    void close();

private:
    struct Node {
        io::Address address;
        std::unique_ptr<rpc::Connection> connection;
        Instant used_at{};
    };

    // Sends `request` to any broker. Tries again on a new connection if the old one was lost or the
    // broker does not answer.
    template <class Response, class Request>
    io::Task<Result<Response>> call(const Request* request, Instant deadline);
    // Does the same with one broker.
    io::Task<Result<EncodedResponse>> call_at(const EncodedRequest* request, Instant deadline);
    // Sends `request` on this connection. Errors: those of the connection; broker_not_available if
    // its broker has frozen.
    template <class Response, class Request>
    io::Task<Result<Response>> call_watched(rpc::Connection* connection, const Request* request,
                                            Instant deadline);
    // Resets the connection and sets `*is_frozen` if its broker freezes before the call has ended.
    io::Task<void> watch(rpc::Connection* connection, io::Gate* ended, Instant deadline,
                         bool* is_frozen);
    // Returns true if `witness` does not list the silent address, and a new connection to that
    // address gets no answer either.
    io::Task<bool> has_frozen(io::Address silent, io::Address witness, Instant deadline);
    // Sends those of `requests` that are for `broker`, one after the other.
    io::Task<void> exchange_with(BrokerId broker, const std::vector<EncodedRequest>* requests,
                                 std::vector<Result<EncodedResponse>>* results, Instant deadline);
    // Returns the bootstrap servers in the order in which they are tried, then the other brokers.
    std::vector<io::Address> known_addresses() const;
    io::Task<Status> connect(Instant deadline, bool learns_cluster);
    io::Task<Status> connect_to(BrokerId broker, Node* node, Instant deadline);
    Instant attempt_deadline(Instant deadline) const;
    void learn(BrokerId broker, std::string host, std::int32_t port);

    const io::Ports* ports_;
    io::Clock* clock_;
    std::vector<io::Address> bootstrap_;
    Options options_;
    std::shared_ptr<HomeCluster> home_ = std::make_shared<HomeCluster>();
    Dialer dialer_;
    // Index in `bootstrap_`. Moves on when a broker does not answer.
    std::size_t first_to_try_ = 0;
    std::unique_ptr<rpc::Connection> connection_;
    Instant used_at_;  // Of `connection_`.
    std::map<BrokerId, Node> nodes_;
};

}  // namespace pabal::client
