// The directory of one partition, as in Kafka: `topic-3`, with the topic's id in
// partition.metadata; `.<uuid>-delete` while it waits to be removed, `.<uuid>-stray` if it is not
// in the metadata, `.<uuid>-future` while it is a copy from another log directory. All functions
// block.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "runtime/storage/checkpoint_files.h"

namespace pabal::io {
class Disk;
}

namespace pabal::runtime {

// The folder into which a replica is copied when it moves to another log directory.
struct FutureFolder {
    std::size_t directory = 0;  // The index of that log directory.
    std::string path;
};

// The suffix of a future folder that Kafka has to ignore.
inline constexpr std::string_view hidden_future_suffix = "future-stray";
// The suffix of a deleted topic's folder that is kept, and the file that describes it.
inline constexpr std::string_view kept_suffix = "deleted-stray";
inline constexpr const char* deletion_note_file = "/pabal-deleted";

std::string partition_directory_name(std::string_view topic, PartitionIndex index);
// Nothing unless `name` is that of a partition in use.
std::optional<NamedPartition> parse_partition_directory_name(std::string_view name);
// Nothing unless `name` is that of a future folder.
std::optional<NamedPartition> parse_future_directory_name(std::string_view name);
// Whether the name of the partition's future folder is short enough for a file name.
bool has_future_name(const NamedPartition& partition);
// Whether the directory waits to be removed.
bool is_deleted_directory_name(std::string_view name);
// Whether the directory belongs to no partition, and no removal is pending.
bool is_stray_directory_name(std::string_view name);
// `suffix` is one of the above. The name is cut to the longest valid file name.
std::string set_aside_name(std::string_view directory_name, const Uuid& unique,
                           std::string_view suffix);

// The topic id in partition.metadata; nothing if the file is missing, damaged or unreadable.
IoResult<std::optional<TopicId>> read_partition_metadata(io::Disk& disk,
                                                         const std::string& directory);
// Topic ids are random, so one that is mostly equal to another is a damaged copy of it.
bool resembles(const TopicId& stored, const TopicId& expected);
// Not synced; see sync_partition_names.
IoStatus write_partition_metadata(io::Disk& disk, const std::string& directory,
                                  const TopicId& topic);
// Removes everything from the directory, and writes its partition.metadata. Not synced.
IoStatus empty_partition_directory(io::Disk& disk, const std::string& directory,
                                   const TopicId& topic);
// Some file systems refuse to rename a folder: overlayfs one of a container's image, and Windows
// one with an open file. These two then go file by file.
IoStatus remove_partition_directory(io::Disk& disk, const std::string& directory);
IoStatus set_partition_directory_aside(io::Disk& disk, const std::string& from,
                                       const std::string& to);
// Makes the directory's name and its partition.metadata durable. Required before any record in it
// may be called durable.
IoStatus sync_partition_names(io::Disk& disk, const std::string& log_directory,
                              const std::string& directory);

}  // namespace pabal::runtime
