// The circumstances of one request: its client, listener, version and time of arrival, and how the
// handler wants it to be answered. Created by Dispatch; lives until the response is encoded.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/time.h"
#include "broker/affinity.h"
#include "broker/append_lane.h"
#include "broker/early_refusals.h"
#include "broker/faults/client_fact.h"
#include "broker/first_heartbeat.h"
#include "broker/gathering.h"
#include "group/consumer/last_heartbeat.h"
#include "group/heartbeat.h"
#include "io/gate.h"
#include "security/principal.h"

namespace pabal::broker {

class FetchSession;
class Login;

// Decides which APIs a listener serves.
enum class ListenerRole : std::uint8_t { broker, controller };

// Returns whether this is a client id with which brokers and controllers call each other.
inline bool is_node_client(std::string_view id) {
    return id.starts_with("pabal-node-") || id.starts_with("pabal-quorum-") ||
           (id.starts_with("broker-") && id.find("-fetcher-") != id.npos);
}

// Whose connection it is. A node of the cluster has memory and descriptors that clients cannot use.
// On the listener of brokers, it is unknown until the first request and the login.
enum class PeerKind : std::uint8_t { unknown, node, client };

// The client of one connection. Outlives the connection's requests.
struct Peer {
    std::string address;        // "host:port" of the client.
    std::string host;           // Without the port.
    std::string listener_name;  // Such as "PLAINTEXT"; responses contain its endpoints.
    ListenerRole role = ListenerRole::broker;
    PeerKind kind = PeerKind::client;
    bool must_be_node = false;  // It was accepted when no descriptor was left for clients.
    security::Principal principal;
    Login* login = nullptr;     // Null on a listener without SASL.
    std::string software_name;  // Empty before ApiVersions version 3 (KIP-511).
    std::string software_version;
    // The broker whose heartbeats use this connection, and its epoch.
    BrokerId heartbeat_of = no_broker;
    BrokerEpoch heartbeat_epoch{-1};
    std::optional<group::LastHeartbeat> group_heartbeat;
    // Ends with the connection. Coordinators watch it through weak pointers.
    std::shared_ptr<const void> lifetime = std::make_shared<bool>();
    FirstHeartbeat first_heartbeat;
    std::uint64_t share_connection = 0;  // Set once it has opened a share session.
    // That of its last full fetch. Only FetchSessions sets it.
    std::shared_ptr<FetchSession> implicit_session;
    Affinity affinity;
    AppendLane append_lane;
    Gathering gathering;
    EarlyRefusals early_refusals;
    bool is_forwarded = false;  // By another broker, so that there is no connection.
    // For use on the connection's shard.
    std::function<bool()> is_closed = [] { return false; };
    // Whether the client has stopped waiting for responses, so that work that only serves a
    // response can be left out. Requests still take effect. For use on any thread.
    std::function<bool()> has_given_up = [] { return false; };
    // The client id of an application, which faults may select. Only FaultHook sets it.
    std::optional<std::string> application;
    ClientTrace trace;  // Only FaultHook uses it.

    bool is_identified() const { return kind != PeerKind::unknown; }
    // Clients that use librdkafka contain "rdkafka" in their name or version.
    bool is_librdkafka() const {
        return software_name.find("rdkafka") != std::string::npos ||
               software_version.find("rdkafka") != std::string::npos;
    }
    // Returns whether the response to a group heartbeat may be held back without delaying the
    // client's other requests. Some clients wait for it: sarama sends a broker nothing while a
    // response is due, and franz-go sends a heartbeat before it ends a transaction.
    bool supports_long_heartbeats() const {
        return software_name == "apache-kafka-java" || software_name == "pabal" || is_librdkafka();
    }
};

struct RequestContext {
    Peer* peer = nullptr;
    std::int16_t api_key = 0;
    int version = 0;
    std::int32_t correlation_id = 0;
    std::string client_id;       // Empty if the client sent none.
    Instant received;            // Link time at which the frame was complete.
    std::size_t size_bytes = 0;  // The frame's length.
    // False if the connection is known to have received nothing after this request.
    bool may_be_followed = false;
    // Produce calls this when all its batches are in their logs, or in the connection's AppendLane.
    // The connection's next Produce then starts, while this one waits for its acknowledgements.
    std::function<void()> appended = [] {};

    // The handler sets the following fields.

    // Sends no response (Produce with acks=0).
    bool suppress_reply = false;
    // Closes the connection instead of sending a response. After a failed Produce with acks=0, this
    // makes the client look for the new leader.
    bool close_connection = false;
    // Closes the connection after the response, so that the client asks another broker next.
    bool is_last = false;
    // The first error in the response, for metrics and the log.
    ErrorCode first_error = ErrorCode::none;
    // How long the client has to pause for its quotas (KIP-219).
    Duration throttle;

    // The gate of a delayed response, which waits until something changes. The connection calls
    // `release` when the client sends another request or disconnects.
    io::Gate* delayed = nullptr;
    bool released = false;
    // Set while the handler runs on another shard; calls `release` there.
    std::function<void()> release_elsewhere;

    group::Caller caller() const {
        return {0, client_id, "/" + peer->host, received, peer->principal.text};
    }
    void release() {
        released = true;
        if (delayed) delayed->open();
    }
    void delay(io::Gate* gate) {
        delayed = gate;
        if (released) gate->open();
    }
    void failed(ErrorCode code) {
        if (first_error == ErrorCode::none) first_error = code;
    }
};

}  // namespace pabal::broker
