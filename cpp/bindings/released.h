// Releases the interpreter lock for a scope, and calls Python code, which may release it too. If
// the interpreter ends meanwhile, Python blocks the thread forever instead of giving it the lock.
#pragma once

#include <pybind11/pybind11.h>

#include <span>

namespace pabal::bindings {

// Marks this thread as the one that ends the interpreter, after it has closed the clients. Calls
// that other daemon threads are still making raise SystemExit, for which no traceback is printed,
// because these threads cannot handle an error any more.
void begin_interpreter_end();
bool is_interpreter_ending();
// Returns whether the calling thread is such a daemon thread.
bool is_left_behind();

// The module that lists what the bindings use of the Python package.
inline constexpr const char* module_for_core = "pabal._for_core";

// Calls a function of that module. Returns a new reference, or null with Python's error set.
template <class... Arguments>
PyObject* call_package(const char* function, const char* format, Arguments... arguments) {
    PyObject* found = PyImport_ImportModule(module_for_core);
    if (found == nullptr) return nullptr;
    PyObject* result = PyObject_CallMethod(found, function, format, arguments...);
    Py_DECREF(found);
    return result;
}

// Calls a function that may be written in Python, and throws its exception. `keywords` is a tuple
// with the names of all arguments, or null.
pybind11::object call_python(pybind11::handle function, std::span<PyObject* const> arguments,
                             pybind11::handle keywords = {});

// Returns a member of a module, which is imported if needed.
pybind11::object imported(const char* module, const char* name);

inline pybind11::object from_package(const char* name) {
    return imported(module_for_core, name);
}

// Returns the next item of an iterator, which may be a generator; null at its end.
pybind11::object next_item(pybind11::handle iterator);

// Lets the interpreter do what it does between two bytecodes, such as raising KeyboardInterrupt and
// switching threads. A long loop that runs no Python code calls it now and then.
void let_python_run();

class Released {
public:
    Released() : state_(PyEval_SaveThread()) {}
    ~Released() { PyEval_RestoreThread(state_); }
    Released(const Released&) = delete;
    Released& operator=(const Released&) = delete;

private:
    PyThreadState* state_;
};

}  // namespace pabal::bindings
