#include <pybind11/stl.h>

#include <string_view>

#include "bindings/bind.h"
#include "embedded/batch_codecs.h"
#include "embedded/batch_runs.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

std::uint32_t crc32c(const py::bytes& data, std::uint32_t before) {
    return embedded::batch_checksum(as_bytes(std::string_view(data)), before);
}

// Raises ValueError if the data is damaged or has more than `limit` bytes when decompressed.
py::bytes inflate(int codec, const py::bytes& data, std::size_t limit) {
    const auto inflated = embedded::inflate(codec, as_bytes(std::string_view(data)), limit);
    if (!inflated) throw py::value_error(inflated.error().message);
    return {reinterpret_cast<const char*>(inflated->data()), inflated->size()};
}

// `_core.pyi` describes the result. Raises ValueError for a damaged batch.
py::tuple scan_batches(const py::bytes& data, std::int64_t from, std::int64_t bound) {
    const auto run = embedded::scan_batches(as_bytes(std::string_view(data)), from, bound);
    if (!run) throw py::value_error(run.error().message);
    return py::make_tuple(run->size_bytes, run->last_position, run->end_offset, run->last_epoch,
                          run->record_count, run->max_timestamp, run->has_gaps, run->transactions);
}

void disown_batches(const py::bytearray& data) {
    auto* first = reinterpret_cast<std::uint8_t*>(PyByteArray_AsString(data.ptr()));
    embedded::disown_batches({first, data.size()});
}

}  // namespace

void bind_batch_codecs(py::module_& module) {
    module.def("crc32c", &crc32c, py::arg("data"), py::arg("before") = 0);
    module.def("scan_batches", &scan_batches, py::arg("data"), py::arg("start"), py::arg("bound"));
    module.def("disown_batches", &disown_batches, py::arg("data"));
    module.def("inflate", &inflate, py::arg("codec"), py::arg("data"), py::arg("limit"));
}

}  // namespace pabal::bindings
