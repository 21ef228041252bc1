// Lists the batches around some offsets, for share groups, which hand out records by their offsets.
#include <algorithm>
#include <set>

#include "io/disk.h"
#include "log/batch_scanner.h"
#include "log/partition_log_state.h"

namespace pabal::log {
namespace {

// Finds the aborted batches among consecutive ones, as a consumer does.
class AbortedProducers {
public:
    explicit AbortedProducers(std::vector<AbortedTransaction> transactions)
        : ahead_(std::move(transactions)) {
        std::ranges::sort(ahead_, std::greater(), &AbortedTransaction::first_offset);
    }

    bool have(const ListedBatch& batch) {
        for (; !ahead_.empty() && ahead_.back().first_offset <= batch.last; ahead_.pop_back())
            open_.insert(ahead_.back().producer);
        if (batch.is_control) open_.erase(batch.transaction);
        return open_.contains(batch.transaction);
    }

private:
    std::vector<AbortedTransaction> ahead_;  // The next one is last.
    std::set<ProducerId> open_;
};

IoStatus list_in(const Segment& segment, std::int64_t position, std::int64_t end,
                 const BatchQuery& query, BatchListing* listing) {
    if (position == end) return IoStatus();
    PABAL_TRY_ASSIGN(const auto file, segment.file());
    BatchScanner scanner(*file, position, end);
    std::int64_t bytes = 0;
    while (true) {
        PABAL_TRY_ASSIGN(const bool found, scanner.next());
        if (!found) break;
        PABAL_TRY_ASSIGN(const Offset first, scanner.first_offset());
        const record::RecordBatchView& batch = scanner.batch();
        bytes += static_cast<std::int64_t>(batch.size());
        const bool fits =
            bytes <= query.max_bytes || (query.at_least_one && listing->batches.empty());
        if (first > query.last || first >= query.bound || !fits) {
            listing->end = std::clamp(first, query.first, listing->end);
            return IoStatus();
        }
        listing->batches.push_back(
            {.first = first,
             .last = batch.last_offset(),
             .transaction = batch.is_transactional() ? batch.producer_id() : no_producer_id,
             .is_control = batch.is_control(),
             .record_count = batch.is_legacy() ? 1 : batch.record_count(),
             .bytes = file->range(static_cast<std::uint64_t>(scanner.position()),
                                  static_cast<std::uint32_t>(batch.size()))});
        if (batch.last_offset() < query.last) continue;
        listing->end = batch.next_offset();
        return IoStatus();
    }
    if (scanner.stop() == BatchScanner::Stop::end) return IoStatus();
    return IoError{0, file->path() + " has no batch at position " +
                          std::to_string(scanner.position()) + ": " + scanner.reason()};
}

}  // namespace

Result<BatchListing> PartitionLog::list_batches(const BatchQuery& query) const {
    const State& log = *state_;
    if (query.first < log.log_start) return BatchListing{{}, log.log_start};
    const std::size_t index = log.segment_of(query.first);
    const Segment& segment = *log.segments[index];
    PABAL_TRY_ASSIGN(const Extent intact, log.intact_extent(index, query.first));
    const auto found = segment.find(query.first);
    if (!found.ok()) return log.read_error(segment, found.error());
    const std::int64_t position = *found ? (*found)->position : intact.end_position;
    BatchListing listing{{}, std::min(intact.end, query.bound)};
    const IoStatus listed = list_in(segment, position, intact.end_position, query, &listing);
    if (!listed.ok()) return log.read_error(segment, listed.error());
    std::int64_t end = position;
    for (const ListedBatch& batch : listing.batches) end += batch.bytes.length;
    // The listing's end may rest on the base offset of the next batch.
    const Offset listed_end =
        listing.batches.empty() ? query.first : listing.batches.back().last + 1;
    if (listing.end > listed_end) end = std::min(end + 1, intact.end_position);
    if (listing.end > query.first && !segment.is_recent(position, end))
        PABAL_TRY(log.verify(segment, intact, query.first, *found, end));
    if (!query.marks_aborted || listing.batches.empty()) return listing;
    PABAL_TRY_ASSIGN(auto transactions, aborted_transactions(query.first, listing.end));
    AbortedProducers aborted(std::move(transactions));
    for (ListedBatch& batch : listing.batches) batch.is_aborted = aborted.have(batch);
    return listing;
}

}  // namespace pabal::log
