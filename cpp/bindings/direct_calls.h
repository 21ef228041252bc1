// Support for functions that are registered with CPython itself instead of through pybind11. Python
// calls them once for each record, where pybind11's dispatch would take too much of the time.
#pragma once

#include <pybind11/pybind11.h>

#include <exception>
#include <new>

namespace pabal::bindings {

// Casts a function to PyCFunction, which PyMethodDef requires whatever the real parameters are.
template <class Function>
PyCFunction erased(Function function) {
    return reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(function));
}

// Takes over the new reference that a function of CPython has returned, or throws its error.
inline pybind11::object owned(PyObject* result) {
    if (result == nullptr) throw pybind11::error_already_set();
    return pybind11::reinterpret_steal<pybind11::object>(result);
}

inline void set_item(pybind11::handle dict, pybind11::handle key, pybind11::handle value) {
    if (PyDict_SetItem(dict.ptr(), key.ptr(), value.ptr()) != 0) {
        throw pybind11::error_already_set();
    }
}

// Runs the body of such a function, and turns its exceptions into Python's, as pybind11 would.
template <class Body>
PyObject* guarded(Body body) {
    try {
        return body();
    } catch (pybind11::error_already_set& error) {
        error.restore();
    } catch (const pybind11::builtin_exception& error) {
        error.set_error();
    } catch (const std::bad_alloc&) {
        PyErr_NoMemory();
    } catch (const std::exception& error) {
        PyErr_SetString(PyExc_RuntimeError, error.what());
    }
    return nullptr;
}

}  // namespace pabal::bindings
