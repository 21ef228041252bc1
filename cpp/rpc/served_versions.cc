#include "rpc/served_versions.h"

#include <algorithm>

#include "base/assert.h"

namespace pabal::rpc {

Status decode(wire::Reader& reader, VersionsResponse& response, int version) {
    const Status status = wire::decode(reader, response, version);
    return response.error_code == ErrorCode::unsupported_version ? Status() : status;
}

ServedVersions::ServedVersions() : served_(wire::api_table().size()) {
    constexpr int api_versions_version = 3;
    served_[static_cast<std::size_t>(wire::ApiVersionsRequest::api_key)] = {api_versions_version,
                                                                            api_versions_version};
}

wire::ApiVersionsRequest ServedVersions::request() {
    wire::ApiVersionsRequest request;
    request.client_software_name = "pabal";
    request.client_software_version = PABAL_VERSION;
    return request;
}

Status ServedVersions::learn(const wire::ApiVersionsResponse& response,
                             const io::Address& address) {
    if (response.error_code == ErrorCode::unsupported_version) {
        return Error{response.error_code,
                     "the broker at " + io::text(address) +
                         " is too old: pabal's clients need Apache Kafka 2.5 or newer"};
    }
    if (response.error_code != ErrorCode::none)
        return Error{response.error_code, io::text(address) + " rejected the ApiVersions request"};
    features_ = response.finalized_features;
    for (const auto& api : response.api_keys) {
        const auto key = static_cast<std::size_t>(api.api_key);
        if (api.api_key < 0 || key >= served_.size()) continue;
        served_[key] = {api.min_version, api.max_version};
    }
    return {};
}

Result<int> ServedVersions::version_of(wire::ApiKey api, const io::Address& address,
                                       wire::VersionRange usable) const {
    const wire::ApiRow* row = wire::find_api(api);
    ASSERT(row != nullptr, "the API of a request that is sent is in the table");
    const auto& theirs = served_[static_cast<std::size_t>(api)];
    const int version = std::min({theirs.max, row->versions.max, usable.max});
    if (theirs.empty() || version < std::max({theirs.min, row->versions.min, usable.min})) {
        return Error{ErrorCode::unsupported_version, io::text(address) + " does not serve " +
                                                         std::string(row->name) +
                                                         " in any version that this client knows"};
    }
    return version;
}

std::int16_t ServedVersions::feature_level(std::string_view name) const {
    for (const auto& feature : features_) {
        if (feature.name == name) return feature.max_version_level;
    }
    return 0;
}

}  // namespace pabal::rpc
