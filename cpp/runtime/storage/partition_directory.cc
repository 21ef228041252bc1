#include "runtime/storage/partition_directory.h"

#include <algorithm>
#include <charconv>

#include "io/disk.h"
#include "io/disk_error.h"

namespace pabal::runtime {
namespace {

constexpr std::string_view metadata_file = "/partition.metadata";
constexpr std::size_t longest_file_name = 255;

// The topic id comes last, so that whatever stays behind is not taken for a later topic's.
IoResult<std::vector<io::DirectoryEntry>> list_with_id_last(io::Disk& disk,
                                                            const std::string& directory) {
    PABAL_TRY_ASSIGN(auto entries, disk.list(directory));
    std::ranges::stable_partition(
        entries, [](const auto& entry) { return entry.name != metadata_file.substr(1); });
    return entries;
}

}  // namespace

std::string partition_directory_name(std::string_view topic, PartitionIndex index) {
    return std::string(topic) + '-' + std::to_string(index.value());
}

std::optional<NamedPartition> parse_partition_directory_name(std::string_view name) {
    const auto dash = name.rfind('-');
    if (dash == std::string_view::npos || dash == 0) return std::nullopt;
    const auto number = name.substr(dash + 1);
    std::int32_t index = -1;
    const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), index);
    if (error != std::errc() || end != number.data() + number.size() || index < 0)
        return std::nullopt;
    return NamedPartition(name.substr(0, dash), index);
}

std::optional<NamedPartition> parse_future_directory_name(std::string_view name) {
    if (!name.ends_with("-future") && !name.ends_with(hidden_future_suffix)) return std::nullopt;
    return parse_partition_directory_name(name.substr(0, name.rfind('.')));
}

bool has_future_name(const NamedPartition& partition) {
    const auto name = partition_directory_name(partition.first, PartitionIndex(partition.second));
    return name.size() + set_aside_name("", Uuid(), "future").size() <= longest_file_name;
}

bool is_deleted_directory_name(std::string_view name) {
    // The unique id tells it from an operator's folder, such as `do-not-delete`.
    constexpr std::string_view suffix = "-delete";
    constexpr std::size_t id_digit_count = 32;
    if (!name.ends_with(suffix)) return false;
    name.remove_suffix(suffix.size());
    const std::size_t dot = name.find_last_not_of("0123456789abcdef");
    return dot != std::string_view::npos && name[dot] == '.' &&
           name.size() - dot - 1 == id_digit_count;
}

bool is_stray_directory_name(std::string_view name) {
    return name.ends_with("-stray") && !name.ends_with(hidden_future_suffix);
}

std::string set_aside_name(std::string_view directory_name, const Uuid& unique,
                           std::string_view suffix) {
    std::string end = ".";
    for (const auto byte : unique.bytes) {
        constexpr char digits[] = "0123456789abcdef";
        end += digits[byte >> 4];
        end += digits[byte & 15];
    }
    end += '-';
    end += suffix;
    const auto kept = std::min(directory_name.size(), longest_file_name - end.size());
    return std::string(directory_name.substr(0, kept)) + end;
}

IoResult<std::optional<TopicId>> read_partition_metadata(io::Disk& disk,
                                                         const std::string& directory) {
    const std::string path = directory + std::string(metadata_file);
    PABAL_TRY_ASSIGN(const bool exists, disk.exists(path));
    if (!exists) return std::optional<TopicId>();
    auto read = io::read_file(disk, path, 4096);
    // Only the id tells the folder from a deleted topic's, and a read error may pass.
    if (!read.ok()) read = io::read_file(disk, path, 4096);
    if (!read.ok() && io::is_damage(read.error())) return std::optional<TopicId>();
    if (!read.ok()) return read.error();
    const std::string& content = *read;
    constexpr std::string_view field = "topic_id: ";
    const auto found = content.find(field);
    if (found == std::string::npos) return std::optional<TopicId>();
    const auto start = found + field.size();
    const auto id =
        Uuid::parse(std::string_view(content).substr(start, content.find('\n', start) - start));
    if (!id) return std::optional<TopicId>();
    return std::optional<TopicId>(TopicId(*id));
}

bool resembles(const TopicId& stored, const TopicId& expected) {
    const auto& bytes = expected.value().bytes;
    std::size_t equal_count = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i)
        equal_count += bytes[i] != 0 && bytes[i] == stored.value().bytes[i];
    return stored == expected || equal_count > bytes.size() / 2;
}

IoStatus write_partition_metadata(io::Disk& disk, const std::string& directory,
                                  const TopicId& topic) {
    PABAL_TRY_ASSIGN(auto file,
                     disk.open(directory + std::string(metadata_file), io::OpenMode::create));
    const std::string content = "version: 0\ntopic_id: " + topic.value().text();
    const ByteView pieces[] = {as_bytes(content)};
    PABAL_TRY(file->truncate(0));
    return file->write(0, pieces);
}

IoStatus empty_partition_directory(io::Disk& disk, const std::string& directory,
                                   const TopicId& topic) {
    PABAL_TRY_ASSIGN(const auto entries, disk.list(directory));
    for (const auto& entry : entries) PABAL_TRY(disk.remove(directory + '/' + entry.name));
    return write_partition_metadata(disk, directory, topic);
}

IoStatus remove_partition_directory(io::Disk& disk, const std::string& directory) {
    PABAL_TRY_ASSIGN(const auto entries, list_with_id_last(disk, directory));
    for (const auto& entry : entries) PABAL_TRY(disk.remove(directory + '/' + entry.name));
    PABAL_TRY(disk.sync_directory(directory));
    (void)disk.remove(directory);  // An empty folder does no harm.
    return {};
}

IoStatus set_partition_directory_aside(io::Disk& disk, const std::string& from,
                                       const std::string& to) {
    if (disk.rename(from, to).ok()) return {};
    PABAL_TRY_ASSIGN(const auto entries, list_with_id_last(disk, from));
    PABAL_TRY(disk.make_directories(to));
    for (const auto& entry : entries)
        PABAL_TRY(disk.rename(from + '/' + entry.name, to + '/' + entry.name));
    PABAL_TRY(disk.sync_directory(to));
    return remove_partition_directory(disk, from);
}

IoStatus sync_partition_names(io::Disk& disk, const std::string& log_directory,
                              const std::string& directory) {
    PABAL_TRY_ASSIGN(auto file,
                     disk.open(directory + std::string(metadata_file), io::OpenMode::read_write));
    PABAL_TRY(file->sync());
    PABAL_TRY(disk.sync_directory(directory));
    return disk.sync_directory(log_directory);
}

}  // namespace pabal::runtime
