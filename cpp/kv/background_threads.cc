#include "kv/background_threads.h"

#include <pthread.h>

#include <utility>

#include "os/thread_pool.h"

namespace pabal::kv {
namespace {

struct Pools {
    os::ThreadPool flushes{"pabal-kv-flush", 1};
    os::ThreadPool compactions{"pabal-kv-merge", 1};
};

// Never destroyed, because stores may still be in use when the process exits.
Pools*& pools() {
    static auto* current = new Pools;
    return current;
}

[[maybe_unused]] const int renews_at_fork =
    pthread_atfork([] { pools(); }, nullptr, [] { pools() = new Pools; });

class PooledEnv final : public rocksdb::EnvWrapper {
public:
    explicit PooledEnv(std::unique_ptr<rocksdb::Env> base) : EnvWrapper(std::move(base)) {
        file_system_ = target()->GetFileSystem();
        system_clock_ = target()->GetSystemClock();
    }
    const char* Name() const override { return "pabal"; }

    void Schedule(void (*job)(void*), void* argument, Priority priority, void*,
                  void (*)(void*)) override {
        os::ThreadPool& pool = priority == HIGH ? pools()->flushes : pools()->compactions;
        pool.submit([job, argument] { job(argument); });
    }
    // The jobs of a store that is closing stay queued, and return at once.
    int UnSchedule(void*, Priority) override { return 0; }
    int GetBackgroundThreads(Priority priority) override {
        return priority == HIGH || priority == LOW ? 1 : 0;
    }
    void IncBackgroundThreadsIfNeeded(int, Priority) override {}
};

}  // namespace

IoStatus start_background_threads() {
    PABAL_TRY(pools()->flushes.start());
    return pools()->compactions.start();
}

std::unique_ptr<rocksdb::Env> with_background_threads(std::unique_ptr<rocksdb::Env> base) {
    return std::make_unique<PooledEnv>(std::move(base));
}

}  // namespace pabal::kv
