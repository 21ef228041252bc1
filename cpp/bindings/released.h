// Releases the interpreter lock for a scope. If the interpreter ends meanwhile, the thread blocks
// forever instead of taking the lock again. Python 3.14 and later do this themselves; older
// versions unwind the thread, which destructors do not survive.
#pragma once

#include <pybind11/pybind11.h>
#include <unistd.h>

#ifdef __GLIBCXX__
#include <cxxabi.h>
#endif

namespace pabal::bindings {

// Runs `action`, which takes the interpreter lock or runs Python code.
template <class Action>
auto unless_interpreter_ends(Action action) {
#ifdef __GLIBCXX__
    try {
        return action();
    } catch (abi::__forced_unwind&) {
        for (;;) pause();
    }
#else
    return action();
#endif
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
