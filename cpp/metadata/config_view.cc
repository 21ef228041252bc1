#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <functional>
#include <string>
#include <variant>

#include "base/assert.h"
#include "metadata/broker_config.h"
#include "metadata/kafka_release.h"
#include "metadata/links.h"
#include "metadata/metric_subscription.h"
#include "metadata/setting_review.h"
#include "metadata/share_settings.h"
#include "security/text.h"
#include "wire/config_table.h"

namespace pabal::metadata {
namespace {

using wire::ConfigRow;
using wire::ConfigScope;

std::optional<std::string> find(const ConfigMap& settings, std::string_view name) {
    auto found = settings.find(name);
    if (found == settings.end()) return std::nullopt;
    return found->second;
}

// Converts a broker setting's value to the unit of the topic setting that uses it as default.
std::string scaled(std::string_view text, std::int64_t factor) {
    text = security::trim(text);
    if (factor == 1) return std::string(text);
    security::skip(&text, "+");
    std::int64_t value = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), value);
    ASSERT(parsed.ec == std::errc(), "settings in other units come from the validated file");
    if (value < 0) return "-1";
    if (value > INT64_MAX / factor) return std::to_string(INT64_MAX);
    return std::to_string(value * factor);
}

struct Candidate {
    ConfigSynonym place;
    std::int64_t factor = 1;
};

// Adds the sources of a broker setting's value by precedence, without the default.
void add_broker_candidates(const BrokerConfig& config, const ClusterImage& image,
                           const ConfigRow& row, std::int64_t factor,
                           std::vector<Candidate>& candidates) {
    const std::string node = std::to_string(config.node_id().value());
    const std::string name(row.name);
    if (row.update != wire::UpdateMode::read_only) {
        if (auto value = find(image.config(ResourceType::broker, node), name))
            candidates.push_back({{name, value, ConfigSource::dynamic_broker}, factor});
        if (auto value = find(image.config(ResourceType::broker, ""), name))
            candidates.push_back({{name, value, ConfigSource::dynamic_default_broker}, factor});
    }
    if (auto found = config.properties().find(name); found != config.properties().end())
        candidates.push_back({{name, found->second, ConfigSource::static_broker}, factor});
    if (name != default_replication_factor) return;
    if (auto value = find(image.config(ResourceType::broker, ""), name))
        candidates.push_back({{name, value, ConfigSource::default_value}, factor});
}

void add_default(const BrokerConfig& config, const ConfigRow& row, std::int64_t factor,
                 std::vector<Candidate>& candidates) {
    if (const auto text = default_of(config, row))
        candidates.push_back(
            {{std::string(row.name), std::string(*text), ConfigSource::default_value}, factor});
}

// Returns the sources of a topic or group setting's value by precedence.
std::vector<Candidate> own_candidates(const BrokerConfig& config, const ClusterImage& image,
                                      const ConfigMap& settings, const ConfigRow& row) {
    std::vector<Candidate> candidates;
    const auto source = row.scope == ConfigScope::group ? ConfigSource::group : ConfigSource::topic;
    if (auto value = find(settings, row.name))
        candidates.push_back({{std::string(row.name), value, source}, 1});
    for (const wire::ConfigSynonym& synonym : row.synonyms)
        if (const ConfigRow* broker = wire::find_config(ConfigScope::broker, synonym.name))
            add_broker_candidates(config, image, *broker, synonym.factor, candidates);
    const std::size_t before = candidates.size();
    for (const wire::ConfigSynonym& synonym : row.synonyms)
        if (const ConfigRow* broker = wire::find_config(ConfigScope::broker, synonym.name))
            add_default(config, *broker, synonym.factor, candidates);
    if (candidates.size() == before) add_default(config, row, 1, candidates);
    return candidates;
}

EffectiveConfig effective(const ConfigRow& row, const std::vector<Candidate>& candidates) {
    EffectiveConfig result;
    result.name = std::string(row.name);
    result.sensitive = row.sensitive;
    result.read_only =
        row.scope == ConfigScope::broker && row.update == wire::UpdateMode::read_only;
    result.type = static_cast<std::int8_t>(row.type);
    result.documentation = std::string(row.doc);
    for (const Candidate& candidate : candidates) {
        // As in Kafka, a default appears only under the name of the first broker setting.
        const bool is_listed =
            row.scope == ConfigScope::broker ||
            candidate.place.source != ConfigSource::default_value ||
            (!row.synonyms.empty() && candidate.place.name == row.synonyms.front().name);
        if (!is_listed) continue;
        result.synonyms.push_back(candidate.place);
        if (row.sensitive) result.synonyms.back().value.reset();
    }
    if (candidates.empty()) return result;
    result.source = candidates.front().place.source;
    if (!row.sensitive)
        result.value = scaled(*candidates.front().place.value, candidates.front().factor);
    return result;
}

