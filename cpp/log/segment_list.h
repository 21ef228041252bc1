// The file `pabal-segments`, which says what a partition's directory has to contain. Without it, a
// missing segment looks like the work of retention or compaction, and a missing transaction index
// like a segment without aborts. A segment is listed after its creation and leaves the list before
// its removal, so the list is right after any crash, or else unreadable. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "log/offset_checksums.h"
#include "log/transaction_index.h"

namespace pabal::log {

inline constexpr std::string_view segment_list_file = "pabal-segments";

struct ListedSegment {
    Offset base;
    std::int64_t size = 0;  // The last segment may have grown since.
    TransactionIndex::Digest transactions;
    bool is_damaged = false;
    bool is_cut = false;  // See Segment::is_cut.
    std::vector<BatchRun> runs;
};

struct SegmentList {
    std::vector<ListedSegment> segments;
    std::uint32_t epochs_checksum = 0;  // Of `leader-epoch-checkpoint`; 0 without that file.
    bool has_snapshot = false;          // Of producers.
    std::optional<Offset> stale_from;   // See PartitionLog::State.
    bool awaits_flush = false;          // The files of epochs or producers lag behind the batches.

    std::string encode() const;
    // Returns nothing if the content is damaged or of another version.
    static std::optional<SegmentList> decode(std::string_view content);
};

}  // namespace pabal::log
