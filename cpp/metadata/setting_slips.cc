#include "metadata/setting_slips.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/edit_distance.h"
#include "security/text.h"
#include "wire/config_table.h"

namespace pabal::metadata {
namespace {

constexpr auto scope = wire::ConfigScope::broker;
constexpr std::string_view of_listener = "listener.name.";
constexpr std::size_t longest_name = 200;

// A setting is guarded if its name contains one of these.
constexpr std::string_view guarded_parts[] = {
    // Access.
    "listener", "security.", "ssl.", "sasl.", "authorizer.", "principal.", "super.users", ".acl.",
    "reauth.",
    // Retention.
    "retention.ms", "retention.minutes", "retention.hours", "retention.bytes", "cleanup.policy",
    "compaction.lag",
    // Replication.
    "replication.factor", "min.insync.", "min.isr", "unclean.leader.election.enable", "log.flush.",
    "quorum.voters", "quorum.bootstrap.", "broker.rack", "pabal.sync.",
    // Directories.
    "log.dir"};

// How names begin that have a wrong word, such as a unit, and the settings that they stand for.
constexpr std::pair<std::string_view, std::string_view> stems[] = {
    {"authorizer", "authorizer.class.name"},
    {"ssl.client.auth", "ssl.client.auth"},
    {"log.retention", "log.retention.ms"},
    {"retention", "log.retention.ms"},
    {"default.retention", "log.retention.ms"},
    {"topic.retention", "log.retention.ms"},
    {"offsets.retention", "offsets.retention.minutes"},
    {"default.replica", "default.replication.factor"},
    {"replication.factor", "default.replication.factor"},
    {"min.insync", "min.insync.replicas"},
    {"minimum.insync", "min.insync.replicas"},
    {"transaction.state.log.min", "transaction.state.log.min.isr"},
    {"unclean.leader", "unclean.leader.election.enable"},
    {"min.isr", "min.insync.replicas"},
    {"log.director", "log.dirs"},
    {"metadata.dir", "metadata.log.dir"},
};

bool is_guarded(std::string_view setting) {
    return std::ranges::any_of(guarded_parts, [setting](std::string_view part) {
        return setting.find(part) != setting.npos;
    });
}

bool is_setting(std::string_view name) {
    return wire::find_config(scope, name) ||
           wire::find_unused_config(scope, wire::without_listener(name));
}

// Undoes the spelling of a container's variable, also with Bitnami's prefix.
std::string normalized(std::string_view name) {
    std::string dotted = security::to_lower(name);
    std::ranges::replace_if(dotted, [](char c) { return c == '_' || c == '-'; }, '.');
    std::string_view rest = dotted;
    security::skip(&rest, "kafka.");
    security::skip(&rest, "cfg.");
    return std::string(rest);
}

// Returns the broker's setting with nearly this name. It may lack "log.", or be the name of the
// topic's setting.
std::string_view nearest_setting(std::string_view name) {
    std::string_view nearest;
    std::size_t least = std::min<std::size_t>(name.size() / 4, 3) + 1;
    const auto compare = [&](std::string_view spelling, std::string_view setting) {
        const std::size_t letters = edit_distance(name, spelling);
        if (letters >= least) return;
        least = letters;
        nearest = setting;
    };
    for (const wire::ConfigRow& row : wire::config_table()) {
        if (row.scope == wire::ConfigScope::topic && !row.synonyms.empty())
            compare(row.name, row.synonyms.front().name);
        if (row.scope != scope) continue;
        compare(row.name, row.name);
        if (row.name.starts_with("log.retention.")) compare(row.name.substr(4), row.name);
    }
    for (const wire::UnusedConfig& unused : wire::unused_configs())
        if (unused.scope == scope) compare(unused.name, unused.name);
    return nearest;
}

// Returns `name` with the listener that it nearly names, or "".
std::string with_meant_listener(std::string_view name, const Properties& properties) {
    if (!security::skip(&name, of_listener)) return {};
    const std::string written = security::to_lower(name.substr(0, name.find('.')));
    std::string meant;
    // The map also names the listeners of other nodes, which may share the file.
    for (const char* setting : {"listener.security.protocol.map", "listeners"}) {
        const auto found = properties.find(setting);
        if (found == properties.end()) continue;
        for (const std::string_view entry : security::split(found->second, ',')) {
            const auto known = security::to_lower(security::trim(entry.substr(0, entry.find(':'))));
            if (known == written) return {};
            if (edit_distance(written, known) <= 2) meant = known;
        }
    }
    if (meant.empty()) return {};
    return fmt::format("{}{}{}", of_listener, meant, name.substr(written.size()));
}

}  // namespace

std::string meant_setting(std::string_view name) {
    if (name.size() > longest_name) return {};
    if (name.starts_with(of_listener)) {
        if (is_setting(security::to_lower(name))) return {};
        // The setting follows the listener's name, and perhaps a mechanism.
        std::size_t dot = name.find('.', of_listener.size());
        for (int parts = 0; parts < 2 && dot != name.npos; ++parts, dot = name.find('.', dot + 1)) {
            const std::string meant = meant_setting(name.substr(dot + 1));
            if (!meant.empty()) return std::string(name.substr(0, dot + 1)) + meant;
        }
        return {};
    }
    if (is_setting(name)) return {};
    const std::string written = normalized(name);
    if (const std::string_view nearest = nearest_setting(written); !nearest.empty())
        return std::string(is_guarded(nearest) ? nearest : "");
    for (const auto& [stem, setting] : stems)
        if (written.starts_with(stem)) return std::string(setting);
    return {};
}

std::string describe_slips(const Properties& properties) {
    std::string text;
    for (const auto& [name, value] : properties) {
        std::string meant = meant_setting(name);
        if (meant.empty() && is_guarded(wire::without_listener(name)))
            meant = with_meant_listener(name, properties);
        if (meant.empty() || security::trim(value).empty()) continue;
        const auto right = properties.find(meant);
        if (right != properties.end() && right->second == value) continue;
        text += fmt::format("{}{} is not a setting; write {}, or remove it",
                            text.empty() ? "" : ". ", name, meant);
    }
    return text;
}

}  // namespace pabal::metadata
