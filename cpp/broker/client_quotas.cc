#include "broker/client_quotas.h"

#include "metadata/broker_config.h"

namespace pabal::broker {
namespace {

// As in Kafka, so that request_percentage never costs a member its group.
constexpr Duration longest_pause_for_time = Duration::seconds(1);

// Consumers that share a quota are nearly always in debt, and each should still get its turn.
constexpr Duration tolerated_debt = Duration::seconds(3);

bool is_exempt_from_quotas(const RequestContext& request) {
    using enum wire::ApiKey;
    switch (wire::ApiKey{request.api_key}) {
        case api_versions:
        case sasl_handshake:
        case sasl_authenticate:
        case initialize_share_group_state:
        case read_share_group_state:
        case write_share_group_state:
        case delete_share_group_state:
        case read_share_group_state_summary:
        case write_txn_markers: return true;
        case add_partitions_to_txn: return request.version >= 4;  // Only brokers send these.
        default: return request.peer->role == ListenerRole::controller;
    }
}

}  // namespace

ClientQuotas::ClientQuotas(const metadata::BrokerConfig& config, const io::Clock* clock)
    : clock_(clock),
      window_(Duration::seconds(std::max<std::int64_t>(config.integer("quota.window.num") - 1, 1) *
                                config.integer("quota.window.size.seconds"))) {}

Duration ClientQuotas::take(std::string_view key, const metadata::Quota& quota, double amount) {
    const Instant now = clock_->now();
    if (buckets_.size() >= sweep_at_count_) {
        std::erase_if(buckets_, [&](const auto& each) { return each.second.is_full(now); });
        sweep_at_count_ = 2 * buckets_.size() + 64;
    }
    return buckets_[{key, quota.bucket}].take(amount, quota.rate, window_, now);
}

void Usage::find_quotas(std::int32_t* max_fetch_bytes) {
    if (is_exempt_from_quotas(*request_)) return;
    const auto find = [this](std::string_view key) {
        return context_->applied_image->quotas().of_client(key, request_->peer->principal.name(),
                                                           request_->client_id);
    };
    Quotas found{.time = find(metadata::request_percentage)};
    if (max_fetch_bytes || wire::ApiKey{request_->api_key} == wire::ApiKey::produce) {
        found.bytes_key =
            max_fetch_bytes ? metadata::consumer_byte_rate : metadata::producer_byte_rate;
        found.bytes = find(found.bytes_key);
    }
    // One second's worth keeps the pauses far below the client's time-outs.
    if (max_fetch_bytes && found.bytes && found.bytes->rate < *max_fetch_bytes)
        *max_fetch_bytes = std::max(static_cast<std::int32_t>(found.bytes->rate), 1);
    if (found.bytes || found.time) quotas_ = std::make_unique<Quotas>(std::move(found));
}

io::Task<void> Usage::look_up_debt() {
    return context_->siblings.call(io::first_shard, [this](Context* first) {
        if (!quotas_->bytes) return;
        const Duration debt = first->quotas->take(quotas_->bytes_key, *quotas_->bytes, 0);
        if (debt > tolerated_debt) request_->throttle = debt;
    });
}

io::Task<void> Usage::charge(std::size_t response_bytes) {
    const bool reads = quotas_->bytes_key == metadata::consumer_byte_rate;
    const auto bytes = static_cast<double>(reads ? response_bytes : request_->size_bytes);
    const auto take = [this, bytes](Context* first) {
        Duration for_time, for_bytes;
        if (quotas_->time)
            for_time =
                std::min(first->quotas->take(metadata::request_percentage, *quotas_->time, 0),
                         longest_pause_for_time);
        if (quotas_->bytes)
            for_bytes = first->quotas->take(quotas_->bytes_key, *quotas_->bytes, bytes);
        const std::int64_t milliseconds = std::max(for_time, for_bytes).to_milliseconds();
        if (milliseconds == 0) return;
        request_->throttle = std::max(request_->throttle, Duration::milliseconds(milliseconds));
        const auto key = for_bytes > for_time ? quotas_->bytes_key : metadata::request_percentage;
        first->metrics
            .counter("pabal_throttled_milliseconds_total",
                     "Time for which clients were told to pause.", {{"quota", key}})
            .add(static_cast<std::uint64_t>(milliseconds));
    };
    return context_->siblings.call(io::first_shard, take);
}

void Usage::Stopwatch::await_suspend(std::coroutine_handle<> handler) const {
    // The request may end within `resume`, and this object with it.
    Context* const context = here;
    const metadata::Quota charged = *quota;
    const Instant began = context->clock.now();
    handler.resume();
    const double percent =
        static_cast<double>((context->clock.now() - began).to_nanoseconds()) / 1e7;
    context->siblings.notify(io::first_shard, [charged, percent](Context* first) {
        first->quotas->take(metadata::request_percentage, charged, percent);
    });
}

}  // namespace pabal::broker
