// Counts the signals that stop programs, on their way to the handlers that the process has. It
// works below Python, whose `signal` module sees no change.
#pragma once

#include <cstddef>
#include <map>

#include "base/exported.h"

namespace pabal::embedded {

struct SignalCounts {
    // How often a handler was found to be new. The signals that it got before are not counted.
    std::size_t new_handler_count = 0;
    std::map<int, unsigned> by_signal;  // Only those that have arrived.

    bool operator==(const SignalCounts&) const = default;
};

// Starts or continues counting. No other thread may call this or set a handler meanwhile.
PABAL_EXPORTED SignalCounts count_signals();

}  // namespace pabal::embedded
