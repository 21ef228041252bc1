// Takes calls to the share coordinators of their share partitions, on this broker or another, and
// repeats them while a coordinator moves. Creates __share_group_state if it is missing. Owned by
// Shares; lives on the shard.
#pragma once

#include <span>
#include <vector>

#include "runtime/coordinators/broker_calls.h"
#include "runtime/coordinators/share_coordinator.h"
#include "runtime/shares/context.h"
#include "share/state_call.h"

namespace pabal::runtime {

// Returns whether the same call may succeed later.
bool is_retriable(const share::StateCall& call);

class ShareStates {
public:
    // Both outlive this object.
    ShareStates(ShareContext* context, ShareCoordinator* coordinator);

    // Sets the outcome of each call. No attempt begins after `deadline`.
    io::Task<void> carry_out(std::span<share::StateCall> calls, Instant deadline);
    io::Task<void> ended() { return queues_.emptied(); }

private:
    using Calls = ShareCoordinator::Calls;
    // The calls of one attempt that have not been answered yet.
    struct Attempt {
        explicit Attempt(io::Clock& clock) : answered(clock) {}
        std::size_t open_count = 0;
        io::Gate answered;
    };
    struct Queued {
        share::StateCall* call;
        Attempt* attempt;
    };

    io::Task<void> attempt(Calls calls);
    io::Task<void> send(BrokerId broker, std::vector<Queued> batch);
    // The calls are of one kind and group.
    io::Task<Status> ask(BrokerId broker, io::Address address, Calls calls);
    template <class Request, class Response>
    io::Task<Status> ask_with(BrokerId broker, io::Address address, Calls calls);

    ShareContext* context_;
    ShareCoordinator* coordinator_;
    Duration timeout_;
    BrokerQueues<Queued> queues_;
};

}  // namespace pabal::runtime
