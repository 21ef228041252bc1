// The work that change capture does for each value of each row: it reads PostgreSQL's text from
// COPY or from the log, and writes JSON. python/pabal/connect/_sources/rows.py describes the rows.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "bindings/bind.h"
#include "columns/json_syntax.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// How the text of a value becomes JSON.
enum class JsonForm { string, number, boolean, timestamp };

using TextRow = std::vector<std::optional<std::string_view>>;

std::string_view utf8_of(py::handle text) {
    Py_ssize_t size = 0;
    const char* data = PyUnicode_AsUTF8AndSize(text.ptr(), &size);
    if (data == nullptr) throw py::error_already_set();
    return {data, static_cast<std::size_t>(size)};
}

void append_json(std::string& json, JsonForm form, std::string_view text) {
    if (form == JsonForm::boolean) {
        json += text == "t" ? "true" : "false";
        return;
    }
    // NaN and Infinity are no numbers in JSON.
    if (form == JsonForm::number && !text.empty() && text.back() >= '0' && text.back() <= '9') {
        json += text == "-0" ? "-0.0" : text;  // Readers would take -0 for the integer 0.
        return;
    }
    const std::size_t begin = json.size();
    columns::spell_json_string(text, [&json](auto part) { json += part; });
    if (form == JsonForm::timestamp) {
        if (const auto at = json.find(' ', begin); at != json.npos) json[at] = 'T';
        if (const auto at = json.find("+00", begin); at != json.npos) json.replace(at, 3, "Z");
    }
}

// Reads the lines of COPY's text format.
class CopyReader {
public:
    // Returns the values of a line, which are valid until the next call.
    const TextRow& read(std::string_view line) {
        if (!line.ends_with('\n')) throw py::value_error("a row is truncated");
        line.remove_suffix(1);
        const bool has_escapes = line.find('\\') != line.npos;
        row_.clear();
        unescaped_.clear();
        if (has_escapes) unescaped_.reserve(line.size());  // So that earlier values do not move.
        for (std::size_t at = 0; at <= line.size();) {
            const std::string_view text = line.substr(at, line.find('\t', at) - at);
            row_.emplace_back(text);
            if (has_escapes) row_.back() = unescape(text);
            at += text.size() + 1;
        }
        return row_;
    }

private:
    std::optional<std::string_view> unescape(std::string_view text) {
        constexpr std::string_view names = "bfnrtv\\", named = "\b\f\n\r\t\v\\";
        if (text == "\\N") return std::nullopt;
        if (text.find('\\') == text.npos) return text;
        const std::size_t begin = unescaped_.size();
        for (std::size_t at = 0; at < text.size(); ++at) {
            if (text[at] != '\\') {
                unescaped_.push_back(text[at]);
                continue;
            }
            const std::size_t index = ++at < text.size() ? names.find(text[at]) : names.npos;
            if (index == names.npos) throw py::value_error("a row has an invalid escape");
            unescaped_.push_back(named[index]);
        }
        return std::string_view(unescaped_.data() + begin, unescaped_.size() - begin);
    }

    TextRow row_;
    std::vector<char> unescaped_;
};

// Writes some columns of a row as a JSON object.
class JsonWriter {
public:
    // A field is a column's index, its name, and a JsonForm or a function from text to JSON.
    explicit JsonWriter(const py::iterable& fields) {
        for (const py::handle given : fields) {
            auto [index, name, convert] =
                given.cast<std::tuple<std::size_t, py::str, py::object>>();
            Field field{index, fields_.empty() ? "" : ",", std::nullopt, convert};
            append_json(field.prefix, JsonForm::string, utf8_of(name));
            field.prefix += ':';
            if (py::isinstance<JsonForm>(convert)) field.form = convert.cast<JsonForm>();
            fields_.push_back(std::move(field));
        }
    }

    py::str of_row(const py::object& values) const {
        const py::tuple held(values);  // A field's function could change a list.
        TextRow row;
        row.reserve(held.size());
        for (const py::handle value : held) {
            row.push_back(value.is_none() ? std::nullopt : std::optional(utf8_of(value)));
        }
        std::string json;
        json.reserve(256);
        return write(row, json);
    }