// Returns a setting that clients can set although it has no effect, otherwise null.
const wire::UnusedConfig* find_kept(ConfigScope scope, std::string_view name) {
    if (scope != ConfigScope::broker) return wire::find_unused_config(scope, name);
    const auto* unused = wire::find_unused_config(scope, wire::without_listener(name));
    return unused && unused->update != wire::UpdateMode::read_only ? unused : nullptr;
}

// Describes such a setting: it has no default and is returned as it was written.
ConfigRow row_of(const wire::UnusedConfig& unused) {
    ConfigRow row{};
    row.name = unused.name;
    row.scope = unused.scope;
    row.type = unused.type;
    row.min = unused.min;
    row.update = unused.update;
    return row;
}

Status validate_kept(const wire::UnusedConfig& kept, std::string_view value) {
    PABAL_TRY(wire::parse_config(row_of(kept), value));
    if (is_harmless(kept, value)) return {};
    return Error{ErrorCode::invalid_config, fmt::format("{} can only be {}. {}", kept.name,
                                                        kept.harmless_value, kept.consequence)};
}

std::vector<EffectiveConfig> describe_own(const BrokerConfig& config, const ClusterImage& image,
                                          const ConfigMap& settings, ConfigScope scope) {
    std::vector<EffectiveConfig> configs;
    for (const ConfigRow& row : wire::config_table()) {
        if (row.scope == scope)
            configs.push_back(effective(row, own_candidates(config, image, settings, row)));
    }
    for (const auto& [name, value] : settings) {
        const auto* kept = find_kept(scope, name);
        if (!kept) continue;
        const ConfigRow row = row_of(*kept);
        configs.push_back(effective(row, own_candidates(config, image, settings, row)));
    }
    return configs;
}

const ConfigRow& topic_row(std::string_view name) {
    const ConfigRow* row = wire::find_config(ConfigScope::topic, name);
    ASSERT(row, "only settings of the table are read");
    return *row;
}

// Kafka, or an older version of pabal, may have stored a value that is invalid here.
// Invariant: unknown-data-is-kept.
template <class T>
T parsed_or_fallback(const ConfigRow& row, const std::optional<std::string>& text) {
    auto value = wire::parse_config(row, text.value_or(""));
    if (!value.ok()) value = wire::parse_config(row, row.fallback);
    ASSERT(value.ok() && std::holds_alternative<T>(*value), "a setting is read as its type");
    return std::get<T>(std::move(*value));
}

// Returns the row under the name of a listener's own setting.
ConfigRow named(ConfigRow row, std::string_view name) {
    row.name = name;
    return row;
}

// The settings of links are not in the table, and appear only where they are set. Tools that copy a
// topic's settings leave out read-only ones.
void add_link_settings(const ConfigMap& settings, ConfigSource source,
                       std::vector<EffectiveConfig>& configs) {
    for (const auto& [name, value] : settings) {
        if (!is_link_setting(name)) continue;
        ConfigRow row{};
        row.name = name;
        row.sensitive = is_secret_link_setting(name);
        row.type = row.sensitive ? wire::ConfigType::password : wire::ConfigType::string;
        configs.push_back(effective(row, {{{name, value, source}, 1}}));
        configs.back().read_only = source == ConfigSource::topic;
    }
}

// Kafka lists these only while they are set, and programs take that as the sign of a throttle.
bool is_throttle(std::string_view name) {
    return name.ends_with(".replication.throttled.rate") ||
           name == "replica.alter.log.dirs.io.max.bytes.per.second";
}

ConfigScope scope_of(ResourceType type) {
    switch (type) {
        case ResourceType::topic: return ConfigScope::topic;
        case ResourceType::group: return ConfigScope::group;
        default: return ConfigScope::broker;
    }
}

}  // namespace

std::optional<std::string> ConfigView::broker_value(std::string_view name) const {
    const ConfigRow* row = wire::find_config(ConfigScope::broker, name);
    ASSERT(row, "only settings of the table are read");
    std::vector<Candidate> candidates;
    add_broker_candidates(config_, image_, named(*row, name), 1, candidates);
    add_default(config_, *row, 1, candidates);
    if (candidates.empty()) return std::nullopt;
    return candidates.front().place.value;
}

