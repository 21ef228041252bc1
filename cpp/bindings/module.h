// The classes of the extension module pabal._core, with one file each.
#pragma once

#include <pybind11/pybind11.h>

#include <exception>
#include <new>

namespace pabal::bindings {

void bind_broker(pybind11::module_& module);
void bind_faults(pybind11::module_& module);
void bind_batch_codecs(pybind11::module_& module);
void bind_avro(pybind11::module_& module);
void bind_csv(pybind11::module_& module);
void bind_security(pybind11::module_& module);
void bind_acls(pybind11::module_& module);
void bind_properties(pybind11::module_& module);
void bind_outages(pybind11::module_& module);
void bind_admin(pybind11::module_& module);
void bind_partitioner(pybind11::module_& module);
void bind_expressions(pybind11::module_& module);
void bind_newest_records(pybind11::module_& module);
void bind_filter(pybind11::module_& module);
void bind_frame(pybind11::module_& module);
void bind_rows(pybind11::module_& module);
void bind_application(pybind11::module_& module);
void bind_consumer(pybind11::module_& module);
void bind_share_consumer(pybind11::module_& module);
void bind_producer(pybind11::module_& module);
void bind_plan(pybind11::module_& module);
void bind_driver(pybind11::module_& module);
void bind_key_comparison(pybind11::module_& module);

// Casts a function with other parameters than PyCFunction for use in a PyMethodDef.
template <class Function>
PyCFunction erased(Function function) {
    return reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(function));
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
