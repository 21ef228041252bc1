// Waits for a shard's descriptors, by epoll or kqueue. A descriptor is reported for as long as it
// is ready in a watched direction, so waiting for it again needs no system call. Owned by its
// shard, and used only there, except for `wake`.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "base/time.h"

namespace pabal::os {

struct Directions {
    bool read = false;
    bool write = false;

    bool operator==(const Directions&) const = default;
};

class Poller {
public:
    class Watcher {
    public:
        // A descriptor that has failed counts as ready, even in a direction that is not watched.
        virtual void became_ready(Directions ready) = 0;

    protected:
        ~Watcher() = default;
    };

    Poller() = default;
    ~Poller();
    Poller(const Poller&) = delete;
    Poller& operator=(const Poller&) = delete;

    // Must succeed before any other call. An error's message says only what failed.
    IoStatus open();

    // Returns false if the kernel cannot watch more descriptors.
    bool add(int descriptor, Watcher* watcher, Directions watched) const;
    void change(int descriptor, Watcher* watcher, Directions watched) const;
    // Also drops the watcher's collected events. Must precede the closing of the descriptor.
    void remove(int descriptor, const Watcher* watcher);

    // Collects events. Waits for the first one until `deadline` or `wake`, but may end earlier.
    void collect(Instant now, Instant deadline);
    [[nodiscard]] bool has_events() const { return !events_.empty(); }
    // Passes the oldest collected event to its watcher.
    void deliver_event();
    // Ends the current wait, or else the next one.
    void wake() const;

private:
    struct Event {
        Watcher* watcher;
        Directions ready;
    };

    void unregister(int descriptor) const;

    int queue_ = -1;
    std::vector<Event> events_;  // The oldest is last.
#ifdef __linux__
    int wake_descriptor_ = -1;
    int alarm_descriptor_ = -1;  // The timeout of epoll_wait has only milliseconds.
    Instant alarm_ = Instant::never();
#endif
};

}  // namespace pabal::os