std::int64_t ConfigView::broker_integer(std::string_view name) const {
    return parsed_or_fallback<std::int64_t>(*wire::find_config(ConfigScope::broker, name),
                                            broker_value(name));
}
double ConfigView::broker_number(std::string_view name) const {
    return parsed_or_fallback<double>(*wire::find_config(ConfigScope::broker, name),
                                      broker_value(name));
}
bool ConfigView::broker_boolean(std::string_view name) const {
    return parsed_or_fallback<bool>(*wire::find_config(ConfigScope::broker, name),
                                    broker_value(name));
}

std::optional<std::string> ConfigView::topic_value(std::string_view topic,
                                                   std::string_view name) const {
    const auto candidates =
        own_candidates(config_, image_, image_.config(ResourceType::topic, topic), topic_row(name));
    if (candidates.empty()) return std::nullopt;
    return scaled(*candidates.front().place.value, candidates.front().factor);
}

bool ConfigView::topic_is_set(std::string_view topic, std::string_view name) const {
    const auto candidates =
        own_candidates(config_, image_, image_.config(ResourceType::topic, topic), topic_row(name));
    return !candidates.empty() && candidates.front().place.source != ConfigSource::default_value;
}

std::optional<std::string> ConfigView::group_value(std::string_view group,
                                                   std::string_view name) const {
    const ConfigRow* row = wire::find_config(ConfigScope::group, name);
    ASSERT(row, "only settings of the table are read");
    const auto candidates =
        own_candidates(config_, image_, image_.config(ResourceType::group, group), *row);
    if (candidates.empty()) return std::nullopt;
    return std::string(security::trim(*candidates.front().place.value));
}

std::int64_t ConfigView::group_integer(std::string_view group, std::string_view name) const {
    return parsed_or_fallback<std::int64_t>(*wire::find_config(ConfigScope::group, name),
                                            group_value(group, name));
}
bool ConfigView::group_boolean(std::string_view group, std::string_view name) const {
    return parsed_or_fallback<bool>(*wire::find_config(ConfigScope::group, name),
                                    group_value(group, name));
}

std::int64_t ConfigView::topic_integer(std::string_view topic, std::string_view name) const {
    const ConfigRow row = with_bounds_of(KafkaRelease::imitated_by(config_), topic_row(name));
    return parsed_or_fallback<std::int64_t>(row, topic_value(topic, name));
}
double ConfigView::topic_number(std::string_view topic, std::string_view name) const {
    return parsed_or_fallback<double>(topic_row(name), topic_value(topic, name));
}
bool ConfigView::topic_boolean(std::string_view topic, std::string_view name) const {
    return parsed_or_fallback<bool>(topic_row(name), topic_value(topic, name));
}
std::vector<std::string> ConfigView::topic_list(std::string_view topic,
                                                std::string_view name) const {
    return parsed_or_fallback<std::vector<std::string>>(topic_row(name), topic_value(topic, name));
}

std::vector<EffectiveConfig> ConfigView::describe_topic(std::string_view topic) const {
    return describe_topic_with(image_.config(ResourceType::topic, topic));
}

std::vector<EffectiveConfig> ConfigView::describe_topic_with(const ConfigMap& settings) const {
    auto configs = describe_own(config_, image_, settings, ConfigScope::topic);
    add_link_settings(settings, ConfigSource::topic, configs);
    return configs;
}

std::vector<EffectiveConfig> ConfigView::describe_group(std::string_view group) const {
    const ConfigMap& settings = image_.config(ResourceType::group, group);
    return describe_own(config_, image_, settings, ConfigScope::group);
}

std::vector<EffectiveConfig> ConfigView::describe_broker() const {
    std::vector<EffectiveConfig> configs;
    for (const ConfigRow& row : wire::config_table()) {
        if (row.scope != ConfigScope::broker) continue;
        std::vector<Candidate> candidates;
        add_broker_candidates(config_, image_, row, 1, candidates);
        if (candidates.empty() && is_throttle(row.name)) continue;
        add_default(config_, row, 1, candidates);
        configs.push_back(effective(row, candidates));
    }
    ConfigMap given = config_.properties();
    for (const std::string& node : {std::string(), std::to_string(config_.node_id().value())})
        for (const auto& each : image_.config(ResourceType::broker, node)) given.insert(each);
    for (const auto& [name, value] : given) {
        const ConfigRow* row = wire::find_config(ConfigScope::broker, name);
        const auto* unused =
            wire::find_unused_config(ConfigScope::broker, wire::without_listener(name));
        if (row ? row->name == name : !unused) continue;
        const ConfigRow shown = named(row ? *row : row_of(*unused), name);
        std::vector<Candidate> candidates;
        add_broker_candidates(config_, image_, shown, 1, candidates);
        if (row || !candidates.empty()) configs.push_back(effective(shown, candidates));
    }
    return configs;
}

