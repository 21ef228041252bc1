#include "bindings/json_decoder.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <optional>
#include <string>

#include "base/double_text.h"
#include "bindings/bind.h"
#include "bindings/direct_calls.h"
#include "bindings/json_encoder.h"
#include "bindings/released.h"
#include "columns/json_cursor.h"
#include "columns/numbers.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

constexpr int deepest_decoded = 48;  // Far below Python's limit of recursion.
// Integers below this have at most 15 digits. They are exact as doubles, and so are these powers.
constexpr std::int64_t exact_digits_limit = 1'000'000'000'000'000;
constexpr std::array powers_of_ten{1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8, 1e9,
                                   1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18};

py::object str_of(std::string_view utf8) {
    const auto size = static_cast<Py_ssize_t>(utf8.size());
    // Python shares the texts of one character, and checks long ones faster than this loop.
    const auto is_ascii = [](char byte) { return (byte & 0x80) == 0; };
    if (size <= 1 || size > 32 || !std::ranges::all_of(utf8, is_ascii)) {
        return owned(PyUnicode_DecodeUTF8(utf8.data(), size, nullptr));
    }
    py::object text = owned(PyUnicode_New(size, 127));
    std::memcpy(PyUnicode_DATA(text.ptr()), utf8.data(), utf8.size());
    return text;
}

// Returns the same object for a short name as last time, if possible. Its hash is then known, and
// the rows share its memory.
py::object shared_name(std::string_view name) {
    constexpr std::size_t longest_shared = 64;
    struct Shared {
        PyObject* object = nullptr;  // Never freed, except to be replaced.
        std::string_view text;       // In the object.
    };
    static std::array<Shared, 2048> names;
    if (name.size() > longest_shared) return str_of(name);
    std::size_t hash = 0;
    for (const char byte : name) hash = (hash * 31) + static_cast<unsigned char>(byte);
    Shared& shared = names[hash % names.size()];
    if (shared.object == nullptr || shared.text != name) {
        py::object object = str_of(name);
        const char* const text = PyUnicode_AsUTF8(object.ptr());
        if (text == nullptr) throw py::error_already_set();
        Py_XDECREF(shared.object);
        shared = {object.release().ptr(), {text, name.size()}};
    }
    return py::reinterpret_borrow<py::object>(shared.object);
}

// Each function returns null if it refuses the text.
class JsonDecoder {
public:
    JsonDecoder(std::string_view text, py::handle exact_number)
        : cursor_(text), exact_number_(exact_number) {}

    py::object document() {
        py::object result = value(0);
        return result && cursor_.finish() ? std::move(result) : py::object();
    }

private:
    py::object value(int depth) {
        switch (cursor_.peek()) {
            case '"': {
                const auto text = string();
                return text ? str_of(*text) : py::object();
            }
            case '{': return depth < deepest_decoded ? object(depth + 1) : py::object();
            case '[': return depth < deepest_decoded ? array(depth + 1) : py::object();
            case 't': return constant("true", Py_True);
            case 'f': return constant("false", Py_False);
            case 'n': return constant("null", Py_None);
            default: return number();
        }
    }

    py::object constant(std::string_view word, PyObject* meaning) {
        return py::reinterpret_borrow<py::object>(cursor_.skip(word) ? meaning : nullptr);
    }

    std::optional<std::string_view> string() {
        columns::JsonString string;
        if (!cursor_.read_string(&string)) return std::nullopt;
        const std::string_view text = string.text(&arena_);
        // The cursor turns half a surrogate pair into U+FFFD, whereas Python keeps it.
        const bool may_differ = string.has_escapes && text.find("\xEF\xBF\xBD") != text.npos;
        if (may_differ && columns::has_half_surrogate(string.content)) return std::nullopt;
        return text;
    }

    py::object object(int depth) {
        cursor_.skip('{');
        py::object dict = owned(PyDict_New());
        if (cursor_.skip('}')) return dict;
        do {
            const auto text = cursor_.peek() == '"' ? string() : std::nullopt;
            if (!text || !cursor_.skip(':')) return {};
            const py::object name = shared_name(*text);
            const py::object member = value(depth);
            if (!member) return {};
            set_item(dict, name, member);
        } while (cursor_.skip(','));
        return cursor_.skip('}') ? std::move(dict) : py::object();
    }

