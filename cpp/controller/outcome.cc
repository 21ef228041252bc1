#include "controller/outcome.h"

namespace pabal::controller {

Error invalid_request(std::string what) {
    return {ErrorCode::invalid_request, std::move(what)};
}

Error too_many_records() {
    return {ErrorCode::policy_violation, "The request asks for more than " +
                                             std::to_string(max_records_per_request) +
                                             " changes at once; split it into several."};
}

Status require_metadata_version(const metadata::ClusterImage& image, std::int16_t level,
                                const std::string& what) {
    if (image.metadata_version() >= level) return {};
    return Error{ErrorCode::unsupported_version,
                 what + " need metadata.version " + std::to_string(level) + "; the cluster has " +
                     std::to_string(image.metadata_version()) + "."};
}

}  // namespace pabal::controller
