// Where the records end that every consumer of a partition gets. Consumers need not commit beyond
// that, so markers, and aborted or open transactions at the end of the log are no lag. It searches
// the log backwards, and remembers the result, so an idle partition is read only once.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "log/partition_log.h"

namespace pabal::node {

class RecordEnd {
public:
    // Begins a search below the last stable offset.
    void begin(const log::PartitionLog& log, Offset stable_end);
    // Reads a limited part of the log.
    Status step(const log::PartitionLog& log);

    bool is_found() const { return search_.is_found; }
    // An upper bound until it is found.
    Offset offset() const { return search_.position; }

private:
    // No record is between `position` and `stable_end`.
    struct Search {
        Offset position{0};
        Offset stable_end{0};
        bool is_found = false;
    };

    void move_to(Offset position, const log::PartitionLog& log);

    Search search_;
    Search previous_;
    std::int64_t step_offset_count_ = 1;
    std::int64_t log_bytes_ = 0;
};

}  // namespace pabal::node
