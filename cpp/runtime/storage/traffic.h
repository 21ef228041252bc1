// Counters of what the partitions of a shard took in, gave out and synced. For metrics.
#pragma once

#include <cstdint>

namespace pabal::runtime {

struct Traffic {
    std::uint64_t bytes_in = 0;
    std::uint64_t records_in = 0;
    std::uint64_t batches_in = 0;
    std::uint64_t batches_rejected = 0;
    std::uint64_t duplicate_batches = 0;
    std::uint64_t bytes_out = 0;
    std::uint64_t flushes = 0;
    std::uint64_t file_syncs = 0;  // Of partitions' files and directories, by these flushes.
    std::uint64_t journal_syncs = 0;
    std::uint64_t journal_bytes = 0;
    std::uint64_t durable_acknowledgements = 0;  // That waited for a flush or the journal.
    std::uint64_t storage_errors = 0;
    std::uint64_t bytes_replicated = 0;  // Fetched from leaders.
    std::uint64_t bytes_scrubbed = 0;
    std::uint64_t bytes_repaired = 0;  // Fetched to heal damage.
    std::uint64_t repairs = 0;
    std::uint64_t set_aside = 0;  // Folders.
};

}  // namespace pabal::runtime
