// The lines of `pabal consume` and of the sink for CSV. python/pabal/_cli/record_lines.py turns a
// template into fields, and writes those that are not written here. Likewise,
// python/pabal/connect/_sinks/text_files.py reads each record that is more than a plain row.
#include <pybind11/stl.h>

#include <algorithm>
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
#include "columns/csv_lines.h"
#include "columns/json_lines.h"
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

using ChosenHeaders = std::vector<std::pair<std::string_view, PrintedPart>>;

void choose_headers(const client::FetchedBatch& batch, const client::RecordParts& parts,
                    const std::vector<std::string>& names, ChosenHeaders* chosen) {
    chosen->clear();
    client::for_each_header(parts, batch.records.end(),
                            [&](auto* data, auto size, auto* value, auto value_size) {
                                const auto name = printed_part(data, size).value_or("");
                                if (std::ranges::find(names, name) != names.end())
                                    chosen->emplace_back(name, printed_part(value, value_size));
                            });
}

// Adds the records after a fetched one, and returns their number. It stops at a record that has
// another partition, other values of these headers or one of the markers, or does not fit.
std::size_t add_alike(columns::CsvLines& lines, const py::list& records, std::size_t example,
                      const std::vector<std::string>& headers,
                      const std::vector<std::string>& markers,
                      const std::vector<std::string>& names,
                      const std::vector<std::string>& variants) {
    const auto [first_batch, first] = record_parts(records[example]);
    if (first.value_size < 0) return 0;  // The parts of a record that Python has built are empty.
    ChosenHeaders wanted;
    ChosenHeaders found;
    choose_headers(*first_batch, first, headers, &wanted);
    lines.set_columns(names, variants);
    columns::JsonCompactor compactor({});
    std::size_t at = example + 1;
    for (; at < records.size(); ++at) {
        const auto [batch, parts] =
            record_parts(PyList_GET_ITEM(records.ptr(), static_cast<Py_ssize_t>(at)));
        const bool is_same_place =
            batch->partition == first_batch->partition && *batch->topic == *first_batch->topic;
        choose_headers(*batch, parts, headers, &found);
        if (!is_same_place || found != wanted) break;
        const auto row =
            compactor.compact(printed_part(parts.value, parts.value_size).value_or(""));
        const auto is_in_row = [&](std::string_view marker) { return row->contains(marker); };
        if (!row || std::ranges::any_of(markers, is_in_row) || !lines.add_object(compactor)) break;
    }
    return at - example - 1;
}

}  // namespace

void bind_record_lines(py::module_& module) {
    using columns::CsvLines;
    py::class_<CsvLines>(module, "CsvLines")
        .def(py::init<std::string>())
        .def("__len__", &CsvLines::size)
        .def("add", &CsvLines::add)
        .def("add_alike", &add_alike)
        .def("file", [](const CsvLines& lines, const CsvLines::Cells& header) {
            return py::bytes(lines.file(header));
        });
    module.def("record_lines", &record_lines);
}

}  // namespace pabal::bindings
