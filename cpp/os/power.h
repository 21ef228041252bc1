// Whether the ports of a node are enabled, and whether its syncs are. Each can be disabled once,
// from any thread. Shared by all ports of the node.
#pragma once

#include <atomic>

namespace pabal::os {

class Power {
public:
    bool is_off() const { return off_.load(std::memory_order_acquire); }
    void cut() { off_.store(true, std::memory_order_release); }

    bool skips_syncs() const { return skips_syncs_; }
    void skip_syncs() { skips_syncs_ = true; }

private:
    std::atomic<bool> off_{false};
    std::atomic<bool> skips_syncs_{false};
};

}  // namespace pabal::os
