#include <cerrno>
#include <string>
#include <system_error>

#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/reader.h"

namespace {

// The extension's types and its state exist once per process.
void require_main_interpreter() {
    if (PyInterpreterState_Get() == PyInterpreterState_Main()) return;
    throw pybind11::import_error(
        "pabal cannot be used in a sub-interpreter: import it in the main interpreter "
        "(with mod_wsgi, set WSGIApplicationGroup %{GLOBAL})");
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

PYBIND11_MODULE(_core, module) {
    require_main_interpreter();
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
