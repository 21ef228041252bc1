// An entry of the log in which a test sees what its application asked of the brokers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error_code.h"
#include "base/time.h"
#include "broker/faults/client_fact.h"
#include "broker/faults/fault.h"

namespace pabal::broker {

class Subjects;
struct Subject;
struct Context;
class Exchange;
struct RequestContext;

struct LoggedRequest {
    struct Partition {
        std::int32_t topic = 0;  // Its position in `topics`.
        std::int32_t index = 0;
        std::int64_t offset = -1;  // Where it was appended, is fetched from or committed.
    };

    Instant received;
    Duration duration;
    std::int32_t broker = 0;
    std::int16_t api = 0;
    std::int16_t version = 0;
    std::string client_id;
    ClientProcess process;
    std::vector<std::string> groups;
    std::string transactional_id;
    std::vector<std::string> topics;
    std::vector<Partition> partitions;
    std::vector<std::string> delivered;  // The topics of which the response has records.
    std::int64_t record_count = 0;       // Of Produce.
    bool is_idempotent = false;          // Of Produce.
    bool aborts = false;                 // Of EndTxn.
    ErrorCode error = ErrorCode::none;
    FaultEffect effect = FaultEffect::none;  // Of a fault that hit it.
    bool was_dropped = false;                // Its connection closed while a fault held it.
};

// Returns the name of the subject's topic; nothing if it has none, or an id that is unknown.
std::string_view topic_of(const Context& context, const Subject& subject);

// Must be called before the request is handled.
LoggedRequest describe_request(const Context& context, const RequestContext& request,
                               const Subjects& subjects, Exchange& exchange);
void add_outcome(const Context& context, const Subjects& subjects, Exchange& exchange,
                 LoggedRequest* logged);

}  // namespace pabal::broker
