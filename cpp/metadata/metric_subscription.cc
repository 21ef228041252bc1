#include "metadata/metric_subscription.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <variant>

#include "wire/config_table.h"

namespace pabal::metadata {
namespace {

using List = std::vector<std::string>;

struct SubscriptionSetting {
    std::string_view name;
    wire::ConfigType type;
    std::string_view default_value;
    std::string_view doc;
};

constexpr std::array<SubscriptionSetting, 3> subscription_settings{{
    {"interval.ms", wire::ConfigType::int32, "300000", "How often clients send their metrics."},
    {"match", wire::ConfigType::list, "",
     "The clients to ask, such as client_id=billing-.*; empty for all."},
    {"metrics", wire::ConfigType::list, "",
     "The beginnings of the names of the metrics to send; * for all."},
}};

struct Trait {
    std::string_view name;
    std::string_view ClientTraits::* value;
};

constexpr std::array<Trait, 6> client_traits{{
    {"client_instance_id", &ClientTraits::instance_id},
    {"client_id", &ClientTraits::id},
    {"client_software_name", &ClientTraits::software_name},
    {"client_software_version", &ClientTraits::software_version},
    {"client_source_address", &ClientTraits::source_address},
    {"client_source_port", &ClientTraits::source_port},
}};

constexpr std::int64_t shortest_interval_ms = 100;
constexpr std::int64_t longest_interval_ms = 3'600'000;

std::string without_blanks(std::string_view text) {
    while (text.starts_with(' ')) text.remove_prefix(1);
    while (text.ends_with(' ')) text.remove_suffix(1);
    return std::string(text);
}

// Unlike the lists of other settings, these may repeat an item.
List items_of(std::string_view text) {
    List items;
    if (without_blanks(text).empty()) return items;
    for (std::size_t first = 0; first <= text.size();) {
        const std::size_t end = std::min(text.find(',', first), text.size());
        items.push_back(without_blanks(text.substr(first, end - first)));
        first = end + 1;
    }
    return items;
}

Result<wire::ConfigValue> parse_subscription_setting(const std::string& name,
                                                     const std::string& text) {
    const auto* setting =
        std::ranges::find(subscription_settings, name, &SubscriptionSetting::name);
    if (setting == subscription_settings.end()) {
        return Error{ErrorCode::invalid_request, "Unknown client metrics configuration: " + name +
                                                     "; expected metrics, interval.ms or match"};
    }
    if (setting->type == wire::ConfigType::list) return wire::ConfigValue(items_of(text));
    wire::ConfigRow row{};
    row.name = setting->name;
    row.type = setting->type;
    return wire::parse_config(row, text);
}

}  // namespace

Result<MetricSubscription> MetricSubscription::parse(const ConfigMap& settings) {
    MetricSubscription subscription;
    for (const auto& [name, text] : settings) {
        PABAL_TRY_ASSIGN(auto value, parse_subscription_setting(name, text));
        if (name == "metrics") {
            subscription.prefixes_ = std::get<List>(std::move(value));
        } else if (name == "match") {
            for (const std::string& selector : std::get<List>(value))
                PABAL_TRY(subscription.add_selector(selector));
        } else {
            const std::int64_t interval = std::get<std::int64_t>(value);
            if (interval < shortest_interval_ms || interval > longest_interval_ms) {
                return Error{ErrorCode::invalid_request,
                             "interval.ms is " + text + "; expected 100 to 3600000"};
            }
            subscription.interval_ms_ = static_cast<std::int32_t>(interval);
        }
    }
    return subscription;
}

Status MetricSubscription::add_selector(const std::string& selector) {
    const std::size_t equals = selector.find('=');
    const std::string name = without_blanks(selector.substr(0, equals));
    const auto* trait = std::ranges::find(client_traits, name, &Trait::name);
    if (trait == client_traits.end() || std::ranges::count(selector, '=') != 1 ||
        selector.ends_with('=')) {
        std::string names;
        for (const Trait& each : client_traits) names += ' ' + std::string(each.name);
        return Error{ErrorCode::invalid_config,
                     "Illegal client matching pattern: " + selector +
                         "; expected NAME=REGEX, without a further =, and one of" + names};
    }
    auto pattern = TopicPattern::parse(without_blanks(selector.substr(equals + 1)), name);
    if (!pattern.ok()) return Error{ErrorCode::invalid_config, pattern.error().message};
    // As in Kafka, the last selector of a trait counts.
    const auto number = static_cast<std::size_t>(trait - client_traits.begin());
    patterns_.erase(number);
    patterns_.emplace(number, std::move(*pattern));
    return {};
}

bool MetricSubscription::matches(const ClientTraits& client) const {
    return std::ranges::all_of(patterns_, [&](const auto& pattern) {
        return pattern.second.matches(client.*client_traits.at(pattern.first).value);
    });
}

std::vector<EffectiveConfig> MetricSubscription::describe(const ConfigMap& settings) {
    std::vector<EffectiveConfig> configs;
    for (const SubscriptionSetting& setting : subscription_settings) {
        EffectiveConfig& config = configs.emplace_back();
        config.name = setting.name;
        config.value = std::string(setting.default_value);
        config.type = static_cast<std::int8_t>(setting.type);
        config.documentation = setting.doc;
        const auto own = settings.find(setting.name);
        if (own == settings.end()) continue;
        config.value = fmt::to_string(fmt::join(items_of(own->second), ","));
        config.source = ConfigSource::client_metrics;
        config.synonyms.push_back({config.name, config.value, config.source});
    }
    return configs;
}

}  // namespace pabal::metadata
