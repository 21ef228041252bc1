#include "bindings/streams/locked.h"

#include <unistd.h>

#include "os/threads.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// The Python state of a native thread. Without it, every `Locked` would create and destroy one, and
// functions would lose their `threading.local` values between batches.
class KeptThreadState {
public:
    KeptThreadState() {
        os::adopt_program_signals();
        PyGILState_Ensure();
        state_ = PyEval_SaveThread();
    }
    ~KeptThreadState() {
        if (Py_IsInitialized() == 0) return;
        PyEval_RestoreThread(state_);
        // Not with PyGILState_Release, which frees the state twice if a destructor takes the lock
        // again, as that of gevent's hub does (CPython's gh-119585).
        PyThreadState_Clear(state_);
        PyThreadState_DeleteCurrent();
    }

private:
    PyThreadState* state_;
};

}  // namespace

Locked::Locked() {
    while (Py_IsInitialized() == 0) pause();
    if (PyGILState_GetThisThreadState() == nullptr) {
        thread_local const KeptThreadState kept;
    }
    state_ = PyGILState_Ensure();
}

Locked::~Locked() {
    PyGILState_Release(state_);
}

std::shared_ptr<const py::object> shared_object(py::object object) {
    return {new py::object(std::move(object)), [](py::object* dropped) {
                if (PyObject* last = dropped->release().ptr(); Py_IsInitialized() != 0) {
                    const Locked locked;
                    Py_XDECREF(last);
                }
                delete dropped;
            }};
}

}  // namespace pabal::bindings
