#include "metadata/kafka_release.h"

#include <algorithm>

#include "base/assert.h"
#include "metadata/broker_config.h"
#include "metadata/features.h"
#include "metadata/links.h"
#include "metadata/tiers.h"
#include "security/text.h"

namespace pabal::metadata {
namespace {

// The releases for which a row of the table holds, as indexes of `release_names`.
struct ReleaseSpan {
    std::size_t first;
    std::size_t last;

    bool contains(std::size_t release) const { return first <= release && release <= last; }
};

struct ReleaseApi {
    ReleaseSpan releases;
    wire::ApiKey key;
    std::int16_t highest_version;
};
struct ReleaseFeature {
    ReleaseSpan releases;
    std::string_view key;
    KafkaRelease::Feature feature;
};
struct ReleaseDefault {
    ReleaseSpan releases;
    std::string_view key;
    std::string_view value;
};
struct ReleaseSetting {
    ReleaseSpan releases;
    std::string_view key;
};

#include "metadata/kafka_releases.inc"

// Returns null if the release has no row with this key.
template <class Row, std::size_t count, class Key>
const Row* row_in_release(const Row (&rows)[count], std::size_t release, Key key) {
    for (const Row& row : rows)
        if (row.releases.contains(release) && row.key == key) return &row;
    return nullptr;
}

}  // namespace

std::optional<KafkaRelease> KafkaRelease::imitated_by(const BrokerConfig& config) {
    const auto& own = config.properties();
    const auto given = own.find("pabal.like.kafka");
    if (given == own.end()) return std::nullopt;
    const auto release = named(given->second);
    ASSERT(release, "the setting allows only releases of the table");
    return release;
}

std::optional<KafkaRelease> KafkaRelease::named(std::string_view name) {
    const auto* found = std::ranges::find(release_names, security::trim(name));
    if (found == std::end(release_names)) return std::nullopt;
    return KafkaRelease(static_cast<std::size_t>(found - release_names));
}

KafkaRelease KafkaRelease::newest() {
    return KafkaRelease(std::size(release_names) - 1);
}

std::string_view KafkaRelease::name() const {
    return release_names[index_];
}

bool KafkaRelease::is_before(std::string_view release) const {
    const auto other = named(release);
    ASSERT(other, "only releases of the table are compared");
    return index_ < other->index_;
}

std::int16_t KafkaRelease::highest_version(wire::ApiKey api) const {
    const ReleaseApi* row = row_in_release(release_apis, index_, api);
    return row ? row->highest_version : std::int16_t(-1);
}

std::optional<KafkaRelease::Feature> KafkaRelease::feature(std::string_view name) const {
    const ReleaseFeature* row = row_in_release(release_features, index_, name);
    return row ? std::optional(row->feature) : std::nullopt;
}

bool KafkaRelease::has_resource_type(ResourceType type) const {
    if (type == ResourceType::client_metrics)
        return highest_version(wire::ApiKey::push_telemetry) >= 0;
    return type != ResourceType::group || feature(group_feature);
}

bool KafkaRelease::has_setting(ResourceType type, std::string_view name) const {
    if (type == ResourceType::topic) {
        // Before 3.6, brokers accept these without describing them, so the table lacks them.
        const bool is_hidden = name == tier_setting || name.starts_with("local.retention.");
        return is_hidden || is_link_setting(name) ||
               row_in_release(release_topic_settings, index_, name);
    }
    if (type == ResourceType::group) return row_in_release(release_group_settings, index_, name);
    return type != ResourceType::broker || row_in_release(release_broker_settings, index_, name) ||
           std::ranges::count(release_broker_settings, name, &ReleaseSetting::key) == 0;
}

std::optional<std::string_view> KafkaRelease::changed_default(std::string_view name) const {
    const ReleaseDefault* row = row_in_release(release_defaults, index_, name);
    return row ? std::optional(row->value) : std::nullopt;
}

wire::ConfigRow with_bounds_of(const std::optional<KafkaRelease>& release, wire::ConfigRow row) {
    if (!release) return row;
    // KIP-1030 has raised this to 1 MiB, first for brokers and one release later for topics.
    constexpr std::int64_t least_segment_bytes = 14;
    if ((row.name == "log.segment.bytes" && release->is_before("4.0")) ||
        (row.name == "segment.bytes" && release->is_before("4.1")))
        row.min = least_segment_bytes;
    return row;
}

std::optional<std::string_view> default_of(const BrokerConfig& config, const wire::ConfigRow& row) {
    const auto release = KafkaRelease::imitated_by(config);
    const auto changed = release ? release->changed_default(row.name) : std::nullopt;
    return changed ? changed : row.default_value;
}

void leave_features_off(const BrokerConfig& config, std::vector<Record>* records) {
    const auto release = KafkaRelease::imitated_by(config);
    if (!release) return;
    std::erase_if(*records, [&](const Record& record) {
        const auto* level = std::get_if<wire::FeatureLevelRecord>(&record.content);
        if (!level) return false;
        // Clients can turn such a feature on.
        if (const auto feature = release->feature(level->name)) return feature->initial_level == 0;
        // This one changes elections and the rules for min.insync.replicas, without any request.
        return level->name == eligible_leaders_feature;
    });
}

}  // namespace pabal::metadata
