// Takes the interpreter lock for a scope, on any thread, also on one that holds it. A native thread
// keeps its Python thread state until it ends, and then takes the lock once more: join such a
// thread only without the lock. Once the interpreter has ended, a thread that needs the lock blocks
// forever, as in released.h.
#pragma once

#include <pybind11/pybind11.h>

#include <memory>

namespace pabal::bindings {

class Locked {
public:
    Locked();
    ~Locked();
    Locked(const Locked&) = delete;
    Locked& operator=(const Locked&) = delete;

private:
    PyGILState_STATE state_;
};

// Returns a reference to `object` that may be copied and dropped without the interpreter lock.
std::shared_ptr<const pybind11::object> shared_object(pybind11::object object);

}  // namespace pabal::bindings
