// A library for LD_PRELOAD that suspends a thread now and then, right after pabal's extension has
// released the interpreter lock or before it takes it again. A busy machine does that only rarely.
// It has no effect on a Python without a shared libpython.
#include <dlfcn.h>
#include <pthread.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

namespace {

void maybe_suspend(const void* caller) {
    thread_local auto state = static_cast<unsigned>(pthread_self() >> 12) + getpid();
    Dl_info library;
    if (rand_r(&state) % 8 != 0 || dladdr(caller, &library) == 0) return;
    if (std::strstr(library.dli_fname, "/_core.") == nullptr) return;
    usleep(50 << rand_r(&state) % 11);  // Up to 51 ms, in which another thread can stop a broker.
}

}  // namespace

extern "C" void* PyEval_SaveThread() {
    static const auto save = reinterpret_cast<void* (*)()>(dlsym(RTLD_NEXT, __func__));
    void* thread = save();
    maybe_suspend(__builtin_return_address(0));
    return thread;
}

extern "C" void PyEval_RestoreThread(void* thread) {
    static const auto restore = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, __func__));
    maybe_suspend(__builtin_return_address(0));
    restore(thread);
}
