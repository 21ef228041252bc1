#include "log/recovery.h"

#include <algorithm>
#include <map>

#include "base/crc32c.h"
#include "base/probe.h"
#include "io/disk.h"
#include "io/disk_error.h"
#include "log/batch_scanner.h"
#include "log/checkpoint_text.h"
#include "log/epoch_learner.h"
#include "log/file_name.h"
#include "log/inventory.h"
#include "log/segment_check.h"

namespace pabal::log {
namespace {

constexpr std::uint64_t max_epoch_file_bytes = 16 << 20;
constexpr char hint[] = ". Restore the file, or move the directory away and lose its records";

bool ends_with(std::string_view name, std::string_view suffix) {
    return name.size() >= suffix.size() && name.substr(name.size() - suffix.size()) == suffix;
}

bool is_unreadable(const BatchScanner& scanner) {
    return scanner.stop() == BatchScanner::Stop::unreadable;
}

struct BatchEpoch {
    Offset last_offset;
    LeaderEpoch epoch;
};

// Returns the last batch that ends below `offset`, if there is one.
IoResult<std::optional<BatchEpoch>> batch_before(const PartitionLog::State& log, Offset offset) {
    for (std::size_t index = log.segment_of(offset - 1) + 1; index-- > 0;) {
        const Segment& segment = *log.segments[index];
        PABAL_TRY_ASSIGN(const std::int64_t end, segment.position_of(offset));
        if (end == 0) continue;
        PABAL_TRY_ASSIGN(const std::int64_t position, segment.boundary_at_or_below(end - 1));
        PABAL_TRY_ASSIGN(const auto file, segment.file());
        BatchScanner scanner(*file, position, end, record::header_size);
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (!found) break;
        return std::optional(
            BatchEpoch{scanner.batch().last_offset(), scanner.batch().leader_epoch()});
    }
    return std::optional<BatchEpoch>();
}

class Recovery {
public:
    Recovery(PartitionLog::State& log, const LogCheckpoint& checkpoint, WallTime now)
        : log_(log),
          checkpoint_(checkpoint),
          now_(now),
          gaps_(log.config.compacted || log.config.linked || checkpoint.was_compacted) {
        log.was_compacted = checkpoint.was_compacted;
        log.copies = checkpoint.copies;
    }

    IoStatus run();

private:
    IoStatus read_directory();
    IoStatus take_file(const io::DirectoryEntry& entry);
    IoResult<std::string> read_small(const std::string& file, std::uint64_t limit_bytes) const;
    IoStatus clear_leftovers();
    IoStatus finish_swap(Offset base);
    IoStatus make_segments();
    IoStatus read_epochs();
    bool batches_contradict(const LeaderEpochHistory& epochs) const;
    IoStatus learn_epochs();
    void note_epoch(const record::RecordBatchView& batch);

    bool standing_is(std::size_t index) const;
    IoResult<bool> end_without_scan();
    IoStatus scan();
    bool may_end_in_gap(const Segment& segment) const;
    // Sets `expected_` to the offset after the last valid batch. Returns false if the log was cut.
    IoResult<bool> scan_segment(std::size_t index, std::int64_t position);
    IoStatus note_legacy_gap(BatchScanner& scanner);
    IoResult<bool> has_wrong_label(const BatchScanner& scanner) const;
    // Both return true if the log goes on after the damage, and false if it was cut there.
    IoResult<bool> damaged(std::size_t index, std::int64_t position, std::int64_t file_size,
                           const std::string& reason, std::string read_failure);
    IoResult<bool> damaged_between(std::size_t index);
    IoResult<Extent> pass_damage(Segment& segment, IntactBatches& batches);
    bool is_copy_of_open_log() const;
    IoStatus judge_end();
    IoStatus check_suspects();
    bool notes_damage() const { return log_.copies != Copies::unknown; }
    IoStatus drop_segments_after(std::size_t index);
    IoStatus recover_producers();
    IoStatus sync_transaction_indexes();

    std::string path(Offset base) const { return file_path(log_.directory, base, log_suffix); }

