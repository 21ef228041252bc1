// Something that a client has done and that lasts: it is a member, has a transactional id, reads or
// writes. A test learns from these facts what its application owns. They are few, so they outlast
// the log of requests.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace pabal::broker {

// The process at the other end of a connection. Both ids are 0 if it is unknown.
struct ClientProcess {
    std::int32_t id = 0;
    std::int32_t group = 0;
};

struct ClientFact {
    enum class Kind : std::uint8_t {
        member,         // `member` joins the group `name`, and subscribes to `topics` or `pattern`.
        transactional,  // The client has taken the transactional id `name`.
        uncommitted,    // The group `name` has no committed offset in the partition.
        fetched,        // The connection has not fetched the partition from a lower `offset`.
        written,        // The client writes to the topic `name`.
        inspected,      // The test itself looks at the topic `name`.
    };

    Kind kind = Kind::member;
    std::string name;
    TopicId topic_id;
    std::int32_t partition = -1;
    std::int64_t offset = -1;
    std::string member;  // Empty until the coordinator has chosen an id.
    std::vector<std::string> topics;
    std::string pattern;
    Instant time;
    ClientProcess process;
    std::string client_id;
};

// What is known of one connection.
struct ClientTrace {
    using Key = std::tuple<ClientFact::Kind, std::string, TopicId, std::int32_t>;

    ClientProcess process;
    bool is_looked_up = false;          // Whether `process` is final.
    std::map<Key, std::int64_t> noted;  // The facts that requests repeat, with their offsets.
    std::uint64_t fault_version = 0;    // At its last `inspected`.
};

}  // namespace pabal::broker
