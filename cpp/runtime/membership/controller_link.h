// Calls the active controller: within this process if this node leads the metadata quorum, else
// over the network. While there is no active controller, and when it changes or the connection
// breaks, calls are repeated until their deadline. Owned by the node; lives on its shard.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "io/clock.h"
#include "io/gate.h"
#include "io/task.h"
#include "runtime/controller/controller.h"
#include "runtime/quorum/peers.h"
#include "security/principal.h"
#include "wire/broker_heartbeat.h"
#include "wire/broker_registration.h"
#include "wire/envelope.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::runtime {

// Whether a response has NOT_CONTROLLER in any of its error fields.
template <class Response>
bool says_not_controller(const Response& response) {
    auto any = [](const auto& items) {
        for (const auto& item : items)
            if (item.error_code == ErrorCode::not_controller) return true;
        return false;
    };
    if constexpr (requires { response.error_code; })
        if (response.error_code == ErrorCode::not_controller) return true;
    if constexpr (requires { response.topics[0].error_code; }) return any(response.topics);
    if constexpr (requires { response.responses[0].error_code; }) return any(response.responses);
    if constexpr (requires { response.results[0].error_code; }) return any(response.results);
    if constexpr (requires { response.entries[0].error_code; }) return any(response.entries);
    if constexpr (requires { response.filter_results; }) return any(response.filter_results);
    return false;
}

class ControllerLink {
public:
    // All arguments outlive this object. `controller` is that of this node, active or not.
    ControllerLink(io::Clock* clock, Controller* controller, Quorum* quorum,
                   MetadataPublisher* publisher, Peers* peers);
    ~ControllerLink();

    // Requests of this node itself: registration, heartbeats, in-sync replicas, producer ids. Uses
    // the highest version that both sides support. REQUEST_TIMED_OUT at the deadline.
    template <class Response, class Request>
    io::Task<Result<Response>> call(Request request, Instant deadline) {
        // Heartbeats have their own connection, which is never busy, and whose end shows the
        // controller that this process has died.
        constexpr bool is_heartbeat = Request::api_key == wire::BrokerHeartbeatRequest::api_key ||
                                      Request::api_key == wire::BrokerRegistrationRequest::api_key;
        const Purpose purpose = is_heartbeat ? Purpose::heartbeat : Purpose::control;
        while (true) {
            const std::optional<io::Address> address = controller_address();
            if (controller_->active()) {
                CallContext context;
                context.deadline = deadline;
                Request copy = request;
                auto response =
                    co_await controller_->answer(std::move(copy), Request::max_version, context);
                if (!says_not_controller(response)) co_return response;
            } else if (address) {
                Request copy = request;
                io::Address to = *address;
                auto response = co_await peers_->call<Response>(std::move(to), purpose,
                                                                std::move(copy), deadline);
                if (response.ok() && !says_not_controller(*response)) co_return response;
                if (!response.ok() && response.error().code == ErrorCode::unsupported_version)
                    co_return response;
            }
            auto again = co_await wait_for_controller(deadline);
            if (!again.ok()) co_return again.error();
        }
    }

    // Forwards a client's request, in the client's version (KIP-590). When the response arrives,
    // this node has applied everything that the controller had committed. The caller has authorized
    // the request; a controller on another node does so again.
    struct Client {
        int version = 0;
        std::string host;
        std::string id;
        security::Principal principal;
    };
    template <class Response, class Request>
    io::Task<Result<Response>> forward(Request request, Client client, Instant deadline) {
        while (true) {
            const std::optional<io::Address> address = controller_address();
            if (controller_->active()) {
                CallContext context;
                context.principal = client.principal;
                context.client_id = client.id;
                context.host = client.host;
                context.deadline = deadline;
                Request copy = request;
                auto response =
                    co_await controller_->answer(std::move(copy), client.version, context);
                if (!says_not_controller(response)) co_return response;
            } else if (address) {
                wire::Writer writer;
                begin_forwarded(writer, Request::api_key, client);
                encode(writer, request, client.version);
                wire::EnvelopeRequest envelope = enclose(writer, client);
                io::Address to = *address;
                auto answer = co_await peers_->call<wire::EnvelopeResponse>(
                    std::move(to), Purpose::forward, std::move(envelope), deadline);
                if (answer.ok()) {
                    auto response = open<Response>(*answer, Request::api_key, client.version);
                    const bool moved = response.ok()
                                           ? says_not_controller(*response)
                                           : response.error().code == ErrorCode::not_controller;
                    if (!moved) {
                        io::Address asked = *address;
                        co_await wait_until_applied(std::move(asked), deadline);
                        co_return response;
                    }
                    // The name may have led to another controller.
                    peers_->hang_up(*address, Purpose::forward);
                } else if (answer.error().code == ErrorCode::unsupported_version) {
                    co_return answer.error();
                }
            }
            auto again = co_await wait_for_controller(deadline);
            if (!again.ok()) co_return again.error();
        }
    }

    // Waits a few seconds at most, until this node has applied what the controller has committed.
    io::Task<void> catch_up();

    // Whether this node knows an active controller.
    bool knows_controller() const { return controller_->active() || controller_address(); }
    std::size_t voter_count() const { return quorum_->voters().size(); }
    Offset high_watermark() const { return quorum_->high_watermark(); }
    // Whether this node is the active controller, and has records that are not committed yet.
    bool is_committing() const {
        return controller_->active() && quorum_->log_end_offset() > high_watermark();
    }
    bool others_can_elect() const { return quorum_->others_can_elect(); }
    // True if so many controllers are dead that none can be elected.
    io::Task<bool> resign_if_deserted();
    // The committed metadata; never null.
    const ImagePointer& image() const { return publisher_->image(); }

    // Waits for the next metadata or another leader, at most until `deadline`.
    io::Task<void> next_change(Instant deadline);

    // Ends all waits with an error. Calls to other nodes end when Peers is stopped.
    void stop();
    bool is_stopped() const { return stopped_; }

private:
    struct Waiter;

    std::optional<io::Address> controller_address() const;
    void leader_changed();
    // Ends when the leader changes, or after a short pause. An error at the deadline, or if all
    // controllers belong to another cluster.
    io::Task<Status> wait_for_controller(Instant deadline);
    // Waits until this node has applied everything that the controller at `address` has committed.
    io::Task<void> wait_until_applied(io::Address address, Instant deadline);
    void begin_forwarded(wire::Writer& writer, wire::ApiKey api, const Client& client) const;
    wire::EnvelopeRequest enclose(wire::Writer& writer, const Client& client) const;
    static Status open_header(wire::Reader& reader, wire::ApiKey api, int version);
    template <class Response>
    static Result<Response> open(const wire::EnvelopeResponse& envelope, wire::ApiKey api,
                                 int version) {
        if (envelope.error_code != ErrorCode::none)
            return Error{envelope.error_code, "the active controller rejected the request"};
        if (!envelope.response_data)
            return Error{ErrorCode::unknown_server_error, "the active controller sent no response"};
        wire::Reader reader(*envelope.response_data);
        PABAL_TRY(open_header(reader, api, version));
        Response response;
        PABAL_TRY(decode(reader, response, version));
        return response;
    }

    io::Clock* clock_;
    Controller* controller_;
    Quorum* quorum_;
    MetadataPublisher* publisher_;
    Peers* peers_;
    std::optional<io::Address> last_address_;
    std::vector<Waiter*> waiters_;  // For another leader or newer metadata.
    bool stopped_ = false;
};

}  // namespace pabal::runtime
