#include "metadata/broker_config.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "base/assert.h"
#include "metadata/cordon.h"
#include "metadata/ip_address.h"
#include "metadata/kafka_release.h"
#include "metadata/setting_review.h"
#include "security/text.h"
#include "wire/config_table.h"

namespace pabal::metadata {
namespace {

using wire::ConfigRow;
using wire::ConfigScope;

Error invalid(std::string what) {
    return {ErrorCode::invalid_config, std::move(what)};
}

const ConfigRow& broker_row(std::string_view name) {
    const ConfigRow* row = wire::find_config(ConfigScope::broker, name);
    ASSERT(row, "only settings of the table are read");
    return *row;
}

template <class T>
T parsed(const ConfigRow& row, std::string_view text) {
    auto value = wire::parse_config(row, text);
    ASSERT(value.ok() && std::holds_alternative<T>(*value),
           "a setting is validated before it is read, and read as its own type");
    return std::get<T>(std::move(*value));
}

struct SecurityProtocol {
    std::string_view name;
    std::int16_t id;
};
constexpr SecurityProtocol security_protocols[] = {
    {"PLAINTEXT", 0}, {"SSL", 1}, {"SASL_PLAINTEXT", 2}, {"SASL_SSL", 3}};

// Splits at commas and removes surrounding spaces.
std::vector<std::string> split(std::string_view text) {
    std::vector<std::string> parts;
    for (const std::string_view part : security::split(text, ','))
        if (!security::trim(part).empty()) parts.emplace_back(security::trim(part));
    return parts;
}

// Parses NAME://HOST:PORT, with brackets around an IPv6 address.
Result<Endpoint> parse_listener(std::string_view setting, std::string_view text) {
    auto wrong = [&](std::string_view why) {
        return invalid(std::string(setting) + " has the invalid listener '" + std::string(text) +
                       "': " + std::string(why) + "; expected NAME://HOST:PORT");
    };
    const std::size_t scheme = text.find("://");
    if (scheme == std::string_view::npos || scheme == 0) return wrong("it has no name");
    std::string_view address = text.substr(scheme + 3);
    const std::size_t colon = address.rfind(':');
    if (colon == std::string_view::npos) return wrong("it has no port");
    std::string_view host = address.substr(0, colon);
    std::string_view port_text = address.substr(colon + 1);
    if (host.starts_with('[')) {
        if (!host.ends_with(']')) return wrong("a bracket is not closed");
        host = host.substr(1, host.size() - 2);
    } else if (host.find(':') != std::string_view::npos) {
        return wrong("an IPv6 address needs brackets");
    }
    int port = -1;
    auto [end, error] =
        std::from_chars(port_text.data(), port_text.data() + port_text.size(), port);
    if (error != std::errc() || end != port_text.data() + port_text.size() || port < 0 ||
        port > 65535)
        return wrong("its port is not a number from 0 to 65535");
    Endpoint endpoint;
    endpoint.name = security::to_upper(text.substr(0, scheme));
    endpoint.host = std::string(host);
    endpoint.port = static_cast<std::uint16_t>(port);
    return endpoint;
}

// Parses HOST:PORT.
std::optional<std::pair<std::string, std::uint16_t>> parse_host_port(std::string_view text) {
    const auto endpoint = parse_listener("", "NODE://" + std::string(text));
    if (!endpoint.ok() || endpoint->host.empty()) return std::nullopt;
    return std::pair(endpoint->host, endpoint->port);
}

Result<std::vector<Endpoint>> parse_listeners(std::string_view setting,
                                              const std::vector<std::string>& texts) {
    std::vector<Endpoint> endpoints;
    std::set<std::string> names;
    for (const std::string& text : texts) {
        PABAL_TRY_ASSIGN(Endpoint endpoint, parse_listener(setting, text));
        if (!names.insert(endpoint.name).second)
            return invalid(std::string(setting) + " names listener " + endpoint.name + " twice");
        endpoints.push_back(std::move(endpoint));
    }
    return endpoints;
}

Status check_super_users(const BrokerConfig& config) {
    const std::string super_users = config.text("super.users");
    for (const std::string_view each : security::split(super_users, ';'))
        if (!security::trim(each).empty() && each.find(':') == each.npos)
            return invalid("super.users has the invalid entry '" + std::string(each) +
                           "'; expected User:NAME");
    if (super_users.empty() && !config.text("authorizer.class.name").empty() &&
        config.is_controller() && config.quorum_voters().size() > 1)
        return invalid(
            "super.users must name the controllers, which elect a leader before they can read "
            "ACLs; without logins, they are User:ANONYMOUS");
    return {};
}

}  // namespace

std::string listener_prefix(std::string_view listener) {
    return "listener.name." + security::to_lower(listener) + ".";
}

Result<std::map<std::string, std::int64_t>> parse_address_limits(std::string_view text) {
    std::map<std::string, std::int64_t> limits;
    for (const std::string& entry : split(text)) {
        const std::size_t colon = entry.rfind(':');
        const std::string host = entry.substr(0, colon);
        const std::string address =
            host == "localhost" ? "127.0.0.1" : ip_address_text(parse_ip_address(host));
        const char* end = entry.data() + entry.size();
        std::int64_t limit = -1;
        if (std::from_chars(entry.data() + (colon + 1), end, limit).ptr != end || limit < 0 ||
            address.empty())
            return invalid("max.connections.per.ip.overrides has the invalid entry '" + entry +
                           "'; expected IP_ADDRESS:COUNT");
        limits[address] = limit;
    }
    return limits;
}

std::string BrokerConfig::security_protocol(const std::string& listener) const {
    const auto found = protocols_.find(listener);
    return found == protocols_.end() ? "PLAINTEXT" : found->second;
}

std::optional<std::string> BrokerConfig::value(std::string_view name) const {
    const ConfigRow& row = broker_row(name);
    if (auto found = properties_.find(name); found != properties_.end()) return found->second;
    if (const auto text = default_of(*this, row)) return std::string(*text);
    return std::nullopt;
}

bool BrokerConfig::is_set(std::string_view name) const {
    return properties_.find(name) != properties_.end();
}

std::int64_t BrokerConfig::integer(std::string_view name) const {
    return parsed<std::int64_t>(broker_row(name), value(name).value_or(""));
}
double BrokerConfig::number(std::string_view name) const {
    return parsed<double>(broker_row(name), value(name).value_or(""));
}
bool BrokerConfig::boolean(std::string_view name) const {
    return parsed<bool>(broker_row(name), value(name).value_or(""));
}
std::string BrokerConfig::text(std::string_view name) const {
    return value(name).value_or("");
}
std::vector<std::string> BrokerConfig::list(std::string_view name) const {
    auto text = value(name);
    if (!text) return {};
    return parsed<std::vector<std::string>>(broker_row(name), *text);
}

Result<BrokerConfig> BrokerConfig::parse(const std::map<std::string, std::string>& properties,
                                         IgnoredSettings* ignored) {
    const auto roles = properties.find("process.roles");
    if (properties.contains("zookeeper.connect") &&
        (roles == properties.end() || security::trim(roles->second).empty()))
        return invalid(
            "these are the settings of a broker that uses ZooKeeper, which pabal does not support: "
            "migrate the cluster to KRaft with Kafka 3.9; or set process.roles for a new cluster, "
            "and copy the topics that you need with pabal link");
    const auto release = properties.find("pabal.like.kafka");
    const auto imitated =
        release == properties.end() ? std::nullopt : KafkaRelease::named(release->second);
    BrokerConfig config;
    for (const auto& [written_name, text] : properties) {
        const std::string name = written_name.starts_with("listener.name.")
                                     ? security::to_lower(written_name)
                                     : written_name;
        const SettingReview review = review_file_setting(name, text, imitated);
        if (review.verdict == Verdict::refused) return invalid(review.text);
        if (review.verdict == Verdict::differs && ignored) ignored->warnings.push_back(review.text);
        if (review.verdict == Verdict::harmless && ignored) ignored->harmless.push_back(name);
        if (names_security_class(name)) {
            config.properties_[name] = security::trim(text);
        } else if (review.verdict == Verdict::works) {
            config.properties_[name] = text;
        }
    }
    if (!config.is_set("node.id") && config.integer("broker.id") >= 0)
        config.properties_["node.id"] = config.text("broker.id");
    for (const ConfigRow& row : wire::config_table())
        if (row.scope == ConfigScope::broker && row.required && !config.is_set(row.name))
            return invalid(std::string(row.name) + " must be set, and has no default");
    PABAL_TRY(config.settle_roles());
    PABAL_TRY(config.settle_quorum());
    PABAL_TRY(config.settle_listeners());
    PABAL_TRY(config.settle_directories());
    PABAL_TRY(check_super_users(config));
    return config;
}

Status BrokerConfig::settle_roles() {
    node_id_ = BrokerId(static_cast<std::int32_t>(integer("node.id")));
    if (integer("broker.id") >= 0 && integer("broker.id") != integer("node.id"))
        return invalid("node.id is " + text("node.id") + ", but broker.id is " + text("broker.id") +
                       "; set one of them");
    is_broker_ = is_controller_ = false;
    for (const std::string& role : list("process.roles")) {
        if (role == "broker") is_broker_ = true;
        if (role == "controller") is_controller_ = true;
    }
    if (!is_broker_ && !is_controller_)
        return invalid("process.roles is empty; set it to broker, controller, or both");
    return {};
}

Status BrokerConfig::settle_quorum() {
    constexpr std::string_view voters_setting = "controller.quorum.voters";
    constexpr std::string_view servers_setting = "controller.quorum.bootstrap.servers";
    for (const std::string& voter : list(voters_setting)) {
        const std::size_t sign = voter.find('@');
        const std::string_view number = std::string_view(voter).substr(0, sign);
        std::int32_t id = -1;
        const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), id);
        const auto address = sign == std::string::npos
                                 ? std::nullopt
                                 : parse_host_port(std::string_view(voter).substr(sign + 1));
        if (error != std::errc() || end != number.data() + number.size() || id < 0 || !address)
            return invalid(std::string(voters_setting) + " has the invalid entry '" + voter +
                           "'; expected ID@HOST:PORT");
        quorum_voters_.push_back({BrokerId(id), address->first, address->second});
    }
    for (const std::string& server : list(servers_setting)) {
        const auto address = parse_host_port(server);
        if (!address)
            return invalid(std::string(servers_setting) + " has the invalid entry '" + server +
                           "'; expected HOST:PORT");
        quorum_bootstrap_servers_.push_back({no_broker, address->first, address->second});
    }
    std::sort(quorum_voters_.begin(), quorum_voters_.end(),
              [](const QuorumVoter& a, const QuorumVoter& b) { return a.id < b.id; });
    bool votes = false;
    for (std::size_t i = 0; i < quorum_voters_.size(); ++i) {
        const BrokerId id = quorum_voters_[i].id;
        votes |= id == node_id_;
        if (i > 0 && quorum_voters_[i - 1].id == id)
            return invalid(std::string(voters_setting) + " names node " +
                           std::to_string(id.value()) + " twice");
    }
    if (is_controller_ && !quorum_voters_.empty() && !votes)
        return invalid(std::string(voters_setting) + " is '" + text(voters_setting) +
                       "', which does not name this controller, node.id " + text("node.id") +
                       "; add it, or remove controller from process.roles");
    if (!is_controller_ && votes)
        return invalid(std::string(voters_setting) + " names node.id " + text("node.id") +
                       ", which is this node; add controller to process.roles");
    if (!is_controller_ && quorum_voters_.empty() && quorum_bootstrap_servers_.empty())
        return invalid("no controllers are configured: set " + std::string(voters_setting) +
                       " or " + std::string(servers_setting));
    return {};
}

