// The filter that makes a broker answer its clients as an older release of Apache Kafka. Made for
// one request; does nothing unless pabal.like.kafka is set, and nothing for other nodes or on the
// listeners of controllers. See docs/decisions/0081-an-older-kafka-is-a-filter.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "broker/context.h"
#include "broker/request.h"
#include "metadata/broker_config.h"
#include "metadata/kafka_release.h"
#include "wire/api_table.h"
#include "wire/api_versions.h"
#include "wire/update_features.h"

namespace pabal::broker {

class Exchange;

// The client with which a test cluster operates and restores its brokers. It keeps all requests and
// features, but it also creates a test's topics, so the rules for settings apply to it.
inline constexpr std::string_view owner_client_id = "pabal-cluster-owner";

class Imitation {
public:
    // Both arguments must outlive it.
    Imitation(const Context& context, const RequestContext& request);

    // Returns why the connection has to be closed, if the release lacks the request's version.
    Status check_version(const wire::ApiRow& api) const;
    // Clears the fields with which queues ask for more than Kafka's share groups offer.
    void skip_own_fields(Exchange* exchange) const;
    // Removes and lowers the versions and features that the release lacks.
    void filter(wire::ApiVersionsResponse* response) const;

    // For acks=all in a partition with fewer replicas than `min_in_sync`. Returns
    // NOT_ENOUGH_REPLICAS if the release refuses such a write.
    Status refuse_few_replicas(const metadata::PartitionImage& partition, int min_in_sync) const;
    // Returns UNSUPPORTED_VERSION if the release has only the preview of KIP-848, which is off.
    Status check_group_feature() const;
    // Removes the updates that the controller would judge differently, and returns their results.
    // If the response has an error, no update may be made.
    wire::UpdateFeaturesResponse settle(wire::UpdateFeaturesRequest* message) const;

    // Returns INVALID_REQUEST if such resources have no settings in the release.
    Status check_resource_type(metadata::ResourceType type) const;
    // Returns INVALID_CONFIG if a value is given to a setting that the release lacks.
    template <class Change>
    Status check_settings(metadata::ResourceType type, const std::vector<Change>& changes) const {
        for (const Change& change : changes) {
            if constexpr (requires { change.config_operation; }) {
                constexpr std::int8_t deletion = 1;
                if (change.config_operation == deletion) continue;
            }
            PABAL_TRY(check_setting(type, change.name));
        }
        return {};
    }
    // Removes the settings that the release lacks, except those that the metadata has.
    template <class Setting>
    void hide_settings(metadata::ResourceType type, std::vector<Setting>* settings) const {
        std::erase_if(*settings, [&](const Setting& setting) {
            return hides(type, setting.name, metadata::ConfigSource{setting.config_source});
        });
    }

private:
    Status check_setting(metadata::ResourceType type, std::string_view name) const;
    bool hides(metadata::ResourceType type, std::string_view name,
               metadata::ConfigSource source) const;

    const Context& context_;
    const RequestContext& request_;
    std::optional<metadata::KafkaRelease> of_settings_;
    std::optional<metadata::KafkaRelease> of_requests_;  // Empty for the owner, too.
};

}  // namespace pabal::broker
