#include "bindings/arrow_stream.h"

#include <string>
#include <string_view>
#include <utility>

#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

template <class Content>
Content* capsule_content(const py::object& capsule, const char* name) {
    auto* content = static_cast<Content*>(PyCapsule_GetPointer(capsule.ptr(), name));
    if (content == nullptr) throw py::error_already_set();
    if (content->release == nullptr) throw py::value_error("the Arrow data was already read");
    return content;
}

// The names of types by the start of their format.
constexpr std::pair<std::string_view, const char*> arrow_type_names[] = {
    {"n", "null"},
    {"b", "bool"},
    {"c", "int8"},
    {"C", "uint8"},
    {"s", "int16"},
    {"S", "uint16"},
    {"i", "int32"},
    {"I", "uint32"},
    {"l", "int64"},
    {"L", "uint64"},
    {"e", "float16"},
    {"f", "float32"},
    {"g", "float64"},
    {"z", "binary"},
    {"Z", "large_binary"},
    {"vz", "binary_view"},
    {"w:", "fixed_size_binary"},
    {"u", "string"},
    {"U", "large_string"},
    {"vu", "string_view"},
    {"d:", "decimal"},
    {"tdD", "date32"},
    {"tdm", "date64"},
    {"tts", "time32"},
    {"ttm", "time32"},
    {"tt", "time64"},
    {"ts", "timestamp"},
    {"tD", "duration"},
    {"ti", "interval"},
    {"+l", "list"},
    {"+L", "large_list"},
    {"+vl", "list_view"},
    {"+vL", "large_list_view"},
    {"+w:", "fixed_size_list"},
    {"+s", "struct"},
    {"+m", "map"},
    {"+u", "union"},
    {"+r", "run_end_encoded"},
    {"_pli128", "int128"},  // Two types that only Polars has.
    {"_plu128", "uint128"},
};

}  // namespace

std::string arrow_type_name(const ArrowSchema& schema) {
    if (schema.dictionary != nullptr) {
        return "dictionary<" + arrow_type_name(*schema.dictionary) + ">";
    }
    const std::string_view format = schema.format;
    for (const auto& [prefix, known] : arrow_type_names) {
        if (!format.starts_with(prefix)) continue;
        std::string name = known;
        if (prefix == "w:" || prefix == "d:") name += "(" + std::string(format.substr(2)) + ")";
        for (std::int64_t index = 0; index < schema.n_children; ++index) {
            name += (index == 0 ? "<" : ", ") + arrow_type_name(*schema.children[index]);
        }
        return schema.n_children > 0 ? name + ">" : name;
    }
    return "unknown (Arrow format \"" + std::string(format) + "\")";
}

std::int64_t integer_element(char format, const void* buffer, std::int64_t at) {
    switch (format) {
        case 'c': return element<std::int8_t>(buffer, at);
        case 'C': return element<std::uint8_t>(buffer, at);
        case 's': return element<std::int16_t>(buffer, at);
        case 'S': return element<std::uint16_t>(buffer, at);
        case 'i': return element<std::int32_t>(buffer, at);
        case 'I': return element<std::uint32_t>(buffer, at);
        default: return element<std::int64_t>(buffer, at);
    }
}

ArrowStream::ArrowStream(const py::object& object) {
    if (!py::hasattr(object, "__arrow_c_stream__") && py::hasattr(object, "__arrow_c_array__")) {
        take_array(object.attr("__arrow_c_array__")());
        return;
    }
    const py::object capsule = object.attr("__arrow_c_stream__")();
    // Moves the stream out of the capsule, which would release it under the interpreter lock.
    stream_ = std::exchange(*capsule_content<ArrowArrayStream>(capsule, "arrow_array_stream"), {});
    try {
        const Released released;
        if (const int code = stream_.get_schema(&stream_, &schema_)) throw error_of(code);
    } catch (const py::value_error&) {
        release();
        throw;
    }
}

void ArrowStream::take_array(const py::tuple& capsules) {
    auto* schema = capsule_content<ArrowSchema>(capsules[0], "arrow_schema");
    only_array_ = std::exchange(*capsule_content<ArrowArray>(capsules[1], "arrow_array"), {});
    schema_ = std::exchange(*schema, {});
}

bool ArrowStream::next() {
    const Released released;
    if (array_.release != nullptr) array_.release(&array_);
    array_ = std::exchange(only_array_, {});
    if (stream_.release != nullptr) {
        if (const int code = stream_.get_next(&stream_, &array_)) throw error_of(code);
    }
    return array_.release != nullptr;
}

void ArrowStream::release() {
    const Released released;
    if (array_.release != nullptr) array_.release(&array_);
    if (only_array_.release != nullptr) only_array_.release(&only_array_);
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
