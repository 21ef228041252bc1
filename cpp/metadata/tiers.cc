#include "metadata/tiers.h"

#include "security/text.h"

namespace pabal::metadata {

bool is_tiered(const ConfigMap& settings) {
    const auto found = settings.find(tier_setting);
    return found != settings.end() && security::to_lower(security::trim(found->second)) != "false";
}

bool is_tiered(const ClusterImage& image, std::string_view topic) {
    return is_tiered(image.config(ResourceType::topic, topic));
}

}  // namespace pabal::metadata
