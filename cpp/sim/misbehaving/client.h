// A client that makes well-formed requests of any API and version, over a few ids. It learns ids
// and epochs from responses, so many requests are accepted. But it also sends values that are
// stale, borrowed from another member, or extreme. Pure: the simulator sends its requests to
// brokers, and the fuzz targets pass them to state machines.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/prng.h"
#include "base/result.h"
#include "sim/misbehaving/facts.h"
#include "sim/misbehaving/vocabulary.h"

namespace pabal::sim {

struct OddRequest {
    const wire::ApiRow* api = nullptr;
    int version = 0;
    Subject subject;
    std::int64_t session_epoch = 0;  // Of a fetch session or share session.
    Bytes body;
    std::string text;  // Its fields, for the report of a failure.
};

class MisbehavingClient {
public:
    // `vocabulary` outlives the client. `habits` decide which members are static, and the topology.
    MisbehavingClient(const Vocabulary* vocabulary, std::uint64_t habits)
        : vocabulary_(vocabulary), habits_(habits) {}

    OddRequest request(wire::ApiKey api, Prng* random) const;
    // Takes the body of a response. Returns its first error code, or an error if it is malformed.
    Result<ErrorCode> learn(const OddRequest& request, const Bytes& response);
    Facts& facts() { return facts_; }

private:
    static const Layout& layout_of(std::string_view message) {
        return *std::ranges::lower_bound(message_layouts(), message, {}, &Layout::name);
    }

    class RequestWriter;

    const Vocabulary* vocabulary_;
    std::uint64_t habits_;
    Facts facts_;
    Subject accepted_;  // Of the last accepted request.
};

}  // namespace pabal::sim
