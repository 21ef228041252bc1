#include "node/advertised_host.h"

#include "node/node.h"
#include "node/stored_metadata.h"

namespace pabal::node {
namespace {

// An empty file: the node advertises the machine's canonical name.
constexpr char canonical_name_marker[] = "/pabal-canonical-name";

// Returns the host with which the node last registered this listener.
std::optional<std::string> registered_host(const metadata::ClusterImage& image, BrokerId node,
                                           const metadata::ListenerConfig& listener) {
    const auto host_in = [&](const auto* registration) -> std::optional<std::string> {
        if (!registration) return std::nullopt;
        for (const metadata::Endpoint& endpoint : registration->endpoints)
            if (endpoint.name == listener.bind.name) return endpoint.host;
        return std::nullopt;
    };
    return listener.controller ? host_in(image.controllers().find(node))
                               : host_in(image.broker(node));
}

}  // namespace

IoResult<HostNames> settle_host_names(io::Disk& disk, const metadata::BrokerConfig& config,
                                      const NodeOptions& options, const StoredMetadata& stored) {
    HostNames names{.own = options.host_name};
    bool lacks_host = false;
    bool would_change = false;
    std::optional<std::string> last;
    for (const metadata::ListenerConfig& listener : config.listeners()) {
        if (!listener.advertised.host.empty()) continue;
        const auto registered = registered_host(stored.image(), config.node_id(), listener);
        lacks_host = true;
        would_change |= registered != advertised_host(listener, names);
        if (registered) last = registered;
    }
    if (!lacks_host || !options.find_canonical_host_name) return names;

    const std::string marker = config.metadata_log_directory() + canonical_name_marker;
    PABAL_TRY_ASSIGN(const bool is_marked, disk.exists(marker));
    if (!is_marked) {
        if (!stored.is_from_kafka() || !would_change) return names;
        PABAL_TRY(io::replace_file(disk, marker, ""));
    }
    if (stored.is_from_kafka()) names.of_kafka = last;
    names.canonical = options.find_canonical_host_name();
    if (!names.canonical) names.canonical = last;  // An outage of DNS must not rename the node.
    return names;
}

std::string advertised_host(const metadata::ListenerConfig& listener, const HostNames& names) {
    if (!listener.advertised.host.empty()) return listener.advertised.host;
    if (names.canonical) return *names.canonical;
    const std::string& bound = listener.bind.host;
    return bound.empty() || bound == "0.0.0.0" || bound == "::" ? names.own : bound;
}

}  // namespace pabal::node
