#include "os/library_call.h"

#include <cerrno>
#include <mutex>

#include "os/cores.h"
#include "os/system_error.h"
#include "os/threads.h"

namespace pabal::os {
namespace {

// What the thread of a call shares with the coroutine that waits for it.
struct CallWait {
    std::mutex mutex;
    io::Clock* shard = nullptr;        // Needs the mutex. Null once the wait is over.
    io::Condition* changed = nullptr;  // Used on the shard only. Null once the wait is over.
    bool has_returned = false;         // Used on the shard only.
};

// Posts under the lock, so that the shard is not used after the wait is over.
void report_return(const std::shared_ptr<CallWait>& wait) {
    const std::lock_guard lock(wait->mutex);
    if (wait->shard == nullptr) return;
    wait->shard->post([wait] {
        wait->has_returned = true;
        if (wait->changed != nullptr) wait->changed->notify_all();
    });
}

}  // namespace

io::Task<IoStatus> call_on_own_thread(io::Clock* shard, io::Condition* changed, const Power* power,
                                      std::function<void()> call, Instant deadline) {
    if (power->is_off()) co_return killed_error("cannot call a library");
    const auto wait = std::make_shared<CallWait>();
    wait->shard = shard;
    wait->changed = changed;
    const auto thread = start_thread("pabal-library", [wait, call = std::move(call)] {
        unpin_thread();
        call();
        report_return(wait);
    });
    if (!thread.ok()) co_return thread.error();
    pthread_detach(*thread);
    while (!wait->has_returned && !power->is_off() && shard->now() < deadline)
        co_await changed->wait(shard, deadline);
    const std::lock_guard lock(wait->mutex);
    wait->shard = nullptr;
    wait->changed = nullptr;
    if (wait->has_returned) co_return IoStatus();
    if (power->is_off()) co_return killed_error("cannot call a library");
    co_return IoError{ETIMEDOUT, "a library did not return in time"};
}

}  // namespace pabal::os
