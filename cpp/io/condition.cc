#include "io/condition.h"

#include "io/gate.h"

namespace pabal::io {

Condition::~Condition() {
    ASSERT(gates_.empty(), "a condition outlives the waits for it");
}

Task<bool> Condition::wait(Clock* clock, Instant deadline) {
    Gate gate(*clock);
    gates_.push_back(&gate);
    const bool notified = co_await gate.opened(deadline);
    if (!notified) std::erase(gates_, &gate);
    co_return notified;
}

void Condition::notify_all() {
    for (Gate* gate : gates_) gate->open();
    gates_.clear();
}

}  // namespace pabal::io
