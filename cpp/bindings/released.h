// Releases the interpreter lock for a scope. If the interpreter ends meanwhile, the thread blocks
// forever instead of taking the lock again. Python 3.14 and later do this themselves; older
// versions end the thread. glibc then unwinds it, which destructors do not survive, and macOS frees
// its stack without them.
#pragma once

#include <pybind11/pybind11.h>
#include <pthread.h>
#include <unistd.h>

#include <type_traits>

namespace pabal::bindings {

[[noreturn]] inline void block_forever(void*) {
    for (;;) pause();
}

// Not inlined, because a destructor or another noexcept caller could lose the handler.
template <class Action>
[[gnu::noinline]] void block_if_thread_ends(Action action) {
    pthread_cleanup_push(block_forever, nullptr);
    action();
    pthread_cleanup_pop(0);
}

// Runs `action`, which takes the interpreter lock or runs Python code. It must not throw.
template <class Action>
auto unless_interpreter_ends(Action action) {
    if constexpr (std::is_void_v<decltype(action())>) {
        block_if_thread_ends(action);
    } else {
        decltype(action()) result{};
        block_if_thread_ends([&] { result = action(); });
        return result;
    }
}

// Calls a function of the package. Returns a new reference, or null with Python's error set.
template <class... Arguments>
PyObject* call_python(const char* module, const char* function, const char* format,
                      Arguments... arguments) {
    return unless_interpreter_ends([&]() -> PyObject* {
        PyObject* imported = PyImport_ImportModule(module);
        if (imported == nullptr) return nullptr;
        PyObject* result = PyObject_CallMethod(imported, function, format, arguments...);
        Py_DECREF(imported);
        return result;
    });
}

class Released {
public:
    Released() : state_(PyEval_SaveThread()) {}
    ~Released() {
        unless_interpreter_ends([this] { PyEval_RestoreThread(state_); });
    }
    Released(const Released&) = delete;
    Released& operator=(const Released&) = delete;

private:
    PyThreadState* state_;
};

}  // namespace pabal::bindings
