#include "os/cores.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <thread>

namespace pabal::os {

void give_way() {
    using Time = std::chrono::steady_clock;
    thread_local Time::time_point not_before;
    const auto began = Time::now();
    if (began < not_before) return;
    std::this_thread::yield();
    // Beside a thread that never sleeps, the caller takes back the time that it gave.
    const auto given = Time::now() - began;
    if (given > std::chrono::milliseconds(2)) not_before = began + 2 * given;
}

#ifdef __linux__

namespace {

// Empty if the system does not tell.
cpu_set_t cores_of_process() {
    cpu_set_t cores;
    if (sched_getaffinity(getpid(), sizeof cores, &cores) != 0) CPU_ZERO(&cores);
    return cores;
}

}  // namespace

std::size_t core_count() {
    const cpu_set_t cores = cores_of_process();
    long count = CPU_COUNT(&cores);
    long quota = 0;
    long period = 0;
    // Without a quota, the first word is "max".
    if (std::ifstream("/sys/fs/cgroup/cpu.max") >> quota >> period && period > 0)
        count = std::min(count, (quota + period - 1) / period);
    return static_cast<std::size_t>(std::max(count, 1L));
}

void pin_thread(std::size_t number) {
    cpu_set_t cores = cores_of_process();
    const auto count = static_cast<std::size_t>(CPU_COUNT(&cores));
    for (std::size_t core = 0, seen = 0; seen < count; ++core)
        if (CPU_ISSET(core, &cores) && seen++ != number % count) CPU_CLR(core, &cores);
    sched_setaffinity(0, sizeof cores, &cores);
}

void unpin_thread() {
    const cpu_set_t cores = cores_of_process();
    sched_setaffinity(0, sizeof cores, &cores);
}

#else

std::size_t core_count() {
    return std::max(std::thread::hardware_concurrency(), 1u);
}
void pin_thread(std::size_t) {}
void unpin_thread() {}

#endif

}  // namespace pabal::os
