// The records that a consumer has returned to the application, and that the application has not
// finished processing. An automatic commit must not pass such a record, or a crash would lose it.
// Each record belongs to a holder, such as one loop over the consumer. Only the lowest offset of
// each holder in each partition is kept, since that alone limits the commit. Part of
// `FetchedRecords`, and guarded by its lock.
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
    // Marks the records below `offset` as finished, whichever holder has them.
    void finish_before(const Assigned* partition, std::int64_t offset) {
        for (Held& held : held_) {
            if (held.partition == partition) held.offset = std::max(held.offset, offset);
        }
    }
    // Called when the records from this offset on were returned to the consumer's buffer. A holder
    // that began at this offset then has no unfinished record left in the partition.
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
