#include "metadata/setting_review.h"

#include <fmt/format.h>

#include "metadata/broker_config.h"
#include "metadata/links.h"
#include "metadata/tiers.h"
#include "security/text.h"
#include "wire/config_table.h"

namespace pabal::metadata {
namespace {

// pabal does what Kafka's own classes do. Ignoring another class could let the wrong clients in.
SettingReview review_security_class(std::string_view name, std::string_view java_class) {
    if (java_class.empty()) return {};
    if (!java_class.starts_with("org.apache.kafka.")) {
        return {Verdict::refused, fmt::format("{} is {}, but pabal runs no Java classes; use one "
                                              "of Kafka's own, from org.apache.kafka",
                                              name, java_class)};
    }
    const std::string_view simple_name = java_class.substr(java_class.rfind('.') + 1);
    if (simple_name.starts_with("OAuthBearer") || simple_name.ends_with("JwtValidator") ||
        security::contains(
            {"StandardAuthorizer", "DefaultKafkaPrincipalBuilder", "DefaultSslEngineFactory",
             "PlainServerCallbackHandler", "ScramServerCallbackHandler"},
            simple_name))
        return {};
    return {Verdict::differs,
            fmt::format("{} is {}, which pabal does not know; it acts as Kafka's standard class",
                        name, java_class)};
}

SettingReview review_unsupported(wire::ConfigScope scope, std::string_view name,
                                 std::string_view value) {
    if (name.starts_with("zookeeper."))
        return {Verdict::differs, fmt::format("{} is ignored. pabal uses no ZooKeeper.", name)};
    const auto* unused = wire::find_unused_config(scope, wire::without_listener(name));
    if (!unused) return {Verdict::differs, wire::unknown_config(scope, name).message};
    if (value.empty() || is_harmless(*unused, value)) return {Verdict::harmless, ""};
    return {Verdict::differs, fmt::format("{} is ignored. {}", name, unused->consequence)};
}

}  // namespace

bool is_harmless(const wire::UnusedConfig& unused, std::string_view value) {
    return unused.consequence.empty() ||
           security::to_lower(security::trim(value)) == security::to_lower(unused.harmless_value);
}

bool names_security_class(std::string_view name) {
    return security::contains(
        {"authorizer.class.name", "principal.builder.class", "ssl.engine.factory.class",
         "sasl.server.callback.handler.class", "sasl.login.callback.handler.class",
         "sasl.oauthbearer.jwt.validator.class"},
        wire::without_listener(name));
}

SettingReview review_file_setting(std::string_view name, std::string_view value,
                                  const std::optional<KafkaRelease>& imitated) {
    constexpr auto scope = wire::ConfigScope::broker;
    value = security::trim(value);
    if (names_security_class(name)) return review_security_class(name, value);
    if (!wire::find_config(scope, name)) return review_unsupported(scope, name, value);
    const Status valid = validate_config(ResourceType::broker, name, value, imitated);
    if (valid.ok()) return {};
    // Kafka also takes host names for this setting.
    const bool is_optional = name == "max.connections.per.ip.overrides";
    return {is_optional ? Verdict::differs : Verdict::refused, valid.error().message};
}

SettingReview review_stored_setting(ResourceType type, std::string_view name,
                                    std::string_view value,
                                    const std::optional<KafkaRelease>& imitated) {
    if (type == ResourceType::client_metrics || is_link_setting(name)) return {};
    value = security::trim(value);
    if (type == ResourceType::topic && is_tiered({{std::string(name), std::string(value)}}))
        return {Verdict::refused, fmt::format("{} is set, but pabal has no tiered storage", name)};
    if (names_security_class(name)) return review_security_class(name, value);
    const auto scope = static_cast<wire::ConfigScope>(type);
    const wire::ConfigRow* row = wire::find_config(scope, name);
    if (!row) return review_unsupported(scope, name, value);
    if (name == default_replication_factor) return {};
    if (scope == wire::ConfigScope::broker && row->update == wire::UpdateMode::read_only) {
        return {Verdict::differs,
                fmt::format("{} is ignored. pabal reads it only from the properties file.", name)};
    }
    const Status valid = validate_config(type, name, value, imitated);
    if (valid.ok()) return {};
    return {Verdict::differs,
            fmt::format("{}; pabal uses '{}' instead", valid.error().message, row->fallback)};
}

}  // namespace pabal::metadata
