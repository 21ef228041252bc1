#include "os/machine.h"

#include <pthread.h>
#include <unistd.h>

#include <mutex>

#include "os/descriptor_limit.h"
#include "os/shard.h"

namespace pabal::os {

Machine::Machine(std::size_t descriptor_limit)
    : open_files(descriptor_limit, [this](int descriptor) { close_unused(descriptor); }) {}

// Closing a file frees the blocks that were reserved for it, or all of them if it was removed. That
// can wait for the disk, so a shard leaves it to the disk pool, unless descriptors would run short.
void Machine::close_unused(int descriptor) {
    if (!Shard::on_any() || closing_count_ >= open_files.limit() / 4 ||
        is_too_high_for_connection(descriptor) || !check_descriptors_for_clients().ok()) {
        ::close(descriptor);
        return;
    }
    ++closing_count_;
    disk_pool(io::DiskQueue::background).submit([this, descriptor] {
        ::close(descriptor);
        --closing_count_;
    });
}

std::shared_ptr<Machine> Machine::shared() {
    static std::mutex mutex;
    static std::weak_ptr<Machine> current;
    // A forked child has a copy of its parent's memory, but none of its threads.
    const auto start_anew = [] {
        current.reset();
        mutex.unlock();
    };
    [[maybe_unused]] static const int registered =
        pthread_atfork([] { mutex.lock(); }, [] { mutex.unlock(); }, start_anew);
    const std::lock_guard lock(mutex);
    auto machine = current.lock();
    if (!machine) {
        machine = std::make_shared<Machine>(OpenFiles::default_limit());
        current = machine;
    }
    return machine;
}

}  // namespace pabal::os