std::vector<EffectiveConfig> ConfigView::describe_broker_default() const {
    std::vector<EffectiveConfig> configs;
    for (const auto& [name, value] : image_.config(ResourceType::broker, "")) {
        const ConfigRow* row = wire::find_config(ConfigScope::broker, name);
        const auto* kept = find_kept(ConfigScope::broker, name);
        if ((!row && !kept) || name == default_replication_factor) continue;
        configs.push_back(effective(named(row ? *row : row_of(*kept), name),
                                    {{{name, value, ConfigSource::dynamic_default_broker}, 1}}));
    }
    add_link_settings(image_.config(ResourceType::broker, ""), ConfigSource::dynamic_default_broker,
                      configs);
    return configs;
}

Status ConfigView::validate_topic(const ConfigMap& settings) const {
    const auto value = [&](std::string_view name) {
        const ConfigRow& row = topic_row(name);
        const auto best = own_candidates(config_, image_, settings, row).front();
        return parsed_or_fallback<std::int64_t>(row, scaled(*best.place.value, best.factor));
    };
    const std::int64_t least = value("min.compaction.lag.ms");
    const std::int64_t most = value("max.compaction.lag.ms");
    if (least <= most) return {};
    return Error{ErrorCode::invalid_config, "min.compaction.lag.ms is " + std::to_string(least) +
                                                ", more than max.compaction.lag.ms, which is " +
                                                std::to_string(most)};
}

Status validate_config(ResourceType type, std::string_view name, std::string_view value,
                       const std::optional<KafkaRelease>& imitated) {
    if (type == ResourceType::topic && is_link_setting(name))
        return validate_link_setting(type, name, value);
    if (const auto* kept = find_kept(scope_of(type), name)) {
        const KafkaRelease release = imitated.value_or(KafkaRelease::newest());
        if (type != ResourceType::topic || release.has_setting(type, name))
            return validate_kept(*kept, value);
        return Error{ErrorCode::invalid_config,
                     fmt::format("Unknown topic config name: {}. Kafka {} lacks this setting.",
                                 name, release.name())};
    }
    const ConfigRow* row = wire::find_config(scope_of(type), name);
    if (!row) return wire::unknown_config(scope_of(type), name);
    PABAL_TRY(wire::parse_config(with_bounds_of(imitated, *row), value));
    if (name == "max.connections.per.ip.overrides") PABAL_TRY(parse_address_limits(value));
    if (type == ResourceType::group) PABAL_TRY(validate_share_setting(name, value));
    return {};
}

Status validate_dynamic_config(const ConfigResource& resource, std::string_view name,
                               std::string_view value,
                               const std::optional<KafkaRelease>& imitated) {
    if (resource == ConfigResource{ResourceType::broker, ""} && is_link_setting(name))
        return validate_link_setting(resource.type, name, value);
    if (resource.type == ResourceType::client_metrics) {
        PABAL_TRY(MetricSubscription::parse({{std::string(name), std::string(value)}}));
        return {};
    }
    PABAL_TRY(validate_config(resource.type, name, value, imitated));
    if (resource.type != ResourceType::broker) return {};
    const auto* kept = find_kept(ConfigScope::broker, name);
    const wire::UpdateMode update =
        kept ? kept->update : wire::find_config(ConfigScope::broker, name)->update;
    if (update == wire::UpdateMode::read_only)
        return Error{ErrorCode::invalid_request,
                     "Setting '" + std::string(name) +
                         "' is read when the broker starts: change its properties file and " +
                         "start it again."};
    if (update == wire::UpdateMode::per_broker && resource.name.empty())
        return Error{ErrorCode::invalid_request,
                     "Setting '" + std::string(name) +
                         "' can only be set for a single broker, not for all at once."};
    return {};
}

bool is_list_config(ResourceType type, std::string_view name) {
    if (type == ResourceType::client_metrics) return false;  // As in Kafka.
    const ConfigRow* row = wire::find_config(scope_of(type), name);
    return row && row->type == wire::ConfigType::list;
}

}  // namespace pabal::metadata
