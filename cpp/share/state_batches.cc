#include "share/state_batches.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "base/mistake.h"

namespace pabal::share {
namespace {

// Returns the one batch that stands for two neighbours, if there is one.
std::optional<StateBatch> joined(const StateBatch& lower, const StateBatch& upper, bool is_exact) {
    CHECK_STATE(lower.last < upper.first, "state batches do not overlap");
    if (lower.last + 1 != upper.first) return std::nullopt;
    StateBatch both = lower;
    both.last = upper.last;
    if (lower.state == upper.state && lower.delivery_count == upper.delivery_count &&
        lower.retry_at == upper.retry_at)
        return both;
    if (is_exact || !is_finished(lower.state) || !is_finished(upper.state)) return std::nullopt;
    // A late write of an earlier state must still lose against each of the two.
    both.state = std::max(lower.state, upper.state);
    both.delivery_count = std::max(lower.delivery_count, upper.delivery_count);
    return both;
}

}  // namespace

void StateBatches::add(const StateBatch& batch) {
    if (batch.last < batch.first) return;
    const bool is_exact = size() <= max_exact_count;
    std::vector<StateBatch> overlapped;
    auto next = batches_.lower_bound(batch.first);
    for (; next != batches_.end() && next->second.first <= batch.last; next = batches_.erase(next))
        overlapped.push_back(next->second);

    const auto append = [&](StateBatch each) {
        if (next != batches_.begin()) {
            const auto lower = std::prev(next);
            if (const auto both = joined(lower->second, each, is_exact)) {
                each = *both;
                batches_.erase(lower);
            }
        }
        batches_.emplace_hint(next, each.last, each);
    };
    if (overlapped.empty()) {
        append(batch);
    } else {
        for (const StateBatch& each : merge(overlapped, {&batch, 1}, no_start_offset)) append(each);
    }
    if (next == batches_.end() || next == batches_.begin()) return;
    if (const auto both = joined(std::prev(next)->second, next->second, is_exact)) {
        next->second = *both;
        batches_.erase(std::prev(next));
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
