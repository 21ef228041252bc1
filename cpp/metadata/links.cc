#include "metadata/links.h"

#include <algorithm>
#include <charconv>

#include "metadata/restores.h"
#include "metadata/topic_pattern.h"
#include "security/text.h"
#include "wire/config_table.h"

namespace pabal::metadata {
namespace {

constexpr std::string_view link_prefix = "pabal.link.";
// What the commands note about a link. The brokers only store it.
constexpr std::string_view memo_prefix = "memo.";
constexpr std::string_view state_names[] = {"", "copying", "paused", "sealed", "failed-over"};
// The settings of a client that a broker does not have too.
constexpr std::string_view client_settings[] = {
    "bootstrap.servers",
    "security.protocol",
    "sasl.mechanism",
    "sasl.username",
    "sasl.password",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.endpoint.url",
};

Error wrong_value(std::string_view name, std::string_view value, const std::string& expected) {
    return {ErrorCode::invalid_config,
            std::string(name) + " is '" + std::string(value) + "'; expected " + expected};
}

std::optional<LinkState> state_named(std::string_view name) {
    const auto* found = std::ranges::find(state_names, name);
    if (name.empty() || found == std::end(state_names)) return std::nullopt;
    return static_cast<LinkState>(found - state_names);
}

bool is_link_name(std::string_view name) {
    constexpr std::size_t longest = 249;
    return !name.empty() && name.size() <= longest && std::ranges::all_of(name, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_';
    });
}

bool is_client_setting(std::string_view key) {
    if (std::ranges::count(client_settings, key) > 0) return true;
    return (key.starts_with("ssl.") || key.starts_with("sasl.")) &&
           wire::find_config(wire::ConfigScope::broker, key);
}

// Splits pabal.link.NAME.KEY.
std::pair<std::string_view, std::string_view> link_and_key(std::string_view name) {
    if (!security::skip(&name, link_prefix)) return {};
    const std::size_t dot = name.find('.');
    if (dot == name.npos) return {};
    return {name.substr(0, dot), name.substr(dot + 1)};
}

std::optional<std::map<PartitionIndex, Consent>> consents_in(std::string_view list) {
    std::map<PartitionIndex, Consent> consents;
    for (const std::string_view entry : security::split(list, ',')) {
        const auto parts = security::split(entry, ':');
        if (parts.size() != 3) return std::nullopt;
        const auto index = count_in(parts[0]);
        const auto from = count_in(parts[1]);
        const auto to = count_in(parts[2]);
        if (!index || !from || !to || *index > INT32_MAX) return std::nullopt;
        consents[PartitionIndex(static_cast<std::int32_t>(*index))] = {Offset(*from), Offset(*to)};
    }
    return consents;
}

Status check_range(std::string_view name, std::string_view value, std::int64_t least,
                   std::int64_t most) {
    const auto number = count_in(value);
    if (number && *number >= least && *number <= most) return {};
    return wrong_value(name, value,
                       "a number from " + std::to_string(least) + " to " + std::to_string(most));
}

Status validate_of_topic(std::string_view name, std::string_view value) {
    const auto expect = [&](bool holds, const char* what) {
        return holds ? Status() : wrong_value(name, value, what);
    };
    if (name == link_setting::link)
        return expect(is_link_name(value) || value == restore_link, "the name of a link");
    if (name == link_setting::state)
        return expect(state_named(value).has_value(), "copying, paused, sealed or failed-over");
    if (name == link_setting::consent)
        return expect(consents_in(value).has_value(), "PARTITION:FROM:TO, separated by commas");
    if (name == link_setting::source_id) {
        const auto id = Uuid::parse(value);
        // Kafka reserves the smallest ids.
        return expect(id && std::ranges::any_of(id->bytes.begin(), id->bytes.end() - 1,
                                                [](auto byte) { return byte != 0; }),
                      "the id of a topic");
    }
    if (name == link_setting::source_partitions) return check_range(name, value, 1, INT32_MAX);
    if (name == link_setting::source_epoch) return check_range(name, value, 0, INT32_MAX / 2);
    if (name == link_setting::origin || name == link_setting::successor) return {};
    if (name == link_setting::since) return check_range(name, value, 0, INT64_MAX);
    return Error{ErrorCode::invalid_config, std::string(name) + " cannot be set for a topic"};
}

Status validate_of_link(std::string_view name, std::string_view value) {
    const auto [link, key] = link_and_key(name);
    if (!is_link_name(link)) {
        return Error{ErrorCode::invalid_config,
                     std::string(name) + " is not pabal.link.NAME.SETTING, with a name of " +
                         "letters, digits, '-' and '_'"};
    }
    if (key == "topics" || key == "exclude" || key == "groups") {
        const auto pattern = TopicPattern::parse(std::string(value), std::string(name));
        return pattern.ok() ? Status() : Error{ErrorCode::invalid_config, pattern.error().message};
    }
    if (key == "paused")
        return value == "true" || value == "false" ? Status()
                                                   : wrong_value(name, value, "true or false");
    if (key == "bytes.per.second") return check_range(name, value, 1, INT64_MAX);
    if (key == "interval.ms") return check_range(name, value, 10, 3'600'000);
    if (key == "cluster.id" || is_client_setting(key)) return {};
    if (key.starts_with(deleted_prefix) || key.starts_with(memo_prefix)) return {};
    return Error{ErrorCode::invalid_config, "a link has no setting " + std::string(key)};
}

}  // namespace

