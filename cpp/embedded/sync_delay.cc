#include "embedded/sync_delay.h"

#include <algorithm>

namespace pabal::embedded {

void SyncDelay::node_stopping() {
    is_stopping_ = true;
    changed_.notify_all();
}

io::Task<void> SyncDelay::wait() {
    const Instant began = clock_->now();
    for (;;) {
        const Instant end = began + delay();
        if (clock_->now() >= end) co_return;
        co_await changed_.wait(clock_, end);
    }
}

Duration SyncDelay::delay() {
    if (!has_started_ || is_stopping_) return {};
    if (const auto faults = file_->faults_after(&version_)) {
        delay_ = Duration();
        for (const broker::Fault& fault : *faults) {
            const bool is_selected = fault.broker < 0 || fault.broker == node_.value();
            if (fault.effect == broker::FaultEffect::delay_disk && is_selected)
                delay_ = std::max(delay_, fault.delay);
        }
    }
    return delay_;
}

}  // namespace pabal::embedded
