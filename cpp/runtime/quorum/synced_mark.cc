#include "runtime/quorum/synced_mark.h"

#include <algorithm>
#include <charconv>
#include <cstdio>

#include "base/crc32c.h"
#include "io/disk.h"

namespace pabal::runtime {
namespace {

constexpr std::size_t digits = 19;  // Of the largest offset.
constexpr std::size_t checksum_digits = 8;

std::string checksum(std::string_view line) {
    char text[checksum_digits + 1];
    std::snprintf(text, sizeof text, "%08x", crc32c(as_bytes(line)));
    return text;
}

// The file has the same length throughout a boot, since it is overwritten in place.
std::string mark_field(std::int64_t value) {
    const std::string number = std::to_string(value);
    return std::string(digits - number.size(), '0') + number + ' ';
}

std::optional<std::int64_t> take_mark_field(std::string_view* line) {
    if (line->size() <= digits) return std::nullopt;
    std::int64_t value = 0;
    const auto parsed = std::from_chars(line->data(), line->data() + digits, value);
    if (parsed.ec != std::errc() || parsed.ptr != line->data() + digits) return std::nullopt;
    line->remove_prefix(digits + 1);
    return value;
}

std::string mark_line(std::string_view fields) {
    const std::string line = std::string(fields) + '\n';
    return line + checksum(line) + '\n';
}

// Returns an empty line if it is damaged.
std::string_view take_mark_line(std::string_view* text) {
    const std::string_view fields = text->substr(0, text->find('\n'));
    const std::string expected = mark_line(fields);
    if (!text->starts_with(expected)) return {};
    text->remove_prefix(expected.size());
    return fields;
}

}  // namespace

SyncedMark::SyncedMark(io::Disk* disk, const std::string& directory)
    : disk_(disk), path_(directory + "/pabal-synced"), boot_(disk->boot_id()) {}

IoResult<std::optional<SyncedMark::Content>> SyncedMark::read() const {
    using Found = std::optional<Content>;
    PABAL_TRY_ASSIGN(const bool exists, disk_->exists(path_));
    if (!exists) return Found();
    constexpr std::uint64_t most_bytes = 1 << 20;
    PABAL_TRY_ASSIGN(const std::string text, io::read_file(*disk_, path_, most_bytes));
    std::string_view rest = text;
    std::string_view line = take_mark_line(&rest);
    const auto end = take_mark_field(&line);
    if (!end) return Found();
    Content content{Offset(*end), !line.empty() && line == boot_, std::nullopt};
    line = take_mark_line(&rest);
    const auto committed = take_mark_field(&line);
    const auto epoch = take_mark_field(&line);
    if (committed && epoch)
        content.notes = {Offset(*committed), LeaderEpoch(static_cast<std::int32_t>(*epoch)),
                         line == "1"};
    return Found(content);
}

IoStatus SyncedMark::write(Offset end, const Notes& notes) {
    const std::string text =
        mark_line(mark_field(end.value()) + boot_) +
        mark_line(mark_field(std::min(notes.committed, end).value()) +
                  mark_field(notes.epoch.value()) + (notes.has_other_voters ? '1' : '0'));
    const bool first = !file_;
    if (first) {
        PABAL_TRY_ASSIGN(file_, disk_->open(path_, io::OpenMode::create));
    }
    const ByteView pieces[] = {as_bytes(text)};
    PABAL_TRY(file_->write(0, pieces));
    // The id of an earlier boot may have been longer.
    return first ? file_->truncate(text.size()) : IoStatus();
}

IoStatus SyncedMark::lower(Offset end, const Notes& notes) {
    PABAL_TRY(write(end, notes));
    return sync();
}

IoStatus SyncedMark::sync() {
    if (!file_) return {};
    PABAL_TRY(file_->sync());
    if (!has_durable_name_) PABAL_TRY(disk_->sync_directory(path_.substr(0, path_.rfind('/'))));
    has_durable_name_ = true;
    return {};
}

}  // namespace pabal::runtime
