// The batches of a share partition's stored state, or of its changes, ordered and without overlaps.
// Adding one takes time for the batches that it touches, however many there are. Their number is
// at most twice that of the unfinished offsets, plus a constant. A value.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "base/ids.h"
#include "share/stored_state.h"

namespace pabal::share {

class StateBatches {
public:
    // Above this many batches, finished ones join their finished neighbours, and take the higher
    // delivery count and state. Smaller states are those that Kafka would store.
    static constexpr std::size_t max_exact_count = 256;

    // Where the batch overlaps others, the rule of `merge` applies.
    void add(const StateBatch& batch);
    void drop_below(Offset start);

    std::size_t size() const { return batches_.size(); }
    std::vector<StateBatch> list() const;

private:
    std::map<Offset, StateBatch> batches_;  // By their last offsets.
};

}  // namespace pabal::share
