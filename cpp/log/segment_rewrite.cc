#include "log/segment_rewrite.h"

#include <algorithm>

#include "io/disk.h"
#include "log/file_name.h"
#include "record/batch_builder.h"
#include "record/control_record.h"

namespace pabal::log {
namespace {

// Returns the offsets of `batches`, or nothing unless they are one or more whole batches.
std::optional<Extent> extent_of(ByteView batches) {
    std::optional<Extent> extent;
    record::BatchWalker walker(batches, record::Formats::all);
    while (walker.position() < batches.size()) {
        const auto batch = walker.next();
        if (!batch.ok() || !*batch) return std::nullopt;
        if (!extent) extent.emplace().first = (*batch)->base_offset();
        extent->end = (*batch)->next_offset();
    }
    return extent;
}

}  // namespace

SegmentRewrite::SegmentRewrite(CheckPlan plan, Offset log_start,
                               std::vector<AbortedTransactionEntry> aborted)
    : plan_(std::move(plan)),
      path_(file_path(plan_.directory, plan_.extent.first, log_suffix) + ".tmp"),
      aborted_(std::move(aborted)),
      next_(std::max(plan_.extent.first, log_start)) {
    plan_.file = nullptr;
    plan_.extent.end_position = 0;
    plan_.files = {};
    plan_.checksums = {};
    plan_.is_cut = false;
}

bool SegmentRewrite::accepts(ByteView batches) const {
    const auto extent = extent_of(batches);
    // The log may start within the first batch.
    const Offset lowest = plan_.file ? next_ : plan_.extent.first;
    return extent && extent->first >= lowest && extent->end > next_ && extent->end <= end() &&
           plan_.extent.end_position + std::ssize(batches) <= INT32_MAX;
}

IoStatus SegmentRewrite::append(ByteView batches) {
    if (!plan_.file) {
        PABAL_TRY(plan_.disk->remove(path_));
        PABAL_TRY_ASSIGN(plan_.file, plan_.disk->open(path_, io::OpenMode::create_new));
    }
    const auto extent = extent_of(batches);
    if (!extent) return {};
    std::int64_t& size = plan_.extent.end_position;
    PABAL_TRY(plan_.file->write(static_cast<std::uint64_t>(size), {&batches, 1}));
    size += std::ssize(batches);
    next_ = extent->end;
    return {};
}

IoStatus SegmentRewrite::give_up_to(Offset offset) {
    has_given_up_ = true;
    for (const AbortedTransactionEntry& aborted : aborted_) {
        if (aborted.last_offset < next_ || aborted.last_offset >= offset) continue;
        PABAL_TRY(append_empty_to(aborted.last_offset));
        const Bytes marker = record::end_transaction_marker(
            record::ControlRecordType::abort, aborted.producer, ProducerEpoch(0), 0, WallTime{0});
        const auto prefix =
            record::patched_prefix(*record::RecordBatchView::parse(marker), next_,
                                   plan_.epochs.epoch_of(next_).value_or(no_leader_epoch));
        std::vector<std::uint8_t> placed(marker.begin(), marker.end());
        std::ranges::copy(prefix, placed.begin());
        PABAL_TRY(append(placed));
    }
    return append_empty_to(offset);
}

// Each leader epoch gets a batch of its own, from which a new replica learns where it begins.
IoStatus SegmentRewrite::append_empty_to(Offset offset) {
    while (next_ < offset) {
        record::BatchOptions options;
        options.base_offset = next_;
        options.leader_epoch = plan_.epochs.epoch_of(next_).value_or(no_leader_epoch);
        const auto epoch_end = plan_.epochs.end_of(options.leader_epoch, offset);
        const Offset batch_end = epoch_end ? std::min(epoch_end->start_offset, offset) : offset;
        record::RecordBatchBuilder builder(options);
        builder.cover(static_cast<std::int32_t>(batch_end - next_ - 1));
        PABAL_TRY(append(builder.build()));
    }
    return {};
}

IoStatus SegmentRewrite::finish() {
    PABAL_TRY(append({}));  // Compaction may have left nothing.
    PABAL_TRY(plan_.file->sync());
    plan_.epochs.clear();  // They may lack the epochs of the damaged part.
    check_.emplace(plan_);
    PABAL_TRY(check_->step(INT32_MAX));
    if (check_->damage().empty()) return {};
    return IoError{0, path_ + " is damaged: " + check_->damage().front().reason};
}

IoStatus SegmentRewrite::discard() {
    return plan_.disk->remove(path_);
}

}  // namespace pabal::log
