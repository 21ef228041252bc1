// The settings that describe links between clusters and the topics that they copy. A link has no
// other state; docs/reference/links.md explains each setting.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "metadata/cluster_image.h"

namespace pabal::metadata {

// The settings of a topic.
namespace link_setting {
inline constexpr const char* link = "pabal.link";
inline constexpr const char* state = "pabal.link.state";
inline constexpr const char* consent = "pabal.link.consent";
inline constexpr const char* successor = "pabal.link.successor";  // The cluster that sealed it.
inline constexpr const char* epoch = "pabal.link.epoch";          // Only the controller writes it.
// The limits of retention that were set for the copy itself. Only the controller writes it.
inline constexpr const char* own = "pabal.link.own";
// What the link has seen at the source. The controller adjusts the topic to them.
inline constexpr const char* source_id = "pabal.link.source.id";
inline constexpr const char* source_partitions = "pabal.link.source.partitions";
inline constexpr const char* source_epoch = "pabal.link.source.epoch";
inline constexpr const char* origin = "pabal.link.origin";  // The cluster that is written to.
inline constexpr const char* since = "pabal.link.since";
}  // namespace link_setting

// The settings that an operator may give a copy in place of its source's.
inline constexpr std::string_view retention_settings[] = {"retention.bytes", "retention.ms"};

// How far the leader epoch of a copy is set ahead of its source's. Consumers need it to be at
// least that of every batch, and the way back needs an old source to stay below it.
inline constexpr std::int32_t leader_epoch_lead = 1000;

// The member id with which a link commits. The coordinator keeps an offset that is larger.
inline constexpr std::string_view link_member_id = "pabal.link";
// The replica id with which a link asks for the end of a copy. It gets none until the copy has been
// compared with its source, because the log may still be cut.
inline constexpr BrokerId link_replica_id{-100};

enum class LinkState : std::uint8_t { none, copying, paused, sealed, failed_over };
std::string_view text(LinkState state);

// The offsets of a partition that the operator allows a copy to give up; see PartitionCopy.
struct Consent {
    Offset from;
    Offset to;  // Exclusive.
};

// What a topic's settings say about links.
struct TopicLink {
    static TopicLink of(const ConfigMap& settings);
    static TopicLink of(const ClusterImage& image, std::string_view topic) {
        return of(image.config(ResourceType::topic, topic));
    }

    bool is_copy() const { return state == LinkState::copying || state == LinkState::paused; }
    bool refuses_writes() const { return is_copy() || state == LinkState::sealed; }
    bool has_own_retention() const { return !own.empty(); }
    // POLICY_VIOLATION for a topic that refuses writes.
    Error refusal(std::string_view topic) const;

    std::string name;
    LinkState state = LinkState::none;
    LeaderEpoch fail_over_epoch = no_leader_epoch;  // The first epoch of this cluster's own writes.
    WallTime since;                                 // When the link created the topic.
    std::map<PartitionIndex, Consent> consents;
    std::string own;  // Some of `retention_settings`, separated by commas.
};

// The cluster-wide settings pabal.link.NAME.*.
struct LinkSettings {
    bool operator==(const LinkSettings&) const = default;

    ConfigMap client;        // bootstrap.servers and Kafka's settings for TLS and SASL.
    std::string cluster_id;  // Of the source. Without it, the link only looks at the source.
    std::string topics;
    std::string exclude;  // Topics that get no copy although they match `topics`.
    std::string groups;
    std::set<std::string> deleted;  // Copies that were deleted here and must not come back.
    bool paused = false;
    std::int64_t bytes_per_second = INT64_MAX;
    Duration interval = Duration::seconds(1);
};

// pabal.link.NAME.deleted.TOPIC lists a topic in `deleted`.
inline constexpr std::string_view deleted_prefix = "deleted.";

// Returns the links by name.
std::map<std::string, LinkSettings> links_in(const ClusterImage& image);
// Returns the full name of a link's setting.
std::string setting_of_link(std::string_view link, std::string_view key);

inline bool is_link_setting(std::string_view name) {
    return name == link_setting::link || name.starts_with("pabal.link.");
}
bool is_secret_link_setting(std::string_view name);
// Checks a setting of a topic, or of a link if `type` is broker. Error: INVALID_CONFIG.
Status validate_link_setting(ResourceType type, std::string_view name, std::string_view value);
// Returns whether a topic setting concerns this cluster's replicas or disks, so that a copy keeps
// its own value.
bool is_local_setting(std::string_view name);
bool is_retention_setting(std::string_view name);
// Returns a whole number that is not negative, or nothing.
std::optional<std::int64_t> count_in(std::string_view text);

}  // namespace pabal::metadata
