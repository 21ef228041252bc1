#include "os/threads.h"

#include <pthread.h>

#include <csignal>
#include <system_error>
#include <utility>

#include "os/system_error.h"

namespace pabal::os {
namespace {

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

private:
    sigset_t before_{};
};

}  // namespace

IoResult<std::thread> start_thread(const std::string& name, std::function<void()> main) {
    const BlockedSignals blocked;
    try {
        return std::thread([name, main = std::move(main)] {
#ifdef __linux__
            pthread_setname_np(pthread_self(), name.c_str());
#else
            pthread_setname_np(name.c_str());
#endif
            main();
        });
    } catch (const std::system_error& error) {
        return system_error(error.code().value(), "cannot start the thread " + name);
    }
}

}  // namespace pabal::os
