#include "broker/listener_security.h"

#include "kerberos/mechanism.h"
#include "security/renewal.h"
#include "security/text.h"
#include "wire/config_table.h"

namespace pabal::broker {
namespace {

using security::Settings;

// Lets the settings that start with `prefix` replace those without it.
void prefer(Settings* settings, const security::Texts& all, const std::string& prefix) {
    for (const auto& [name, value] : all)
        if (name.starts_with(prefix)) settings->values[name.substr(prefix.size())] = value;
}

Status make_server(ListenerSecurity* made, const Settings& server) {
    if (server.uses_tls()) {
        PABAL_TRY_ASSIGN(made->tls, security::TlsContext::make(security::TlsRole::server, server));
        PABAL_TRY_ASSIGN(made->principal_rules, security::PrincipalRules::parse(
                                                    server.text("ssl.principal.mapping.rules")));
    }
    for (const Settings& each : made->settings.mechanisms) {
        const std::string name = each.text("sasl.mechanism");
        auto& mechanism = made->mechanisms[name];
        PABAL_TRY_ASSIGN(mechanism.server, name == "GSSAPI" ? kerberos::gssapi_server(each)
                                                            : security::sasl_server(each));
        mechanism.max_session_ms = each.integer("connections.max.reauth.ms");
    }
    if (server.uses_sasl() && made->mechanisms.empty())
        return security::invalid_setting("sasl.enabled.mechanisms is empty");
    made->max_login_frame_bytes =
        static_cast<std::size_t>(server.integer("sasl.server.max.receive.size"));
    made->login_timeout = Duration::milliseconds(server.integer("pabal.login.timeout.ms"));
    made->failure_delay =
        Duration::milliseconds(server.integer("connection.failed.authentication.delay.ms"));
    made->disconnects_removed_users = server.boolean("pabal.sasl.disconnect.removed.users");
    return {};
}

Status make_own_login(ListenerSecurity* made, const Settings& client) {
    PABAL_TRY_ASSIGN(made->own_login, rpc::Credentials::Profile::make(client));
    const std::string& mechanism = made->own_login->mechanism;
    if (!made->mechanisms.empty() && !made->mechanisms.contains(mechanism))
        return security::invalid_setting(mechanism + " is not in sasl.enabled.mechanisms");
    if (mechanism == "OAUTHBEARER" && !made->own_login->has_token_source())
        return security::invalid_setting("OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url");
    if (mechanism == "GSSAPI" && made->own_login->jaas.values.empty())
        return security::invalid_setting("GSSAPI (Kerberos), Kafka's default, needs a JAAS entry");
    return {};
}

// Names the mechanism with which this node logs in.
const char* own_mechanism_setting(const Settings& settings) {
    return settings.boolean("listener.of.controller") ? "sasl.mechanism.controller.protocol"
                                                      : "sasl.mechanism.inter.broker.protocol";
}

bool asks_for_certificate(const Settings& settings) {
    return settings.text("ssl.client.auth", "none") != "none";
}

// Returns the roles in which the node shows its certificate to other nodes.
std::vector<security::TlsRole> roles_among_nodes(const ListenerSecurity& listener) {
    std::vector<security::TlsRole> roles;
    if (!listener.own_login || !listener.own_login->tls) return roles;
    if (listener.tls) roles.push_back(security::TlsRole::server);
    if (asks_for_certificate(*listener.settings.client)) roles.push_back(security::TlsRole::client);
    return roles;
}

// A node's peers are assumed to have its trust store.
Status check_peers_trust(const ListenerSecurity& current, const ListenerSecurity& renewed) {
    for (const auto role : roles_among_nodes(renewed)) {
        if (security::check_own_trust(*current.own_login->tls, role).ok())
            PABAL_TRY(security::check_own_trust(*renewed.own_login->tls, role));
    }
    return {};
}

// Returns true if the node is in super.users by the subject of its certificate.
bool is_super_user(const ListenerSecurity& listener) {
    const Settings& client = *listener.settings.client;
    if (client.uses_sasl() || !asks_for_certificate(client)) return false;
    const auto rules = security::PrincipalRules::parse(client.text("ssl.principal.mapping.rules"));
    const auto principal =
        rules.ok() ? rules->apply(listener.own_login->tls->subject) : std::nullopt;
    const std::string super_users = client.text("super.users");
    for (const std::string_view each : security::split(super_users, ';'))
        if (principal && security::trim(each) == principal->text) return true;
    return false;
}

}  // namespace

Result<ListenerSettings> ListenerSettings::read(const metadata::BrokerConfig& config,
                                                const security::Texts& node,
                                                const std::string& name,
                                                const security::ReadFile& read_file) {
    Settings general{node};
    general.values["listener.name"] = name;
    general.values["listener.of.controller"] =
        name == config.controller_listener() ? "true" : "false";
    general.values["security.protocol"] = config.security_protocol(name);
    if (general.uses_sasl()) general.values.erase("ssl.client.auth");              // KIP-684
    if (general.has("pabal.jaas.file")) general.values.erase("sasl.jaas.config");  // As in Kafka.
    const std::string prefix = metadata::listener_prefix(name);
    prefer(&general, node, prefix);
    // A ticket from Active Directory lists the user's groups, and can exceed pabal's lower default.
    const std::string limit = "sasl.server.max.receive.size";
    if (security::contains(general.list("sasl.enabled.mechanisms"), "GSSAPI") &&
        !config.properties().contains(limit) && !node.contains(prefix + limit))
        general.values[limit] = *wire::find_config(wire::ConfigScope::broker, limit)->kafka_default;
    const auto of_mechanism = [&](const std::string& mechanism) -> Result<Settings> {
        Settings own = general;
        own.values["sasl.mechanism"] = mechanism;
        prefer(&own, node, prefix + security::to_lower(mechanism) + ".");
        PABAL_TRY(own.read_files(read_file));
        return own;
    };

    ListenerSettings settings;
    for (const metadata::ListenerConfig& each : config.listeners()) {
        if (each.bind.name != name) continue;
        PABAL_TRY_ASSIGN(settings.server, of_mechanism(""));
        if (!general.uses_sasl()) break;
        for (const std::string& mechanism : general.list("sasl.enabled.mechanisms")) {
            PABAL_TRY_ASSIGN(settings.mechanisms.emplace_back(), of_mechanism(mechanism));
        }
    }
    if (name == config.controller_listener() || name == config.inter_broker_listener()) {
        PABAL_TRY_ASSIGN(settings.client,
                         of_mechanism(general.text(own_mechanism_setting(general))));
    }
    return settings;
}

void ListenerSettings::restore_key_store(const ListenerSettings& previous) {
    const Settings& old = previous.server ? *previous.server : *previous.client;
    if (server) security::restore_key_store(&*server, old);
    if (client) security::restore_key_store(&*client, old);
    for (Settings& each : mechanisms) security::restore_key_store(&each, old);
}

Status ListenerSecurity::check_renewal(const ListenerSecurity& current, WallTime now) const {
    const Settings& own = settings.server ? *settings.server : *settings.client;
    if (!own.uses_tls()) return {};
    const security::TlsContext& before = tls ? *current.tls : *current.own_login->tls;
    const security::TlsContext& after = tls ? *tls : *own_login->tls;
    // No certificate is worse than one that has expired.
    if (!security::is_renewed(before, after) || !security::is_valid_at(before, now)) return {};
    const bool may_lose_hosts = own.boolean("ssl.allow.san.changes");
    const bool may_lose_rights = own.boolean("ssl.allow.dn.changes");
    if (may_lose_hosts && may_lose_rights) return {};
    PABAL_TRY(security::check_validity(before, after, now));
    if (tls && !may_lose_hosts) PABAL_TRY(security::check_hosts(before, after));
    if (!own.boolean("ssl.allow.dn.changes", true) && after.subject != before.subject)
        return security::invalid_setting("the renewed certificate has the subject " +
                                         after.subject + " instead of " + before.subject +
                                         ", and ssl.allow.dn.changes is false");
    if (!own_login) return {};
    if (!may_lose_rights && is_super_user(current) && !is_super_user(*this))
        return security::invalid_setting("the renewed certificate " + after.subject +
                                         " would take this node out of super.users");
    return check_peers_trust(current, *this);
}

Status ListenerSecurity::check_own_certificate() const {
    for (const auto role : roles_among_nodes(*this))
        PABAL_TRY(security::check_own_trust(*own_login->tls, role));
    return {};
}

Result<std::shared_ptr<const ListenerSecurity>> ListenerSecurity::make(ListenerSettings settings) {
    ListenerSecurity made{std::move(settings)};
    if (made.settings.server) PABAL_TRY(make_server(&made, *made.settings.server));
    if (const auto& client = made.settings.client) {
        const Status usable = make_own_login(&made, *client);
        const std::string hint = std::string(" (see ") + own_mechanism_setting(*client) + ")";
        if (!usable.ok())
            return security::invalid_setting(
                "this node cannot connect to other nodes: " + usable.error().message +
                (client->uses_sasl() ? hint : ""));
    }
    return std::make_shared<const ListenerSecurity>(std::move(made));
}

}  // namespace pabal::broker
