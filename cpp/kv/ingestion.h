// Writes a large batch to RocksDB as a sorted file. That takes a fraction of the time that the
// write-ahead log, the memtable and its flush would take.
#pragma once

#include <rocksdb/db.h>

#include <string>
#include <string_view>

#include "io/store.h"

namespace pabal::kv {

inline constexpr std::string_view batch_file_suffix = ".batch";

// Returns true if the batch is large enough to pay for the syncs of a file, and removes no range.
bool is_worth_a_file(const io::StoreBatch& batch);
// `path` is for the file while it is written. It must be on the database's file system.
rocksdb::Status ingest(rocksdb::DB* database, const io::StoreBatch& batch, const std::string& path);
// Removes the files that a crash has left behind.
void remove_batch_files(const std::string& directory);

}  // namespace pabal::kv
