// A broker, client or stream program that runs on threads of its own. It ends in two steps:
// `begin_stop` starts a clean stop, and `kill` ends whatever still runs. Neither step destroys the
// object, so any thread may still call its const functions afterwards. The owner calls the other
// functions one at a time. Once the stop has begun, it calls only `kill`.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <utility>

#include "base/exported.h"
#include "base/time.h"

namespace pabal::embedded {

// Waits at most `limit` for a clean stop, and returns whether the stop has finished. Any thread may
// call it, also during or after `kill`.
using StopWait = std::function<bool(Duration limit)>;

inline StopWait stop_wait_of(std::shared_future<void> stopped) {
    return [stopped = std::move(stopped)](Duration limit) {
        const std::chrono::nanoseconds time(limit.to_nanoseconds());
        return stopped.wait_for(time) == std::future_status::ready;
    };
}

class PABAL_EXPORTED Stoppable {
public:
    // The destructor of each implementation calls `kill`.
    virtual ~Stoppable() = default;
    Stoppable(const Stoppable&) = delete;
    Stoppable& operator=(const Stoppable&) = delete;

    // Begins a clean stop, which may have to wait for brokers. Call it at most once.
    virtual StopWait begin_stop() = 0;
    // Ends whatever still runs, without waiting for brokers, and releases the threads, ports and
    // files. The futures of earlier calls are ready afterwards. May be called repeatedly.
    virtual void kill() = 0;

protected:
    Stoppable() = default;
};

}  // namespace pabal::embedded
