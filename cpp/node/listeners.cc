#include "node/listeners.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "security/text.h"

namespace pabal::node {
namespace {

// Returns whether two listeners on these hosts need different ports. The system's rules for
// wildcards and IP versions decide that, so it is tried on a free port.
bool hosts_overlap(io::Network& network, const std::string& first, const std::string& second) {
    const auto held = network.listen({first, 0});
    return held.ok() && !network.listen({second, (*held)->local().port}).ok();
}

Result<std::unique_ptr<io::Listener>> listen_at(io::Network& network, const std::string& name,
                                                const io::Address& address, const Listeners& opened,
                                                std::vector<std::string>* busy_ports) {
    auto listening = network.listen(address);
    if (listening.ok()) return std::move(*listening);
    const auto refused = [&name](const std::string& why) {
        return Error{ErrorCode::invalid_config, name + " cannot be opened: " + why};
    };
    if (listening.error().errno_value != EADDRINUSE) return refused(listening.error().message);
    for (const BoundListener& each : opened.kafka) {
        const metadata::Endpoint& own = each.config.bind;
        if (own.port == address.port && hosts_overlap(network, own.host, address.host))
            return refused("listener " + own.name + " has port " + std::to_string(own.port) +
                           " too; give each its own");
    }
    if (busy_ports == nullptr) return refused(listening.error().message);
    busy_ports->push_back(io::text(address));
    return std::unique_ptr<io::Listener>();
}

}  // namespace

Result<Listeners> open_listeners(io::Network& network, const metadata::BrokerConfig& config,
                                 const HostNames& names, std::vector<std::string>* busy_ports) {
    Listeners opened;
    for (const metadata::ListenerConfig& listener : config.listeners()) {
        BoundListener made;
        made.config = listener;
        const io::Address address{listener.bind.host, listener.bind.port};
        PABAL_TRY_ASSIGN(made.listener, listen_at(network, "listener " + listener.bind.name,
                                                  address, opened, busy_ports));
        made.advertised = listener.advertised;
        if (made.advertised.name.empty()) made.advertised.name = listener.bind.name;
        made.advertised.host = advertised_host(listener, names);
        if (made.advertised.port == 0)
            made.advertised.port = made.listener ? made.listener->local().port : address.port;
        opened.kafka.push_back(std::move(made));
    }
    const std::string metrics_address = config.text("pabal.metrics.listener");
    if (metrics_address.empty()) return opened;
    const auto address = io::parse_address(metrics_address);
    if (!address) {
        return Error{ErrorCode::invalid_config,
                     "pabal.metrics.listener is '" + metrics_address + "'; expected HOST:PORT"};
    }
    PABAL_TRY_ASSIGN(opened.metrics,
                     listen_at(network, "pabal.metrics.listener", *address, opened, busy_ports));
    return opened;
}

Status make_listeners_private(Listeners* listeners, const metadata::BrokerConfig& config,
                              const CheckUser& check_user, io::Clock* clock, const Logger& log) {
    std::vector<BoundListener>& all = listeners->kafka;
    for (const std::string& given : config.list("pabal.private.listeners")) {
        const std::string name = security::to_upper(given);
        const auto named = std::ranges::find_if(
            all, [&name](const BoundListener& each) { return each.config.bind.name == name; });
        // Brokers without a controller may share the setting with those that have one.
        if (named == all.end() && name != config.controller_listener()) {
            return Error{ErrorCode::invalid_config,
                         "pabal.private.listeners names " + given + ", which is not in listeners"};
        }
        if (named == all.end() || !named->listener || !check_user) continue;
        named->listener = private_listener(std::move(named->listener), check_user, clock,
                                           log.with({{"listener", name}}));
    }
    return {};
}

}  // namespace pabal::node
