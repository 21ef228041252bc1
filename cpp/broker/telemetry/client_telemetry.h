// The broker's side of client telemetry (KIP-714): tells each client which metrics the
// subscriptions ask of it, checks its pushes, and keeps the newest values of a bounded number of
// clients for /metrics. Owned by the node; lives on the first shard.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "base/uuid.h"
#include "broker/context.h"
#include "broker/request.h"
#include "broker/telemetry/client_values.h"
#include "metadata/metric_subscription.h"
#include "record/compression.h"
#include "wire/get_telemetry_subscriptions.h"
#include "wire/push_telemetry.h"

namespace pabal::broker {

class ClientTelemetry {
public:
    // `context` outlives this object.
    explicit ClientTelemetry(Context* context);

    wire::GetTelemetrySubscriptionsResponse subscribe(const RequestContext& request, Uuid id);
    ErrorCode push(const RequestContext& request, const wire::PushTelemetryRequest& message);
    // Returns the clients' values in Prometheus' text format.
    std::string render();

private:
    // What the subscriptions ask of one client.
    struct Demand {
        std::set<std::string> prefixes;
        std::int32_t interval_ms = metadata::MetricSubscription::default_interval_ms;
        std::int32_t id = 0;
    };
    // A client's requests on one connection, under one demand.
    struct Dialogue {
        std::string address;
        std::int32_t demand_id = 0;
        std::optional<Instant> last_request;
        bool may_push = true;  // The last request was not a push.
        bool is_terminated = false;
        ErrorCode last_error = ErrorCode::none;
    };
    struct Client {
        Dialogue dialogue;
        Instant expires;
    };

    void read_subscriptions();
    Demand demand_of(const RequestContext& request, const Uuid& id);
    Dialogue* dialogue_of(const RequestContext& request, const Uuid& id, const Demand& demand);
    bool is_due(const Dialogue& dialogue, const Demand& demand) const;
    ErrorCode check_push(const wire::PushTelemetryRequest& message, const Demand& demand,
                         Dialogue* dialogue) const;
    Status keep(const RequestContext& request, const wire::PushTelemetryRequest& message);
    bool make_room();
    void forget_until(Instant time);

    Context* context_;
    std::int32_t max_bytes_;
    std::size_t most_shown_;
    Counter* dropped_;
    record::Codecs codecs_;
    std::optional<Offset> image_offset_;  // Of the metadata with these subscriptions.
    std::vector<metadata::ConfigMap> settings_;
    std::vector<metadata::MetricSubscription> subscriptions_;
    std::map<Uuid, Client> clients_;
    std::set<std::pair<Instant, Uuid>> expiries_;  // One for each client.
    std::map<Uuid, ClientValues> shown_;           // Of some of the clients.
};

}  // namespace pabal::broker
