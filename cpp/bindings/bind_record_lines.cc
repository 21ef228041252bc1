// The lines of `pabal consume`. python/pabal/_cli/record_lines.py turns a template into fields,
// and writes those that are not written here.
#include <pybind11/stl.h>

#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "bindings/bind.h"
#include "bindings/record_list.h"
#include "bindings/record_object.h"
#include "columns/json_syntax.h"
#include "columns/numbers.h"
#include "wire/utf8.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// In the order of `_NATIVE` in Python.
enum class LineField : std::uint8_t {
    topic,
    partition,
    offset,
    timestamp,
    key,
    value,
    json_key,
    json_value,
    json_headers
};

using PrintedPart = std::optional<std::string_view>;

PrintedPart printed_part(const std::uint8_t* data, std::int32_t size) {
    if (size < 0) return std::nullopt;
    return std::string_view(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size));
}

void append_code_unit(unsigned unit, std::string* line) {
    std::array<char, 6> escape{'\\', 'u'};
    for (std::size_t at = 5; at > 1; --at, unit >>= 4) escape[at] = "0123456789abcdef"[unit & 15];
    line->append(escape.data(), escape.size());
}

// Appends UTF-8 that needs no escape in JSON, but in ASCII, as `json.dumps` does.
void append_in_ascii(std::string_view text, std::string* line) {
    std::size_t plain = 0;
    for (std::size_t at = 0; at < text.size();) {
        const auto lead = static_cast<std::uint8_t>(text[at++]);
        if (lead < 0x7F) continue;
        line->append(text.substr(plain, at - 1 - plain));
        unsigned code = lead & (0x7FU >> std::countl_one(lead));
        for (int more = std::countl_one(lead); more > 1; --more)
            code = code << 6 | (static_cast<std::uint8_t>(text[at++]) & 0x3FU);
        if (code > 0xFFFF) append_code_unit(0xD7C0 + (code >> 10), line);
        append_code_unit(code > 0xFFFF ? 0xDC00 + (code & 0x3FF) : code, line);
        plain = at;
    }
    line->append(text.substr(plain));
}

// Returns false for bytes that are not UTF-8.
bool append_dumped(PrintedPart text, std::string* line) {
    if (!text) {
        line->append("null");
        return true;
    }
    if (!wire::is_utf8(*text)) return false;
    columns::spell_json_string(*text, [line](auto part) {
        if constexpr (std::is_same_v<decltype(part), char>) {
            line->push_back(part);
        } else {
            append_in_ascii(part, line);
        }
    });
    return true;
}

bool append_dumped_headers(const client::FetchedBatch& batch, const client::RecordParts& parts,
                           std::string* line) {
    bool is_text = true;
    line->push_back('[');
    client::for_each_header(parts, batch.records.end(),
                            [&](auto* name, auto name_size, auto* value, auto value_size) {
                                line->append(line->back() == '[' ? "[" : ", [");
                                is_text &= append_dumped(printed_part(name, name_size), line);
                                line->append(", ");
                                is_text &= append_dumped(printed_part(value, value_size), line);
                                line->push_back(']');
                            });
    line->push_back(']');
    return is_text;
}

// A field is the text before it, its `LineField` or -1, and a function of the record, its key and
// its value, for what is not written here. With `shown`, the first records get its keys and values.
// Returns the line of each `Record` in a list, but all lines of a `RecordList` as one item.
py::list record_lines(
    const py::object& records,
    const std::vector<std::tuple<std::string, int, py::function>>& fields, std::string_view suffix,
    const std::optional<std::vector<std::pair<PrintedPart, PrintedPart>>>& shown) {
    py::list lines;
    std::string line;
    std::size_t index = 0;
    const auto append_number = [&line](std::int64_t number) {
        std::array<char, columns::max_number_bytes> digits;
        line += std::string_view(digits.data(), columns::write_integer(digits.data(), number));
    };
    const auto object_of = [](PrintedPart part) -> py::object {
        if (!part) return py::none();
        return py::bytes(*part);
    };
    const auto append_line = [&](const client::FetchedBatch* batch,
                                 const client::RecordParts& parts, auto record) {
        if (shown && index == shown->size()) return false;
        const auto [key, value] = shown ? (*shown)[index++]
                                        : std::pair(printed_part(parts.key, parts.key_size),
                                                    printed_part(parts.value, parts.value_size));
        for (const auto& [prefix, field, otherwise] : fields) {
            const std::size_t start = (line += prefix).size();
            bool is_done = true;
            switch (static_cast<LineField>(field)) {
                case LineField::topic: line += *batch->topic; break;
                case LineField::partition: append_number(batch->partition.value()); break;
                case LineField::offset: append_number(parts.offset); break;
                case LineField::timestamp: append_number(parts.timestamp); break;
                case LineField::key: line += key.value_or(""); break;
                case LineField::value: line += value.value_or(""); break;
                case LineField::json_key: is_done = append_dumped(key, &line); break;
                case LineField::json_value: is_done = append_dumped(value, &line); break;
                case LineField::json_headers:
                    is_done = append_dumped_headers(*batch, parts, &line);
                    break;
                default: is_done = false;
            }
            if (is_done) continue;
            line.resize(start);
            line += py::cast<std::string>(otherwise(record(), object_of(key), object_of(value)));
        }
        line += suffix;
        return true;
    };
    if (py::isinstance<RecordList>(records)) {
        const auto& list = records.cast<const RecordList&>();
        line.reserve(list.size_bytes());
        list.for_each([&](const SlicedRecord& one) {
            append_line(one.slice->batch.get(), one.parts, [&one] { return one.object(); });
        });
        lines.append(py::bytes(line));
        return lines;
    }
    for (const py::handle record : records) {
        const auto [batch, parts] = record_parts(record);
        line.clear();
        if (append_line(batch, parts, [record] { return record; })) lines.append(py::bytes(line));
    }
    return lines;
}

}  // namespace

void bind_record_lines(py::module_& module) {
    module.def("record_lines", &record_lines);
}

}  // namespace pabal::bindings
