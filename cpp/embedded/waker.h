// Wakes a client on its shard from any thread. Wakes that arrive before the shard runs count as
// one. The records that a client shares with its callers hold the waker, and may outlive the shard.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "os/shard.h"

namespace pabal::embedded {

class Waker : public std::enable_shared_from_this<Waker> {
public:
    Waker(os::Shard* shard, std::function<void()> pump) : shard_(shard), pump_(std::move(pump)) {}

    void wake() {
        const std::lock_guard lock(mutex_);
        if (shard_ == nullptr || std::exchange(is_waking_, true)) return;
        shard_->post([self = shared_from_this()] {
            {
                const std::lock_guard awake(self->mutex_);
                self->is_waking_ = false;
            }
            self->pump_();
        });
    }
    // Called before the shard is destroyed. Later wakes do nothing.
    void disconnect() {
        const std::lock_guard lock(mutex_);
        shard_ = nullptr;
    }

private:
    std::mutex mutex_;
    os::Shard* shard_;
    const std::function<void()> pump_;
    bool is_waking_ = false;
};

}  // namespace pabal::embedded
