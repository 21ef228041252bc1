#include "node/other_controllers.h"

#include <algorithm>

#include "node/node.h"

namespace pabal::node {
namespace {

bool is_loopback(const std::string& host) {
    return host == "localhost" || host == "127.0.0.1" || host == "::1";
}

bool leads_to(const metadata::QuorumVoter& server, const metadata::ListenerConfig& listener,
              const NodeOptions& options, bool is_only_server) {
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
    if (const auto is_own = options.is_own_host(server.host)) return *is_own;
    // A single node never connects to its own name, which therefore need not exist.
    const std::string& advertised = listener.advertised.host;
    return is_only_server && (advertised.empty() || is_loopback(advertised));
}

}  // namespace

bool names_other_controllers(const metadata::BrokerConfig& config, const NodeOptions& options) {
    const auto& servers = config.quorum_bootstrap_servers();
    const auto is_own = [&](const metadata::QuorumVoter& server) {
        return std::ranges::any_of(config.listeners(), [&](const auto& listener) {
            return listener.controller && leads_to(server, listener, options, servers.size() == 1);
        });
    };
    return config.is_controller() && config.quorum_voters().empty() &&
           !std::ranges::all_of(servers, is_own);
}

}  // namespace pabal::node
