// The records that a consumer has handed out, and whose work is not finished. They belong to a
// holder, such as one loop over the consumer. Only the first offset of each holder in a partition
// is kept, because no commit may pass it. Part of `FetchedRecords`, and guarded by its lock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace pabal::client {

struct Assigned;

class UnfinishedRecords {
public:
    using Holder = std::int64_t;

    void add(Holder holder, Assigned* partition, std::int64_t offset) {
        const auto found = std::find_if(held_.rbegin(), held_.rend(), [&](const Held& held) {
            return held.holder == holder && held.partition == partition;
        });
        if (found == held_.rend()) {
            held_.push_back({holder, partition, offset});
        } else {
            found->offset = std::min(found->offset, offset);
        }
    }
    void finish(Holder holder) {
        std::erase_if(held_, [&](const Held& held) { return held.holder == holder; });
    }
    void finish_before(const Assigned* partition, std::int64_t offset) {
        for (Held& held : held_) {
            if (held.partition == partition) held.offset = std::max(held.offset, offset);
        }
    }
    // Called when the records from this offset on were put back, so that no holder has them.
    void put_back(const Assigned* partition, std::int64_t offset) {
        std::erase_if(held_, [&](const Held& held) {
            return held.partition == partition && held.offset == offset;
        });
    }
    // Called when the consumer no longer reads the partition.
    void forget(const Assigned* partition) {
        std::erase_if(held_, [&](const Held& held) { return held.partition == partition; });
    }

    // Returns the first unfinished offsets of one holder, or of all.
    std::map<Assigned*, std::int64_t> first_offsets(std::optional<Holder> holder) const {
        std::map<Assigned*, std::int64_t> offsets;
        for (const Held& held : held_) {
            if (holder && held.holder != *holder) continue;
            std::int64_t& first = offsets.try_emplace(held.partition, held.offset).first->second;
            first = std::min(first, held.offset);
        }
        return offsets;
    }

private:
    struct Held {
        Holder holder;
        Assigned* partition;
        std::int64_t offset;
    };
    std::vector<Held> held_;
};

}  // namespace pabal::client
