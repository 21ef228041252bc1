#include "sim/node/node_server.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>

#include "controller/topic_name.h"
#include "metadata/broker_config.h"
#include "metadata/features.h"
#include "node/node.h"

namespace pabal::sim {
namespace {

Error refused(const std::string& why) {
    return Error{ErrorCode::invalid_config, why};
}

std::vector<io::Ports> ports_of(const ServerSeat& seat, const metadata::BrokerConfig& config) {
    std::vector<io::Ports> ports{seat.ports};
    while (std::ssize(ports) < config.integer("pabal.shards")) ports.push_back(seat.add_shard());
    return ports;
}

class NodeServer final : public Server {
public:
    NodeServer(ServerSeat seat, const metadata::BrokerConfig& config, node::NodeOptions options)
        : node_(ports_of(seat, config), config, std::move(options), std::move(seat.log)) {}

    io::Task<Status> start() override { return node_.start(); }
    io::Task<void> stop() override { return node_.stop(); }
    io::Task<void> kill() override { return node_.kill(); }

private:
    node::Node node_;
};

using Settings = std::map<std::string, std::string>;

std::string controllers_of(const std::vector<std::string>& hosts) {
    std::string servers;
    for (const std::string& host : hosts) {
        if (!servers.empty()) servers += ',';
        servers += host + ':' + std::to_string(controller_port);
    }
    return servers;
}

// Returns the settings of host `id`, before those of the scenario are applied.
Settings own_settings(std::size_t id, const std::vector<std::string>& hosts) {
    Settings settings{
        {"process.roles", "broker,controller"},
        {"node.id", std::to_string(id)},
        {"log.dirs", first_log_directory},
        {"listeners", "PLAINTEXT://:" + std::to_string(broker_port) + ",CONTROLLER://:0"},
        {"controller.listener.names", "CONTROLLER"},
    };
    if (hosts.size() == 1) return settings;
    settings["listeners"] = "PLAINTEXT://:" + std::to_string(broker_port) +
                            ",CONTROLLER://:" + std::to_string(controller_port);
    std::string voters;
    for (std::size_t voter = 0; voter < hosts.size(); ++voter) {
        if (voter > 0) voters += ',';
        voters +=
            std::to_string(voter) + '@' + hosts[voter] + ':' + std::to_string(controller_port);
    }
    settings["controller.quorum.voters"] = voters;
    return settings;
}

// If nodes make themselves voters, the quorum begins with the first node alone (KIP-853).
bool makes_voters(const Settings& properties) {
    return properties.contains("controller.quorum.auto.join.enable");
}

void add_user_listener(Settings* settings) {
    (*settings)["listeners"] += ",SASL_PLAINTEXT://:" + std::to_string(user_port);
    (*settings)["listener.security.protocol.map"] =
        "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT";
    (*settings)["sasl.enabled.mechanisms"] = "PLAIN";
    (*settings)["listener.name.sasl_plaintext.plain.sasl.jaas.config"] =
        std::string("org.apache.kafka.common.security.plain.PlainLoginModule required user_") +
        user_name + "=\"" + user_password + "\";";
}

Settings settings_of(std::size_t id, const std::vector<std::string>& hosts,
                     const Settings& properties) {
    auto settings = own_settings(id, hosts);
    for (const auto& [name, value] : properties) settings[name] = value;
    if (properties.contains("authorizer.class.name")) add_user_listener(&settings);
    if (makes_voters(properties)) {
        settings.erase("controller.quorum.voters");
        settings["controller.quorum.bootstrap.servers"] = controllers_of(hosts);
    }
    return settings;
}

// Draws, for each start, the settings that clients must not notice, unless the scenario has them.
void draw_settings(Prng random, Settings* settings) {
    const auto draw = [&](const char* name, std::int64_t least, std::int64_t most) {
        settings->emplace(name, std::to_string(random.between(least, most)));
    };
    draw("pabal.shards", 1, 3);
    draw("pabal.shards.turn.bytes", 256, 16384);
    draw("pabal.shards.balance.interval.ms", 50, 500);
    // Small topics are then spread too, so that more requests cross shards.
    settings->emplace("pabal.shards.balance.busy.percent", "0");
    draw("pabal.coordinator.cache.bytes", 0, 8192);
}

// The addresses of nodes, which only the simulator knows.
constexpr std::array<std::string_view, 13> given_by_the_simulator{
    "advertised.listeners",
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "node.id",
    "pabal.metrics.listener",
    "process.roles",
    "security.inter.broker.protocol",
};

Status check_broker_settings(const Scenario& scenario) {
    for (const auto& [name, value] : scenario.broker_config) {
        if (std::find(given_by_the_simulator.begin(), given_by_the_simulator.end(), name) !=
            given_by_the_simulator.end()) {
            return refused(name + " is set by the simulator; remove it");
        }
        PABAL_TRY(metadata::validate_config(metadata::ResourceType::broker, name, value));
    }
    const auto hosts = scenario.hosts(0);
    PABAL_TRY_ASSIGN(const auto config,
                     metadata::BrokerConfig::parse(settings_of(0, hosts, scenario.broker_config)));
    for (const auto& workload : scenario.workloads) {
        if (workload.kind == "change-acls" && (config.text("authorizer.class.name").empty() ||
                                               !config.boolean("allow.everyone.if.no.acl.found")))
            return refused(
                "change-acls needs authorizer.class.name and allow.everyone.if.no.acl.found");
    }
    auto directories = config.log_directories();
    directories.push_back(config.metadata_log_directory());
    for (const auto& directory : directories) {
        if (directory != first_log_directory && directory != second_log_directory)
            return refused("log.dirs names " + directory + "; a simulated broker has " +
                           first_log_directory + " and " + second_log_directory);
    }
    return {};
}

Status check_topic(const TopicSpec& topic) {
    PABAL_TRY(controller::check_topic_name(topic.name));
    for (const auto& [name, value] : topic.config)
        PABAL_TRY(metadata::validate_config(metadata::ResourceType::topic, name, value));
    return {};
}

Status check_feature(const std::string& name, std::int16_t level) {
    std::string names;
    for (const auto& feature : metadata::supported_features()) {
        if (feature.name != name) {
            names += (names.empty() ? "" : ", ") + std::string(feature.name);
        } else if (level < feature.versions.min || level > feature.versions.max) {
            return refused("the level is " + std::to_string(level) + ", but must be from " +
                           std::to_string(feature.versions.min) + " to " +
                           std::to_string(feature.versions.max));
        } else {
            return {};
        }
    }
    return refused("unknown feature; known are " + names);
}

}  // namespace

Status check_settings(const Scenario& scenario) {
    const auto at = [&](const std::string& where, const Error& error) {
        return Error{ErrorCode::invalid_config,
                     scenario.name + ": " + where + ": " + error.message};
    };
    if (const auto status = check_broker_settings(scenario); !status.ok())
        return at("broker", status.error());
    std::set<std::string> names;
    for (const auto& topic : scenario.topics) {
        auto status = check_topic(topic);
        if (status.ok() && !names.insert(topic.name).second)
            status = refused("the name is used twice");
        if (!status.ok()) return at("topic '" + topic.name + "'", status.error());
    }
    for (const auto& [name, level] : scenario.features) {
        if (const auto status = check_feature(name, level); !status.ok())
            return at("features: " + name, status.error());
    }
    return {};
}

MakeServer node_servers(std::map<std::string, std::string> properties) {
    return [properties =
                std::move(properties)](ServerSeat seat) -> Result<std::unique_ptr<Server>> {
        node::NodeOptions options;
        if (makes_voters(properties)) {
            options.first_voters = seat.id == 0 ? node::NodeOptions::FirstVoters::this_node
                                                : node::NodeOptions::FirstVoters::nobody_yet;
        }
        Settings settings = settings_of(static_cast<std::size_t>(seat.id), seat.hosts, properties);
        draw_settings(seat.ports.random.fork("settings"), &settings);
        PABAL_TRY_ASSIGN(auto config, metadata::BrokerConfig::parse(settings));
        if (seat.hosts.size() > 1) options.cluster_id = cluster_id_of(seat.cluster);
        options.host_name = seat.host;
        options.on_failure = seat.on_failure;
        return std::unique_ptr<Server>(
            std::make_unique<NodeServer>(std::move(seat), std::move(config), std::move(options)));
    };
}

}  // namespace pabal::sim
