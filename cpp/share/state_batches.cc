#include "share/state_batches.h"

#include <algorithm>
#include <iterator>

namespace pabal::share {

void StateBatches::add(const StateBatch& batch) {
    const Offset first = std::max(batch.first, no_start_offset);
    if (batch.last < first) return;
    const bool joins_finished = size() > max_exact_count;
    std::vector<StateBatch> touched;
    auto next = batches_.lower_bound(first - 1);
    for (; next != batches_.end() && next->second.first - 1 <= batch.last;
         next = batches_.erase(next))
        touched.push_back(next->second);

    for (StateBatch each : merge(touched, {&batch, 1}, no_start_offset)) {
        if (joins_finished && next != batches_.begin()) {
            const StateBatch& lower = std::prev(next)->second;
            if (is_finished(lower.state) && is_finished(each.state) &&
                lower.last + 1 == each.first) {
                // A late write of an earlier state must still lose against each of the two.
                each = {lower.first, each.last, std::max(lower.state, each.state),
                        std::max(lower.delivery_count, each.delivery_count)};
                batches_.erase(std::prev(next));
            }
        }
        batches_.emplace_hint(next, each.last, each);
    }
}

void StateBatches::drop_below(Offset start) {
    const auto kept = batches_.erase(batches_.begin(), batches_.lower_bound(start));
    if (kept != batches_.end()) kept->second.first = std::max(kept->second.first, start);
}

std::vector<StateBatch> StateBatches::list() const {
    std::vector<StateBatch> all;
    all.reserve(size());
    for (const auto& [last, batch] : batches_) all.push_back(batch);
    return all;
}

}  // namespace pabal::share
