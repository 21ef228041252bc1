#include "controller/copies.h"

#include <algorithm>

#include "controller/placement.h"
#include "controller/placer.h"
#include "metadata/image_records.h"
#include "metadata/linked_topics.h"
#include "metadata/links.h"
#include "metadata/restores.h"

namespace pabal::controller {
namespace {

using metadata::ClusterImage;
using metadata::ConfigMap;
using metadata::LinkState;
using metadata::Record;
using metadata::ResourceType;
using metadata::TopicLink;
namespace link_setting = metadata::link_setting;

Error violation(std::string why) {
    return {ErrorCode::policy_violation, std::move(why)};
}

std::optional<std::int32_t> number_in(const ConfigMap& settings, std::string_view name) {
    const auto found = settings.find(name);
    const auto number = found == settings.end() ? std::nullopt : metadata::count_in(found->second);
    if (!number) return std::nullopt;
    return static_cast<std::int32_t>(*number);
}

bool matches(const std::string& expression, const std::string& topic) {
    const auto pattern = metadata::TopicPattern::parse(expression);
    return pattern.ok() && metadata::chooses(*pattern, topic);
}

// Without this check, the right to create a topic would open every topic that the link may read.
Status check_link_covers(const std::string& name, const std::string& topic,
                         const ClusterImage& image) {
    const auto links = metadata::links_in(image);
    const auto link = links.find(name);
    if (link == links.end() || link->second.cluster_id.empty())
        return violation("there is no link '" + name + "' that could copy topic " + topic);
    const metadata::LinkSettings& settings = link->second;
    const bool is_excluded = !image.topic(topic) && matches(settings.exclude, topic);
    if (!matches(settings.topics, topic) || is_excluded || settings.deleted.contains(topic))
        return violation("link " + name + " does not copy topic " + topic);
    return {};
}

bool may_follow(LinkState before, LinkState after, bool has_failed_over) {
    using enum LinkState;
    if (before == after) return true;
    switch (before) {
        case copying:
        case paused: return after == copying || after == paused || after == failed_over;
        case sealed: return after != failed_over || has_failed_over;
        case failed_over: return after == sealed || after == none;
        case none: return after == sealed;
    }
    return false;
}

Status check_state(const std::string& topic, const TopicLink& before, const TopicLink& after,
                   const ClusterImage& image) {
    const auto named = [](LinkState state) {
        return state == LinkState::none ? "no state" : std::string(text(state));
    };
    if (metadata::is_being_restored(before)) {
        const bool stays_or_ends = after.state == before.state || after.state == LinkState::none;
        return stays_or_ends && after.name == before.name ? Status() : before.refusal(topic);
    }
    if (!may_follow(before.state, after.state, before.fail_over_epoch != no_leader_epoch)) {
        return violation("topic " + topic + " cannot go from " + named(before.state) + " to " +
                         named(after.state));
    }
    if (before.is_copy() && before.name != after.name) return before.refusal(topic);
    if (after.is_copy() && !before.is_copy()) return check_link_covers(after.name, topic, image);
    return {};
}

// Gives the partitions below `epoch` that leader epoch. Only a whole record can skip epochs.
void raise_epochs(const metadata::TopicImage& topic, LeaderEpoch epoch,
                  std::vector<Record>& records) {
    for (std::size_t index = 0; index < topic.partitions.size(); ++index) {
        metadata::PartitionImage partition = topic.partitions[index];
        if (partition.leader_epoch >= epoch) continue;
        partition.leader_epoch = epoch;
        ++partition.partition_epoch;
        records.push_back(metadata::partition_record(
            topic.id, PartitionIndex(static_cast<std::int32_t>(index)), partition));
    }
}

// Returns a leader epoch that no partition has had.
LeaderEpoch next_epoch(const metadata::TopicImage& topic) {
    LeaderEpoch epoch(0);
    for (const auto& partition : topic.partitions) epoch = std::max(epoch, partition.leader_epoch);
    return epoch + 1;
}

// Notes which limits of retention an operator has set for a copy. A copy with one of them takes
// neither from its source, whose size limit would otherwise undo a longer retention.ms.
void note_own_retention(const metadata::ConfigResource& resource, const ConfigChanges& changes,
                        const ConfigMap& current, std::vector<Record>& records) {
    const TopicLink link = TopicLink::of(current);
    // AlterConfigs also names the settings that it leaves as they are.
    const bool names_only_limits = std::ranges::all_of(
        changes, [](const auto& each) { return metadata::is_retention_setting(each.first); });
    std::string own;
    std::vector<std::string> others;
    for (const std::string_view limit : metadata::retention_settings) {
        const std::string key(limit);
        bool is_own = link.own.find(key) != std::string::npos;
        if (const auto change = changes.find(key); change != changes.end()) {
            const bool is_same = current.contains(key) && change->second == current.at(key);
            const bool is_chosen = link.is_copy() && (names_only_limits || !is_same);
            is_own = change->second && (is_own || is_chosen);
        }
        if (is_own) own += (own.empty() ? "" : ",") + key;
        if (!is_own) others.push_back(key);
    }
    if (own != link.own) {
        const auto value = own.empty() ? std::nullopt : std::optional(own);
        records.push_back(config_record(resource, link_setting::own, value));
    }
    if (own.empty() || !link.is_copy()) return;
    for (const std::string& key : others) records.push_back(config_record(resource, key, "-1"));
}

Status follow_source(const metadata::TopicImage& topic, const ConfigMap& settings,
                     const ClusterImage& image, Prng& random, std::vector<Record>& records) {
    const LeaderEpoch epoch = first_leader_epoch(settings);
    raise_epochs(topic, epoch, records);
    const std::size_t count = topic.partitions.size();
    const auto wanted =
        static_cast<std::size_t>(number_in(settings, link_setting::source_partitions).value_or(0));
    if (wanted <= count) return {};
    if (wanted - count > max_records_per_request) return too_many_records();
    const auto& first = topic.partitions.front();
    const auto replica_count = static_cast<int>(first.replicas.size() - first.adding.size());
    PABAL_TRY_ASSIGN(Placer placer, Placer::of(image, replica_count, random));
    const std::vector<Replicas> placed = placer.place(wanted - count, topic.partitions);
    for (std::size_t i = 0; i < placed.size(); ++i)
        records.push_back(new_partition(image, topic.id, count + i, placed[i], epoch, random));
    return {};
}

Status follow_topic(const metadata::ConfigResource& resource, const ConfigChanges& changes,
                    const ClusterImage& image, Prng& random, std::vector<Record>& records) {
    const std::string& name = resource.name;
    const ConfigMap& current = image.config(ResourceType::topic, name);
    const ConfigMap settings = with_changes(current, changes);
    const TopicLink before = TopicLink::of(current);
    const TopicLink after = TopicLink::of(settings);
    PABAL_TRY(check_state(name, before, after, image));
    // A request of the link names the source's partitions, so a late one fails after a fail-over.
    const bool by_link = changes.contains(link_setting::source_partitions);
    if (by_link && !before.is_copy()) return violation("topic " + name + " is not a copy");
    for (const auto& [key, value] : changes) {
        const auto found = current.find(key);
        if (found == current.end() ? !value : value == found->second) continue;
        if (key == link_setting::epoch) return violation(key + " cannot be changed");
        const bool is_limit = metadata::is_retention_setting(key);
        if (before.is_copy() && !by_link && !is_limit && !metadata::is_local_setting(key))
            return before.refusal(name);
        // The link has planned this before it knew, and plans anew after an error that may pass.
        if (by_link && is_limit && before.has_own_retention())
            return Error{ErrorCode::request_timed_out, "the copy has its own retention by now"};
    }
    if (!by_link) note_own_retention(resource, changes, current, records);

    const auto topic = image.topic(name);
    const auto remove = [&](const char* key) {
        if (settings.contains(key)) records.push_back(config_record(resource, key, std::nullopt));
    };
    if (after.state != LinkState::sealed) remove(link_setting::successor);
    if (by_link && after.is_copy()) return follow_source(*topic, settings, image, random, records);
    if (after.is_copy() && !before.is_copy() && before.fail_over_epoch != no_leader_epoch) {
        remove(link_setting::epoch);
        // The leader may cut off what it wrote after the fail-over. A follower would not notice
        // that while its last batch has the leader's epoch.
        raise_epochs(*topic, next_epoch(*topic), records);
    }
    if (metadata::is_being_restored(before) && !after.is_copy()) {
        // Its log has no open transactions and no live producers, so it needs no fail-over.
        remove(link_setting::source_id);
        remove(link_setting::source_epoch);
    } else if (before.is_copy() && !after.is_copy()) {
        const LeaderEpoch epoch = next_epoch(*topic);
        records.push_back(
            config_record(resource, link_setting::epoch, std::to_string(epoch.value())));
        raise_epochs(*topic, epoch, records);
        for (const char* key :
             {link_setting::consent, link_setting::source_id, link_setting::source_partitions,
              link_setting::source_epoch, link_setting::since, link_setting::origin})
            remove(key);
    }
    return {};
}

// A link with copies keeps its source: without it, they could neither follow nor be written.
Status check_links_stay(const ConfigChanges& changes, const ClusterImage& image) {
    for (const auto& [name, link] : metadata::links_in(image)) {
        const auto id = changes.find(metadata::setting_of_link(name, "cluster.id"));
        const auto address = changes.find(metadata::setting_of_link(name, "bootstrap.servers"));
        const bool loses_id = id != changes.end() && id->second != link.cluster_id;
        if (!loses_id && (address == changes.end() || address->second)) continue;
        for (const auto& [resource, settings] : image.configs()) {
            if (resource.type != ResourceType::topic) continue;
            const TopicLink topic = TopicLink::of(settings);
            if (!topic.is_copy() || topic.name != name) continue;
            return violation("link " + name + " still copies topic " + resource.name +
                             "; promote it, fail over or delete the topic first");
        }
    }
    return {};
}

}  // namespace

ConfigMap with_changes(ConfigMap settings, const ConfigChanges& changes) {
    for (const auto& [name, value] : changes) {
        if (value) {
            settings[name] = *value;
        } else {
            settings.erase(name);
        }
    }
    return settings;
}

Result<std::optional<TopicId>> id_of_new_copy(const std::string& topic, const ConfigMap& settings,
                                              const ClusterImage& image) {
    const auto is_of_link = [](const auto& each) { return metadata::is_link_setting(each.first); };
    if (std::ranges::none_of(settings, is_of_link)) return std::optional<TopicId>();
    const TopicLink link = TopicLink::of(settings);
    // Tools create topics with the settings of others, which may have been restored.
    if (metadata::is_from_backup(link) && link.state == LinkState::none)
        return std::optional<TopicId>();
    const auto named = settings.find(link_setting::source_id);
    if (!link.is_copy() || named == settings.end())
        return violation("only a link can create topic " + topic + " with settings of links");
    if (!metadata::is_from_backup(link)) PABAL_TRY(check_link_covers(link.name, topic, image));
    const TopicId id(*Uuid::parse(named->second));
    if (const auto other = image.topic(id))
        return violation("topic " + other->name + " has the id of the source's topic " + topic);
    return std::optional(id);
}

LeaderEpoch first_leader_epoch(const ConfigMap& settings) {
    if (const auto source = number_in(settings, link_setting::source_epoch))
        return LeaderEpoch(*source + metadata::leader_epoch_lead);
    return LeaderEpoch(number_in(settings, link_setting::epoch).value_or(0));
}

Status follow_link_changes(const metadata::ConfigResource& resource, const ConfigChanges& changes,
                           const ClusterImage& image, Prng& random, std::vector<Record>& records) {
    if (resource.type == ResourceType::topic)
        return follow_topic(resource, changes, image, random, records);
    if (resource.type == ResourceType::broker && resource.name.empty())
        return check_links_stay(changes, image);
    return {};
}

void remember_deleted_copy(const std::string& topic, const ClusterImage& image,
                           std::vector<Record>& records) {
    const metadata::ConfigResource cluster{ResourceType::broker, ""};
    const std::string link = TopicLink::of(image, topic).name;
    if (!image.config(cluster.type, "").contains(metadata::setting_of_link(link, "cluster.id")))
        return;
    const std::string key = std::string(metadata::deleted_prefix) + topic;
    records.push_back(config_record(cluster, metadata::setting_of_link(link, key), "true"));
}

}  // namespace pabal::controller
