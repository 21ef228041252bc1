#include "io/turnstile.h"

#include "io/clock.h"

namespace pabal::io {

Turnstile::Pass::Pass(Turnstile* turnstile, Clock* clock)
    : turnstile_(turnstile), clock_(clock), first_(turnstile->is_free()) {
    if (!first_) turnstile->last_->next_ = this;
    turnstile->last_ = this;
}

void Turnstile::Pass::leave() {
    if (!turnstile_) return;
    if (next_) {
        clock_->post([waiter = next_->waiter_] { waiter.resume(); });
    } else {
        turnstile_->last_ = nullptr;
    }
    turnstile_ = nullptr;
}

}  // namespace pabal::io
