// How a node finds out that its copy of the metadata is not whole, at its start or while it runs,
// and what it does then. See docs/decisions/0057-a-voter-that-lost-data-does-not-vote.md.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "io/disk_error.h"
#include "log/partition_log.h"
#include "runtime/quorum/quorum.h"

namespace pabal::runtime {
namespace {

constexpr Duration recovery_check_interval = Duration::seconds(10);

IoError without_other_voters(const std::string& damage, const std::string& advice) {
    return {0, damage + ". There is no other voter to copy the metadata from: " + advice};
}

IoError without_other_voters(const IoError& damage) {
    const std::string condition = io::is_unreadable(damage) ? "if the read error lasts, " : "";
    return without_other_voters(damage.message,
                                condition + "restore this node's log directories from a backup");
}

}  // namespace

// --- at the start

IoStatus Quorum::open() {
    PABAL_TRY(make_directory());
    PABAL_TRY_ASSIGN(marked_incomplete_, ports_.disk.exists(files_.marker_path()));
    PABAL_TRY_ASSIGN(const auto mark, mark_.read());
    PABAL_TRY_ASSIGN(auto stored, files_.read_state());
    found_state_ = std::move(stored.state);
    IoStatus loaded = load_log();
    if (!loaded.ok()) {
        const std::string reason = loaded.error().message;
        log_.reset();
        PABAL_TRY(files_.remove_derived());
        loaded = load_log();
        if (loaded.ok() && options_.log)
            options_.log->warning("rebuilt the indexes of the metadata log", {{"reason", reason}});
    }
    if (const std::string folder = loaded.ok() ? recovered_log() : ""; !folder.empty()) {
        if (options_.log) options_.log->info("the metadata can be read again", {{"from", folder}});
        log_.reset();
        PABAL_TRY(files_.move_back(folder));
        mark_ = SyncedMark(&ports_.disk, directory_);
        return open();
    }
    // A disk that refuses a call says nothing about the files.
    if (!loaded.ok() && !io::is_damage(loaded.error())) return loaded;
    if (loaded.ok() && fresh_ && !found_state_ && options_.holds_partitions && !marked_incomplete_)
        loaded = IoError{0, directory_ + " was missing or empty, but this node has partitions"};

    const auto notes = mark ? mark->notes : std::nullopt;
    if (!found_other_voters(loaded.ok(), notes)) {
        if (!loaded.ok()) return without_other_voters(loaded.error());
        if (stored.damage.empty()) return {};
        return without_other_voters(stored.damage, "remove the file; an only voter rebuilds it");
    }
    // With other voters, an epoch is saved before any of its records is written.
    if (loaded.ok() && stored.damage.empty() && !SABOTAGED("vote-is-not-saved")) {
        if (!found_state_) {
            if (!fresh_) stored.damage = files_.state_path() + " is missing";
        } else if (notes && notes->epoch > found_state_->epoch) {
            stored.damage = files_.state_path() + " is an old copy";
        } else if (log_->latest_epoch() > found_state_->epoch) {
            loaded = IoError{0, files_.state_path() + " has an earlier epoch than the log"};
        }
    }
    if (loaded.ok() && stored.damage.empty()) return {};
    return set_aside(loaded, stored.damage);
}

// Opens the newest snapshot and the log after it, and checks every batch.
IoStatus Quorum::load_log() {
    latest_snapshot_.reset();
    found_voters_ = raft::VoterHistory();
    bytes_since_snapshot_ = 0;
    PABAL_TRY(find_snapshot());
    PABAL_TRY(read_voters());
    PABAL_TRY(open_log());
    const metadata::SnapshotId snapshot = latest_snapshot_.value_or(metadata::SnapshotId{});
    if (log_->log_start_offset() > snapshot.end_offset)
        return IoError{0, directory_ + " lacks the snapshot or segment that ends at offset " +
                              std::to_string(log_->log_start_offset().value())};
    fresh_ = !latest_snapshot_ && log_->log_end_offset() == Offset(0);
    LeaderEpoch last_epoch = snapshot.epoch;
    bool has_wrong_epoch = false;
    const auto visit = [&](const MetadataEntry& entry) -> Status {
        const bool begins_epoch = entry.control_type == record::ControlRecordType::leader_change;
        has_wrong_epoch = begins_epoch ? entry.epoch <= last_epoch : entry.epoch != last_epoch;
        if (has_wrong_epoch)
            return Error{ErrorCode::corrupt_message, "its epoch does not fit the batch before it"};
        last_epoch = entry.epoch;
        bytes_since_snapshot_ += static_cast<std::int64_t>(entry.value.size());
        if (!entry.control_type) return {};
        return found_voters_.append(entry.offset, *entry.control_type, entry.value.view());
    };
    IoStatus visited = read(snapshot.end_offset, log_->log_end_offset(), visit);
    if (visited.ok() || has_wrong_epoch) return visited;
    PABAL_TRY_ASSIGN(const std::string segment, files_.damaged_segment(*log_));
    if (!segment.empty()) return visited;
    // The segments are intact, so an index is wrong or the disk has refused a read.
    return IoError{EIO, visited.error().message};
}

// Returns whether the metadata can be copied from another node, by the best evidence that is left.
bool Quorum::found_other_voters(bool log_is_intact,
                                const std::optional<SyncedMark::Notes>& notes) const {
    if (!options_.votes || marked_incomplete_) return true;
    const auto is_other = [this](const auto& voter) { return voter.id != options_.node_id; };
    const raft::Voters* written = found_voters_.voters();
    const bool names_other = written && std::ranges::any_of(*written, is_other);
    if (log_is_intact && written) return names_other;
    if (!log_is_intact && notes) return notes->has_other_voters;
    return names_other || options_.joins || std::ranges::any_of(options_.voters, is_other);
}

// Returns the folder with this voter's own log if the disk reads it again, or "". The voter has
// confirmed no other record as long as its new log is empty, so it is whole with the old one.
std::string Quorum::recovered_log() const {
    if (!marked_incomplete_ || log_end_offset() > Offset(0) || latest_snapshot_) return {};
    std::string folder = files_.unread_log();
    return !folder.empty() && files_.try_reading(folder).ok() ? folder : std::string();
}

// Gives up the log unless it was loaded, and quorum-state if its damage is not empty. Blocks.
IoStatus Quorum::set_aside(const IoStatus& loaded, const std::string& state_damage) {
    REACHED("damaged-metadata-is-set-aside");
    const std::string log_damage = loaded.ok() ? "" : loaded.error().message;
    const bool may_be_whole = options_.votes && !marked_incomplete_ && state_damage.empty() &&
                              !loaded.ok() && io::is_unreadable(loaded.error());
    if (options_.votes) {
        PABAL_TRY(files_.note_unread_log(""));
        marked_incomplete_ = true;
    }
    PABAL_TRY_ASSIGN(const std::string folder,
                     files_.move_aside(!log_damage.empty(), !state_damage.empty()));
    if (may_be_whole) PABAL_TRY(files_.note_unread_log(folder));
    next_recovery_check_ = ports_.clock.now() + recovery_check_interval;
    for (const std::string& damage : {log_damage, state_damage}) {
        if (damage.empty() || !options_.log) continue;
        // The advice after the first sentence is for a node that cannot heal.
        options_.log->warning(
            "set damaged metadata aside; fetching it again from the other voters",
            {{"reason", damage.substr(0, damage.find(". Restore"))}, {"kept_in", folder}});
    }
    if (!state_damage.empty()) found_state_.reset();
    if (log_damage.empty()) return {};
    mark_ = SyncedMark(&ports_.disk, directory_);
    return load_log();
}

// --- while the node runs

std::string Quorum::why_incomplete() const {
    if (healing_) return "this node is replacing a damaged file of its metadata log";
    if (!marked_incomplete_ && !machine_.state().incomplete) return {};
    if (leader() != no_broker)
        return "this controller lacks metadata, and does not vote until it has fetched it";
    return "this controller lacks metadata and does not vote; it waits for a majority of the "
           "voters to run with intact metadata";
}

// Called for each fetch, so that a node that cannot heal keeps saying why.
void Quorum::warn_while_incomplete() {
    const Instant time = ports_.clock.now();
    if (!options_.log || !machine_.state().incomplete || time < next_incomplete_warning_) return;
    next_incomplete_warning_ = time + Duration::seconds(10);
    options_.log->warning(why_incomplete(), {{"marker", files_.marker_path()}});
}

// If no leader has sent a record for so long, the other voters may be waiting for the same reason.
// Only a start takes the old log back.
void Quorum::stop_if_log_has_recovered() {
    const Instant time = ports_.clock.now();
    if (!marked_incomplete_ || time < next_recovery_check_) return;
    next_recovery_check_ = time + recovery_check_interval;
    if (const std::string folder = recovered_log(); !folder.empty())
        fail(IoError{0, folder + " can be read again: start this node again to go on with it"});
}

IoError Quorum::unreadable(Offset offset, IoError error) {
    if (!started_ || !is_running() || healing_) return error;
    // A failed read of the log does not say whether the process only lacked a descriptor.
    const auto tried = io::read_file(ports_.disk, directory_ + "/partition.metadata", 4096);
    if (!tried.ok() && io::may_pass(tried.error())) return error;
    healing_ = true;
    ++tasks_;
    // In the next turn, because the reader may be in the middle of a change of the leader.
    ports_.clock.post([this, offset, reason = error.message] { io::detach(heal(offset, reason)); });
    return error;
}

io::Task<void> Quorum::heal(Offset offset, std::string reason) {
    if (is_running()) {
        if (options_.log) options_.log->error("cannot read the metadata", {{"reason", reason}});
        if (has_other_voters()) machine_.resign(now());
        carry_out();
    }
    co_await wait_for_writes();
    // The image in memory has all published records, so this node need not give up its vote.
    if (is_running() && snapshot_action_ && keep_damaged_file().ok()) {
        auto written = snapshot_action_();
        co_await written;
    }
    co_await wait_for_writes();
    if (is_running()) {
        const IoStatus healed = start_over_if_unreadable(offset, reason);
        if (!healed.ok()) fail(healed.error());
    }
    healing_ = false;
    if (is_running()) {
        // Reports the high watermark again, to the reader that has failed.
        reported_high_watermark_ = Offset(0);
        carry_out();
    }
    if (--tasks_ == 0) tasks_ended_.notify_all();
}

io::Task<void> Quorum::wait_for_writes() {
    while (syncing_ || snapshot_count_ > 0) co_await sync_ended_.wait(&ports_.clock);
}

IoResult<std::string> Quorum::damaged_file() const {
    PABAL_TRY_ASSIGN(std::string segment, files_.damaged_segment(*log_));
    if (!segment.empty() || !latest_snapshot_) return segment;
    return files_.damaged_snapshot(*latest_snapshot_);
}

// Copies the file that the next snapshot deletes, unless it is missing or cannot be read.
IoStatus Quorum::keep_damaged_file() const {
    const auto path = damaged_file();
    if (!path.ok() || path->empty()) return {};
    PABAL_TRY_ASSIGN(const bool exists, ports_.disk.exists(*path));
    if (!exists) return {};
    auto copied = files_.copy_aside(*path);
    if (!copied.ok() && io::is_unreadable(copied.error())) return {};
    PABAL_TRY_ASSIGN(const std::string folder, std::move(copied));
    if (options_.log)
        options_.log->warning("set damaged metadata aside; replacing it with a snapshot",
                              {{"file", *path}, {"kept_in", folder}});
    return {};
}

// Blocks the shard, which is rare; nothing may use the log meanwhile.
IoStatus Quorum::start_over_if_unreadable(Offset offset, const std::string& reason) {
    const auto ignore = [](const MetadataEntry&) { return Status(); };
    const Offset start = log_start_offset();
    if (read_snapshot(ignore).ok() && read(start, log_end_offset(), ignore).ok() &&
        (offset <= start || read(offset, log_end_offset(), ignore).ok())) {
        if (options_.log) options_.log->info("the metadata can be read again");
        return {};
    }
    const auto path = damaged_file();
    if (!path.ok() && !io::is_unreadable(path.error())) return path.error();
    if (path.ok() && path->empty())
        return IoError{0, reason + "; check the disk, and restart this node"};
    const IoError damage = path.ok() ? IoError{0, reason} : io::unreadable(reason);
    if (!has_other_voters()) return without_other_voters(damage);
    PABAL_TRY(set_aside(damage, ""));
    machine_.log_lost(now());
    caught_up_ = false;
    abandon_fetch();
    return {};
}

}  // namespace pabal::runtime
