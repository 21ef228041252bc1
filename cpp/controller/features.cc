#include "controller/features.h"

#include <algorithm>
#include <set>
#include <string>

#include "controller/eligible_leaders.h"
#include "metadata/cluster_image.h"
#include "metadata/features.h"
#include "metadata/record.h"

namespace pabal::controller {
namespace {

using metadata::ClusterImage;
using metadata::Record;
using metadata::VersionRange;

// The numbers are those of UpdateFeatures.
enum class UpgradeType : std::int8_t {
    unknown = 0,
    upgrade = 1,
    safe_downgrade = 2,
    unsafe_downgrade = 3
};

// The levels of metadata.version that changed the records of the log. A downgrade below one of them
// would lose data.
constexpr std::int16_t levels_that_changed_records[] = {
    8,   // 3.4-IV0, migration
    11,  // 3.5-IV2, SCRAM
    13,  // 3.6-IV1, transactions
    14,  // 3.6-IV2, delegation tokens
    15,  // 3.7-IV0, controller registrations
    17,  // 3.7-IV2, directories
    23,  // 4.0-IV1, eligible leader replicas
    30,  // 4.3-IV0, cordoned directories
    32,  // 4.4-IV1, address ranges in ACLs
    33,  // 4.4-IV2, unregistered controllers
};

const VersionRange* served(std::string_view feature) {
    static const auto supported = metadata::supported_features();
    for (const auto& row : supported)
        if (row.name == feature) return &row.versions;
    return nullptr;
}

// Returns why a node with these features does not support `level`, or "". A node that does not list
// a feature supports level 0 only.
std::string refusal(const std::string& who, const std::map<std::string, VersionRange>& features,
                    const std::string& feature, std::int16_t level) {
    VersionRange range;
    if (auto found = features.find(feature); found != features.end()) range = found->second;
    if (level == 0 || (range.min <= level && level <= range.max)) return "";
    if (range.max == 0) return who + " does not support this feature.";
    return who + " only supports versions " + std::to_string(range.min) + "-" +
           std::to_string(range.max);
}

// Returns the level that `request` asks for, or else `otherwise`.
std::int16_t requested_level(const wire::UpdateFeaturesRequest& request, std::string_view feature,
                             std::int16_t otherwise) {
    for (const auto& update : request.feature_updates)
        if (update.feature == feature) return update.max_version_level;
    return otherwise;
}

// `metadata_version` is the level after the whole request.
Result<std::optional<Record>> plan(const wire::UpdateFeaturesRequest::FeatureUpdateKey& update,
                                   UpgradeType type, const ClusterImage& image,
                                   std::int16_t metadata_version, const KraftVersion& kraft) {
    const std::int16_t level = update.max_version_level;
    auto invalid = [&](const std::string& why) {
        return Error{ErrorCode::invalid_update_version,
                     "Invalid update version " + std::to_string(level) + " for feature " +
                         update.feature + ". " + why};
    };
    if (type != UpgradeType::upgrade && type != UpgradeType::safe_downgrade &&
        type != UpgradeType::unsafe_downgrade)
        return invalid("The controller does not support the given upgrade type.");
    if (level < 0) return invalid("A feature version cannot be less than 0.");
    const VersionRange* range = served(update.feature);
    if (!range || range->max == 0) {
        if (level != 0) return invalid("The local controller does not support this feature.");
    } else if (level < range->min || level > range->max) {
        return invalid("The local controller only supports versions " + std::to_string(range->min) +
                       "-" + std::to_string(range->max));
    }
    for (const auto& [id, broker] : image.brokers()) {
        const std::string why =
            refusal("Broker " + std::to_string(id.value()), broker.features, update.feature, level);
        if (!why.empty()) return invalid(why);
    }
    for (const auto& [id, controller] : image.controllers()) {
        const std::string why = refusal("Controller " + std::to_string(id.value()),
                                        controller.features, update.feature, level);
        if (!why.empty()) return invalid(why);
    }
    const bool of_quorum = update.feature == metadata::kraft_version_feature;
    const std::int16_t current = of_quorum ? kraft.level : image.feature(update.feature);
    if (level < current && type == UpgradeType::upgrade)
        return invalid(
            "Can't downgrade the version of this feature without setting the upgrade "
            "type to either safe or unsafe downgrade.");
    if (level > current && type != UpgradeType::upgrade)
        return invalid("Can't downgrade to a newer version.");
    if (of_quorum && level != current) {
        PABAL_TRY(kraft.change);
        // The quorum writes its own record; the response waits for this one.
        return std::optional<Record>(wire::NoOpRecord());
    }
    if (update.feature == metadata::eligible_leaders_feature && level > 0 &&
        metadata_version < metadata::eligible_replicas_level)
        return invalid("It depends on metadata.version level " +
                       std::to_string(metadata::eligible_replicas_level) + ".");
    if (update.feature == "metadata.version" && level < current) {
        const bool loses = std::any_of(
            std::begin(levels_that_changed_records), std::end(levels_that_changed_records),
            [&](std::int16_t changed) { return level < changed && changed <= current; });
        const std::string what = "Invalid metadata.version " + std::to_string(level) + ". ";
        if (loses && type == UpgradeType::unsafe_downgrade)
            return Error{ErrorCode::invalid_update_version,
                         what + "Unsafe metadata downgrade is not supported in this version."};
        if (loses)
            return Error{ErrorCode::invalid_update_version,
                         what +
                             "Refusing to perform the requested downgrade because it might "
                             "delete metadata information."};
    }
    if (level == current) return std::optional<Record>();
    wire::FeatureLevelRecord record;
    record.name = update.feature;
    record.feature_level = level;
    return std::optional<Record>(std::move(record));
}

}  // namespace

Outcome<wire::UpdateFeaturesResponse> update_features(const wire::UpdateFeaturesRequest& request,
                                                      int version,
                                                      const metadata::BrokerConfig& config,
                                                      const ClusterImage& image,
                                                      const KraftVersion& kraft) {
    Outcome<wire::UpdateFeaturesResponse> outcome;
    const std::int16_t metadata_version =
        requested_level(request, "metadata.version", image.metadata_version());
    std::set<std::string> seen;
    for (const auto& update : request.feature_updates) {
        UpgradeType type = static_cast<UpgradeType>(update.upgrade_type);
        // Version 0 has only one kind of downgrade.
        if (version == 0)
            type = update.allow_downgrade ? UpgradeType::safe_downgrade : UpgradeType::upgrade;
        auto planned = seen.insert(update.feature).second
                           ? plan(update, type, image, metadata_version, kraft)
                           : Result<std::optional<Record>>(Error{
                                 ErrorCode::invalid_request,
                                 "Feature '" + update.feature + "' is listed more than once."});
        if (!planned.ok()) {
            // One error stands for all features, in every version (KIP-1022).
            Outcome<wire::UpdateFeaturesResponse> refusal;
            refusal.response.error_code = planned.error().code;
            refusal.response.error_message = planned.error().message;
            return refusal;
        }
        if (version < 2) outcome.response.results.emplace_back().feature = update.feature;
        if (!*planned) continue;
        if (update.feature == metadata::eligible_leaders_feature) {
            if (update.max_version_level > 0)
                agree_on_min_in_sync(config, image, outcome.records);
            else
                forget_eligible({metadata::ResourceType::broker, ""}, image, outcome.records);
        }
        outcome.records.push_back(std::move(**planned));
    }
    // The consumer group protocol stays on when the cluster gets the feature that switches it.
    if (const std::string groups(metadata::group_feature);
        image.metadata_version() < metadata::group_feature_level &&
        metadata_version >= metadata::group_feature_level && !seen.contains(groups))
        outcome.records.emplace_back(wire::FeatureLevelRecord{groups, metadata::group_version});
    if (request.validate_only) outcome.records.clear();
    return outcome;
}

}  // namespace pabal::controller