Status BrokerConfig::settle_listeners() {
    PABAL_TRY_ASSIGN(std::vector<Endpoint> bound, parse_listeners("listeners", list("listeners")));
    PABAL_TRY_ASSIGN(std::vector<Endpoint> advertised,
                     parse_listeners("advertised.listeners", list("advertised.listeners")));
    std::set<std::string> controller_names;
    for (const std::string& name : list("controller.listener.names")) {
        if (controller_listener_.empty()) controller_listener_ = security::to_upper(name);
        controller_names.insert(security::to_upper(name));
    }
    for (const std::string& entry : split(text("listener.security.protocol.map"))) {
        const std::size_t colon = entry.find(':');
        if (colon == std::string::npos)
            return invalid("listener.security.protocol.map has the invalid entry '" + entry +
                           "'; expected NAME:PROTOCOL");
        protocols_[security::to_upper(entry.substr(0, colon))] =
            security::to_upper(entry.substr(colon + 1));
    }
    // As in Kafka, controller listeners are plaintext by default, unless another listener is not.
    const bool all_plain = std::ranges::none_of(
        bound, [&](const Endpoint& each) { return security_protocol(each.name) != "PLAINTEXT"; });
    if (!is_set("listener.security.protocol.map") && all_plain)
        for (const std::string& name : controller_names) protocols_.try_emplace(name, "PLAINTEXT");

    if (!all_plain && !protocols_.contains(controller_listener_))
        return invalid("listener.security.protocol.map has no entry for listener " +
                       controller_listener_);

    std::set<std::string> names;
    for (const Endpoint& endpoint : bound) names.insert(endpoint.name);
    for (const Endpoint& endpoint : advertised)
        if (!names.contains(endpoint.name))
            return invalid("advertised.listeners names listener " + endpoint.name +
                           ", which is not one of listeners");
    // A node that is only a broker has no controller listeners itself, it just knows their names.
    for (const std::string& name : controller_names) {
        if (is_controller_ && !names.contains(name))
            return invalid("controller.listener.names names listener " + name +
                           ", which is not one of listeners");
        if (!is_controller_ && names.contains(name))
            return invalid("listeners contains the controller listener " + name +
                           ", but this node is not a controller; remove it, or add controller to "
                           "process.roles");
    }
    std::map<std::uint16_t, std::string> ports;
    for (Endpoint& endpoint : bound) {
        auto found = protocols_.find(endpoint.name);
        if (found == protocols_.end())
            return invalid("listener.security.protocol.map has no entry for listener " +
                           endpoint.name);
        const auto* protocol =
            std::find_if(std::begin(security_protocols), std::end(security_protocols),
                         [&](const SecurityProtocol& each) { return each.name == found->second; });
        if (protocol == std::end(security_protocols))
            return invalid("listener.security.protocol.map maps listener " + endpoint.name +
                           " to the unknown protocol " + found->second);
        endpoint.security_protocol = protocol->id;
        if (endpoint.port != 0) {
            auto [other, fresh] = ports.try_emplace(endpoint.port, endpoint.host);
            if (!fresh &&
                (other->second == endpoint.host || endpoint.host.empty() || other->second.empty()))
                return invalid("listeners uses port " + std::to_string(endpoint.port) + " twice");
        }
        // As in Kafka, such a controller advertises the name of its machine.
        if (controller_names.contains(endpoint.name) && endpoint.host == "0.0.0.0" &&
            std::ranges::count(advertised, endpoint.name, &Endpoint::name) == 0)
            endpoint.host.clear();
        ListenerConfig listener;
        listener.bind = endpoint;
        listener.advertised = endpoint;
        for (const Endpoint& shown : advertised) {
            if (shown.name != endpoint.name) continue;
            listener.advertised.host = shown.host;
            listener.advertised.port = shown.port;
        }
        if (listener.advertised.host == "0.0.0.0" || listener.advertised.host == "::")
            return invalid("listener " + endpoint.name + " cannot be advertised to clients as " +
                           listener.advertised.host + ": set advertised.listeners");
        listener.controller = controller_names.contains(endpoint.name);
        listeners_.push_back(std::move(listener));
    }
    if (!is_broker_) {
        for (const ListenerConfig& listener : listeners_)
            if (!listener.controller)
                return invalid("listener " + listener.bind.name +
                               " is not in controller.listener.names, but this node is not a "
                               "broker; remove it, or add broker to process.roles");
        return {};
    }
    inter_broker_listener_ = security::to_upper(text("inter.broker.listener.name"));
    const std::string by_protocol(security::trim(text("security.inter.broker.protocol")));
    if (inter_broker_listener_.empty()) {
        const bool exists = names.contains(by_protocol) && !controller_names.contains(by_protocol);
        if (exists && !all_plain) inter_broker_listener_ = by_protocol;
        if (!exists && by_protocol != "PLAINTEXT")
            return invalid(
                "security.inter.broker.protocol is " + by_protocol +
                ", but no listener for brokers has that name; set inter.broker.listener.name");
    }
    for (const ListenerConfig& listener : listeners_) {
        if (listener.controller) continue;
        if (inter_broker_listener_.empty()) inter_broker_listener_ = listener.bind.name;
        if (inter_broker_listener_ == listener.bind.name) return {};
    }
    if (inter_broker_listener_.empty())
        return invalid(
            "listeners has no listener for clients, only those in controller.listener.names");
    return invalid("inter.broker.listener.name is " + inter_broker_listener_ +
                   ", which is not a listener for brokers");
}

Status BrokerConfig::settle_directories() {
    log_directories_ = list(value("log.dirs") ? "log.dirs" : "log.dir");
    if (log_directories_.empty()) return invalid("log.dirs names no directory");
    metadata_log_directory_ = text("metadata.log.dir");
    if (metadata_log_directory_.empty()) metadata_log_directory_ = log_directories_.front();
    PABAL_TRY(cordoned_paths(*this, text(cordon_setting)));
    return {};
}

}  // namespace pabal::metadata
