// Cuts the acquired records out of a stored batch, so that a member which takes one job is not sent
// thousands. A slice keeps the header and the offsets of its batch, as after compaction, and is not
// compressed. The batches that were sliced last stay in memory, where the next fetches find them.
// Owned by the SharePartitions of a shard.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "log/partition_log.h"
#include "record/compression.h"
#include "share/deliveries.h"

namespace pabal::runtime {

class BatchSlicer {
public:
    // Returns the batch with only the records in `acquired`, which ascends; no bytes if there are
    // none. Returns nothing if the batch should be sent as it is: most of it is acquired, or it is
    // legacy, damaged, huge, or compressed to less than the slice.
    std::optional<Bytes> slice(const TopicPartition& partition, LeaderEpoch epoch,
                               const log::ListedBatch& batch,
                               std::span<const share::Acquired> acquired);
    // Frees the memory.
    void clear();

private:
    // A leader never truncates its log, and compaction changes the size of a batch.
    struct Origin {
        TopicPartition partition;
        LeaderEpoch epoch;
        Offset first;
        std::uint32_t stored_bytes = 0;

        bool operator==(const Origin&) const = default;
    };
    struct Place {
        std::int32_t offset_delta = 0;
        std::uint32_t position = 0;
    };
    struct Indexed {
        // Returns the records with these offsets, and adds their number to `*count`.
        ByteView records_in(share::Span offsets, std::int32_t* count) const;
        std::size_t size() const { return records.size() + places.size() * sizeof(Place); }

        Origin origin;
        Bytes header{};  // Empty if the batch cannot be sliced.
        Bytes records{};
        std::vector<Place> places{};
    };

    const Indexed& find(const Origin& origin, const FileRange& stored);
    Indexed read(const Origin& origin, const FileRange& stored);

    std::list<Indexed> cached_;  // The most recently used one is first.
    std::size_t cached_bytes_ = 0;
    record::Codecs codecs_;
};

}  // namespace pabal::runtime
