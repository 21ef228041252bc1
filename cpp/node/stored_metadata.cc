#include "node/stored_metadata.h"

#include <cerrno>
#include <map>
#include <optional>

#include "io/disk_error.h"
#include "log/batch_scanner.h"
#include "log/file_name.h"
#include "metadata/record.h"
#include "metadata/snapshot.h"
#include "record/record.h"
#include "runtime/quorum/quorum_files.h"
#include "wire/reader.h"

namespace pabal::node {
namespace {

bool is_about_partition(const Bytes& frame) {
    wire::Reader reader(frame);
    static_cast<void>(reader.unsigned_varint("frame version"));
    const std::uint32_t type = reader.unsigned_varint("api key");
    return type == wire::PartitionRecord::api_key || type == wire::PartitionChangeRecord::api_key;
}

}  // namespace

StoredMetadata::StoredMetadata(io::Disk& disk, const metadata::BrokerConfig& config, Scope scope)
    : folder_(config.metadata_log_directory() + "/__cluster_metadata-0"),
      scope_(scope),
      is_from_kafka_(runtime::QuorumFiles(&disk, folder_).is_from_kafka()) {
    const auto has_state = disk.exists(runtime::QuorumFiles(&disk, folder_).state_path());
    is_from_pabal_ = has_state.ok() && *has_state && !is_from_kafka_;
    const IoStatus outcome = read(disk);
    // The folder may be new, and a running server may delete a file at any time.
    if (outcome.ok() || outcome.error().errno_value == ENOENT || !status_.ok()) return;
    const bool is_healed = io::is_damage(outcome.error()) && !is_from_kafka_;
    if (scope == Scope::whole && !is_healed)
        status_ = Error{ErrorCode::kafka_storage_error, outcome.error().message};
}

// A broker that still uses ZooKeeper keeps a metadata log too, once the migration has begun.
bool StoredMetadata::is_in_kraft() const {
    return is_from_pabal_ || (image().metadata_version() > 0 && !is_migrating_);
}

IoStatus StoredMetadata::read(io::Disk& disk) {
    PABAL_TRY_ASSIGN(const auto entries, disk.list(folder_));
    std::optional<metadata::SnapshotId> snapshot;
    std::map<Offset, std::string> segments;
    for (const io::DirectoryEntry& entry : entries) {
        snapshot = std::max(snapshot, metadata::SnapshotId::parse(entry.name));
        if (const auto base = log::base_offset_of(entry.name, log::log_suffix))
            segments[*base] = folder_ + '/' + entry.name;
    }
    const Offset first = snapshot ? snapshot->end_offset : Offset(0);
    if (snapshot) PABAL_TRY(read_snapshot(disk, folder_ + '/' + snapshot->file_name()));
    for (const auto& [base, path] : segments) {
        const auto next = segments.upper_bound(base);
        if (next == segments.end() || next->first > first)
            PABAL_TRY(read_segment(disk, path, first));
    }
    return {};
}

IoStatus StoredMetadata::read_snapshot(io::Disk& disk, const std::string& path) {
    PABAL_TRY_ASSIGN(const std::string content,
                     io::read_file(disk, path, runtime::snapshot_limit_bytes));
    const auto header = metadata::read_snapshot(Bytes::copy_of(content), [&](const Bytes& frame) {
        take(frame, Offset(0));
        return Status();
    });
    return header.ok() ? IoStatus() : IoError{0, header.error().message};
}

IoStatus StoredMetadata::read_segment(io::Disk& disk, const std::string& path, Offset first) {
    PABAL_TRY_ASSIGN(const auto file, disk.open(path, io::OpenMode::read_only));
    PABAL_TRY_ASSIGN(const std::uint64_t size, file->size());
    log::BatchScanner scanner(*file, 0, static_cast<std::int64_t>(size),
                              log::BatchScanner::recovery_window);
    for (;;) {
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (!found) return {};
        if (scanner.batch().is_control() || scanner.batch().last_offset() < first) continue;
        PABAL_TRY_ASSIGN(const record::RecordBatchView batch, scanner.whole());
        if (!batch.crc_is_right()) {
            scope_ = Scope::without_partitions;  // Later records may now contradict the image.
            continue;
        }
        record::RecordReader reader(batch, batch.records());
        for (auto next = reader.next(); next.ok() && *next; next = reader.next())
            take(Bytes::copy_of((*next)->value.value_or(ByteView())), batch.base_offset());
    }
}

void StoredMetadata::take(const Bytes& frame, Offset offset) {
    const bool is_whole = scope_ == Scope::whole;
    if (!status_.ok() || (!is_whole && is_about_partition(frame))) return;
    const Status replayed = replay(frame, offset);
    if (replayed.ok()) return;
    if (replayed.error().code == ErrorCode::unsupported_version || (is_whole && is_from_kafka_))
        status_ = replayed;
}

Status StoredMetadata::replay(const Bytes& frame, Offset offset) {
    PABAL_TRY_ASSIGN(const metadata::Record record, metadata::decode(frame));
    // KIP-866: the state is 0 without a migration, and 3 after it.
    if (const auto* migration = std::get_if<wire::ZkMigrationStateRecord>(&record.content))
        is_migrating_ = migration->zk_migration_state == 1 || migration->zk_migration_state == 2;
    return loader_.replay(record, offset, LeaderEpoch(0), WallTime());
}

}  // namespace pabal::node