    py::object array(int depth) {
        cursor_.skip('[');
        py::object list = owned(PyList_New(0));
        if (cursor_.skip(']')) return list;
        do {
            const py::object item = value(depth);
            if (!item) return {};
            if (PyList_Append(list.ptr(), item.ptr()) != 0) throw py::error_already_set();
        } while (cursor_.skip(','));
        return cursor_.skip(']') ? std::move(list) : py::object();
    }

    py::object number() {
        columns::JsonNumber number;
        if (!cursor_.read_number(&number)) return {};
        if (!number.is_short) return long_number(number.text);
        if (number.decimal_count == 0) return owned(PyLong_FromLongLong(number.digits));
        if (number.digits == 0 || std::abs(number.digits) >= exact_digits_limit) {
            return long_number(number.text);
        }
        const double real = static_cast<double>(number.digits) /
                            powers_of_ten[static_cast<std::size_t>(number.decimal_count)];
        // No two numbers of at most 15 digits read as the same real. Python writes small ones with
        // an exponent.
        const bool is_shortest =
            (number.decimal_count == 1 || number.text.back() != '0') && std::abs(real) >= 1e-4;
        return is_shortest || !exact_number_ ? owned(PyFloat_FromDouble(real)) : exact(number.text);
    }

    py::object long_number(std::string_view text) {
        constexpr std::size_t longest_integer = 600;  // Python's limit is at least 640 digits.
        if (text.back() > '9') return {};             // NaN or an infinity.
        if (std::ranges::all_of(text.substr(1), [](char c) { return c >= '0' && c <= '9'; })) {
            if (text.size() > longest_integer) return {};
            return owned(PyLong_FromString(std::string(text).c_str(), nullptr, 10));
        }
        const auto real = parse_double(text);
        if (!real) return {};
        if (exact_number_) {
            std::array<char, columns::max_number_bytes> shortest;
            char* const end = columns::write_real(shortest.data(), *real);
            if (text != std::string_view(shortest.data(), end)) return exact(text);
        }
        return owned(PyFloat_FromDouble(*real));
    }

    py::object exact(std::string_view text) const {
        const py::object digits = str_of(text);
        return call_python(exact_number_, std::array{digits.ptr()});
    }

    columns::JsonCursor cursor_;
    columns::Arena arena_;
    py::handle exact_number_;
};

PyObject* decode_or_call(PyObject* otherwise, PyObject* const* arguments, Py_ssize_t count) {
    return guarded([&] {
        py::object result;
        if (count > 0 && PyBytes_CheckExact(arguments[0])) {
            result = decoded_json({PyBytes_AS_STRING(arguments[0]),
                                   static_cast<std::size_t>(PyBytes_GET_SIZE(arguments[0]))});
        }
        if (!result) result = call_python(otherwise, {arguments, static_cast<std::size_t>(count)});
        return result.release().ptr();
    });
}

}  // namespace

py::object decoded_json(std::string_view text, py::handle exact_number) {
    return JsonDecoder(text, exact_number).document();
}

bool has_json_shortcut(py::handle deserializer) {
    return PyCFunction_Check(deserializer.ptr()) &&
           PyCFunction_GET_FUNCTION(deserializer.ptr()) == erased(decode_or_call);
}

void bind_json(py::module_& module) {
    static PyMethodDef decode = {"deserialize", erased(decode_or_call), METH_FASTCALL, nullptr};
    bind_json_encoder(module);
    module.def(
        "with_json_shortcut",
        [](const py::object& parse) { return owned(PyCFunction_New(&decode, parse.ptr())); },
        "Returns a faster twin of a function that parses its first argument as `json.loads` does.");
    module.def("decoded_json", [](std::string_view text, py::handle exact_number) -> py::object {
        py::object document = decoded_json(text, exact_number);
        if (!document) return py::none();
        return document;
    });
}

}  // namespace pabal::bindings
