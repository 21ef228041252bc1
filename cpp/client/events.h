// What a client has done or suffered, until a caller passes it to the program's log. No native
// thread calls into Python, so the shard leaves its messages here. Any thread may use it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "base/exported.h"
#include "base/time.h"

namespace pabal::client {

class PABAL_EXPORTED Events {
public:
    struct Event {
        bool is_warning = false;
        std::string message;
    };

    void info(std::string message) { add({false, std::move(message)}); }
    // Notes a failure, which also counts as an error.
    void warn(std::string message) { add({true, std::move(message)}); }

    // Takes no lock, so that it can be called for each record.
    bool has_pending() const { return has_pending_.load(std::memory_order_relaxed); }
    // Returns the events since the last call. The same warning is returned at most once a minute.
    std::vector<Event> take(Instant now);
    std::uint64_t error_count() const { return error_count_; }

private:
    void add(Event event);

    std::mutex mutex_;
    std::vector<Event> pending_;
    std::map<bool, std::size_t> added_count_;     // Since the last `take`, by `is_warning`.
    std::map<std::string, Instant> quiet_until_;  // By the message of a warning.
    std::atomic<bool> has_pending_ = false;
    std::atomic<std::uint64_t> error_count_ = 0;
};

}  // namespace pabal::client
