#include "os/watchdog.h"

#include <chrono>
#include <utility>

#include "os/cores.h"
#include "os/node_ports.h"
#include "os/threads.h"

namespace pabal::os {
namespace {

constexpr int ticks_per_limit = 12;
// The longest wait of a new connection while the shard that accepts them hangs.
constexpr Duration shutdown_interval = Duration::milliseconds(100);

}  // namespace

Watchdog::Watchdog(NodePorts* ports, Duration limit, Logger log)
    : ports_(ports),
      tick_interval_(Duration::nanoseconds(limit.to_nanoseconds() / ticks_per_limit)),
      log_(std::move(log)),
      missed_ticks_(std::make_shared<std::vector<std::atomic<int>>>(ports->shard_count())) {}

void Watchdog::watch(const std::vector<io::Address>& listeners,
                     std::function<bool()> others_can_serve) {
    const std::lock_guard lock(mutex_);
    others_can_serve_ = std::move(others_can_serve);
    if (thread_ || stopped_) return;
    listeners_ = listeners;
    if (const auto started = start_thread("pabal-watchdog", [this] { main(); }); started.ok()) {
        thread_ = *started;
    } else {
        log_.warning("the shards are not watched", {{"reason", started.error().message}});
    }
}

void Watchdog::stop() {
    std::unique_lock lock(mutex_);
    stopped_ = true;
    stop_requested_.notify_one();
    const std::optional<pthread_t> thread = std::exchange(thread_, std::nullopt);
    lock.unlock();
    if (thread) pthread_join(*thread, nullptr);
}

void Watchdog::main() {
    unpin_thread();
    while (sleep(tick_interval_)) {
        if (paused_) continue;
        if (const auto shard = tick(); shard && others_can_serve()) send_clients_away(*shard);
    }
}

bool Watchdog::sleep(Duration duration) {
    std::unique_lock lock(mutex_);
    return !stop_requested_.wait_for(lock, std::chrono::nanoseconds(duration.to_nanoseconds()),
                                     [this] { return stopped_; });
}

std::optional<std::size_t> Watchdog::tick() {
    std::optional<std::size_t> hung;
    for (std::size_t shard = 0; shard < missed_ticks_->size(); ++shard) {
        if ((*missed_ticks_)[shard]++ == 0)
            ports_->shard(shard).post([missed = missed_ticks_, shard] { (*missed)[shard] = 0; });
        if (!hung && hangs(shard)) hung = shard;
    }
    return hung;
}

bool Watchdog::hangs(std::size_t shard) const {
    return (*missed_ticks_)[shard] > ticks_per_limit;
}

bool Watchdog::others_can_serve() {
    const std::lock_guard lock(mutex_);
    return others_can_serve_();
}

void Watchdog::send_clients_away(std::size_t shard) {
    // The log may be on the disk that hangs, so this thread must not wait for it.
    const auto logging = start_thread("pabal-watchdog", [this, shard] {
        log_.warning("a shard hangs, so this broker disconnects its clients", {{"shard", shard}});
    });
    refuse_on(listeners_);
    do {
        shut_down_connections(listeners_);
    } while (sleep(shutdown_interval) && hangs(shard));
    refuse_on({});
    if (logging.ok()) pthread_join(*logging, nullptr);
    if (!hangs(shard)) log_.info("the shard runs again", {{"shard", shard}});
}

// Otherwise a first shard that still runs would give new connections its outdated metadata.
void Watchdog::refuse_on(std::vector<io::Address> listeners) {
    ports_->shard().post(
        [registry = ports_->network().registry(), refusing = std::move(listeners)] {
            registry->refusing_listeners = refusing;
        });
}

}  // namespace pabal::os
