// Writes many sorted changes to RocksDB as a file. That takes a fraction of the time that the
// write-ahead log, the memtable and its flush would take.
#pragma once

#include <rocksdb/db.h>

#include <string>
#include <string_view>

#include "io/store.h"

namespace pabal::kv {

inline constexpr std::string_view batch_file_suffix = ".batch";

// `path` is for the file while it is written. It must be on the database's file system.
rocksdb::Status ingest(rocksdb::DB* database, std::size_t count,
                       const io::Store::ChangeAt& change_at, const std::string& path);
// Removes the files that a crash has left behind.
void remove_batch_files(const std::string& directory);

}  // namespace pabal::kv
