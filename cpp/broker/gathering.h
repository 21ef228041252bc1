// Decides whether a connection's Produce request waits a turn, so that its batches can share their
// writes with those of the requests behind it. Waiting costs about as much as a small write, so a
// connection whose requests keep changing partitions tries it only now and then. Pure.
#pragma once

#include <cstddef>

namespace pabal::broker {

class Gathering {
public:
    static constexpr int most_misses = 16;
    static constexpr int pause_requests = 256;

    // For a request that may be followed by others. With the default turn, it needs 4 KiB.
    bool should_wait(std::size_t request_bytes, std::size_t turn_bytes) {
        if (request_bytes < turn_bytes / 64) return false;
        if (paused_count_ == 0) return true;
        --paused_count_;
        return false;
    }
    void waited(bool shared_a_write) {
        miss_count_ = shared_a_write ? 0 : miss_count_ + 1;
        if (miss_count_ < most_misses) return;
        miss_count_ = 0;
        paused_count_ = pause_requests;
    }

private:
    int miss_count_ = 0;
    int paused_count_ = 0;
};

}  // namespace pabal::broker
