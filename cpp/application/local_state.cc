#include "application/local_state.h"

#include <algorithm>
#include <utility>

namespace pabal::application {

LocalState::LocalState(SavedPartition saved, bool is_queryable)
    : saved_(std::move(saved)), state_(&saved_, is_queryable) {}

IoStatus LocalState::save(const std::vector<Mark>& marks) {
    IoStatus written;
    state_.save([&](auto ranges, auto slots) {
        written = saved_.remove(ranges);
        if (written.ok()) written = saved_.write(slots, marks);
    });
    return written;
}

IoStatus LocalState::shrink(std::size_t most_bytes, const std::vector<Mark>& marks) {
    if (state_.evict(most_bytes)) return status();
    PABAL_TRY(save(marks));
    state_.evict(most_bytes);
    return status();
}

std::size_t fair_share(std::vector<std::size_t> sizes, std::size_t most_bytes) {
    std::size_t left = most_bytes - most_bytes / 8;
    std::ranges::sort(sizes);
    for (std::size_t index = 0; index < sizes.size(); ++index) {
        const std::size_t share = left / (sizes.size() - index);
        if (sizes[index] > share) return share;
        left -= sizes[index];
    }
    return SIZE_MAX;
}

}  // namespace pabal::application
