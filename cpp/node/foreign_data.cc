#include "node/foreign_data.h"

#include <fmt/format.h>

#include "metadata/features.h"
#include "metadata/setting_review.h"
#include "metadata/tiers.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::node {
namespace {

Status refuse_tiered_replicas(io::Disk& disk, const std::string& directory,
                              const metadata::ClusterImage& image) {
    const auto entries = disk.list(directory);
    if (!entries.ok()) return {};  // It is created later, or reported as offline.
    for (const io::DirectoryEntry& entry : *entries) {
        const auto partition = runtime::parse_partition_directory_name(entry.name);
        if (!partition || !metadata::is_tiered(image, partition->first)) continue;
        return Error{
            ErrorCode::invalid_config,
            fmt::format("log directory {} holds topic {}, which uses tiered storage ({}). pabal "
                        "cannot read its remote records: keep Kafka on this directory, and copy "
                        "the topics to a new cluster with pabal link. If the replica was deleted "
                        "or reassigned while this node was down, move the folder {} away",
                        directory, partition->first, metadata::tier_setting, entry.name)};
    }
    return {};
}

// Where pabal already runs, these have been without effect, and only get a warning.
Status check_takeover(const metadata::ClusterImage& image, BrokerId node) {
    constexpr auto broker = metadata::ResourceType::broker;
    for (const std::string& resource : {std::string(), std::to_string(node.value())}) {
        for (const auto& [name, value] : image.config(broker, resource)) {
            const auto review = metadata::review_stored_setting(broker, name, value);
            if (review.verdict == metadata::Verdict::refused)
                return Error{ErrorCode::invalid_config, "the dynamic setting " + review.text};
        }
    }
    return metadata::check_features(image);
}

}  // namespace

// Invariant: unknown-data-is-kept.
Status refuse_foreign_data(io::Disk& disk, const metadata::BrokerConfig& config,
                           const StoredMetadata& stored) {
    const std::string& folder = stored.folder();
    Status known = stored.status();
    if (known.ok() && stored.is_from_kafka())
        known = check_takeover(stored.image(), config.node_id());
    if (!known.ok()) return Error{known.error().code, folder + ": " + known.error().message};
    if (stored.is_from_kafka() && stored.is_migrating() && config.is_controller()) {
        return Error{ErrorCode::invalid_config,
                     folder +
                         " belongs to a cluster that is migrating from ZooKeeper: finish the "
                         "migration with Kafka first"};
    }
    for (const std::string& directory : config.log_directories())
        PABAL_TRY(refuse_tiered_replicas(disk, directory, stored.image()));
    return {};
}

}  // namespace pabal::node
