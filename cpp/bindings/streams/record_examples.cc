#include "bindings/streams/record_examples.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bindings/record_list.h"
#include "bindings/streams/descriptions.h"
#include "columns/json_value.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Appends what is left of a value without its content: names, quotes, and the numbers of decimals
// and of bytes between the values. Returns false for invalid JSON.
bool append_spelling(const columns::JsonValue& value, columns::Arena* arena, std::string* out) {
    using columns::JsonValue;
    const std::string_view content = value.content;
    if (value.kind != JsonValue::object && value.kind != JsonValue::list) {
        const std::size_t point = content.find('.');
        if (point != std::string_view::npos && spells_number(value))
            *out += '.' + std::to_string(content.size() - point);
        return true;
    }
    std::size_t syntax_bytes = content.size();
    const bool is_valid = for_each_part(content, arena, [&](std::string_view name, JsonValue part) {
        syntax_bytes -= part.content.size();
        *out += part.kind == JsonValue::text ? '"' : ',';
        *out += name;
        append_spelling(part, arena, out);
    });
    *out += std::to_string(syntax_bytes);
    return is_valid;
}

// Keys with the same spelling have equal values only if they have equal bytes. That of a binary key
// begins with a zero, and has the id of its schema if it may have one.
void spell_key(std::string_view key, columns::Arena* arena, std::string* spelling) {
    using columns::JsonValue;
    spelling->clear();
    if (key.starts_with('{') || key.starts_with('[')) {
        if (!append_spelling({JsonValue::object, key}, arena, spelling)) spelling->clear();
    } else if (key.size() > 5 && key[0] == '\0' && key[1] == '\0') {
        *spelling = key.substr(0, 5);
    } else if (std::ranges::any_of(key, [](unsigned char c) { return c < '\t' || c > 0xF4; })) {
        spelling->push_back('\0');
    } else if (key.starts_with('"')) {
        spelling->push_back('"');
    } else {
        append_spelling({JsonValue::text, key}, arena, spelling);
    }
}

class RecordExamples {
public:
    RecordExamples(std::vector<std::string> header_names, int most_of_a_kind)
        : wanted_counts_(std::move(header_names)), most_of_a_kind_(most_of_a_kind) {}

    RecordList among(const RecordList& records) {
        RecordList examples;
        columns::Arena arena;
        std::string variant;
        records.for_each([&](const SlicedRecord& record) {
            const client::RecordParts& parts = record.parts;
            spell_key(text_of_part(parts.key, parts.key_size), &arena, &variant);
            if (parts.key_size < 0) variant += 'k';
            if (parts.value_size < 0) variant += 'v';
            int& wanted_count = wanted_counts_.of(
                *record.slice->batch, parts, [&] { return most_of_a_kind_; }, variant);
            if (wanted_count == 0) return;
            --wanted_count;
            examples.append(record);
        });
        return examples;
    }

private:
    Descriptions<int> wanted_counts_;
    int most_of_a_kind_;
};

}  // namespace

void bind_record_examples(py::module_& module) {
    py::class_<RecordExamples>(module, "RecordExamples")
        .def(py::init<std::vector<std::string>, int>())
        .def("among", &RecordExamples::among);
    module.def("key_spelling", [](std::string_view key) {
        columns::Arena arena;
        std::string spelling;
        spell_key(key, &arena, &spelling);
        return py::bytes(spelling);
    });
}

}  // namespace pabal::bindings
