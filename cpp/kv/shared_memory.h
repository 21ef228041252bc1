// The options that the stores of one process share: RocksDB's background threads, a block cache and
// a limit for memtables. They need little memory, because the data is in the logs, not in the
// stores.
#pragma once

#include <rocksdb/options.h>

namespace pabal::kv {

// Created with the first call and kept until the process ends. With `temporary`, nothing is ever
// synced.
const rocksdb::Options& shared_options(bool temporary);

// Returns options for a large store with a cache and write buffers of its own.
rocksdb::Options options_within(std::size_t memory_bytes);

}  // namespace pabal::kv
