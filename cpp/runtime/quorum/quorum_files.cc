#include "runtime/quorum/quorum_files.h"

#include <string_view>

#include "base/crc32c.h"
#include "io/disk.h"
#include "io/disk_error.h"
#include "log/batch_scanner.h"
#include "log/file_name.h"
#include "log/partition_log.h"
#include "record/record_batch.h"

namespace pabal::runtime {
namespace {

constexpr std::uint64_t state_limit_bytes = 1 << 20;
// The last field of quorum-state. Kafka ignores it, and writes the file without it.
constexpr std::string_view state_checksum_field = ",\"pabalChecksum\":";

// Ends a JSON object that lacks its closing brace.
std::string with_state_checksum(const std::string& fields) {
    return fields + std::string(state_checksum_field) + std::to_string(crc32c(as_bytes(fields))) +
           '}';
}

bool is_derived_from_segments(std::string_view name) {
    return name == "leader-epoch-checkpoint" || name.ends_with(log::offset_index_suffix) ||
           name.ends_with(log::time_index_suffix) ||
           name.ends_with(log::transaction_index_suffix) ||
           name.ends_with(log::producer_snapshot_suffix);
}

// Returns the offset after the intact batches with which a segment begins.
IoResult<Offset> end_of_intact_batches(const io::File& file, Offset base,
                                       const log::PartitionLog& log) {
    PABAL_TRY_ASSIGN(const std::uint64_t size, file.size());
    log::BatchScanner scanner(file, 0, static_cast<std::int64_t>(size),
                              log::BatchScanner::recovery_window);
    for (Offset next = base;;) {
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (scanner.stop() == log::BatchScanner::Stop::unreadable)
            return io::unreadable(scanner.reason());
        if (!found) return next;
        PABAL_TRY_ASSIGN(const record::RecordBatchView batch, scanner.whole());
        if (batch.base_offset() != next || metadata_batch_flaw(batch, next, log)) return next;
        next = batch.next_offset();
    }
}

}  // namespace

const char* metadata_batch_flaw(const record::RecordBatchView& batch, Offset offset,
                                const log::PartitionLog& log) {
    if (!batch.crc_is_right()) return "the checksum of its batch is wrong";
    if (offset < batch.base_offset() || batch.last_offset() < offset)
        return "the batch with this offset is missing";
    const LeaderEpoch epoch = batch.leader_epoch();
    if (offset >= log.log_start_offset() &&
        (log.epoch_of(offset) != epoch || log.epoch_of(batch.last_offset()) != epoch))
        return "the leader epoch of its batch is wrong";
    return nullptr;
}

IoResult<QuorumFiles::StoredState> QuorumFiles::read_state() const {
    const std::string path = state_path();
    PABAL_TRY_ASSIGN(const bool exists, disk_->exists(path));
    if (!exists) return StoredState();
    PABAL_TRY_ASSIGN(const std::string text, io::read_file(*disk_, path, state_limit_bytes));
    const std::size_t field = text.find(state_checksum_field);
    if (field != std::string::npos && text != with_state_checksum(text.substr(0, field)))
        return StoredState{std::nullopt, path + " is damaged: its checksum is wrong"};
    auto state = raft::QuorumState::parse(text);
    if (state.ok()) return StoredState{std::move(*state), ""};
    if (state.error().code == ErrorCode::unsupported_version)
        return IoError{0, path + ": " + state.error().message};
    return StoredState{std::nullopt, path + " is damaged: " + state.error().message};
}

bool QuorumFiles::is_from_kafka() const {
    const auto text = io::read_file(*disk_, state_path(), state_limit_bytes);
    return text.ok() && text->find(state_checksum_field) == std::string::npos;
}

IoStatus QuorumFiles::write_state(const raft::QuorumState& state) const {
    std::string text = state.text();
    text.pop_back();
    text = with_state_checksum(text);
    const std::string temporary = state_path() + ".tmp";
    PABAL_TRY(disk_->remove(temporary));
    PABAL_TRY_ASSIGN(const auto file, disk_->open(temporary, io::OpenMode::create_new));
    const ByteView pieces[] = {as_bytes(text)};
    PABAL_TRY(file->write(0, pieces));
    PABAL_TRY(file->sync());
    return disk_->rename(temporary, state_path());
}

IoStatus QuorumFiles::mark_incomplete(bool incomplete) const {
    if (incomplete) {
        PABAL_TRY_ASSIGN(const auto file, disk_->open(marker_path(), io::OpenMode::create));
        PABAL_TRY(file->sync());
    } else {
        PABAL_TRY(disk_->remove(marker_path()));
    }
    return disk_->sync_directory(directory_);
}

IoResult<std::string> QuorumFiles::damaged_segment(const log::PartitionLog& log) const {
    for (Offset next = log.log_start_offset(); next < log.log_end_offset();) {
        std::string path = log.file_of(next);
        const auto base = log::base_offset_of(path.substr(directory_.size() + 1), log::log_suffix);
        PABAL_TRY_ASSIGN(const bool exists, disk_->exists(path));
        if (!exists || !base) return path;
        PABAL_TRY_ASSIGN(const auto file, disk_->open(path, io::OpenMode::read_only));
        PABAL_TRY_ASSIGN(const Offset end, end_of_intact_batches(*file, *base, log));
        if (end <= next) return path;
        next = end;
    }
    return std::string();
}

IoResult<std::string> QuorumFiles::damaged_snapshot(metadata::SnapshotId id) const {
    std::string path = directory_ + "/" + id.file_name();
    PABAL_TRY_ASSIGN(const bool exists, disk_->exists(path));
    if (!exists) return path;
    PABAL_TRY_ASSIGN(const std::string content, io::read_file(*disk_, path, snapshot_limit_bytes));
    const auto header =
        metadata::read_snapshot(Bytes::copy_of(content), [](const Bytes&) { return Status(); });
    return header.ok() ? std::string() : path;
}

IoStatus QuorumFiles::remove_derived() const {
    PABAL_TRY_ASSIGN(const auto entries, disk_->list(directory_));
    for (const io::DirectoryEntry& entry : entries)
        if (is_derived_from_segments(entry.name))
            PABAL_TRY(disk_->remove(directory_ + "/" + entry.name));
    return {};
}

IoResult<std::string> QuorumFiles::make_folder() const {
    for (int number = 1;; ++number) {
        std::string folder = directory_ + "/damaged-" + std::to_string(number);
        PABAL_TRY_ASSIGN(const bool exists, disk_->exists(folder));
        if (exists) continue;
        PABAL_TRY(disk_->make_directories(folder));
        PABAL_TRY(disk_->sync_directory(directory_));
        return folder;
    }
}

IoResult<std::string> QuorumFiles::move_aside(bool with_log, bool with_state) const {
    PABAL_TRY_ASSIGN(std::string folder, make_folder());
    if (with_log) PABAL_TRY(remove_derived());
    PABAL_TRY_ASSIGN(const auto entries, disk_->list(directory_));
    // By name, pabal-synced comes after the log, so the next start notices an interrupted move.
    for (const io::DirectoryEntry& entry : entries) {
        const std::string path = directory_ + "/" + entry.name;
        const bool is_of_log = entry.name.ends_with(log::log_suffix) ||
                               metadata::SnapshotId::parse(entry.name) ||
                               entry.name == "pabal-synced";
        if ((with_log && is_of_log) || (with_state && path == state_path()))
            PABAL_TRY(disk_->rename(path, folder + "/" + entry.name));
    }
    PABAL_TRY(disk_->sync_directory(folder));
    PABAL_TRY(disk_->sync_directory(directory_));
    return folder;
}

IoStatus QuorumFiles::note_unread_log(const std::string& folder) const {
    return io::replace_file(*disk_, marker_path(), folder.substr(folder.rfind('/') + 1));
}

std::string QuorumFiles::unread_log() const {
    const auto name = io::read_file(*disk_, marker_path(), state_limit_bytes);
    return name.ok() && name->starts_with("damaged-") ? directory_ + "/" + *name : "";
}

IoStatus QuorumFiles::try_reading(const std::string& folder) const {
    PABAL_TRY_ASSIGN(const auto entries, disk_->list(folder));
    if (entries.empty()) return IoError{ENOENT, folder + " is empty"};
    Buffer buffer(1 << 20);
    for (const io::DirectoryEntry& entry : entries) {
        PABAL_TRY_ASSIGN(const auto file,
                         disk_->open(folder + "/" + entry.name, io::OpenMode::read_only));
        for (std::uint64_t at = 0; at < entry.size; at += buffer.size())
            PABAL_TRY(file->read(at, buffer.view()));
    }
    return {};
}

IoStatus QuorumFiles::move_back(const std::string& folder) const {
    // If this is interrupted, the node stays incomplete, and does not try again.
    PABAL_TRY(note_unread_log(""));
    PABAL_TRY(remove_derived());
    PABAL_TRY(disk_->remove(log::file_path(directory_, Offset(0), log::log_suffix)));
    PABAL_TRY_ASSIGN(const auto entries, disk_->list(folder));
    for (const io::DirectoryEntry& entry : entries)
        PABAL_TRY(disk_->rename(folder + "/" + entry.name, directory_ + "/" + entry.name));
    PABAL_TRY(disk_->sync_directory(directory_));
    PABAL_TRY(disk_->remove(folder));
    return mark_incomplete(false);
}

IoResult<std::string> QuorumFiles::copy_aside(const std::string& path) const {
    PABAL_TRY_ASSIGN(const std::string content, io::read_file(*disk_, path, snapshot_limit_bytes));
    PABAL_TRY_ASSIGN(std::string folder, make_folder());
    PABAL_TRY(io::replace_file(*disk_, folder + path.substr(directory_.size()), content));
    return folder;
}

}  // namespace pabal::runtime
