#include "metadata/features.h"

#include <algorithm>

namespace pabal::metadata {

std::map<std::string, VersionRange> features_for(const ClusterImage& image) {
    std::map<std::string, VersionRange> features;
    for (const SupportedFeature& feature : supported_features())
        features[std::string(feature.name)] = feature.versions;
    for (const auto& [name, level] : image.features())
        if (name != "metadata.version") features[name].max = std::max(features[name].max, level);
    return features;
}

Status check_group_feature(const ClusterImage& image) {
    if (image.feature(group_feature) > 0 || image.metadata_version() < group_feature_level)
        return {};
    return Error{ErrorCode::unsupported_version,
                 "The consumer group protocol is disabled in this cluster; use the classic "
                 "protocol, or raise the feature group.version to 1."};
}

}  // namespace pabal::metadata
