#include "os/machine.h"

#include <unistd.h>

#include <mutex>

namespace pabal::os {

Machine::Machine(std::size_t descriptor_limit)
    : open_files(descriptor_limit, [this](int descriptor) {
          disk_pool(io::DiskQueue::background).submit([descriptor] { ::close(descriptor); });
      }) {}

std::shared_ptr<Machine> Machine::shared() {
    static std::mutex mutex;
    static std::weak_ptr<Machine> current;
    static pid_t owner = 0;
    const std::lock_guard lock(mutex);
    // A forked child has a copy of its parent's memory, but none of its threads.
    if (owner != getpid()) current.reset();
    owner = getpid();
    auto machine = current.lock();
    if (!machine) {
        machine = std::make_shared<Machine>(OpenFiles::default_limit());
        current = machine;
    }
    return machine;
}

}  // namespace pabal::os
