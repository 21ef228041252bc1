// A thread that sends a node's clients away while one of its shards hangs, as in a write to a
// stalled disk. That shard can neither answer nor close its connections, so clients would wait for
// their request timeouts before they ask another broker. The watchdog counts its own ticks instead
// of reading a clock, so a process that was stopped as a whole does not seem to hang. May be used
// from any thread.
#pragma once

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "io/network.h"

namespace pabal::os {

class NodePorts;

class Watchdog {
public:
    // A shard hangs if it has not run for `limit`. `ports` must outlive the watchdog.
    Watchdog(NodePorts* ports, Duration limit, Logger log);
    ~Watchdog() { stop(); }
    Watchdog(const Watchdog&) = delete;
    Watchdog& operator=(const Watchdog&) = delete;

    // Starts the thread, unless `stop` was called; later calls only replace `others_can_serve`.
    // `listeners` are the addresses on which the first shard accepts clients.
    void watch(const std::vector<io::Address>& listeners, std::function<bool()> others_can_serve);
    // No ticks are counted while the shards are paused on purpose.
    void set_paused(bool paused) { paused_ = paused; }
    void stop();

private:
    void main();
    // Returns false if the watchdog was stopped.
    bool sleep(Duration duration);
    // Returns the first shard that hangs.
    std::optional<std::size_t> tick();
    bool hangs(std::size_t shard) const;
    bool others_can_serve();
    // Returns when the shard runs again.
    void send_clients_away(std::size_t shard);
    void refuse_on(std::vector<io::Address> listeners);

    NodePorts* ports_;
    const Duration tick_interval_;
    const Logger log_;
    // For each shard. Shared with the tasks that reset them.
    const std::shared_ptr<std::vector<std::atomic<int>>> missed_ticks_;
    std::atomic<bool> paused_{false};
    std::vector<io::Address> listeners_;  // Constant while the thread runs.

    std::mutex mutex_;
    std::condition_variable stop_requested_;
    std::function<bool()> others_can_serve_;
    std::optional<pthread_t> thread_;
    bool stopped_ = false;
};

}  // namespace pabal::os
