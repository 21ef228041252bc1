// A minor release of Apache Kafka that a broker for tests imitates (pabal.like.kafka): its APIs,
// features, settings and defaults, as cpp/schema/releases.table has them. A value.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "metadata/cluster_image.h"
#include "metadata/record.h"
#include "wire/api_key.h"
#include "wire/config_table.h"

namespace pabal::metadata {

class BrokerConfig;

class KafkaRelease {
public:
    struct Feature {
        VersionRange supported;
        std::int16_t initial_level = 0;  // In a new cluster.
    };

    // Returns nothing for a broker that answers as itself.
    static std::optional<KafkaRelease> imitated_by(const BrokerConfig& config);
    // Returns nothing if the table has no release of this name.
    static std::optional<KafkaRelease> named(std::string_view name);
    static KafkaRelease newest();

    // Returns a name such as "3.7".
    std::string_view name() const;
    bool is_before(std::string_view release) const;
    // Returns -1 if the release's brokers do not offer the API to clients.
    std::int16_t highest_version(wire::ApiKey api) const;
    std::optional<Feature> feature(std::string_view name) const;
    bool has_resource_type(ResourceType type) const;
    bool has_setting(ResourceType type, std::string_view name) const;
    // Returns nothing unless the default of this broker setting differs between releases.
    std::optional<std::string_view> changed_default(std::string_view name) const;

private:
    explicit KafkaRelease(std::size_t index) : index_(index) {}

    std::size_t index_;  // Counts from the oldest release.
};

// Returns the row with the bounds that the setting has in the release, if one is imitated.
wire::ConfigRow with_bounds_of(const std::optional<KafkaRelease>& release, wire::ConfigRow row);

// Returns the default of a setting on a broker with `config`; nothing if it is null.
std::optional<std::string_view> default_of(const BrokerConfig& config, const wire::ConfigRow& row);

// Removes those features from the first records of a cluster that are off in the imitated release,
// and that the filter for clients cannot just hide.
void leave_features_off(const BrokerConfig& config, std::vector<Record>* records);

}  // namespace pabal::metadata
