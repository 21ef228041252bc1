#include "log/segment_check.h"

#include <algorithm>
#include <cerrno>

#include "io/disk.h"
#include "io/disk_error.h"
#include "log/file_name.h"

namespace pabal::log {

SegmentCheck::SegmentCheck(CheckPlan plan) : plan_(std::move(plan)) {
    derived_.largest = {-1, plan_.extent.first};
}

IoResult<std::int64_t> SegmentCheck::step(std::int64_t bytes) {
    if (!plan_.file) {
        finish(plan_.extent, plan_.extent.end_position > 0 ? "the file is missing" : "");
        return std::int64_t{0};
    }
    if (!batches_) {
        indexes_right_ = read_stored_indexes().ok();
        batches_.emplace(*plan_.file, plan_.extent, plan_.checksums, &plan_.epochs);
    }
    const Extent& rest = batches_->rest();
    const std::int64_t begin = rest.position;
    if (const IoStatus read = read_up_to(std::min(begin + bytes, rest.end_position)); !read.ok()) {
        const IoError& error = read.error();
        if (!io::is_damage(error) && !io::means_bad_block(error) && error.errno_value != ENOENT)
            return error;
        finish(rest, error.message);
    } else if (rest.position == rest.end_position) {
        // An open file stays readable when its name is removed.
        PABAL_TRY_ASSIGN(const bool exists, plan_.disk->exists(plan_.file->path()));
        finish(rest, exists ? "" : "the file is missing");
    }
    return rest.position - begin;
}

IoStatus SegmentCheck::read_stored_indexes() {
    const Offset base = plan_.extent.first;
    OffsetIndex offsets(*plan_.disk, file_path(plan_.directory, base, offset_index_suffix), base,
                        plan_.files.offset_index);
    TimeIndex times(*plan_.disk, file_path(plan_.directory, base, time_index_suffix), base,
                    plan_.files.time_index);
    const auto read = [](auto& index, auto& entries) -> IoStatus {
        PABAL_TRY(index.load());
        for (std::uint32_t number = index.count(); number-- > 0;) {
            PABAL_TRY_ASSIGN(const auto entry, index.entry(number));
            entries.push_back(entry);
        }
        return {};
    };
    PABAL_TRY(read(offsets, stored_.offsets));
    return read(times, stored_.times);
}

IoStatus SegmentCheck::read_up_to(std::int64_t position) {
    while (batches_->rest().position < position) {
        const Offset expected = batches_->rest().first;
        PABAL_TRY_ASSIGN(const bool is_intact, batches_->next());
        if (is_intact) {
            index(batches_->scanner(), expected);
            test_stored_entries(batches_->scanner());
            continue;
        }
        std::string reason = batches_->fault();
        PABAL_TRY_ASSIGN(const Extent skipped, batches_->skip_damage());
        damage_.push_back({skipped, plan_.extent.first, std::move(reason)});
    }
    return {};
}

void SegmentCheck::index(const BatchScanner& scanner, Offset expected) {
    const Offset base = scanner.batch().base_offset();
    checksums_.add(base, scanner.position(), scanner.next_position() - scanner.position(),
                   base > expected);
    const Offset last = scanner.batch().last_offset();
    const std::int64_t timestamp = scanner.batch().max_timestamp().milliseconds;
    if (timestamp > derived_.largest.timestamp) derived_.largest = {timestamp, last};
    const std::int64_t indexed = derived_.offsets.empty() ? 0 : derived_.offsets.back().position;
    // A look-up must not have to walk through damage.
    const bool follows_damage =
        !damage_.empty() && damage_.back().extent.end_position == scanner.position();
    if (scanner.position() - indexed <= plan_.index_interval_bytes && !follows_damage) return;
    derived_.offsets.push_back({last, scanner.position()});
    derived_.times.push_back(derived_.largest);
}

void SegmentCheck::test_stored_entries(const BatchScanner& scanner) {
    const record::RecordBatchView& batch = scanner.batch();
    auto& offsets = stored_.offsets;
    for (; !offsets.empty() && offsets.back().position <= scanner.position(); offsets.pop_back()) {
        // Kafka's entry may name any offset of the batches that were appended together.
        const Offset next = offsets.size() > 1 ? offsets.rbegin()[1].offset : plan_.extent.end;
        const auto& [offset, position] = offsets.back();
        indexes_right_ &= position == scanner.position() && offset < next &&
                          (offset >= batch.base_offset() || batch.is_legacy());
    }
    auto& times = stored_.times;
    for (; !times.empty() && times.back().offset <= batch.last_offset(); times.pop_back())
        indexes_right_ &= times.back().timestamp == derived_.largest.timestamp;
}

void SegmentCheck::finish(const Extent& rest, const std::string& failure) {
    finished_ = true;
    if (rest.first < rest.end) checksums_.add_gap();
    indexes_right_ &= stored_.offsets.empty() && stored_.times.empty();
    if (!failure.empty()) {
        damage_.push_back({rest, plan_.extent.first, failure});
    } else if (plan_.is_cut && rest.first < rest.end) {
        const char* reason = plan_.file ? "the file ends early" : "the file is missing or empty";
        damage_.push_back({rest, plan_.extent.first, reason});
    }
}

}  // namespace pabal::log
