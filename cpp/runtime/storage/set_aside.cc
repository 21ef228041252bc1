#include "runtime/storage/set_aside.h"

#include <algorithm>

#include "io/disk.h"
#include "io/disk_error.h"
#include "log/checkpoint_text.h"
#include "log/file_name.h"

namespace pabal::runtime {
namespace {

constexpr std::size_t longest_stem_bytes = 220;  // Leaves room for the time and the suffix.
constexpr std::int64_t set_aside_step_bytes = 1 << 20;
constexpr std::int64_t set_aside_block_bytes = 4096;

std::string_view suffix_of(SetAside why) {
    return why == SetAside::replaced ? "-replaced-stray" : "-removed-stray";
}

IoStatus copy_part(io::Disk& disk, const log::SegmentBytes& part, const std::string& path) {
    PABAL_TRY_ASSIGN(const auto copy, disk.open(path, io::OpenMode::create));
    std::int64_t failed_end = 0;  // A step with a bad block is repeated block by block.
    for (std::int64_t at = part.position; at < part.end;) {
        const bool is_block = at < failed_end;
        const std::int64_t end =
            std::min(at + (is_block ? set_aside_block_bytes : set_aside_step_bytes), part.end);
        Buffer buffer(static_cast<std::size_t>(end - at));
        const auto read = part.file->read(static_cast<std::uint64_t>(at), buffer.view());
        if (read.ok()) {
            const ByteView bytes = buffer.view().first(*read);
            PABAL_TRY(copy->write(static_cast<std::uint64_t>(at - part.position), {&bytes, 1}));
        } else if (!io::means_bad_block(read.error()) && read.error().errno_value != ENOENT) {
            return read.error();
        } else if (!is_block) {
            failed_end = end;
            continue;
        }
        at = end;
    }
    return copy->sync();
}

}  // namespace

IoResult<std::string> set_aside(io::Disk& disk, const std::string& directory,
                                const std::vector<log::SegmentBytes>& parts, WallTime now,
                                SetAside why) {
    const std::size_t slash = directory.rfind('/');
    const std::string parent = directory.substr(0, slash);
    // The end of the name has the partition's number.
    const std::size_t stem_bytes = std::min(directory.size() - slash - 1, longest_stem_bytes);
    std::string folder = parent + '/' + directory.substr(directory.size() - stem_bytes) + '.' +
                         std::to_string(now.milliseconds) + std::string(suffix_of(why));
    const auto copy = [&]() -> IoStatus {
        PABAL_TRY(disk.make_directories(folder));
        for (const log::SegmentBytes& part : parts) {
            const std::string path = log::file_path(folder, part.base, log::log_suffix);
            if (why == SetAside::given_up && disk.link(part.file->path(), path).ok()) continue;
            PABAL_TRY(copy_part(disk, part, path));
        }
        PABAL_TRY(disk.sync_directory(folder));
        return disk.sync_directory(parent);
    };
    const IoStatus copied = copy();
    if (copied.ok()) return folder;
    (void)disk.remove(folder);
    return copied.error();
}

std::optional<WallTime> set_aside_time(std::string_view name, SetAside why) {
    if (!name.ends_with(suffix_of(why))) return std::nullopt;
    name.remove_suffix(suffix_of(why).size());
    const auto made = log::number_of(name.substr(name.rfind('.') + 1));
    return made ? std::optional(WallTime{*made}) : std::nullopt;
}

IoResult<std::vector<std::string>> set_aside_before(io::Disk& disk,
                                                    const std::string& log_directory,
                                                    WallTime time) {
    PABAL_TRY_ASSIGN(const auto entries, disk.list(log_directory));
    std::vector<std::string> folders;
    for (const io::DirectoryEntry& entry : entries) {
        for (const SetAside why : {SetAside::removed, SetAside::replaced}) {
            const auto made = set_aside_time(entry.name, why);
            if (made && *made < time) folders.push_back(log_directory + '/' + entry.name);
        }
    }
    return folders;
}

}  // namespace pabal::runtime
