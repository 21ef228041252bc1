// How the metadata publisher reaches the broker's store, which the node owns and opens at its first
// use. Both functions are called on the publisher's shard.
#pragma once

#include <functional>

#include "base/result.h"
#include "io/store.h"
#include "io/task.h"

namespace pabal::runtime {

struct StoreAccess {
    std::function<io::Task<IoResult<io::Store*>>()> opened;  // Opens the store if necessary.
    std::function<bool()> is_open;
};

}  // namespace pabal::runtime
