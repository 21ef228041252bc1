// What the log of requests needs to know of a Produce request besides its response. With it, a
// Produce is logged in one step after it was handled, without a coroutine or an allocation.
#pragma once

#include <cstdint>
#include <string>

namespace pabal::broker {

struct Context;
class Exchange;
struct LoggedRequest;
struct RequestContext;

struct ProduceNote {
    // Must be called before the request is handled.
    explicit ProduceNote(Exchange& exchange);

    // Describes the request as `describe_request` and `add_outcome` do, except for its duration.
    // `logged` is new or describes an earlier Produce, whose memory is reused.
    void describe(const Context& context, const RequestContext& request, Exchange& exchange,
                  LoggedRequest* logged) const;

    std::string transactional_id;
    std::int64_t record_count = 0;
    bool is_idempotent = false;
};

}  // namespace pabal::broker
