#include "os/private_descriptors.h"

#include <pthread.h>
#include <unistd.h>

#include <mutex>
#include <unordered_set>

#include "os/descriptor_limit.h"

namespace pabal::os {
namespace {

struct PrivateDescriptors {
    std::mutex mutex;
    std::unordered_set<int> open;
};

// Never destroyed, because sockets may still be in use when the process exits.
PrivateDescriptors& private_descriptors() {
    static auto* all = new PrivateDescriptors;
    return *all;
}

void close_all_in_child() {
    PrivateDescriptors& all = private_descriptors();
    for (const int descriptor : all.open) ::close(descriptor);
    all.open.clear();
    all.mutex.unlock();
}

[[maybe_unused]] const int closes_at_fork =
    pthread_atfork([] { private_descriptors().mutex.lock(); },
                   [] { private_descriptors().mutex.unlock(); }, close_all_in_child);

}  // namespace

int open_private(const std::function<int()>& open) {
    PrivateDescriptors& all = private_descriptors();
    const std::lock_guard lock(all.mutex);
    const int descriptor = spare_low_number(open());
    if (descriptor >= 0) all.open.insert(descriptor);
    return descriptor;
}

void close_private(int descriptor) {
    PrivateDescriptors& all = private_descriptors();
    const std::lock_guard lock(all.mutex);
    all.open.erase(descriptor);
    ::close(descriptor);
}

void for_each_private(const std::function<void(int)>& visit) {
    PrivateDescriptors& all = private_descriptors();
    const std::lock_guard lock(all.mutex);
    for (const int descriptor : all.open) visit(descriptor);
}

}  // namespace pabal::os
