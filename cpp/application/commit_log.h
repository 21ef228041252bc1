// The records with which each commit describes itself in the program's topic: the positions of its
// inputs, and where its results end. A link copies them as it copies the results, whereas it copies
// the group's offsets only now and then. python/pabal/admin/_links/commit_log.py has their format.
#pragma once

#include <cstdint>
#include <string>

#include "client/fetched_records.h"

namespace pabal::application {

// Each start reads the partition before it, and must not wait for transactions.
inline constexpr std::int32_t commit_log_partition = 1;

struct CommitEntry {
    std::string key;
    std::string value;
};

// The metadata must have no character that JSON escapes.
CommitEntry read_entry(const client::CommittedPosition& position);
CommitEntry written_entry(const client::NamedPartition& partition, TopicId id, std::int64_t end);

}  // namespace pabal::application
