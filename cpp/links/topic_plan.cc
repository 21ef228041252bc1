#include "links/topic_plan.h"

#include <algorithm>
#include <set>

#include "metadata/cordon.h"
#include "metadata/linked_topics.h"
#include "runtime/partitions/internal_topics.h"

namespace pabal::links {
namespace {

using metadata::ConfigMap;
using metadata::LinkState;
using metadata::ResourceType;
using metadata::TopicLink;
using Kind = Finding::Kind;
namespace setting = metadata::link_setting;

constexpr const char* minimum_setting = "min.insync.replicas";
// A memo, because older brokers refuse other unknown settings of a link.
constexpr std::string_view copies_minimum_key = "memo.copies.minimum";

// These decide what a log accepts and how long it holds it, so a copy takes them over even from the
// source's defaults.
constexpr std::string_view content_settings[] = {
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.decompressed.message.bytes",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "segment.ms",
};

// Kafka 3.6 has split message.timestamp.difference.max.ms in two (KIP-937). Until 4.0, it holds for
// each of the two that is unlimited.
SeenSettings in_current_names(SeenSettings seen) {
    const auto old = seen.extract("message.timestamp.difference.max.ms");
    if (!old) return seen;
    const std::string unlimited = std::to_string(INT64_MAX);
    for (const char* name : {"message.timestamp.after.max.ms", "message.timestamp.before.max.ms"}) {
        SeenSetting& limit = seen.try_emplace(name, old.mapped()).first->second;
        if (limit.value == unlimited && old.mapped().value != unlimited) limit = old.mapped();
    }
    return seen;
}

void add_note(const std::string& topic, const std::string& text, Findings* findings) {
    std::string& all = findings->try_emplace(topic, Kind::note, "").first->second.text;
    all += (all.empty() ? "" : "; ") + text;
}

// A copy of such a topic has no lag, although it misses all new records.
std::optional<Finding> promoted_elsewhere(const std::string& topic, const SeenSettings& seen,
                                          const std::string& own_id) {
    const auto successor = seen.find(setting::successor);
    if (successor == seen.end() || successor->second.value == own_id) return std::nullopt;
    return Finding{Kind::problem,
                   "the source is sealed, because " + topic + " is already promoted to cluster " +
                       successor->second.value +
                       "; to get new records through the source, reverse that cluster's link"};
}

LeaderEpoch highest_epoch(const SeenTopic& topic) {
    LeaderEpoch highest(0);
    for (const auto& partition : topic.partitions)
        highest = std::max(highest, partition.leader_epoch);
    return highest;
}

}  // namespace

std::vector<std::string> copies_of(const std::string& link, const metadata::ClusterImage& image) {
    std::vector<std::string> copies;
    for (const auto& [resource, settings] : image.configs()) {
        if (resource.type != ResourceType::topic) continue;
        const TopicLink topic = TopicLink::of(settings);
        if (topic.is_copy() && topic.name == link) copies.push_back(resource.name);
    }
    return copies;
}

std::string why_not_original(const metadata::TopicImage& copy, const SeenCluster& source) {
    const auto found = source.topics.find(copy.name);
    if (found == source.topics.end() ||
        found->second.error == ErrorCode::unknown_topic_or_partition)
        return "the source no longer has the topic, or hides it from the link; the copy is kept";
    if (found->second.error != ErrorCode::none)
        return refusal(found->second.error, "DESCRIBE", copy.name).message;
    if (found->second.id == copy.id) return "";
    return "the source's topic was created anew: it has the id " + found->second.id.value().text() +
           ", the copy has " + copy.id.value().text();
}

bool TopicPlanner::is_excluded(const std::string& topic) const {
    return exclude_.ok() && metadata::chooses(*exclude_, topic);
}

std::vector<std::string> TopicPlanner::matching() const {
    const std::vector<std::string> copies = copies_of(name_, here_.image());
    std::set<std::string> names(copies.begin(), copies.end());
    const auto pattern = metadata::TopicPattern::parse(link_.topics);
    for (const auto& [name, topic] : source_.topics) {
        if (topic.internal || runtime::is_internal_topic(name)) continue;
        if (pattern.ok() && metadata::chooses(*pattern, name) && !is_excluded(name))
            names.insert(name);
    }
    return {names.begin(), names.end()};
}

std::optional<Finding> TopicPlanner::exception_for(const std::string& topic) const {
    const auto here = here_.image().topic(topic);
    const TopicLink link = TopicLink::of(here_.image(), topic);
    if (link.is_copy() && link.name == name_) {
        const std::string why = why_not_original(*here, source_);
        return why.empty() ? std::nullopt : std::optional(Finding{Kind::problem, why});
    }
    const SeenTopic& there = source_.topics.at(topic);
    if (there.error != ErrorCode::none || there.partitions.empty())
        return Finding{Kind::pending, refusal(there.error, "DESCRIBE", topic).message};
    if (there.id == TopicId())
        return Finding{Kind::problem, "it has no id: raise inter.broker.protocol.version to 2.8"};
    if (here && here->id != there.id)
        return Finding{Kind::problem, "another topic of that name exists here"};
    if (link.is_copy()) return Finding{Kind::note, "link " + link.name + " copies the topic"};
    if (here) return Finding{Kind::note, "the topic is written here"};
    if (link_.deleted.contains(topic)) return Finding{Kind::note, "the copy was deleted here"};
    return std::nullopt;
}

std::vector<std::string> TopicPlanner::wanted() const {
    std::vector<std::string> topics = matching();
    std::erase_if(topics, [&](const std::string& topic) { return exception_for(topic); });
    return topics;
}

TopicPlan TopicPlanner::plan(const SettingsOfTopics& settings, WallTime now) const {
    TopicPlan plan;
    for (const std::string& topic : matching()) {
        const auto seen = settings.find(topic);
        if (const auto exception = exception_for(topic)) {
            plan.findings.emplace(topic, *exception);
        } else if (seen == settings.end() || !seen->second.ok()) {
            const Error error = seen == settings.end() ? Error() : seen->second.error();
            const bool lasts = error.code == ErrorCode::topic_authorization_failed;
            plan.findings[topic] = {lasts ? Kind::problem : Kind::pending,
                                    "its settings cannot be read: " + error.message};
        } else if (origin_of(*seen->second) == own_id_ && !here_.image().topic(topic)) {
            plan.findings[topic] = {Kind::note,
                                    "the source has only a copy of this cluster's topic"};
        } else if (here_.image().topic(topic)) {
            ConfigMap of_copy = settings_of_copy(topic, *seen->second, &plan.findings);
            note_differences(topic, *seen->second, &plan.findings);
            adjust(topic, std::move(of_copy), &plan);
            if (const auto moved = promoted_elsewhere(topic, *seen->second, own_id_))
                plan.findings[topic] = *moved;
        } else {
            create(topic, settings_of_copy(topic, *seen->second, &plan.findings), now, &plan);
        }
    }
    return plan;
}

std::string TopicPlanner::origin_of(const SeenSettings& seen) const {
    const auto found = seen.find(setting::origin);
    return found == seen.end() ? source_.id : found->second.value;
}

ConfigMap TopicPlanner::settings_of_copy(const std::string& topic, const SeenSettings& seen,
                                         Findings* findings) const {
    ConfigMap settings;
    std::string refused;
    for (const auto& [name, each] : in_current_names(seen)) {
        if (metadata::is_local_setting(name)) continue;
        const bool decides_content = std::ranges::count(content_settings, name) > 0;
        if (!each.is_set && (!decides_content || here_.topic_value("", name) == each.value))
            continue;
        const Status valid = metadata::validate_config(ResourceType::topic, name, each.value);
        if (valid.ok()) {
            settings[name] = each.value;
        } else {
            refused += (refused.empty() ? "" : "; ") + valid.error().message;
        }
    }
    if (!refused.empty()) add_note(topic, "settings that are not copied: " + refused, findings);
    raise_minimum(topic, seen, &settings);
    const SeenTopic& there = source_.topics.at(topic);
    settings[setting::origin] = origin_of(seen);
    settings[setting::source_partitions] = std::to_string(there.partitions.size());
    settings[setting::source_epoch] = std::to_string(highest_epoch(there).value());
    return settings;
}

void TopicPlanner::raise_minimum(const std::string& topic, const SeenSettings& seen,
                                 ConfigMap* settings) const {
    const ConfigMap& of_links = here_.image().config(ResourceType::broker, "");
    const auto there = seen.find(minimum_setting);
    if (there == seen.end() ||
        !of_links.contains(metadata::setting_of_link(name_, copies_minimum_key)))
        return;
    const std::int64_t wanted =
        std::min(metadata::count_in(there->second.value).value_or(1), replica_count(topic));
    if (wanted > here_.topic_integer(topic, minimum_setting))
        (*settings)[minimum_setting] = std::to_string(wanted);
}

// Returns how many replicas the copy has, or will get.
std::int64_t TopicPlanner::replica_count(const std::string& topic) const {
    if (const auto copy = here_.image().topic(topic)) {
        std::size_t fewest = INT16_MAX;
        for (const auto& each : copy->partitions) fewest = std::min(fewest, each.replicas.size());
        return static_cast<std::int64_t>(fewest);
    }
    std::int64_t broker_count = 0;
    for (const auto& [id, broker] : here_.image().brokers())
        broker_count += metadata::is_cordoned(here_.image(), id) ? 0 : 1;
    const auto original = static_cast<std::int64_t>(source_.topics.at(topic).replica_count);
    return std::min(std::max(original, here_.broker_integer("default.replication.factor")),
                    broker_count);
}

void TopicPlanner::note_differences(const std::string& topic, const SeenSettings& seen,
                                    Findings* findings) const {
    const auto note = [&](const std::string& text) { add_note(topic, text, findings); };
    const auto tiered = seen.find("remote.storage.enable");
    if (tiered != seen.end() && tiered->second.value == "true") {
        note(
            "the source keeps old records in tiered storage, but the copy keeps all on its disks: "
            "remote.* and local.retention.* are not copied");
    }
    if (const TopicLink link = TopicLink::of(here_.image(), topic); link.has_own_retention())
        note("the copy has its own " + link.own + ", and does not follow the source's deletions");
    if (is_excluded(topic)) note("it is excluded, but its copy goes on until you delete it");
}

void TopicPlanner::create(const std::string& topic, ConfigMap settings, WallTime now,
                          TopicPlan* plan) const {
    const SeenTopic& there = source_.topics.at(topic);
    settings[setting::link] = name_;
    settings[setting::state] = text(LinkState::copying);
    settings[setting::source_id] = there.id.value().text();
    settings[setting::since] = std::to_string(now.milliseconds);
    auto& created = plan->created.emplace_back();
    created.name = topic;
    created.num_partitions = static_cast<std::int32_t>(there.partitions.size());
    created.replication_factor = static_cast<std::int16_t>(replica_count(topic));
    for (const auto& [name, value] : settings) created.configs.push_back({name, value});
    plan->findings[topic] = {Kind::pending, "the copy is not created yet"};
}

void TopicPlanner::adjust(const std::string& topic, ConfigMap settings, TopicPlan* plan) const {
    constexpr std::int8_t set = 0;
    constexpr std::int8_t remove = 1;
    const auto copy = here_.image().topic(topic);
    const SeenTopic& there = source_.topics.at(topic);
    const LeaderEpoch least = highest_epoch(there) + metadata::leader_epoch_lead / 2;
    bool differs = there.partitions.size() > copy->partitions.size() ||
                   std::ranges::any_of(copy->partitions,
                                       [&](const auto& each) { return each.leader_epoch < least; });
    // New epochs interrupt the consumers, so the copy does not follow each election of the source.
    if (!differs) settings.erase(setting::source_epoch);

    wire::IncrementalAlterConfigsRequest::AlterConfigsResource change;
    change.resource_type = static_cast<std::int8_t>(ResourceType::topic);
    change.resource_name = topic;
    const ConfigMap& current = here_.image().config(ResourceType::topic, topic);
    const bool has_own_retention = TopicLink::of(current).has_own_retention();
    const auto is_own = [&](const std::string& name) {
        return has_own_retention && metadata::is_retention_setting(name);
    };
    for (const auto& [name, value] : settings) {
        if (is_own(name)) continue;
        const auto found = current.find(name);
        const bool is_same = found != current.end() && found->second == value;
        differs =
            differs || (!is_same && (!metadata::is_link_setting(name) || name == setting::origin));
        change.configs.push_back({name, set, value});
    }
    for (const auto& [name, value] : current) {
        if (metadata::is_local_setting(name) || is_own(name) || settings.contains(name)) continue;
        differs = true;
        change.configs.push_back({name, remove, std::nullopt});
    }
    if (!differs) return;
    plan->changed.push_back(std::move(change));
    plan->findings[topic] = {Kind::pending, "the copy's settings or partitions are behind"};
}

}  // namespace pabal::links
