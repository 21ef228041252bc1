#include "node/foreign_data.h"

#include <fmt/format.h>

#include <map>
#include <optional>

#include "log/batch_scanner.h"
#include "log/file_name.h"
#include "metadata/features.h"
#include "metadata/image_loader.h"
#include "metadata/setting_review.h"
#include "metadata/snapshot.h"
#include "metadata/tiers.h"
#include "record/record.h"
#include "runtime/quorum/quorum_files.h"
#include "runtime/storage/partition_directory.h"
#include "wire/reader.h"

namespace pabal::node {
namespace {

// Most records are about partitions, and replaying them would slow every start down.
bool is_about_partition(const Bytes& frame) {
    wire::Reader reader(frame);
    static_cast<void>(reader.unsigned_varint("frame version"));
    const std::uint32_t type = reader.unsigned_varint("api key");
    return type == wire::PartitionRecord::api_key || type == wire::PartitionChangeRecord::api_key;
}

// The metadata in a folder, without the partitions. Includes what may not be committed.
class MetadataOutline {
public:
    IoStatus read(io::Disk& disk, const std::string& folder) {
        PABAL_TRY_ASSIGN(const auto entries, disk.list(folder));
        std::optional<metadata::SnapshotId> snapshot;
        std::map<Offset, std::string> segments;
        for (const io::DirectoryEntry& entry : entries) {
            snapshot = std::max(snapshot, metadata::SnapshotId::parse(entry.name));
            if (const auto base = log::base_offset_of(entry.name, log::log_suffix))
                segments[*base] = folder + '/' + entry.name;
        }
        if (snapshot) PABAL_TRY(read_snapshot(disk, folder + '/' + snapshot->file_name()));
        const Offset first = snapshot ? snapshot->end_offset : Offset(0);
        for (const auto& [base, path] : segments) {
            const auto next = segments.upper_bound(base);
            if (next == segments.end() || next->first > first)
                PABAL_TRY(read_segment(disk, path, first));
        }
        return {};
    }

    const metadata::ClusterImage& image() const { return loader_.image(); }
    bool is_migrating() const { return is_migrating_; }
    const Status& later_version() const { return later_version_; }

private:
    IoStatus read_snapshot(io::Disk& disk, const std::string& path) {
        PABAL_TRY_ASSIGN(const std::string content,
                         io::read_file(disk, path, runtime::snapshot_limit_bytes));
        const auto header =
            metadata::read_snapshot(Bytes::copy_of(content), [&](const Bytes& frame) {
                take(frame);
                return Status();
            });
        return header.ok() ? IoStatus() : IoError{0, header.error().message};
    }

    IoStatus read_segment(io::Disk& disk, const std::string& path, Offset first) {
        PABAL_TRY_ASSIGN(const auto file, disk.open(path, io::OpenMode::read_only));
        PABAL_TRY_ASSIGN(const std::uint64_t size, file->size());
        log::BatchScanner scanner(*file, 0, static_cast<std::int64_t>(size),
                                  log::BatchScanner::recovery_window);
        for (;;) {
            PABAL_TRY_ASSIGN(const bool found, scanner.next());
            if (!found) return {};
            if (scanner.batch().is_control() || scanner.batch().last_offset() < first) continue;
            PABAL_TRY_ASSIGN(const record::RecordBatchView batch, scanner.whole());
            if (!batch.crc_is_right()) continue;
            record::RecordReader reader(batch, batch.records());
            for (auto next = reader.next(); next.ok() && *next; next = reader.next())
                take(Bytes::copy_of((*next)->value.value_or(ByteView())));
        }
    }

    void take(const Bytes& frame) {
        if (!later_version_.ok() || is_about_partition(frame)) return;
        const Status replayed = replay(frame);
        if (!replayed.ok() && replayed.error().code == ErrorCode::unsupported_version)
            later_version_ = replayed;
    }

    Status replay(const Bytes& frame) {
        PABAL_TRY_ASSIGN(const metadata::Record record, metadata::decode(frame));
        // KIP-866: the state is 0 without a migration, and 3 after it.
        if (const auto* migration = std::get_if<wire::ZkMigrationStateRecord>(&record.content))
            is_migrating_ =
                migration->zk_migration_state == 1 || migration->zk_migration_state == 2;
        return loader_.replay(record, Offset(0), LeaderEpoch(0), WallTime());
    }

    metadata::ImageLoader loader_;
    Status later_version_;
    bool is_migrating_ = false;
};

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
Status refuse_foreign_data(io::Disk& disk, const metadata::BrokerConfig& config) {
    const std::string folder = config.metadata_log_directory() + "/__cluster_metadata-0";
    MetadataOutline outline;
    static_cast<void>(outline.read(disk, folder));  // What could be read is judged.
    Status known = outline.later_version();
    const bool takes_over = runtime::QuorumFiles(&disk, folder).is_from_kafka();
    if (known.ok() && takes_over) known = check_takeover(outline.image(), config.node_id());
    if (!known.ok()) return Error{known.error().code, folder + ": " + known.error().message};
    if (takes_over && outline.is_migrating() && config.is_controller()) {
        return Error{ErrorCode::invalid_config,
                     folder +
                         " belongs to a cluster that is migrating from ZooKeeper: finish the "
                         "migration with Kafka first"};
    }
    for (const std::string& directory : config.log_directories())
        PABAL_TRY(refuse_tiered_replicas(disk, directory, outline.image()));
    return {};
}

}  // namespace pabal::node