    PartitionLog::State& log_;
    const LogCheckpoint& checkpoint_;
    WallTime now_;
    bool gaps_;                                           // Compaction may have removed batches.
    std::vector<std::pair<Offset, SegmentFiles>> files_;  // In ascending order.
    // Leftovers of an interrupted compaction: all names, and the base offsets of `.log.cleaned` and
    // `.log.swap`.
    std::vector<std::string> cleaned_;
    std::vector<std::string> swapped_;
    std::vector<Offset> cleaned_logs_;
    std::vector<Offset> swaps_;
    bool has_epochs_ = false;
    bool has_list_ = false;
    Inventory inventory_;
    EpochLearner learner_{&log_.epochs};
    bool clean_ = false;           // The files need no scan.
    bool standing_holds_ = false;  // The checkpoint's standing matches the files.
    bool saw_producers_ = false;
    bool was_truncating_ = false;  // The last process ended during a truncation.
    bool cut_synced_ = false;      // The scan has cut off a damaged end below the recovery point.
    Offset scan_start_;  // Everything from here on was read batch by batch.
    Offset expected_;    // The expected offset of the next batch.
};

IoStatus Recovery::run() {
    PABAL_TRY(read_directory());
    if (!cleaned_.empty() || !swapped_.empty()) {
        PABAL_TRY(clear_leftovers());
        PABAL_TRY(read_directory());
    }
    PABAL_TRY(make_segments());
    PABAL_TRY(read_epochs());

    PABAL_TRY_ASSIGN(clean_, end_without_scan());
    if (!clean_) PABAL_TRY(scan());
    // A loss of power may have kept the index entries of the batches that it took.
    if (clean_ && !checkpoint_.clean_shutdown && log_.active().has_transactions())
        PABAL_TRY(log_.active().transactions().truncate_to_offset(log_.log_end));
    PABAL_TRY(judge_end());
    PABAL_TRY(log_.sync_truncation());
    if (log_.log_end < checkpoint_.log_start_offset) {
        REACHED("recovery-begins-at-the-deleted");
        // All records here were deleted before the crash. The log continues at its log start
        // offset.
        PABAL_TRY(log_.remove_list());
        for (auto& segment : log_.segments) PABAL_TRY(segment->remove_files());
        log_.segments.clear();
        log_.log_end = checkpoint_.log_start_offset;
        log_.segments.push_back(log_.make_segment(log_.log_end, SegmentFiles{}, now_));
        PABAL_TRY(log_.active().create_file());
        log_.epochs.clear();
        standing_holds_ = false;
        scan_start_ = log_.log_end;
    }
    log_.log_start = std::max(checkpoint_.log_start_offset, log_.segments.front()->base());
    log_.recovery_point = std::min(checkpoint_.recovery_point, log_.log_end);
    if (clean_) log_.recovery_point = log_.log_end;
    if (standing_holds_) log_.standing = checkpoint_.standing;

    if (log_.epochs.truncate_from_end(log_.log_end)) log_.epochs_dirty = true;
    log_.epochs.truncate_from_start(log_.log_start);
    PABAL_TRY(recover_producers());
    PABAL_TRY(sync_transaction_indexes());
    if (!notes_damage()) return {};

    if (!inventory_.list) {
        if (!gaps_) PABAL_TRY(check_joins(log_, scan_start_));
        distrust_gaps(log_, checkpoint_, has_list_);
    }
    if (is_copy_of_open_log()) log_.mark_stale_from(Offset(0));
    PABAL_TRY(check_suspects());
    if (log_.stale_from) {
        PABAL_TRY(log_.rebuild_from(*log_.stale_from));
        PABAL_TRY(check_suspects());  // The replay may have met more damage.
    }
    const bool is_new = !has_list_ && log_.log_end == Offset(0);
    if (is_new || (inventory_.matches && clean_)) return {};
    return log_.write_list();
}

// Whether the checkpoint speaks of a flush that this folder has not seen, so that its derived files
// lag behind its batches.
bool Recovery::is_copy_of_open_log() const {
    if (checkpoint_.is_foreign || log_.log_end <= log_.log_start) return false;
    const std::optional<SegmentList>& list = inventory_.list;
    if (list && list->awaits_flush && checkpoint_.recovery_point >= log_.log_end) return true;
    return checkpoint_.clean_shutdown &&
           (!list || inventory_.has_unlisted || list->segments.back().size < log_.active().size());
}

// Compares the end of the log with what the disk is known to have had.
IoStatus Recovery::judge_end() {
    if (!notes_damage() || SABOTAGED("lost-end-is-believed")) return {};
    const bool has_peers = log_.copies == Copies::several;
    // The checkpoint may be older than a truncation, or stem from a topic of the same name.
    const bool is_binding =
        checkpoint_.clean_shutdown || (!was_truncating_ && !checkpoint_.is_by_name) || cut_synced_;
    Offset had = is_binding ? checkpoint_.recovery_point : Offset(0);
    if (is_binding && has_peers && checkpoint_.writes_survived)
        had = std::max(had, checkpoint_.high_watermark);
    const bool is_short = std::max(log_.log_end, checkpoint_.log_start_offset) < had;
    if (inventory_.has_lost_end && !log_.repair) {
        log_.repair = LogRepair{path(log_.active().base()), log_.active().size(), log_.log_end, 0,
                                "the end of the file is missing"};
    }
    if (!has_peers) {
        // A link copies the lost records again.
        if (!is_short || log_.config.linked) return {};
        PABAL_TRY(log_.active().create_file());
        log_.active().mark_cut();
        log_.repair.reset();
        log_.log_end = had;
        return log_.roll(now_);
    }
    LogTail tail{checkpoint_.tail};
    // A checkpoint that may be outdated may also be right.
    if (std::max(log_.log_end, checkpoint_.log_start_offset) < checkpoint_.recovery_point)
        tail.state = std::max(tail.state, LogTail::State::doubtful);
    if (is_short || inventory_.has_lost_end)
        tail = {LogTail::State::lost, checkpoint_.clean_shutdown && is_short ? had : Offset(-1)};
    if (tail.state <= log_.tail.state) return {};
    log_.tail = tail;
    return log_.write_tail();
}

IoStatus Recovery::check_suspects() {
    for (std::size_t index = 0; index < log_.segments.size(); ++index) {
        Segment& segment = *log_.segments[index];
        // Without a list, the index has no digest until it is read.
        if (!inventory_.list && segment.has_transactions() &&
            !segment.transactions().read_all().ok())
            segment.suspect();
        if (!segment.is_suspected()) continue;
        PABAL_TRY_ASSIGN(CheckPlan plan, log_.plan_check(index));
        SegmentCheck check(std::move(plan));
        PABAL_TRY(check.step(INT32_MAX));
        PABAL_TRY(log_.conclude(check, now_));
    }
    return {};
}

IoStatus Recovery::read_directory() {
    files_.clear();
    cleaned_.clear();
    swapped_.clear();
    cleaned_logs_.clear();
    swaps_.clear();
    log_.snapshots.clear();
    auto listed = log_.disk.list(log_.directory);
    if (!listed.ok()) {
        PABAL_TRY_ASSIGN(const bool exists, log_.disk.exists(log_.directory));
        if (exists) return listed.error();
        PABAL_TRY(log_.disk.make_directories(log_.directory));
        log_.new_names = true;
        return {};
    }
    for (const auto& entry : *listed) {
        if (!entry.is_directory) PABAL_TRY(take_file(entry));
    }
    return {};
}

IoStatus Recovery::take_file(const io::DirectoryEntry& entry) {
    const std::string& name = entry.name;
    if (name == leader_epoch_file) {
        has_epochs_ = true;
        return {};
    }
    if (name == truncation_marker_file) {
        log_.truncation_unsynced = was_truncating_ = true;
        return {};
    }
    has_list_ |= name == segment_list_file && notes_damage();
    if (name == incomplete_file && log_.copies == Copies::several) {
        PABAL_TRY_ASSIGN(const std::string end, read_small(log_.path_of(name), 4096));
        log_.tail = {end.empty() ? LogTail::State::doubtful : LogTail::State::lost,
                     Offset(number_of(end).value_or(-1))};
    }
    // Snapshots of the metadata quorum, which are not the log's.
    const bool of_quorum = name.find(".checkpoint") != std::string::npos;
    if (ends_with(name, deleted_suffix) || ends_with(name, ".tmp"))
        return of_quorum ? IoStatus() : log_.disk.remove(log_.directory + "/" + name);
    for (const bool swap : {false, true}) {
        const auto suffix = swap ? swap_suffix : cleaned_suffix;
        if (!ends_with(name, suffix)) continue;
        (swap ? swapped_ : cleaned_).push_back(name);
        const auto stem = std::string_view(name).substr(0, name.size() - suffix.size());
        if (const auto base = base_offset_of(stem, log_suffix))
            (swap ? swaps_ : cleaned_logs_).push_back(*base);
        return {};
    }
    if (const auto offset = base_offset_of(name, producer_snapshot_suffix)) {
        log_.snapshots.push_back(*offset);
        return {};
    }
    for (const auto suffix : segment_suffixes) {
        const auto base = base_offset_of(name, suffix);
        if (!base) continue;
        if (files_.empty() || files_.back().first != *base) files_.push_back({*base, {}});
        SegmentFiles& files = files_.back().second;
        const auto size = static_cast<std::int64_t>(entry.size);
        if (suffix == log_suffix) {
            files.log = size;
            if (size > INT32_MAX) {
                return IoError{0, log_.directory + "/" + name + " has " + std::to_string(size) +
                                      " bytes, but a segment has at most 2147483647"};
            }
        }
        if (suffix == offset_index_suffix) files.offset_index = size;
        if (suffix == time_index_suffix) files.time_index = size;
        if (suffix == transaction_index_suffix) files.transaction_index = size;
    }
    return {};
}

// An unreadable file counts as one with invalid content.
IoResult<std::string> Recovery::read_small(const std::string& file,
                                           std::uint64_t limit_bytes) const {
    auto text = io::read_file(log_.disk, file, limit_bytes);
    if (text.ok() || !notes_damage() || !io::is_unreadable(text.error())) return text;
    return std::string("unreadable");
}

// Finishes an interrupted compaction: removes segments that were being written, and completes the
// replacement of segments. PartitionLog::replace_segments renames the `.log` last, Kafka renames it
// first. So an index with a `.swap` name belongs to a `.log.cleaned`, to a `.log.swap`, or to a
// `.log` that is already in place. Every step may be interrupted again.
IoStatus Recovery::clear_leftovers() {
    REACHED("recovery-clears-a-compaction");
    const auto is_one_of = [](const std::vector<Offset>& bases, std::string_view stem) {
        return std::any_of(bases.begin(), bases.end(),
                           [&](Offset base) { return stem.starts_with(file_name(base, {})); });
    };
    for (const auto& name : swapped_) {
        const std::string path = log_.directory + "/" + name;
        const auto stem = std::string_view(name).substr(0, name.size() - swap_suffix.size());
        if (is_one_of(swaps_, stem)) continue;
        if (is_one_of(cleaned_logs_, stem)) {
            PABAL_TRY(log_.disk.remove(path));
        } else {
            PABAL_TRY(log_.disk.rename(path, log_.directory + "/" + std::string(stem)));
        }
    }
    for (const auto& name : cleaned_) {
        const std::string path = log_.directory + "/" + name;
        const auto stem = std::string_view(name).substr(0, name.size() - cleaned_suffix.size());
        if (!ends_with(stem, log_suffix)) PABAL_TRY(log_.disk.remove(path));
    }
    for (const Offset base : cleaned_logs_)
        PABAL_TRY(log_.disk.remove(path(base) + std::string(cleaned_suffix)));
    for (const Offset base : swaps_) PABAL_TRY(finish_swap(base));
    return log_.disk.sync_directory(log_.directory);
}

IoStatus Recovery::finish_swap(Offset base) {
    const std::string swap = path(base) + std::string(swap_suffix);
    PABAL_TRY_ASSIGN(const auto file, log_.disk.open(swap, io::OpenMode::read_write));
    PABAL_TRY_ASSIGN(const auto size, file->size());
    Offset end = base;
    BatchScanner scanner(*file, 0, static_cast<std::int64_t>(size));
    while (true) {
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (!found) break;
        end = scanner.batch().next_offset();
    }
    if (is_unreadable(scanner)) return io::unreadable(scanner.reason());
    for (const auto& [old_base, files] : files_) {
        if (old_base < base || (old_base >= end && old_base != base)) continue;
        // If its `.log` is missing, the old segment was removed already, and these files belong to
        // the new one.
        if (old_base == base && files.log < 0) continue;
        for (std::size_t i = std::size(segment_suffixes); i-- > 0;)
            PABAL_TRY(log_.disk.remove(file_path(log_.directory, old_base, segment_suffixes[i])));
    }
    for (std::size_t i = std::size(segment_suffixes); i-- > 0;) {
        const std::string target = file_path(log_.directory, base, segment_suffixes[i]);
        PABAL_TRY_ASSIGN(const bool exists, log_.disk.exists(target + std::string(swap_suffix)));
        if (exists) PABAL_TRY(log_.disk.rename(target + std::string(swap_suffix), target));
    }
    return {};
}

IoStatus Recovery::make_segments() {
    for (const auto& [base, files] : files_) {
        if (files.log >= 0) log_.segments.push_back(log_.make_segment(base, files, now_));
    }
    PABAL_TRY_ASSIGN(inventory_, take_inventory(log_, checkpoint_, has_list_));
    for (const auto& [base, files] : files_) {
        if (files.log >= 0) continue;
        // Indexes without a `.log` are useless, except for the aborts of a segment that is missed.
        PABAL_TRY(log_.disk.remove(file_path(log_.directory, base, offset_index_suffix)));
        PABAL_TRY(log_.disk.remove(file_path(log_.directory, base, time_index_suffix)));
        if (log_.segments.empty() || log_.segments[log_.segment_of(base)]->base() != base)
            PABAL_TRY(log_.disk.remove(file_path(log_.directory, base, transaction_index_suffix)));
    }
    log_.lists_snapshot = inventory_.list && inventory_.list->has_snapshot;
    if (log_.segments.empty()) {
        const Offset base = checkpoint_.log_start_offset;
        log_.segments.push_back(log_.make_segment(base, SegmentFiles{}, now_));
        // The name of the first file records where the log begins. Without a file it begins at 0.
        if (base > Offset(0)) PABAL_TRY(log_.active().create_file());
    }
    // Without a list, the checkpoint says where the log begins. A higher start would spread.
    const Offset start = checkpoint_.log_start_offset;
    if (!inventory_.list && log_.copies == Copies::several && !checkpoint_.is_foreign &&
        (checkpoint_.clean_shutdown || checkpoint_.writes_survived) &&
        start < log_.segments.front()->base()) {
        log_.segments.insert(log_.segments.begin(), log_.make_segment(start, {}, now_));
        log_.segments.front()->mark_cut();
        log_.mark_stale_from(start);
        return log_.segments.front()->create_file();
    }
    return {};
}

// Adds the epochs after the latest known one from the batches, including those below the recovery
// point, which no other step reads.
IoStatus Recovery::learn_epochs() {
    log_.epochs_dirty |= has_epochs_;
    // The scan learns the others, and knows damage when it sees it.
    const Offset scanned_from = notes_damage() && !checkpoint_.clean_shutdown
                                    ? checkpoint_.recovery_point
                                    : Offset(INT64_MAX);
    for (std::size_t i = 0; i < log_.segments.size(); ++i) {
        const auto& segment = log_.segments[i];
        if (segment->size() == 0) continue;
        const bool is_known = i + 1 < log_.segments.size() &&
                              log_.epochs.epoch_of(log_.end_of_segment(i)) != log_.epochs.latest();
        if (is_known) continue;
        // Legacy messages have no epochs. Writing the file anyway saves the next start this scan.
        log_.epochs_dirty = true;
        PABAL_TRY_ASSIGN(const auto file, segment->file());
        for (std::int64_t position = 0; position < segment->size();) {
            BatchScanner scanner(*file, position, segment->size());
            while (true) {
                PABAL_TRY_ASSIGN(const bool found, scanner.next());
                if (!found) break;
                const Offset base = scanner.batch().base_offset();
                const bool is_misplaced = log_.segment_of(base) != i || !segment->can_hold(base);
                if (is_misplaced) continue;  // It is damaged, which a check will find.
                if (base >= scanned_from) return {};
                note_epoch(scanner.batch());
            }
            if (!is_unreadable(scanner)) break;
            if (!notes_damage()) return io::unreadable(scanner.reason());
            log_.mark_stale_from(segment->base());
            const Extent rest{segment->base(), segment->base() + INT32_MAX, scanner.position(),
                              segment->size()};
            IntactBatches batches(*file, rest, segment->checksums(), nullptr);
            PABAL_TRY_ASSIGN(const Extent skipped, batches.skip_damage());
            position = skipped.end_position;
        }
    }
    return {};
}

// Kafka only appends to the epochs that it finds, and recovers segments without an index first. So
// if a crash of pabal left the file outdated, Kafka may have noted that an epoch begins later than
// it does. The last batch of each epoch shows that.
bool Recovery::batches_contradict(const LeaderEpochHistory& epochs) const {
    const Offset start = std::max(checkpoint_.log_start_offset, log_.segments.front()->base());
    // The scan learns the epochs from there on.
    const Offset scanned_from =
        checkpoint_.clean_shutdown
            ? log_.active().base() + INT32_MAX  // Above all offsets that the segment can hold.
            : log_.segments[log_.segment_of(checkpoint_.recovery_point)]->base();
    const auto is_wrong_before = [&](Offset end) {
        if (end <= start || end > scanned_from) return false;
        const auto batch = batch_before(log_, end);
        if (!batch.ok() || !*batch) return false;  // A check will find the damage.
        const auto [offset, epoch] = **batch;
        return offset >= start && epoch >= LeaderEpoch(0) && epochs.epoch_of(offset) != epoch;
    };
    for (const LeaderEpochHistory::Entry& entry : epochs.entries()) {
        // A log that pabal has never listed is probably Kafka's alone, and should open quickly.
        const Offset end = entry.start_offset;
        const bool begins_segment = log_.segments[log_.segment_of(end)]->base() == end;
        if ((has_list_ || begins_segment) && is_wrong_before(end)) return true;
    }
    return has_list_ && is_wrong_before(scanned_from);
}

IoStatus Recovery::read_epochs() {
    if (!has_epochs_) return learn_epochs();
    const std::string file = log_.directory + "/" + std::string(leader_epoch_file);
    PABAL_TRY_ASSIGN(const std::string text, read_small(file, max_epoch_file_bytes));
    auto parsed = LeaderEpochHistory::parse(text);
    const std::uint32_t checksum = crc32c(as_bytes(text));
    const bool is_listed = inventory_.list ? inventory_.list->epochs_checksum == checksum
                                           : !has_list_ || checkpoint_.is_foreign;
    if (parsed.ok() && checkpoint_.is_foreign && batches_contradict(*parsed)) {
        log_.epochs_dirty = true;
        return learn_epochs();
    }
    if (parsed.ok() && is_listed) {
        log_.epochs = std::move(*parsed);
        // A loss of power may have undone a truncation in the segments, but not in this file.
        if (log_.truncation_unsynced && !checkpoint_.writes_survived) return learn_epochs();
        if (inventory_.has_unlisted) return learn_epochs();  // The file is as old as the list.
        // The next list must not vouch for a file that was found wanting.
        log_.epochs_checksum = checksum;
    } else if (notes_damage() || text.find_first_not_of('\0') == std::string::npos) {
        // After a crash, the replaced file may just not have reached the disk.
        // Kafka leaves the file empty until a replica has its first epoch.
        const bool is_unused = text.empty() && checkpoint_.is_foreign;
        if (checkpoint_.clean_shutdown && !is_unused) log_.rebuilt.push_back(file);
        REACHED("epochs-are-learnt-again");
        log_.epochs_dirty = true;
        return learn_epochs();
    } else {
        return IoError{0, file + " is damaged: " + parsed.error().message};
    }
    return {};
}

bool Recovery::standing_is(std::size_t index) const {
    const auto& standing = checkpoint_.standing;
    if (!standing) return false;
    const Segment& segment = *log_.segments[index];
    return segment.base() == standing->segment_base && segment.size() >= standing->segment_size &&
           standing->end_offset >= segment.base() &&
           (standing->segment_size > 0) == (standing->end_offset > segment.base());
}

IoResult<bool> Recovery::end_without_scan() {
    Segment& last = log_.active();
    const auto know_end = [&] {
        const auto& standing = *checkpoint_.standing;
        REACHED("recovery-needs-no-scan");
        standing_holds_ = true;
        log_.log_end = standing.end_offset;
        scan_start_ = log_.log_end;
        if (standing.max_timestamp_offset >= Offset(0)) {
            last.set_max_timestamp({standing.max_timestamp, standing.max_timestamp_offset});
        }
        return true;
    };
    if (last.size() == 0 && log_.segments.size() == 1) {
        log_.log_end = scan_start_ = last.base();
        return checkpoint_.recovery_point <= last.base();
    }
    if (standing_is(log_.segments.size() - 1) &&
        last.size() == checkpoint_.standing->segment_size &&
        (checkpoint_.clean_shutdown ||
         checkpoint_.standing->end_offset <= checkpoint_.recovery_point)) {
        return know_end();
    }
    if (!checkpoint_.clean_shutdown || checkpoint_.standing) return false;

    // After Kafka's clean shutdown, only batches after the last index entry are read.
    const auto is_expected = [&] {
        return !notes_damage() || log_.log_end == checkpoint_.recovery_point;
    };
    if (last.size() == 0) {
        log_.log_end = scan_start_ = last.base();
        return is_expected();
    }
    const auto position = last.last_indexed_position();
    if (!position.ok()) return false;
    PABAL_TRY_ASSIGN(const auto file, last.file());
    Offset end = last.base();
    BatchScanner scanner(*file, *position, last.size());
    while (true) {
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (!found) break;
        end = scanner.batch().next_offset();
    }
    if (is_unreadable(scanner) && notes_damage() && end < checkpoint_.recovery_point) {
        last.suspect();
        log_.log_end = scan_start_ = checkpoint_.recovery_point;
        return true;
    }
    log_.log_end = scan_start_ = end;
    return scanner.stop() == BatchScanner::Stop::end && is_expected();
}

IoStatus Recovery::scan() {
    const std::size_t first = log_.segment_of(checkpoint_.recovery_point);
    // A replica that has copied a formerly compacted log has gaps, but no cleaner checkpoint.
    if (!gaps_ && checkpoint_.is_foreign) {
        PABAL_TRY_ASSIGN(gaps_, shows_compaction(log_, first));
        log_.was_compacted = gaps_;
    }
    std::int64_t position = 0;
    scan_start_ = log_.segments[first]->base();
    if (standing_is(first) && checkpoint_.standing->end_offset <= checkpoint_.recovery_point) {
        standing_holds_ = true;
        position = checkpoint_.standing->segment_size;
        scan_start_ = checkpoint_.standing->end_offset;
    }
    if (log_.epochs.truncate_from_end(scan_start_)) log_.epochs_dirty = true;
    expected_ = scan_start_;
    for (std::size_t index = first; index < log_.segments.size(); ++index) {
        Segment& segment = *log_.segments[index];
        if (index > first) {
            position = 0;
            if (segment.base() != expected_ && !may_end_in_gap(*log_.segments[index - 1])) {
                PABAL_TRY_ASSIGN(const bool goes_on, damaged_between(index));
                if (!goes_on) break;
            }
            expected_ = notes_damage() ? segment.base() : std::max(expected_, segment.base());
        }
        PABAL_TRY_ASSIGN(const bool whole, scan_segment(index, position));
        if (!whole) break;
        if (index + 1 == log_.segments.size()) break;
        const IoStatus closed = segment.close_for_appends();
        if (!notes_damage() || !segment.is_suspected()) PABAL_TRY(closed);
        if (segment.is_cut()) log_.mark_stale_from(segment.base());
    }
    log_.log_end = expected_;
    if (log_.log_end < checkpoint_.recovery_point) {
        // This is valid only after a truncation whose checkpoint was not yet persisted.
        const Segment& last = log_.active();
        log_.repair = LogRepair{path(last.base()), last.size(), log_.log_end, 0,
                                "it ends at offset " + std::to_string(log_.log_end.value()) +
                                    ", below the recovery point " +
                                    std::to_string(checkpoint_.recovery_point.value())};
    }
    return {};
}

// Compaction leaves gaps, but that of pabal only below the recovery point. Above it, a loss of
// power may have removed the end of a segment.
bool Recovery::may_end_in_gap(const Segment& segment) const {
    if (!gaps_) return false;
    if (expected_ < checkpoint_.recovery_point || checkpoint_.writes_survived) return true;
    if (checkpoint_.standing) return false;
    if (checkpoint_.is_foreign) return true;
    // The checkpoint may have been lost, so the size that the segment was closed with decides.
    // Without that, only a log that no other replica can refill gets the benefit of the doubt.
    if (!inventory_.list) {
        const bool lacks_checkpoint = checkpoint_.recovery_point == Offset(0);
        return log_.copies == Copies::several ? lacks_checkpoint && log_.was_compacted
                                              : lacks_checkpoint || !has_list_;
    }
    const std::vector<ListedSegment>& listed = inventory_.list->segments;
    return std::any_of(listed.begin(), listed.end() - 1, [&](const ListedSegment& closed) {
        return closed.base == segment.base() && closed.size == segment.size();
    });
}

IoResult<bool> Recovery::scan_segment(std::size_t index, std::int64_t position) {
    Segment& segment = *log_.segments[index];
    const std::int64_t file_size = segment.size();
    PABAL_TRY(segment.forget_indexes_from(position, expected_));
    if (segment.has_transactions()) {
        PABAL_TRY(position == 0 ? segment.remove_transactions()
                                : segment.transactions().truncate_to_offset(expected_));
    }
    if (position >= file_size) return true;

    PABAL_TRY_ASSIGN(const auto file, segment.file());
    BatchScanner scanner(*file, position, file_size, BatchScanner::recovery_window);
    std::string reason;
    while (true) {
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (!found) break;
        const auto& batch = scanner.batch();
        // A legacy message need not follow its predecessor; see `note_legacy_gap`.
        const bool is_near_listed_gap = segment.checksums().find(scanner.position()) != nullptr;
        const bool may_skip = gaps_ || batch.is_legacy() || is_near_listed_gap;
        if (batch.last_offset_delta() < 0 || !segment.can_hold(batch.last_offset()) ||
            batch.base_offset() < expected_ || (batch.base_offset() != expected_ && !may_skip)) {
            reason = "the batch has offsets " + std::to_string(batch.base_offset().value()) +
                     " to " + std::to_string(batch.last_offset().value()) + ", expected " +
                     std::to_string(expected_.value()) + " next";
            break;
        }
        auto checked = scanner.crc_is_right();
        if (is_unreadable(scanner)) break;
        PABAL_TRY_ASSIGN(const bool right, std::move(checked));
        if (!right && !SABOTAGED("recovery-skips-the-checksum")) {
            reason = "the batch checksum is wrong";
            break;
        }
        PABAL_TRY_ASSIGN(const bool is_mislabelled, has_wrong_label(scanner));
        if (is_mislabelled) {
            reason = "the batch's base offset or leader epoch does not fit its neighbours";
            break;
        }
        note_epoch(scanner.batch());
        if (batch.is_legacy() && !gaps_) PABAL_TRY(note_legacy_gap(scanner));
        if (scanner.batch().has_producer_id()) saw_producers_ = true;
        segment.checksums().add(batch.base_offset(), scanner.position(),
                                scanner.next_position() - scanner.position(),
                                batch.base_offset() > expected_);
        expected_ = scanner.batch().next_offset();
        segment.appended({scanner.batch().base_offset(), scanner.batch().last_offset(),
                          scanner.batch().max_timestamp().milliseconds, scanner.position(),
                          static_cast<std::int64_t>(scanner.batch().size())});
    }
    // The scan accepts any offset within a gap, so readers must still compare the checksums.
    if (!segment.checksums().runs().empty()) segment.forget_recent();
    log_.unflushed_bytes += segment.size() - position;
    if (scanner.stop() == BatchScanner::Stop::end) return true;

    if (reason.empty()) reason = scanner.reason();
    return damaged(index, scanner.position(), file_size, reason,
                   is_unreadable(scanner) ? reason : "");
}

// The scan learns the log's end and its epochs from fields that no checksum covers.
IoResult<bool> Recovery::has_wrong_label(const BatchScanner& scanner) const {
    const record::RecordBatchView& batch = scanner.batch();
    const LeaderEpoch epoch = batch.leader_epoch();
    const LeaderEpoch before = log_.epochs.latest().value_or(no_leader_epoch);
    const bool leaves_gap = batch.base_offset() > expected_;
    if (!notes_damage() || epoch == no_leader_epoch) return false;
    if (epoch == before && !leaves_gap) return false;
    const Offset synced = checkpoint_.recovery_point;
    if (leaves_gap && expected_ < synced && batch.last_offset() >= synced && !was_truncating_ &&
        !checkpoint_.is_foreign)
        return true;
    if (epoch < before) return true;
    PABAL_TRY_ASSIGN(const auto next, scanner.following());
    // Nothing confirms the offset of the log's last batch, which could win an election.
    if (leaves_gap && !next && expected_ >= std::max(synced, log_.active().base()) && has_list_ &&
        log_.copies == Copies::several && !log_.config.linked)
        return true;
    // If two batches agree, it is the metadata that is old.
    if (epoch > checkpoint_.leader_epoch && (!next || next->epoch != epoch)) return true;
    return next &&
           ((leaves_gap && next->base_offset <= batch.last_offset()) ||
            (next->epoch < epoch && next->epoch >= before && next->epoch >= LeaderEpoch(0)));
}

// Allows gaps in the log if one precedes the current message. Kafka may have compacted the topic
// years ago, and neither its settings nor a checkpoint need to show that any more.
IoStatus Recovery::note_legacy_gap(BatchScanner& scanner) {
    PABAL_TRY_ASSIGN(const Offset first, scanner.first_offset());
    if (first > expected_) gaps_ = log_.was_compacted = true;
    return {};
}

// Decides whether damage is the result of a crash, and is cut off, or lost data. `read_failure` is
// empty unless the disk cannot read the batch.
// Invariant: recovery-is-prefix.
IoResult<bool> Recovery::damaged(std::size_t index, std::int64_t position, std::int64_t file_size,
                                 const std::string& reason, std::string read_failure) {
    if (!notes_damage() && !read_failure.empty()) return io::unreadable(read_failure);
    Segment& segment = *log_.segments[index];
    const bool is_last = index + 1 == log_.segments.size();
    const bool is_synced = expected_ < checkpoint_.recovery_point;
    if (is_synced || checkpoint_.writes_survived) {
        PABAL_TRY_ASSIGN(const auto file, segment.file());
        const Offset end = is_last ? segment.base() + INT32_MAX : log_.end_of_segment(index);
        IntactBatches batches(*file, {expected_, end, position, file_size}, segment.checksums(),
                              nullptr);
        PABAL_TRY_ASSIGN(const Extent skipped, batches.skip_damage());
        const bool batches_follow = skipped.end_position < file_size;
        if (!notes_damage() && (is_synced || batches_follow || !is_last)) {
            std::string why = batches_follow ? "valid batches follow at position " +
                                                   std::to_string(skipped.end_position)
                                             : "later segments follow";
            why += " and the machine has not rebooted, so a crash does not explain this";
            if (is_synced) {
                why = "this is below the recovery point " +
                      std::to_string(checkpoint_.recovery_point.value()) +
                      ", so records that were safely on disk are lost";
            }
            return IoError{0, path(segment.base()) + " is damaged at position " +
                                  std::to_string(position) + " (offset " +
                                  std::to_string(expected_.value()) + "): " + reason + "; " + why +
                                  hint};
        }
        if (batches_follow || !is_last) {
            PABAL_TRY_ASSIGN(const Extent rest, pass_damage(segment, batches));
            expected_ = is_last ? rest.first : end;
            if (!is_last || rest.position == file_size) return true;
            position = rest.position;
            read_failure.clear();
        }
        if (read_failure.empty()) read_failure = batches.read_failure();
        // A killed process leaves a part of a batch, but never a whole one that is wrong.
        BatchScanner last(*file, position, file_size);
        PABAL_TRY_ASSIGN(const bool is_whole, last.next());
        inventory_.has_lost_end |= is_whole;
        cut_synced_ = expected_ < checkpoint_.recovery_point;
    }
    if (!read_failure.empty() && !checkpoint_.is_replaced) {
        return io::unreadable(read_failure +
                              ", so the end of the log is unknown. Let another replica lead, or "
                              "replace the file with a copy of its readable blocks");
    }
    inventory_.has_lost_end |= !read_failure.empty();
    log_.repair =
        LogRepair{path(segment.base()), position, expected_, file_size - position, reason};
    REACHED("recovery-cuts-damage");
    if (SABOTAGED("recovery-leaves-the-damage")) return false;
    PABAL_TRY(log_.remove_list());
    log_.begin_truncation();
    PABAL_TRY(segment.truncate(position, expected_));
    PABAL_TRY(drop_segments_after(index));
    return false;
}

// Keeps the rest of a damaged segment, and learns its epochs. Returns what follows its last intact
// batch.
IoResult<Extent> Recovery::pass_damage(Segment& segment, IntactBatches& batches) {
    REACHED("recovery-passes-damage");
    segment.set_size(batches.rest().end_position);
    segment.suspect();
    log_.mark_stale_from(segment.base());
    Extent rest = batches.rest();
    while (batches.rest().position < segment.size()) {
        PABAL_TRY_ASSIGN(const bool is_intact, batches.next());
        if (!is_intact) {
            PABAL_TRY(batches.skip_damage());
            continue;
        }
        rest = batches.rest();
        note_epoch(batches.scanner().batch());
    }
    return rest;
}

void Recovery::note_epoch(const record::RecordBatchView& batch) {
    if (learner_.learn(batch.leader_epoch(), batch.base_offset())) log_.epochs_dirty = true;
}

// Handles a segment before `index` that ends early, after a whole batch: its last writes are
// missing.
IoResult<bool> Recovery::damaged_between(std::size_t index) {
    Segment& before = *log_.segments[index - 1];
    if (notes_damage() && (expected_ < checkpoint_.recovery_point || checkpoint_.writes_survived)) {
        // A list knows better: a follower may have copied a gap.
        if (!inventory_.list) before.mark_cut();
        if (before.is_cut()) log_.mark_stale_from(before.base());
        return true;
    }
    const std::string reason = "it ends at offset " + std::to_string(expected_.value()) +
                               ", but the next segment begins at " +
                               std::to_string(log_.segments[index]->base().value());
    if (expected_ < checkpoint_.recovery_point) {
        return IoError{0, path(before.base()) + ": " + reason +
                              "; this is below the recovery point " +
                              std::to_string(checkpoint_.recovery_point.value()) +
                              ", so records that were safely on disk are lost" + hint};
    }
    if (checkpoint_.writes_survived) {
        return IoError{0, path(before.base()) + ": " + reason +
                              "; the machine has not rebooted, so a crash does not explain this" +
                              hint};
    }
    log_.repair = LogRepair{path(before.base()), before.size(), expected_, 0, reason};
    inventory_.has_lost_end |= before.is_cut();
    before.set_damage({});
    PABAL_TRY(log_.remove_list());
    log_.begin_truncation();
    PABAL_TRY(drop_segments_after(index - 1));
    return false;
}

// Removes all segments after `index`, as part of a truncation that `run` syncs.
IoStatus Recovery::drop_segments_after(std::size_t index) {
    if (log_.segments.size() == index + 1) return {};
    REACHED("recovery-drops-segments");
    // Removes the last segment first, so that another crash leaves no gap.
    while (log_.segments.size() > index + 1) {
        log_.repair->dropped_bytes += log_.active().size();
        PABAL_TRY(log_.active().remove_files());
        log_.segments.pop_back();
    }
    return {};
}

IoStatus Recovery::recover_producers() {
    if (SABOTAGED("recovery-forgets-producers")) return {};
    // Newer snapshots may include batches that were lost.
    PABAL_TRY(log_.remove_snapshots_above(scan_start_));
    if (standing_holds_ && !checkpoint_.standing->has_producers &&
        checkpoint_.standing->end_offset == scan_start_) {
        return saw_producers_ ? log_.replay_producers(scan_start_, scan_start_) : IoStatus();
    }
    // If the snapshot was lost, the batches are read instead.
    const bool lost = standing_holds_ ? checkpoint_.standing->has_producers : log_.lists_snapshot;
    if (clean_ && log_.snapshots.empty() && !lost) return {};
    const bool nothing_before =
        log_.snapshots.empty() && scan_start_ <= log_.segments.front()->base();
    if (nothing_before && !saw_producers_) return {};
    return log_.reload_producers(scan_start_);
}

// Syncs the transaction indexes that the scan has rebuilt below the recovery point. Later flushes
// do not cover them, and a start after a clean shutdown does not check them.
IoStatus Recovery::sync_transaction_indexes() {
    bool any = false;
    for (std::size_t i = log_.segment_of(scan_start_); i < log_.segments.size(); ++i) {
        const Segment& segment = *log_.segments[i];
        if (segment.base() >= checkpoint_.recovery_point) break;
        if (!segment.has_transactions()) continue;
        const auto& file = segment.transactions().file();
        if (!file) continue;
        PABAL_TRY(file->sync());
        any = true;
    }
    if (!any) return {};
    REACHED("recovery-syncs-aborted-transactions");
    return log_.disk.sync_directory(log_.directory);
}

}  // namespace

IoStatus recover(PartitionLog::State& log, const LogCheckpoint& checkpoint, WallTime now) {
    return Recovery(log, checkpoint, now).run();
}

}  // namespace pabal::log
