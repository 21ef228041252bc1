#include "metadata/features.h"

#include <fmt/format.h>

namespace pabal::metadata {
namespace {

// A group would be stranded if its coordinator moved to Kafka 3.
Status check_brokers_know_groups(const ClusterImage& image) {
    for (const auto& [id, broker] : image.brokers()) {
        const auto range = broker.features.find("metadata.version");
        if (broker.fenced || range == broker.features.end()) continue;
        if (range->second.max >= group_feature_level) continue;
        return Error{ErrorCode::unsupported_version,
                     fmt::format("Broker {} runs Kafka 3, which lacks the consumer group protocol; "
                                 "use the classic protocol until it is replaced.",
                                 id.value())};
    }
    return {};
}

}  // namespace

std::int16_t highest_level_of(std::string_view feature) {
    for (const auto& [name, range] : supported_features())
        if (name == feature) return range.max;
    return 0;
}

Status check_features(const ClusterImage& image) {
    for (const auto& [name, level] : image.features()) {
        if (level <= highest_level_of(name)) continue;
        return Error{ErrorCode::unsupported_version,
                     fmt::format("the cluster has {} {}, which this version of pabal does not "
                                 "know: lower the feature with the version that raised it, or "
                                 "copy the topics to a new cluster with pabal link",
                                 name, level)};
    }
    return {};
}

bool may_be_kafka(const BrokerImage& broker) {
    return !broker.features.contains(std::string(pabal_feature.name));
}

Status check_group_feature(const ClusterImage& image) {
    if (image.feature(group_feature) > 0) return {};
    if (image.metadata_version() < group_feature_level) return check_brokers_know_groups(image);
    return Error{ErrorCode::unsupported_version,
                 "The consumer group protocol is disabled in this cluster; use the classic "
                 "protocol, or raise the feature group.version to 1."};
}

}  // namespace pabal::metadata
