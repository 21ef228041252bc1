#include "os/cores.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <climits>
#include <fstream>
#include <string>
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

// Returns the cores that the control group in `directory` allows, rounded up.
long quota_in(const std::string& directory) {
    long quota = 0;  // Without one, version 2 has "max" and version 1 has -1.
    long period = 0;
    if (!(std::ifstream(directory + "/cpu.max") >> quota >> period) &&
        std::ifstream(directory + "/cpu.cfs_quota_us") >> quota)
        std::ifstream(directory + "/cpu.cfs_period_us") >> period;
    return quota > 0 && period > 0 ? (quota + period - 1) / period : LONG_MAX;
}

// Returns the lowest quota of the process's control group and those above it.
long lowest_quota() {
    const std::string version_2 = "/sys/fs/cgroup";
    const std::string version_1 = version_2 + "/cpu";
    // A container sees its own group as the root.
    long lowest = std::min(quota_in(version_2), quota_in(version_1));
    std::ifstream groups("/proc/self/cgroup");  // Has lines such as "2:cpu,cpuacct:/a/b".
    std::string controllers;
    std::string path;
    while (getline(groups.ignore(INT_MAX, ':'), controllers, ':') && getline(groups, path)) {
        const bool is_version_1 = ("," + controllers + ",").find(",cpu,") != std::string::npos;
        if (!is_version_1 && !controllers.empty()) continue;
        for (; path.size() > 1 && path.starts_with('/'); path.erase(path.rfind('/')))
            lowest = std::min(lowest, quota_in((is_version_1 ? version_1 : version_2) + path));
    }
    return lowest;
}

}  // namespace

std::size_t core_count() {
    const cpu_set_t cores = cores_of_process();
    const long count = std::min<long>(CPU_COUNT(&cores), lowest_quota());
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
