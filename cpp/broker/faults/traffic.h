// A step of records on their way from a producer to a group's commit, or a change of a group's
// member, as one broker has seen it. Timelines compute their figures from these steps.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.h"

namespace pabal::broker {

struct Traffic {
    enum class Kind : std::uint8_t {
        led,      // The broker leads in `epoch`, which starts at `bound`. Its log ends at `end`.
        written,  // The records were appended in `epoch`, which starts at `bound`.
        acknowledged,  // The records of `epoch` were acknowledged to their producer.
        fetched,       // The records were sent to a consumer. `bound` is the high watermark.
        committed,     // The group has committed `end`, perhaps within a transaction.
        transaction_committed,
        transaction_aborted,
        heard,         // The member is alive.
        assigned,      // The member was assigned `topics` and `partitions`.
        holds,         // The member has given up all but `topics` and `partitions`.
        left,          // The member has left its group.
        hung_up,       // The client has closed the connection.
        disconnected,  // The broker has closed the connection.
    };

    struct Records {
        std::int32_t partition = -1;
        std::int32_t epoch = -1;
        std::int64_t begin = -1;
        std::int64_t end = -1;
        std::int64_t bound = -1;
        WallTime first_timestamp;
        WallTime last_timestamp;
    };

    Kind kind = Kind::led;
    Instant time;
    Instant last_time;  // Later than `time` only if a reader has merged several steps.
    std::string topic;
    Records records;

    std::int32_t broker = -1;
    std::int32_t broker_process = 0;  // Set by the log. A killed process closes no connection.
    std::string connection;           // The client's address.
    std::int32_t process = 0;         // The client's; 0 if it is unknown.
    std::string client_id;

    std::string group;
    std::string member;
    std::string transactional_id;
    std::vector<std::string> topics;  // One for each of `partitions`.
    std::vector<std::int32_t> partitions;
};

}  // namespace pabal::broker
