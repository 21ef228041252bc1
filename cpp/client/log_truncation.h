// How a consumer tells its poller that a log has lost records which the poller has taken (KIP-320).
// The consumer goes on by itself, so this is a notice and no failure.
#pragma once

#include "base/result.h"

namespace pabal::client {

// Kafka has no code for this. Brokers send this one only to pabal's queues.
inline constexpr ErrorCode log_truncation = ErrorCode::position_out_of_range;

}  // namespace pabal::client
