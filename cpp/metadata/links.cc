#include "metadata/links.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "metadata/restores.h"
#include "metadata/topic_pattern.h"
#include "security/text.h"
#include "wire/link_config_table.h"

namespace pabal::metadata {
namespace {

constexpr std::string_view link_prefix = "pabal.link.";
// What the commands note about a link. The brokers only store it.
constexpr std::string_view memo_prefix = "memo.";
constexpr std::string_view state_names[] = {"", "copying", "paused", "sealed", "failed-over"};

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

const wire::ConfigRow* find_link_config(wire::ConfigScope scope, std::string_view name) {
    for (const wire::ConfigRow& row : wire::link_config_table()) {
        const std::string_view stem = row.name.substr(0, row.name.find('*'));
        const bool matches = row.name.ends_with('*') ? name.starts_with(stem) : name == stem;
        if (row.scope == scope && matches) return &row;
    }
    return nullptr;
}

bool is_security_setting_of_broker(std::string_view key) {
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

// Stricter than wire::parse_config, because the readers of these settings take the text as it is.
Status check_link_value(const wire::ConfigRow& row, std::string_view name, std::string_view value) {
    if (!row.allowed.empty() && std::ranges::count(row.allowed, value) == 0) {
        const auto others = row.allowed.first(row.allowed.size() - 1);
        return wrong_value(name, value,
                           fmt::format("{} or {}", fmt::join(others, ", "), row.allowed.back()));
    }
    if (!row.min) return {};
    const std::int64_t least = *row.min;
    const std::int64_t most = row.max.value_or(INT64_MAX);
    const auto number = count_in(value);
    if (number && *number >= least && *number <= most) return {};
    return wrong_value(name, value, fmt::format("a number from {} to {}", least, most));
}

Status validate_of_topic(std::string_view name, std::string_view value) {
    const wire::ConfigRow* row = find_link_config(wire::ConfigScope::topic, name);
    if (!row || row->update == wire::UpdateMode::read_only)
        return Error{ErrorCode::invalid_config, std::string(name) + " cannot be set for a topic"};
    const auto expect = [&](bool holds, const char* what) {
        return holds ? Status() : wrong_value(name, value, what);
    };
    if (name == link_setting::link)
        return expect(is_link_name(value) || value == restore_link, "the name of a link");
    if (name == link_setting::consent)
        return expect(consents_in(value).has_value(), "PARTITION:FROM:TO, separated by commas");
    if (name == link_setting::source_id) {
        const auto id = Uuid::parse(value);
        // Kafka reserves the smallest ids.
        return expect(id && std::ranges::any_of(id->bytes.begin(), id->bytes.end() - 1,
                                                [](auto byte) { return byte != 0; }),
                      "the id of a topic");
    }
    return check_link_value(*row, name, value);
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
    // These are listed, unlike the settings for a login.
    if ((key == "bootstrap.servers" || key.ends_with(".url")) && value.find('@') != value.npos) {
        return Error{ErrorCode::invalid_config,
                     std::string(name) + " has a login before an @: use the sasl.* settings"};
    }
    if (const auto* row = find_link_config(wire::ConfigScope::broker, setting_of_link("NAME", key)))
        return check_link_value(*row, name, value);
    if (is_security_setting_of_broker(key)) return {};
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
