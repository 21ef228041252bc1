// The functions that add the classes of pabal._core to the module, with one file each.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

void bind_broker(pybind11::module_& module);
void bind_faults(pybind11::module_& module);
void bind_batch_codecs(pybind11::module_& module);
void bind_avro(pybind11::module_& module);
void bind_protobuf(pybind11::module_& module);
void bind_csv(pybind11::module_& module);
void bind_record_lines(pybind11::module_& module);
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
void bind_json(pybind11::module_& module);
void bind_row_records(pybind11::module_& module);
void bind_row_iterator(pybind11::module_& module);
void bind_application(pybind11::module_& module);
void bind_consumer(pybind11::module_& module);
void bind_share_consumer(pybind11::module_& module);
void bind_producer(pybind11::module_& module);
void bind_plan(pybind11::module_& module);
void bind_driver(pybind11::module_& module);
void bind_key_comparison(pybind11::module_& module);

}  // namespace pabal::bindings
