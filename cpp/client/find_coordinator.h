// FindCoordinator for one group or transactional id, in all versions. From version 4 on, the
// request has a list of keys (KIP-699).
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "client/brokers.h"
#include "io/task.h"
#include "wire/find_coordinator.h"

namespace pabal::client {

enum class CoordinatorKind : std::int8_t { group = 0, transaction = 1, share = 2 };

struct FindCoordinator : wire::FindCoordinatorRequest {
    std::string coordinator_key;

    FindCoordinator(CoordinatorKind kind, std::string id) : coordinator_key(std::move(id)) {
        key_type = static_cast<std::int8_t>(kind);
    }

    void fill(int version) {
        constexpr int first_version_with_keys = 4;
        if (version < first_version_with_keys) {
            key = coordinator_key;
        } else {
            coordinator_keys = {coordinator_key};
        }
    }
};

// Returns the coordinator of the only key, whichever field the version uses.
wire::FindCoordinatorResponse::Coordinator coordinator_in(wire::FindCoordinatorResponse response);

// Requests the coordinator from any broker, without retries, and stores its address in `brokers`.
// Errors: those of the response, such as coordinator_not_available; broker_not_available;
// request_timed_out.
io::Task<Result<BrokerId>> find_coordinator(Brokers* brokers, CoordinatorKind kind, std::string key,
                                            Duration timeout);

}  // namespace pabal::client
