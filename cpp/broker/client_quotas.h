// Enforces the quotas of users and client ids for bytes and request time. A request over a quota is
// still answered at once, with the time for which its connection is then held back (KIP-219).
#pragma once

#include <coroutine>
#include <map>

#include "broker/context.h"
#include "broker/request.h"
#include "metadata/cluster_image.h"
#include "security/token_bucket.h"
#include "wire/api_key.h"

namespace pabal::broker {

// What clients have used of their quotas on this broker. Lives on the first shard, so only requests
// with a quota pay for a call to another shard.
class ClientQuotas {
public:
    ClientQuotas(const metadata::BrokerConfig& config, const io::Clock* clock);

    // Returns how long the client has to pause after it has used `amount`.
    Duration take(std::string_view key, const metadata::Quota& quota, double amount);

private:
    const io::Clock* clock_;
    Duration window_;
    std::map<std::pair<std::string_view, std::string>, security::TokenBucket> buckets_;
    std::size_t sweep_at_count_ = 0;
};

// What one request uses of its client's quotas.
class Usage {
public:
    // May lower the size of a fetch.
    template <class Request>
    Usage(Context* context, RequestContext* request, Request* message)
        : context_(context), request_(request) {
        if (!context->applied_image || context->applied_image->quotas().empty()) return;
        if constexpr (Request::api_key == wire::ApiKey::fetch) {
            if (message->replica_id.value() >= 0 || message->replica_state.replica_id.value() >= 0)
                return;
            find_quotas(&message->max_bytes);
        } else if constexpr (Request::api_key == wire::ApiKey::share_fetch) {
            find_quotas(&message->max_bytes);
        } else {
            find_quotas(nullptr);
        }
    }

    bool has_quota() const { return quotas_ != nullptr; }
    // Both set the request's throttle time. A fetch that has one before it starts gets no records,
    // so that more connections do not mean more bytes.
    io::Task<void> look_up_debt();
    io::Task<void> charge(std::size_t response_bytes);

    // Counts the time from here until the coroutine first waits as request time.
    struct Stopwatch {
        bool await_ready() const { return !quota; }
        void await_suspend(std::coroutine_handle<> handler) const;
        void await_resume() const {}

        Context* here;
        const metadata::Quota* quota;
    };
    Stopwatch measure(Context* here) const {
        return {here, quotas_ && quotas_->time ? &*quotas_->time : nullptr};
    }

private:
    struct Quotas {
        std::string_view bytes_key;
        std::optional<metadata::Quota> bytes;
        std::optional<metadata::Quota> time;
    };
    void find_quotas(std::int32_t* max_fetch_bytes);

    Context* context_;
    RequestContext* request_;
    std::unique_ptr<Quotas> quotas_;
};

// Writes the request's throttle time into the response. Returns whether that changed it.
template <class Response>
bool tell_throttle(const RequestContext& request, Response* response) {
    if constexpr (requires { response->throttle_time_ms; }) {
        const auto milliseconds = static_cast<std::int32_t>(request.throttle.to_milliseconds());
        if (milliseconds <= response->throttle_time_ms) return false;
        response->throttle_time_ms = milliseconds;
        return true;
    }
    return false;
}

}  // namespace pabal::broker
