// The two threads that flush and compact all stores of a process. RocksDB's own pools would wait
// forever in the child of a fork, which lacks their threads.
#pragma once

#include <rocksdb/env.h>

#include <memory>

#include "base/result.h"

namespace pabal::kv {

// Starts the threads unless this process has them. Must succeed before a store is opened.
IoStatus start_background_threads();

// Returns an environment that runs its jobs on these threads, and leaves the rest to `base`.
std::unique_ptr<rocksdb::Env> with_background_threads(std::unique_ptr<rocksdb::Env> base);

}  // namespace pabal::kv
