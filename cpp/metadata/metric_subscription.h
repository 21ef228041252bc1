// A subscription to the metrics of clients (KIP-714): the settings of one client-metrics resource.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "metadata/topic_pattern.h"

namespace pabal::metadata {

// What a subscription can select clients by.
struct ClientTraits {
    std::string_view instance_id;
    std::string_view id;
    std::string_view software_name;
    std::string_view software_version;
    std::string_view source_address;
    std::string_view source_port;
};

class MetricSubscription {
public:
    static constexpr std::int32_t default_interval_ms = 300'000;

    // Errors as in Kafka: INVALID_REQUEST for an unknown setting or an interval out of range,
    // otherwise INVALID_CONFIG.
    static Result<MetricSubscription> parse(const ConfigMap& settings);
    // Returns all settings of a subscription that has these, for DescribeConfigs.
    static std::vector<EffectiveConfig> describe(const ConfigMap& settings);

    bool matches(const ClientTraits& client) const;
    // The beginnings of the names of metrics; `*` stands for all.
    const std::vector<std::string>& prefixes() const { return prefixes_; }
    std::int32_t interval_ms() const { return interval_ms_; }

private:
    Status add_selector(const std::string& selector);

    std::vector<std::string> prefixes_;
    std::int32_t interval_ms_ = default_interval_ms;
    std::map<std::size_t, TopicPattern> patterns_;  // By the number of the trait.
};

}  // namespace pabal::metadata