std::string_view text(LinkState state) {
    return state_names[static_cast<std::size_t>(state)];
}

std::optional<std::int64_t> count_in(std::string_view text) {
    std::int64_t number = -1;
    const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || rest != text.data() + text.size() || number < 0)
        return std::nullopt;
    return number;
}

TopicLink TopicLink::of(const ConfigMap& settings) {
    const auto value = [&](std::string_view name) {
        const auto found = settings.find(name);
        return found == settings.end() ? std::string_view() : std::string_view(found->second);
    };
    TopicLink link;
    link.name = value(link_setting::link);
    link.state = state_named(value(link_setting::state)).value_or(LinkState::none);
    link.fail_over_epoch =
        LeaderEpoch(static_cast<std::int32_t>(count_in(value(link_setting::epoch)).value_or(-1)));
    link.since = WallTime{count_in(value(link_setting::since)).value_or(-1)};
    link.own = value(link_setting::own);
    if (auto consents = consents_in(value(link_setting::consent)))
        link.consents = std::move(*consents);
    return link;
}

Error TopicLink::refusal(std::string_view topic) const {
    const std::string subject = "topic " + std::string(topic);
    if (is_being_restored(*this))
        return {ErrorCode::policy_violation, subject + " is being restored from a backup"};
    if (is_copy()) {
        return {ErrorCode::policy_violation, subject + " is a copy that only link " + name +
                                                 " changes; promote it or fail over first"};
    }
    return {ErrorCode::policy_violation,
            subject + " is sealed, because a link moves its writes to another cluster"};
}

std::map<std::string, LinkSettings> links_in(const ClusterImage& image) {
    std::map<std::string, LinkSettings> links;
    for (const auto& [name, value] : image.config(ResourceType::broker, "")) {
        const auto [link_name, key] = link_and_key(name);
        if (link_name.empty()) continue;
        LinkSettings& link = links[std::string(link_name)];
        if (key == "cluster.id") {
            link.cluster_id = value;
        } else if (key == "topics") {
            link.topics = value;
        } else if (key == "exclude") {
            link.exclude = value;
        } else if (key == "groups") {
            link.groups = value;
        } else if (key == "paused") {
            link.paused = value == "true";
        } else if (key == "bytes.per.second") {
            link.bytes_per_second = count_in(value).value_or(INT64_MAX);
        } else if (key == "interval.ms") {
            link.interval = Duration::milliseconds(count_in(value).value_or(1000));
        } else if (key.starts_with(deleted_prefix)) {
            link.deleted.emplace(key.substr(deleted_prefix.size()));
        } else if (!key.starts_with(memo_prefix)) {
            link.client.emplace(key, value);
        }
    }
    return links;
}

std::string setting_of_link(std::string_view link, std::string_view key) {
    return std::string(link_prefix).append(link).append(".").append(key);
}

bool is_secret_link_setting(std::string_view name) {
    return name.ends_with("password") || name.ends_with("secret") ||
           name.ends_with("sasl.jaas.config") || name.ends_with("ssl.keystore.key");
}

Status validate_link_setting(ResourceType type, std::string_view name, std::string_view value) {
    if (value.size() > INT16_MAX)
        return Error{ErrorCode::invalid_config, std::string(name) + " is longer than 32767 bytes"};
    if (type == ResourceType::topic) return validate_of_topic(name, value);
    return validate_of_link(name, value);
}

bool is_local_setting(std::string_view name) {
    return name == "min.insync.replicas" || name == "unclean.leader.election.enable" ||
           name.ends_with(".throttled.replicas") || name.starts_with("remote.") ||
           name.starts_with("local.retention.") || is_link_setting(name);
}

bool is_retention_setting(std::string_view name) {
    return std::ranges::count(retention_settings, name) > 0;
}

}  // namespace pabal::metadata
