// A limit of a rate. The bucket fills at that rate, up to what `window` allows. Taking more than it
// holds leaves a debt, which the client has to wait off.
#pragma once

#include <algorithm>

#include "base/time.h"

namespace pabal::security {

class TokenBucket {
public:
    // Returns the time until the debt is paid, or zero. `rate` is per second, and may change.
    Duration take(double amount, double rate, Duration window, Instant now) {
        used_ = used_at(now) + amount;
        rate_ = std::max(rate, least_rate);
        updated_ = now;
        const double wait = std::clamp(used_ / rate_ - seconds(window), 0.0, longest_wait_seconds);
        return Duration::nanoseconds(static_cast<std::int64_t>(wait * 1e9));
    }
    // A full bucket is like a new one, so its owner can drop it.
    bool is_full(Instant now) const { return used_at(now) == 0; }

private:
    static constexpr double least_rate = 1e-9;
    static constexpr double longest_wait_seconds = 86400;

    static double seconds(Duration time) {
        return static_cast<double>(time.to_nanoseconds()) / 1e9;
    }
    double used_at(Instant now) const {
        return std::max(0.0, used_ - rate_ * seconds(now - updated_));
    }

    double used_ = 0;
    double rate_ = 0;
    Instant updated_;
};

}  // namespace pabal::security
