#include "broker/authorizer.h"

#include <utility>

#include "metadata/acls.h"
#include "metadata/metric_names.h"
#include "runtime/membership/controller_link.h"
#include "wire/api_table.h"

namespace pabal::broker {
namespace {

constexpr std::size_t most_refusal_series = 100;

}  // namespace

std::unique_ptr<Authorizer> Authorizer::create(Context* context) {
    auto policy = metadata::AccessPolicy::of(context->config);
    return policy ? std::make_unique<Authorizer>(context, std::move(*policy)) : nullptr;
}

Authorizer::Authorizer(Context* context, metadata::AccessPolicy policy)
    : context_(context), policy_(std::move(policy)) {}

io::Task<void> Authorizer::catch_up(const Peer* peer) {
    if (peer->role == ListenerRole::broker && !policy_.is_super_user(peer->principal.text))
        co_await context_->link->catch_up();
}

Authorizer::Series& Authorizer::series_of(SeriesKey key) {
    if (series_.size() >= most_refusal_series && !series_.contains(key)) key.fill("other");
    Series& series = series_[key];
    if (!series.counter) {
        if (!metadata::metrics_show_names(context_->config)) key = {};
        series.counter = &context_->metrics.counter(
            "pabal_authorization_refusals_total", "Operations that the authorizer refused.",
            {{"principal", key[0]}, {"address", key[1]}, {"rule", key[2]}});
    }
    return series;
}

void Authorizer::refused(const RequestContext& request, const metadata::Action& action,
                         std::string rule) {
    Series& series = series_of({std::string(action.principal), std::string(action.host), rule});
    series.counter->add();
    if (!series.lines.admit(context_->clock.now())) return;
    context_->log.warning("authorization failed",
                          {{"principal", action.principal},
                           {"address", action.host},
                           {"api", wire::find_api(wire::ApiKey{request.api_key})->name},
                           {"operation", name_of(action.operation)},
                           {"resource", name_of(action.resource_type)},
                           {"name", action.resource_name},
                           {"rule", rule},
                           {"not_logged", series.lines.take_dropped_count()}});
}

}  // namespace pabal::broker
