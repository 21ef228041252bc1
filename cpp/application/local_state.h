// One partition of one store on this instance: its state in memory on top of that on disk. The
// restorer fills it from the changelog and hands it to the task, so state that fits into memory is
// not written before the task can start.
#pragma once

#include <cstddef>
#include <vector>

#include "application/saved_partition.h"
#include "streams/state.h"

namespace pabal::application {

class LocalState {
public:
    LocalState(SavedPartition saved, bool is_queryable);

    streams::State& state() { return state_; }
    std::size_t memory_bytes() const { return state_.memory_bytes(); }
    // Returns the first error of a read or of a scratch file.
    const IoStatus& status() const { return saved_.status(); }

    // For these, all changes have to be committed, and `marks` say how far they reach.

    IoStatus save(const std::vector<Mark>& marks);
    // Frees memory until it takes at most `most_bytes`, and saves first if that is necessary.
    IoStatus shrink(std::size_t most_bytes, const std::vector<Mark>& marks);

private:
    SavedPartition saved_;
    streams::State state_;
};

// Returns how much each of several states may keep so that together they take a little less than
// `most_bytes`. Only the largest have to shrink.
std::size_t fair_share(std::vector<std::size_t> sizes, std::size_t most_bytes);

}  // namespace pabal::application
