// Notes the facts (ClientFact) that one request and its response establish. Lives no longer than
// the request.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/dispatch.h"
#include "broker/faults/shared_faults.h"

namespace pabal::broker {

class FactFinder {
public:
    FactFinder(const Context* context, SharedFaults* shared, Dispatch::Call* call)
        : context_(context), shared_(shared), call_(call) {}

    // Must be called before the request is handled: its client may die before the response.
    void note_request();
    void note_response(const LoggedRequest& logged);
    // For a request of the test itself. A topic is noted once for each version of the faults.
    void note_inspection(std::uint64_t fault_version);

private:
    void note(ClientFact fact);
    // Skips the fact if this connection has noted it with the same offset or a lower one.
    void note_once(ClientFact fact);
    void note_partition(ClientFact::Kind kind, const Subject& subject);

    const Context* context_;
    SharedFaults* shared_;
    Dispatch::Call* call_;
    std::optional<ClientFact> joining_;
};

}  // namespace pabal::broker
