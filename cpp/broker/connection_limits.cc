#include "broker/connection_limits.h"

#include "broker/client_quotas.h"
#include "metadata/broker_config.h"

namespace pabal::broker {
namespace {

constexpr Duration longest_admission_wait = Duration::seconds(1);

}  // namespace

std::int64_t ConnectionLimits::own_limit(const std::string& listener, const char* setting) const {
    return metadata::ConfigView(context_->config, *context_->image())
        .broker_integer(metadata::listener_prefix(listener) + setting);
}

std::int64_t ConnectionLimits::shared_limit(const std::string& listener,
                                            const char* setting) const {
    const auto& config = context_->config;
    const bool clients_have_another =
        std::ranges::count(config.listeners(), false, &metadata::ListenerConfig::controller) > 1;
    if (listener == config.controller_listener() ||
        (listener == config.inter_broker_listener() && clients_have_another))
        return INT32_MAX;
    return metadata::ConfigView(config, *context_->image()).broker_integer(setting);
}

std::int64_t ConnectionLimits::host_limit(const std::string& host) const {
    const auto image = context_->image();
    const metadata::ConfigView view(context_->config, *image);
    const auto overrides =
        metadata::parse_address_limits(*view.broker_value("max.connections.per.ip.overrides"));
    if (overrides.ok() && overrides->contains(host)) return overrides->at(host);
    return view.broker_integer("max.connections.per.ip");
}

bool ConnectionLimits::has_room(const std::string& listener) const {
    const auto own = per_listener_.find(listener);
    return (own == per_listener_.end() ? 0 : own->second) <
               own_limit(listener, "max.connections") &&
           static_cast<std::int64_t>(count_) < shared_limit(listener, "max.connections");
}

Duration ConnectionLimits::accepted(const std::string& listener) {
    constexpr const char* setting = "max.connection.creation.rate";
    const auto take = [&](const std::string& bucket, std::int64_t rate) {
        if (rate == INT32_MAX) return Duration();
        return context_->quotas->take(setting, {static_cast<double>(rate), bucket}, 1);
    };
    const Duration pause = std::max(take(listener, own_limit(listener, setting)),
                                    take("", shared_limit(listener, setting)));
    return std::min(pause, longest_admission_wait);
}

Result<Duration> ConnectionLimits::admit(const Peer& peer) {
    const auto open = per_host_.find(peer.host);
    if ((open == per_host_.end() ? 0 : open->second) >= host_limit(peer.host))
        return Error{.message = "its host reached max.connections.per.ip"};
    Duration wait;
    const auto key = metadata::connection_creation_rate;
    const auto quota = context_->image()->quotas().of_address(key, peer.host);
    if (quota && peer.role == ListenerRole::broker) wait = context_->quotas->take(key, *quota, 1);
    if (wait > longest_admission_wait) {
        context_->quotas->take(key, *quota, -1);
        return Error{.message = "its host exceeds its connection_creation_rate"};
    }
    ++count_;
    ++per_listener_[peer.listener_name];
    ++per_host_[peer.host];
    return wait;
}

void ConnectionLimits::ended(const Peer& peer) {
    --count_;
    --per_listener_[peer.listener_name];
    if (--per_host_[peer.host] == 0) per_host_.erase(peer.host);
}

}  // namespace pabal::broker
