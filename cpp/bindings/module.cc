#include <cerrno>
#include <string>
#include <system_error>

#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/reader.h"

namespace {

// Returns false and sets an ImportError in a sub-interpreter. The extension's types and its state
// exist once per process.
bool require_main_interpreter() {
    if (PyInterpreterState_Get() == PyInterpreterState_Main()) return true;
    PyErr_SetString(PyExc_ImportError,
                    "pabal cannot be used in a sub-interpreter: import it in the main interpreter "
                    "(with mod_wsgi, set WSGIApplicationGroup %{GLOBAL})");
    return false;
}

// Raises OSError for a descriptor or thread that the system has refused.
void translate_refusal(std::exception_ptr thrown) {
    try {
        if (thrown) std::rethrow_exception(std::move(thrown));
    } catch (const std::system_error& error) {
        const int number = error.code().value();
        std::string message = error.what();
        message += "; close the clients and clusters that are no longer needed";
        if (number == EMFILE) message += ", or raise the limit with ulimit -n";
        PyErr_SetObject(PyExc_OSError, pybind11::make_tuple(number, message).ptr());
    }
}

}  // namespace

// In a sub-interpreter of Python 3.11 or older, pybind11's entry point deadlocks before it reaches
// the module's body. It gets another name, so that the entry point below can check first.
#define PyInit__core pabal_init_core
PYBIND11_MODULE(_core, module) {
    // From Python 3.13 on, the entry point always runs in the main interpreter.
    if (!require_main_interpreter()) throw pybind11::error_already_set();
    module.doc() = "The native part of pabal. Private: use the classes of the package.";
    pybind11::register_local_exception_translator(translate_refusal);
    pabal::bindings::Lifetime::watch_process();
    pabal::bindings::bind_avro(module);
    pabal::bindings::bind_protobuf(module);
    pabal::bindings::bind_csv(module);
    pabal::bindings::bind_record_lines(module);
    pabal::bindings::bind_security(module);
    pabal::bindings::bind_faults(module);
    pabal::bindings::bind_broker(module);
    pabal::bindings::bind_acls(module);
    pabal::bindings::bind_properties(module);
    pabal::bindings::bind_outages(module);
    pabal::bindings::bind_admin(module);
    pabal::bindings::bind_partitioner(module);
    pabal::bindings::bind_batch_codecs(module);
    pabal::bindings::bind_rows(module);
    pabal::bindings::bind_json(module);
    pabal::bindings::bind_row_records(module);
    pabal::bindings::bind_row_iterator(module);
    pabal::bindings::bind_reader(module);
    pabal::bindings::bind_consumer(module);
    pabal::bindings::bind_share_consumer(module);
    pabal::bindings::bind_producer(module);
    pabal::bindings::bind_expressions(module);
    pabal::bindings::bind_filter(module);
    pabal::bindings::bind_newest_records(module);
    pabal::bindings::bind_frame(module);
    pabal::bindings::bind_plan(module);
    pabal::bindings::bind_driver(module);
    pabal::bindings::bind_application(module);
    pabal::bindings::bind_key_comparison(module);
}
#undef PyInit__core

PyMODINIT_FUNC PyInit__core() {
    return require_main_interpreter() ? pabal_init_core() : nullptr;
}
