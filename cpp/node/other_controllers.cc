#include "node/other_controllers.h"

#include <algorithm>

#include "node/node.h"

namespace pabal::node {
namespace {

bool is_loopback(const std::string& host) {
    return host == "localhost" || host == "127.0.0.1" || host == "::1";
}

// A single node never connects to its own name, which therefore need not exist. But the name of
// another node may be missing too, for a while, so nothing else may point to one.
bool may_be_alias(const std::string& host, const metadata::BrokerConfig& config) {
    const auto has_no_other_name = [&host](const metadata::ListenerConfig& listener) {
        const std::string& advertised = listener.advertised.host;
        return advertised.empty() || advertised == host || is_loopback(advertised);
    };
    return config.quorum_bootstrap_servers().size() == 1 &&
           !config.boolean("controller.quorum.auto.join.enable") &&
           std::ranges::all_of(config.listeners(), has_no_other_name);
}

bool leads_to(const metadata::QuorumVoter& server, const metadata::ListenerConfig& listener,
              const metadata::BrokerConfig& config, const NodeOptions& options) {
    bool lacks_host = false;
    for (const metadata::Endpoint& own : {listener.bind, listener.advertised}) {
        if (own.port != server.port) continue;
        if (own.host == server.host || (is_loopback(own.host) && is_loopback(server.host)))
            return true;
        lacks_host |= own.host.empty();
    }
    // Other machines have the same port, so only the address can tell an alias from another node.
    if (!lacks_host) return false;
    if (is_loopback(server.host) || server.host == options.host_name) return true;
    return options.is_own_host(server.host).value_or(may_be_alias(server.host, config));
}

}  // namespace

bool names_other_controllers(const metadata::BrokerConfig& config, const NodeOptions& options) {
    const auto is_own = [&](const metadata::QuorumVoter& server) {
        return std::ranges::any_of(config.listeners(), [&](const auto& listener) {
            return listener.controller && leads_to(server, listener, config, options);
        });
    };
    return config.is_controller() && config.quorum_voters().empty() &&
           !std::ranges::all_of(config.quorum_bootstrap_servers(), is_own);
}

}  // namespace pabal::node
