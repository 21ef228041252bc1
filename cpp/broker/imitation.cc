#include "broker/imitation.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "broker/exchange.h"
#include "broker/refusals.h"
#include "metadata/features.h"
#include "wire/describe_share_group_offsets.h"
#include "wire/share_fetch.h"

namespace pabal::broker {
namespace {

std::string imitated_name(const metadata::KafkaRelease& release) {
    return fmt::format("Kafka {}, which this cluster imitates,", release.name());
}

// Returns 0 if the release lacks the feature.
std::int16_t highest_level_in(const metadata::KafkaRelease& release, std::string_view name) {
    const auto feature = release.feature(name);
    return feature ? feature->supported.max : std::int16_t(0);
}

}  // namespace

Imitation::Imitation(const Context& context, const RequestContext& request)
    : context_(context), request_(request) {
    if (request.peer->role != ListenerRole::broker || is_node_client(request.client_id)) return;
    of_settings_ = metadata::KafkaRelease::imitated_by(context.config);
    if (request.client_id != owner_client_id) of_requests_ = of_settings_;
}

Status Imitation::check_version(const wire::ApiRow& api) const {
    if (!of_requests_ || request_.version <= of_requests_->highest_version(api.key)) return {};
    return Error{ErrorCode::unsupported_version,
                 fmt::format("{} lacks version {} of {}", imitated_name(*of_requests_),
                             request_.version, api.name)};
}

void Imitation::skip_own_fields(Exchange* exchange) const {
    if (!of_requests_) return;
    if (auto* fetch = exchange->messages<wire::ShareFetchRequest, wire::ShareFetchResponse>())
        fetch->request.is_extended = false;
    if (auto* offsets = exchange->messages<wire::DescribeShareGroupOffsetsRequest,
                                           wire::DescribeShareGroupOffsetsResponse>())
        offsets->request.is_extended = false;
}

void Imitation::filter(wire::ApiVersionsResponse* response) const {
    if (!of_requests_) return;
    const metadata::KafkaRelease& release = *of_requests_;
    for (auto& api : response->api_keys)
        api.max_version =
            std::min(api.max_version, release.highest_version(wire::ApiKey{api.api_key}));
    std::erase_if(response->api_keys,
                  [](const auto& api) { return api.max_version < api.min_version; });

    const auto is_unknown = [&](const auto& feature) { return !release.feature(feature.name); };
    std::erase_if(response->supported_features, is_unknown);
    std::erase_if(response->finalized_features, is_unknown);
    for (auto& feature : response->supported_features) {
        const metadata::VersionRange supported = release.feature(feature.name)->supported;
        feature.min_version = supported.min;
        feature.max_version = supported.max;
    }
    for (auto& feature : response->finalized_features)
        feature.min_version_level = feature.max_version_level =
            std::min(feature.max_version_level, highest_level_in(release, feature.name));
}

Status Imitation::refuse_few_replicas(const metadata::PartitionImage& partition,
                                      int min_in_sync) const {
    // Kafka 3.7 began to lower min.insync.replicas to the number of replicas.
    if (!of_settings_ || !of_settings_->is_before("3.7")) return {};
    return Error{ErrorCode::not_enough_replicas,
                 fmt::format("min.insync.replicas is {}, but the replication factor is {}, so {} "
                             "refuses acks=all; raise the replication factor, or lower the setting",
                             min_in_sync, partition.replicas.size(), imitated_name(*of_settings_))};
}

Status Imitation::check_group_feature() const {
    if (!of_requests_ || of_requests_->feature(metadata::group_feature)) return {};
    return Error{ErrorCode::unsupported_version,
                 imitated_name(*of_requests_) +
                     " lacks the consumer group protocol; use the classic protocol."};
}

wire::UpdateFeaturesResponse Imitation::settle(wire::UpdateFeaturesRequest* message) const {
    wire::UpdateFeaturesResponse response;
    if (!of_requests_) return response;
    const auto image = context_.image();
    std::erase_if(message->feature_updates, [&](const auto& update) {
        const std::int16_t level = update.max_version_level;
        const std::int16_t highest = highest_level_in(*of_requests_, update.feature);
        const bool seems_unchanged = level == highest && image->feature(update.feature) > highest;
        if (level <= highest && !seems_unchanged) return false;
        auto& result = response.results.emplace_back();
        result.feature = update.feature;
        if (seems_unchanged) return true;
        set_error(&result,
                  {ErrorCode::invalid_update_version,
                   fmt::format("Invalid update version {} for feature {}. {} supports at "
                               "most version {}.",
                               level, update.feature, imitated_name(*of_requests_), highest)});
        return true;
    });
    // With version 2 of the request, Kafka began to refuse all updates together (KIP-1022).
    if (of_requests_->highest_version(wire::ApiKey::update_features) < 2) return response;
    for (const auto& result : response.results)
        if (result.error_code != ErrorCode::none)
            return refuse<wire::UpdateFeaturesResponse>(*message, request_.version,
                                                        {result.error_code, *result.error_message});
    return response;
}

Status Imitation::check_resource_type(metadata::ResourceType type) const {
    if (!of_requests_ || of_requests_->has_resource_type(type)) return {};
    return Error{ErrorCode::invalid_request,
                 fmt::format("Unknown resource type {}: {} has no settings of {}.",
                             static_cast<int>(type), imitated_name(*of_requests_),
                             type == metadata::ResourceType::group ? "groups" : "client metrics")};
}

Status Imitation::check_setting(metadata::ResourceType type, std::string_view name) const {
    // Kafka stores any name for a broker, because a plug-in may read it.
    if (!of_settings_ || type == metadata::ResourceType::broker) return {};
    const bool is_group = type == metadata::ResourceType::group;
    // The controller suggests another name for one that no release has.
    const auto scope = is_group ? wire::ConfigScope::group : wire::ConfigScope::topic;
    const bool is_known = wire::find_config(scope, name) || wire::is_unused_config(scope, name);
    if (of_settings_->has_setting(type, name) || !is_known) return {};
    return Error{ErrorCode::invalid_config,
                 fmt::format("Unknown {} config name: {}. {} lacks this setting.",
                             is_group ? "group" : "topic", name, imitated_name(*of_settings_))};
}

bool Imitation::hides(metadata::ResourceType type, std::string_view name,
                      metadata::ConfigSource source) const {
    const bool is_stored = source != metadata::ConfigSource::default_value &&
                           source != metadata::ConfigSource::static_broker;
    return of_settings_ && !is_stored && !of_settings_->has_setting(type, name);
}

}  // namespace pabal::broker
