// The templates that send the requests of Admin. Only for the files that implement its calls.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error_code.h"
#include "client/admin.h"
#include "client/refusal.h"
#include "client/retry.h"
#include "io/gate.h"
#include "rpc/served_versions.h"

namespace pabal::client {

// The growing pauses between the attempts of one call.
class Retries {
public:
    Retries(io::Clock* clock, Instant deadline) : clock_(clock), deadline_(deadline) {}

    // Returns true if there is time for a pause and another attempt. An attempt without time to
    // succeed would replace the last error with a time-out.
    bool remain() const {
        return clock_->now() + pause_ + std::min(pause_, longest_pause) < deadline_;
    }
    void pause_at_least(Duration pause) { pause_ = std::max(pause_, pause); }
    io::Task<void> pause() {
        io::Sleep sleep(*clock_, clock_->now() + pause_);
        pause_ = std::min(pause_ + pause_, longest_pause);
        co_await sleep;
    }

private:
    static constexpr Duration longest_pause = Duration::milliseconds(100);

    io::Clock* clock_;
    Instant deadline_;
    // New topics are known to all brokers after about this time.
    Duration pause_ = Duration::milliseconds(5);
};

// A feature that came with a version of an API.
struct BrokerFeature {
    std::string_view name;
    std::string_view kafka_release;
    wire::ApiKey api;
    int version = 0;
};

// A request that is sent only if the broker has `feature`. An older one would misunderstand it.
template <class Request>
struct Needing : Request {
    std::optional<BrokerFeature> feature;
};

// Errors: unsupported_version, with the name of the feature.
Status check_feature(const rpc::Connection& connection, const BrokerFeature& feature);

template <class Response, class Request>
io::Task<Result<Response>> call_on(rpc::Connection* connection, Request request, Instant deadline) {
    if constexpr (requires { request.feature; }) {
        if (request.feature) {
            const Status served = check_feature(*connection, *request.feature);
            if (!served.ok()) co_return served.error();
        }
    }
    if constexpr (requires { request.response_if_unsent(*connection); }) {
        if (auto unsent = request.response_if_unsent(*connection)) co_return std::move(*unsent);
    }
    auto response = co_await connection->call<Response>(std::move(request), deadline);
    co_return response;
}

// Returns the first error code among the results in a response.
template <class Results>
ErrorCode first_error(const Results& results) {
    for (const auto& result : results) {
        if (result.error_code != ErrorCode::none) return result.error_code;
    }
    return ErrorCode::none;
}

// Returns the error of a response. Its message is empty if the broker sent none; callers then use
// the text of the error code. The request needed the right to `operation` on the resource `name`.
Status status_of(ErrorCode code, const std::optional<std::string>& message,
                 std::string_view operation, const std::string& name = "");

// The request needed the right to `operation` on the group.
Error group_error(ErrorCode code, const std::string& group, std::string_view operation);

inline bool needs_new_coordinator(ErrorCode code) {
    return coordinator_is_moving(code) || is_unreachable(code);
}

inline Error missing_in_response(const std::string& name) {
    return {ErrorCode::invalid_request, "the broker's response does not mention " + name};
}

inline std::int32_t milliseconds_left(Instant now, Instant deadline) {
    const std::int64_t left = (deadline - now).to_milliseconds();
    return static_cast<std::int32_t>(std::clamp<std::int64_t>(left, 1, INT32_MAX));
}

// Returns true if a failed call should be repeated. An old connection may have been lost although
// the broker is available. A broker that does not answer in time may have been replaced by others.
inline bool should_repeat(ErrorCode code, bool fresh, Instant now, Instant deadline) {
    if (code == ErrorCode::network_exception) return !fresh;
    return code == ErrorCode::request_timed_out && now < deadline;
}

template <class Response, class Request>
io::Task<Result<Response>> Admin::call(Request request, Instant deadline) {
    for (;;) {
        const bool fresh = !connection_;
        if (fresh) {
            auto connected = co_await connect(deadline);
            if (!connected.ok()) co_return connected.error();
        }
        Request next = request;
        const Instant limit = attempt_deadline(deadline);
        auto response = co_await call_on<Response>(connection_.get(), std::move(next), limit);
        if (response.ok() || response.error().code == ErrorCode::unsupported_version) {
            co_return response;
        }
        connection_.reset();
        const ErrorCode code = response.error().code;
        if (code == ErrorCode::request_timed_out) ++first_to_try_;
        if (!should_repeat(code, fresh, clock_->now(), deadline)) co_return response;
    }
}

template <class Response, class Request>
io::Task<Result<Response>> Admin::call_at(BrokerId broker, Request request, Instant deadline) {
    const auto found = nodes_.find(broker);
    if (found == nodes_.end()) {
        co_return Error{ErrorCode::broker_not_available,
                        "broker " + std::to_string(broker.value()) + " is not alive"};
    }
    Node* node = &found->second;
    for (;;) {
        const bool fresh = !node->connection;
        if (fresh) {
            auto connected = co_await connect_to(broker, node, deadline);
            if (!connected.ok()) co_return connected.error();
        }
        Request next = request;
        const Instant limit = attempt_deadline(deadline);
        auto response = co_await call_on<Response>(node->connection.get(), std::move(next), limit);
        if (response.ok() || response.error().code == ErrorCode::unsupported_version) {
            co_return response;
        }
        node->connection.reset();
        const ErrorCode code = response.error().code;
        if (should_repeat(code, fresh, clock_->now(), deadline)) continue;
        co_return options_.outages->unreachable(broker, node->address, response.error(),
                                                clock_->now());
    }
}

template <class Response, class Request, class CodeOf>
io::Task<Result<Response>> Admin::call_controller(Request request, CodeOf code_of,
                                                  Instant deadline) {
    Retries retries(clock_, deadline);
    Request first = request;
    auto response = co_await call<Response>(std::move(first), deadline);
    while (response.ok()) {
        const ErrorCode code = code_of(*response);
        if (code != ErrorCode::not_controller && code != ErrorCode::throttling_quota_exceeded)
            break;
        if constexpr (requires(Response one) { one.throttle_time_ms; }) {
            retries.pause_at_least(Duration::milliseconds(response->throttle_time_ms));
        }
        if (!retries.remain()) break;
        co_await retries.pause();
        auto cluster = co_await find_brokers(deadline);
        if (!cluster.ok() && rpc::is_login_failure(cluster.error().code)) co_return cluster.error();
        if (!cluster.ok()) continue;
        const BrokerId controller = cluster->controller;
        Request next = request;
        auto repeated = co_await call_at<Response>(controller, std::move(next), deadline);
        if (repeated.ok() || !is_unreachable(repeated.error().code)) response = std::move(repeated);
    }
    co_return response;
}

template <class Response, class Request, class CodeOf>
io::Task<Result<Response>> Admin::call_coordinator(std::string group, Request request,
                                                   CodeOf code_of, Instant deadline) {
    Retries retries(clock_, deadline);
    for (;;) {
        std::string group_copy = group;
        auto coordinator = co_await find_coordinator(std::move(group_copy), deadline);
        if (!coordinator.ok()) co_return coordinator.error();
        const BrokerId broker = *coordinator;
        Request next = request;
        auto response = co_await call_at<Response>(broker, std::move(next), deadline);
        const ErrorCode code = response.ok() ? code_of(*response) : response.error().code;
        if (!needs_new_coordinator(code) || !retries.remain()) co_return response;
        co_await retries.pause();
    }
}

template <class Response, class Request>
io::Task<Gathered<std::pair<BrokerId, Response>>> Admin::call_each(std::vector<BrokerId> brokers,
                                                                   Request request,
                                                                   Instant deadline) {
    Gathered<std::pair<BrokerId, Response>> responses;
    for (const BrokerId broker : brokers) {
        const Instant limit = share_of_time(clock_->now(), deadline, broker == brokers.back());
        Retries retries(clock_, limit);
        for (;;) {
            Request next = request;
            auto response = co_await call_at<Response>(broker, std::move(next), limit);
            const ErrorCode code = response.ok() ? response->error_code : response.error().code;
            if (code == ErrorCode::none) {
                responses.items.emplace_back(broker, std::move(*response));
                break;
            }
            if (!coordinator_is_moving(code) || !retries.remain()) {
                const std::string name = "broker " + std::to_string(broker.value());
                const std::string reason =
                    response.ok() ? std::string(error_message(code)) : response.error().message;
                responses.missing.push_back(
                    {code, reason.starts_with(name + ":") ? reason : name + ": " + reason});
                break;
            }
            co_await retries.pause();
        }
    }
    co_return responses;
}

}  // namespace pabal::client
