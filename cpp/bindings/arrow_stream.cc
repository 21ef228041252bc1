#include "bindings/arrow_stream.h"

#include <string>
#include <utility>

#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {

ArrowStream::ArrowStream(const py::object& object) {
    const py::object capsule = object.attr("__arrow_c_stream__")();
    auto* stream =
        static_cast<ArrowArrayStream*>(PyCapsule_GetPointer(capsule.ptr(), "arrow_array_stream"));
    if (stream == nullptr) throw py::error_already_set();
    if (stream->release == nullptr) throw py::value_error("the Arrow stream was already read");
    // Moves the stream out of the capsule, which would release it under the interpreter lock.
    stream_ = std::exchange(*stream, {});
    try {
        const Released released;
        if (const int code = stream_.get_schema(&stream_, &schema_)) throw error_of(code);
    } catch (const py::value_error&) {
        release();
        throw;
    }
}

bool ArrowStream::next() {
    const Released released;
    if (array_.release != nullptr) array_.release(&array_);
    array_ = {};
    if (const int code = stream_.get_next(&stream_, &array_)) throw error_of(code);
    return array_.release != nullptr;
}

void ArrowStream::release() {
    const Released released;
    if (array_.release != nullptr) array_.release(&array_);
    if (schema_.release != nullptr) schema_.release(&schema_);
    if (stream_.release != nullptr) stream_.release(&stream_);
}

py::value_error ArrowStream::error_of(int code) {
    const char* why = stream_.get_last_error(&stream_);
    return py::value_error(why != nullptr ? std::string(why)
                                          : "reading the Arrow stream failed with code " +
                                                std::to_string(code));
}

}  // namespace pabal::bindings
