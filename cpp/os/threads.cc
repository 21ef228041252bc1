#include "os/threads.h"

#include <pthread.h>

#include <algorithm>
#include <csignal>
#include <optional>
#include <utility>

#include "os/crash_report.h"
#include "os/system_error.h"

namespace pabal::os {
namespace {

// What Linux usually gives a thread. macOS gives 512 KiB, which is little for nested expressions
// and for functions in Python.
constexpr std::size_t least_stack_bytes = 8 << 20;

// On a thread of the core: the mask of the program's thread from which it descends.
thread_local std::optional<sigset_t> program_mask;

// Blocks signals for a scope, also SIGPIPE, which sendfile can raise. New threads inherit that.
class BlockedSignals {
public:
    BlockedSignals() {
        sigset_t all;
        sigfillset(&all);
        for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP})
            sigdelset(&all, fault);
        pthread_sigmask(SIG_BLOCK, &all, &before_);
    }
    ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
    BlockedSignals(const BlockedSignals&) = delete;
    BlockedSignals& operator=(const BlockedSignals&) = delete;

    [[nodiscard]] const sigset_t& before() const { return before_; }

private:
    sigset_t before_{};
};

struct ThreadStart {
    std::string name;
    std::function<void()> main;
    sigset_t program_mask;
};

void* run_thread(void* argument) {
    const std::unique_ptr<ThreadStart> start(static_cast<ThreadStart*>(argument));
#ifdef __linux__
    pthread_setname_np(pthread_self(), start->name.c_str());
#else
    pthread_setname_np(start->name.c_str());
#endif
    program_mask = start->program_mask;
    const ReportingThread reporting(start->name.c_str());
    start->main();
    return nullptr;
}

}  // namespace

IoResult<pthread_t> start_thread(const std::string& name, std::function<void()> main) {
    const BlockedSignals blocked;
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    std::size_t stack_bytes = 0;
    pthread_attr_getstacksize(&attributes, &stack_bytes);
    pthread_attr_setstacksize(&attributes, std::max(stack_bytes, least_stack_bytes));
    auto* start = new ThreadStart{name, std::move(main), program_mask.value_or(blocked.before())};
    pthread_t thread{};
    const int error = pthread_create(&thread, &attributes, run_thread, start);
    pthread_attr_destroy(&attributes);
    if (error == 0) return thread;
    delete start;
    return system_error(error, "cannot start the thread " + name);
}

void adopt_program_signals() {
    if (!program_mask) return;
    sigset_t mask = *program_mask;
    // The thread's own sockets can raise SIGPIPE, which is harmless only if it is ignored.
    struct sigaction on_broken_pipe{};
    sigaction(SIGPIPE, nullptr, &on_broken_pipe);
    if (on_broken_pipe.sa_handler != SIG_IGN) sigaddset(&mask, SIGPIPE);
    pthread_sigmask(SIG_SETMASK, &mask, nullptr);
}

}  // namespace pabal::os
