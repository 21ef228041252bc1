// Waits for changes in a producer's accumulator, such as the end of a delivery. The caller provides
// the function that blocks, so that a Python thread can release the interpreter lock and handle
// signals.
#pragma once

#include <cstdint>
#include <functional>

#include "base/exported.h"
#include "base/time.h"
#include "client/delivery.h"
#include "client/record_accumulator.h"

namespace pabal::embedded {

// Blocks until `changes` of `records` differs from `seen`, at most for `limit`; it may return
// earlier. Returns false to interrupt the wait. It is called without the accumulator's lock.
using BlockUntilChange = bool (*)(client::RecordAccumulator& records, std::uint64_t seen,
                                  Duration limit);

enum class Waited { ready, timed_out, interrupted };

// Waits until `ready` returns true; it is called under the lock. The lock is held on return.
Waited wait_until(client::RecordAccumulator& records, client::RecordAccumulator::Lock& lock,
                  Instant deadline, BlockUntilChange block, const std::function<bool()>& ready);

// Sends the delivery's batch without lingering, and waits until the delivery has ended.
PABAL_EXPORTED Waited wait_for(const client::Delivery& delivery, Instant deadline,
                               BlockUntilChange block);

// Sends all existing batches without lingering, and waits until they have ended.
PABAL_EXPORTED Waited flush(client::RecordAccumulator& records, Instant deadline,
                            BlockUntilChange block);
// Makes the delivery's batch due at once.
PABAL_EXPORTED void hurry(const client::Delivery& delivery);

}  // namespace pabal::embedded
