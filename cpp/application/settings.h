// The settings of one instance of a stream processing application. They do not change while it
// runs, so its shards share them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/time.h"
#include "client/brokers.h"
#include "client/fetched_records.h"
#include "record/attributes.h"

namespace pabal::application {

struct Settings {
    client::Brokers::Options brokers;
    // Belongs to this instance alone, and is created if it is missing.
    std::string state_directory;
    // Names the fail-overs of the topics that the state is read from; empty if there were none.
    std::string history;
    // The topic in which commits describe themselves, if any; see commit_log.h.
    std::string commit_log;
    // Where this instance answers queries. The other instances learn it; see `Report::owners`.
    std::string endpoint;
    std::size_t thread_count = 1;
    std::size_t standby_count = 0;  // Copies of each task's state on other instances.
    bool is_exactly_once = true;
    Duration commit_interval = Duration::milliseconds(100);
    Duration transaction_timeout = Duration::seconds(60);
    Duration session_timeout = Duration::seconds(10);
    // For fetched records, records to send, and state in memory, including the store's.
    std::size_t memory_bytes = std::size_t{512} << 20;
    std::size_t max_record_bytes = 1'000'000;
    // By topic of the plan: the largest record that it takes, if that is less.
    std::map<std::size_t, std::size_t> smaller_record_limits;
    // The delete.retention.ms of the changelogs. Saved state that is older may have missed
    // deletions, and is rebuilt.
    Duration tombstone_retention = Duration::seconds(86'400);
    std::map<std::size_t, Duration> source_tombstone_retention;  // The same by topic of the plan.
    record::Compression compression = record::Compression::none;
    // Where a source without a committed offset begins: `log_start`, `log_end`, or `no_reset`,
    // which makes that an error.
    std::int64_t reset_to = client::Assigned::log_start;
    // Reads each source up to the end that it had at the start, and stops.
    bool stops_at_end = false;
    bool closes_windows = true;  // Before it does.
};

}  // namespace pabal::application