    // Replaces the content of `json`, and returns it.
    std::string_view write(const TextRow& row, std::string& json) const {
        json.clear();
        json += '{';
        for (const Field& field : fields_) {
            if (field.index >= row.size()) throw py::value_error("a row has too few columns");
            json += field.prefix;
            if (const auto& text = row[field.index]; !text) {
                json += "null";
            } else if (field.form) {
                append_json(json, *field.form, *text);
            } else {
                json += utf8_of(field.convert(py::str(*text)));
            }
        }
        return json += '}';
    }

private:
    struct Field {
        std::size_t index;
        std::string prefix;  // The JSON before the value.
        std::optional<JsonForm> form;
        py::object convert;  // Called if there is no form.
    };

    std::vector<Field> fields_;
};

// Returns the keys and the values for lines of COPY.
py::tuple copy_to_json(const py::tuple& lines, const JsonWriter* key, const JsonWriter& value) {
    CopyReader reader;
    py::list keys, values;
    std::string json;
    for (const py::handle line : lines) {
        const TextRow& row = reader.read(std::string_view(py::reinterpret_borrow<py::bytes>(line)));
        if (key != nullptr) keys.append(py::bytes(key->write(row, json)));
        values.append(py::bytes(value.write(row, json)));
    }
    return py::make_tuple(key != nullptr ? py::object(keys) : py::none(), values);
}

// Reads the TupleData at `at` in a message of pgoutput. Returns its values, the indexes of those
// that it leaves out as unchanged, and its end.
py::tuple pgoutput_row(const py::bytes& message, std::size_t at) {
    const std::string_view data(message);
    const auto take = [&](std::size_t size) {
        if (at > data.size() || size > data.size() - at)
            throw py::value_error("a row is truncated");
        at += size;
        return data.substr(at - size, size);
    };
    const auto take_number = [&](std::size_t size) {
        std::size_t number = 0;
        for (const char byte : take(size)) number = number << 8 | static_cast<std::uint8_t>(byte);
        return number;
    };
    py::list values, unchanged;
    for (std::size_t index = 0, count = take_number(2); index < count; ++index) {
        const char kind = take(1).front();
        if (kind == 'u') unchanged.append(index);
        values.append(kind == 't' ? py::object(py::str(take(take_number(4)))) : py::none());
    }
    return py::make_tuple(values, unchanged, at);
}

// Appends the messages that libpq has received during a COPY. Returns their size and the last
// result of PQgetCopyData. The first arguments are the addresses of that function, of PQfreemem and
// of a PGconn: the library is the one that psycopg has loaded.
py::tuple take_copy_data(std::uintptr_t get_address, std::uintptr_t free_address,
                         std::uintptr_t connection, py::list messages) {
    const auto get = reinterpret_cast<int (*)(void*, char**, int)>(get_address);
    const auto release = reinterpret_cast<void (*)(void*)>(free_address);
    for (std::size_t total = 0;;) {
        char* data = nullptr;
        const int size = get(reinterpret_cast<void*>(connection), &data, /*async=*/1);
        if (size <= 0) return py::make_tuple(total, size);
        const std::unique_ptr<char, decltype(release)> owned(data, release);
        messages.append(py::bytes(data, size));
        total += static_cast<std::size_t>(size);
    }
}

// Returns the size of all items, or -1 if one is neither bytes nor None.
Py_ssize_t total_bytes(const py::list& items) {
    Py_ssize_t total = 0;
    for (const py::handle item : items) {
        if (item.is_none()) continue;
        if (!PyBytes_Check(item.ptr())) return -1;
        total += PyBytes_GET_SIZE(item.ptr());
    }
    return total;
}

}  // namespace

void bind_rows(py::module_& module) {
    py::enum_<JsonForm>(module, "JsonForm")
        .value("STRING", JsonForm::string)
        .value("NUMBER", JsonForm::number)
        .value("BOOLEAN", JsonForm::boolean)
        .value("TIMESTAMP", JsonForm::timestamp)
        .def("__call__", [](JsonForm form, std::string_view text) {
            std::string json;
            append_json(json, form, text);
            return json;
        });
    py::class_<JsonWriter>(module, "JsonWriter")
        .def(py::init<const py::iterable&>())
        .def("of_row", &JsonWriter::of_row);
    module.def("copy_to_json", &copy_to_json);
    module.def("pgoutput_row", &pgoutput_row);
    module.def("take_copy_data", &take_copy_data);
    module.def("total_bytes", &total_bytes);
}

}  // namespace pabal::bindings
