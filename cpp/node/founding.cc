#include "node/founding.h"

#include <algorithm>

#include "node/node.h"

namespace pabal::node {
namespace {

using FirstVoters = NodeOptions::FirstVoters;

bool is_loopback(const std::string& host) {
    return host == "localhost" || host == "127.0.0.1" || host == "::1";
}

bool is_address_of(const metadata::QuorumVoter& server, const metadata::Endpoint& own,
                   const NodeOptions& options) {
    if (own.port != server.port) return false;
    if (is_loopback(server.host)) return own.host.empty() || is_loopback(own.host);
    return server.host == (own.host.empty() ? options.host_name : own.host);
}

bool uses_default_directory(const metadata::BrokerConfig& config) {
    return !config.is_set("log.dirs") && !config.is_set("log.dir") &&
           (config.is_broker() || !config.is_set("metadata.log.dir"));
}

bool joins(const metadata::BrokerConfig& config, const NodeOptions& options) {
    if (!config.is_controller() || options.first_voters == FirstVoters::nobody_yet) return true;
    return !options.may_found && config.quorum_voters().size() > 1;
}

}  // namespace

Status check_founding(const NodeOptions& options) {
    if (options.slips.empty()) return {};
    return Error{ErrorCode::invalid_config, "cannot found a cluster: " + options.slips};
}

Result<FormatFor> purpose_of_empty_directory(const metadata::BrokerConfig& config,
                                             const NodeOptions& options) {
    const auto refused = [&config](const std::string& why) {
        return Error{ErrorCode::invalid_config,
                     "log directory " + config.metadata_log_directory() + " is empty" + why};
    };
    const bool has_seeds = !config.quorum_bootstrap_servers().empty();
    if (!joins(config, options)) PABAL_TRY(check_founding(options));
    if (uses_default_directory(config)) {
        return Error{ErrorCode::invalid_config,
                     "log.dirs is not set, and the system may delete its default " +
                         config.log_directories().front() + ": set it to a directory that lasts"};
    }
    if (joins(config, options)) {
        if (has_seeds || !config.quorum_voters().empty()) return FormatFor::joining;
        return refused(", and there is no quorum to join: set controller.quorum.bootstrap.servers");
    }
    const bool names_others = names_other_controllers(config, options);
    if (!options.may_found) {
        std::string advice =
            ": mount its disk, or check log.dirs. To found a new cluster, run this command once "
            "with --format";
        if (names_others && options.first_voters == FirstVoters::by_configuration)
            advice += " --standalone";
        if (names_others) advice += ". To join a cluster, start with --no-initial-controllers";
        return refused(advice);
    }
    if (!names_others || options.first_voters != FirstVoters::by_configuration)
        return FormatFor::founding;
    return refused(
        ", and controller.quorum.bootstrap.servers names other controllers, but no controller "
        "quorum is configured: format the first controller with --standalone, or all of them with "
        "--initial-controllers, and controllers that join later with --no-initial-controllers; or "
        "set controller.quorum.voters");
}

bool names_other_controllers(const metadata::BrokerConfig& config, const NodeOptions& options) {
    const auto is_own = [&](const metadata::QuorumVoter& server) {
        return std::ranges::any_of(config.listeners(), [&](const auto& listener) {
            return listener.controller && (is_address_of(server, listener.bind, options) ||
                                           is_address_of(server, listener.advertised, options));
        });
    };
    return config.is_controller() && config.quorum_voters().empty() &&
           !std::ranges::all_of(config.quorum_bootstrap_servers(), is_own);
}

}  // namespace pabal::node
