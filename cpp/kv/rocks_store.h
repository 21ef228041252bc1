// The Store port on RocksDB: one database with one column family per directory. All stores of a
// process share RocksDB's threads, and those of brokers also its block cache and write buffers.
// Safe to use from any thread. Calls may block; opening and flushing take long and belong on the
// disk pool.
//
// Durability: memtables hold all writes and reach the disk in order, while the write-ahead log
// holds only the logged ones. After a kill, all logged writes are there, and the rebuildable ones
// up to some point. After a loss of power, logged writes since the last sync may be missing too.
// Destroying a store is like a kill: flush it first to keep everything.
#pragma once

#include <memory>
#include <string>

#include "io/store.h"

namespace pabal::kv {

// The version of the database layout, stored under the key `0x00 "format"`.
constexpr int store_format = 1;

// Opens the store in `directory`, or creates it. The error distinguishes a store in use, a damaged
// one (errno 0; the caller decides whether its content can be rebuilt from a log), and one with a
// newer format.
IoResult<std::unique_ptr<io::Store>> open_store(const std::string& directory);

// Does the same for a directory that is deleted with its owner. Nothing is ever synced, so opening
// does not wait for the disk, and a loss of power loses everything.
IoResult<std::unique_ptr<io::Store>> open_temporary_store(const std::string& directory);

// Does the same for the state of a stream processing application, which is larger. Its cache and
// write buffers take `memory_bytes`.
IoResult<std::unique_ptr<io::Store>> open_large_store(const std::string& directory,
                                                      std::size_t memory_bytes);

// Removes the store in `directory`, which must not be open. Other files stay.
IoStatus destroy_store(const std::string& directory);

}  // namespace pabal::kv
