#include "bindings/arrow_source.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "bindings/arrow_stream.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

constexpr const char* rows_hint = "; Topic.write(frame) sends whole rows as JSON";

// The memory layout of a column's values.
enum class Layout {
    unsupported,
    nulls,
    floats,  // Accepted without values only: pandas gives this type to an empty column.
    small_offsets,
    large_offsets,
    views,
    fixed_size,
    days,
    numbers,
};

struct ColumnView {
    std::string name;
    const ArrowSchema* schema = nullptr;  // Null if there is no such column.
    Layout layout = Layout::unsupported;
    int child = -1;            // Index in the table; -1 for a plain array.
    std::int64_t width = 0;    // Bytes of a value of fixed size.
    std::int64_t divisor = 1;  // Converts a timestamp's unit to milliseconds.
    std::int64_t multiplier = 1;
    const ArrowArray* array = nullptr;
    std::int64_t offset = 0;  // Index of the first row in `array`.
};

// The position of a value in the buffers of an array. `array` is null if the value is.
struct Cell {
    const ArrowArray* array = nullptr;
    std::int64_t at = 0;
};

bool is_run_end_encoded(const ArrowSchema& schema) {
    return schema.format[0] == '+' && schema.format[1] == 'r';
}

// Returns the format of the values behind dictionaries and runs.
std::string_view value_format(const ArrowSchema& schema) {
    if (schema.dictionary != nullptr) return value_format(*schema.dictionary);
    return is_run_end_encoded(schema) ? value_format(*schema.children[1]) : schema.format;
}

// Returns the index of the run that holds the row `at` of a run-end encoded array.
std::int64_t run_of(const ArrowSchema& schema, const ArrowArray& array, std::int64_t at) {
    const ArrowArray& ends = *array.children[0];
    const char format = schema.children[0]->format[0];
    std::int64_t low = 0;
    for (std::int64_t high = ends.length; low < high;) {
        const std::int64_t middle = low + (high - low) / 2;
        if (integer_element(format, ends.buffers[1], ends.offset + middle) <= at) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

Cell find_cell(const ArrowSchema& schema, const ArrowArray& array, std::int64_t index) {
    if (index < 0 || index >= array.length) {
        throw py::value_error("the Arrow data is invalid: an index is out of range");
    }
    const std::int64_t at = array.offset + index;
    if (is_run_end_encoded(schema)) {
        return find_cell(*schema.children[1], *array.children[1], run_of(schema, array, at));
    }
    if (schema.format[0] == 'n' || !is_valid(array, at)) return {};
    if (schema.dictionary == nullptr) return {&array, at};
    return find_cell(*schema.dictionary, *array.dictionary,
                     integer_element(schema.format[0], array.buffers[1], at));
}

Cell cell_at(const ColumnView& column, std::size_t row) {
    if (column.schema == nullptr) return {};
    return find_cell(*column.schema, *column.array, column.offset + static_cast<std::int64_t>(row));
}

std::string wrong_type(const ColumnView& column) {
    return column.name + " has the type " + arrow_type_name(*column.schema) + "; expected " +
           (column.name == "column timestamp" ? "a timestamp, a date, or milliseconds as int64"
                                              : "string or binary, so cast or encode it first");
}

void choose_bytes_layout(std::string_view format, ColumnView* column) {
    if (format == "z" || format == "u") column->layout = Layout::small_offsets;
    if (format == "Z" || format == "U") column->layout = Layout::large_offsets;
    if (format == "vz" || format == "vu") column->layout = Layout::views;
    if (format.starts_with("w:")) {
        column->layout = Layout::fixed_size;
        column->width = std::atoll(format.data() + 2);
    }
}

void choose_time_layout(std::string_view format, ColumnView* column) {
    if (format == "l" || format == "L" || format == "tdm" || format.starts_with("ts")) {
        column->layout = Layout::numbers;
    }
    if (format == "tdD") {
        column->layout = Layout::days;
        column->multiplier = 86'400'000;
    }
    if (format.starts_with("tss:")) column->multiplier = 1000;
    if (format.starts_with("tsu:")) column->divisor = 1000;
    if (format.starts_with("tsn:")) column->divisor = 1'000'000;
}

ColumnView view_of(const ArrowSchema& schema, std::string name, int child,
                   void (*choose_layout)(std::string_view, ColumnView*)) {
    ColumnView column{.name = std::move(name), .schema = &schema, .child = child};
    const std::string_view format = value_format(schema);
    if (format == "n") column.layout = Layout::nulls;
    if (format == "g") column.layout = Layout::floats;
    choose_layout(format, &column);
    if (column.layout == Layout::unsupported) throw py::type_error(wrong_type(column));
    return column;
}

std::optional<ByteView> bytes_at(const ColumnView& column, std::size_t row) {
    const auto [array, at] = cell_at(column, row);
    if (array == nullptr) return std::nullopt;
    switch (column.layout) {
        case Layout::small_offsets: return between_offsets<std::int32_t>(*array, at);
        case Layout::large_offsets: return between_offsets<std::int64_t>(*array, at);
        case Layout::views: return view_at(*array, at);
        default:
            return ByteView(static_cast<const std::uint8_t*>(array->buffers[1]) + at * column.width,
                            static_cast<std::size_t>(column.width));
    }
}

std::optional<std::int64_t> number_at(const ColumnView& column, std::size_t row) {
    const auto [array, at] = cell_at(column, row);
    if (array == nullptr) return std::nullopt;
    return integer_element(column.layout == Layout::days ? 'i' : 'l', array->buffers[1], at);
}

// Returns true for a list of pairs with a text and bytes, as `poll_arrow` has it, or such a map.
bool holds_headers(const ArrowSchema& schema) {
    const std::string_view format = schema.format;
    if (format != "+l" && format != "+L" && format != "+m") return false;
    const ArrowSchema& pair = *schema.children[0];
    return std::string_view(pair.format) == "+s" && pair.n_children == 2;
}

void refuse_unsent(const std::vector<std::string>& columns) {
    // Together, these say where `poll_arrow` has found a record. They are no part of it.
    const auto is_place = [](const std::string& name) {
        return name == "topic" || name == "partition" || name == "offset";
    };
    const bool is_polled = std::ranges::count_if(columns, is_place) == 3;
    std::string names;
    for (const std::string& name : columns) {
        if (name == "__index_level_0__") continue;  // The row numbers of a filtered pandas frame.
        if (!is_polled || !is_place(name)) names += (names.empty() ? "" : ", ") + name;
    }
    if (names.empty()) return;
    throw py::type_error("send_arrow() would not send these columns: " + names +
                         "; select the others first" + rows_hint);
}

}  // namespace

struct ArrowSource::State : ArrowStream {
    using ArrowStream::ArrowStream;

    std::size_t first_row = 0;  // The number of rows before the current chunk.
    ColumnView value;
    ColumnView key;
    ColumnView timestamp;
    ColumnView headers;
    ColumnView header_name;
    ColumnView header_value;

    void understand() {
        if (std::string_view(schema().format) != "+s") {
            value = view_of(schema(), "the array", -1, choose_bytes_layout);
            return;
        }
        std::string names;
        std::vector<std::string> unsent;
        for (int index = 0; index < schema().n_children; ++index) {
            const ArrowSchema& child = *schema().children[index];
            const std::string name = child.name == nullptr ? "" : child.name;
            names += (names.empty() ? "" : ", ") + name;
            if (name == "headers" && headers.schema == nullptr && holds_headers(child)) {
                understand_headers(child, index);
                continue;
            }
            if (name != "value" && name != "key" && name != "timestamp") {
                unsent.push_back(name);
                continue;
            }
            ColumnView& column = name == "value" ? value : name == "key" ? key : timestamp;
            if (column.schema != nullptr) {
                throw py::type_error("the table has two columns named " + name);
            }
            column = view_of(child, "column " + name, index,
                             name == "timestamp" ? choose_time_layout : choose_bytes_layout);
        }
        if (value.schema == nullptr) {
            throw py::type_error(
                "the table needs a column value, and may have key and timestamp; its columns are " +
                names + rows_hint);
        }
        refuse_unsent(unsent);
    }

    void understand_headers(const ArrowSchema& lists, int child) {
        const ArrowSchema& pair = *lists.children[0];
        headers = {.name = "column headers", .schema = &lists, .child = child};
        header_name = view_of(*pair.children[0], "the name of a header", 0, choose_bytes_layout);
        header_value = view_of(*pair.children[1], "the value of a header", 1, choose_bytes_layout);
        for (const ColumnView* part : {&header_name, &header_value}) {
            if (part->layout == Layout::floats) throw py::type_error(wrong_type(*part));
        }
    }

    void place_headers() {
        if (headers.schema == nullptr) return;
        place(&headers);
        const ArrowArray& pairs = *headers.array->children[0];
        for (ColumnView* part : {&header_name, &header_value}) {
            part->array = pairs.children[part->child];
            part->offset = pairs.offset;
        }
    }

    void place(ColumnView* column) const {
        if (column->schema == nullptr) return;
        column->array = column->child < 0 ? &array() : array().children[column->child];
        // The offset of a table applies to each of its columns.
        column->offset = column->child < 0 ? 0 : array().offset;
        if (column->layout != Layout::floats) return;
        for (std::size_t row = 0; row < static_cast<std::size_t>(array().length); ++row) {
            if (cell_at(*column, row).array != nullptr) {
                throw py::type_error(wrong_type(*column) + (first_row > 0 ? not_sent() : ""));
            }
        }
    }

    std::string not_sent() const {
        return "; the rows from " + std::to_string(first_row) + " on were not sent";
    }

    [[noreturn]] void refuse(std::size_t row, const char* reason) const {
        throw py::value_error("row " + std::to_string(first_row + row) + " " + reason + not_sent());
    }

    void check_rows() const {
        // In a plain array, a null is a value: a tombstone.
        const bool may_be_null = value.child >= 0 && array().null_count != 0;
        if (!may_be_null && timestamp.multiplier == 1) return;
        for (std::size_t row = 0; row < static_cast<std::size_t>(array().length); ++row) {
            if (may_be_null &&
                !is_valid(array(), array().offset + static_cast<std::int64_t>(row))) {
                refuse(row, "is null: drop it, or make only its value null for a tombstone");
            }
            std::int64_t time = number_at(timestamp, row).value_or(0);
            if (__builtin_mul_overflow(time, timestamp.multiplier, &time)) {
                refuse(row, "has a timestamp that is out of range: check the unit of the column");
            }
        }
    }
};

ArrowSource::ArrowSource(const py::object& object) : state_(std::make_unique<State>(object)) {
    state_->understand();
}

ArrowSource::~ArrowSource() = default;

bool ArrowSource::next() {
    State& state = *state_;
    state.first_row += size();
    if (!state.next()) return false;
    for (ColumnView* column : {&state.value, &state.key, &state.timestamp}) state.place(column);
    state.place_headers();
    state.check_rows();
    return true;
}

std::size_t ArrowSource::size() const {
    return static_cast<std::size_t>(state_->array().length);
}

std::optional<ByteView> ArrowSource::value(std::size_t row) const {
    return bytes_at(state_->value, row);
}

std::optional<ByteView> ArrowSource::key(std::size_t row) const {
    return bytes_at(state_->key, row);
}

std::optional<std::int64_t> ArrowSource::timestamp(std::size_t row) const {
    const ColumnView& column = state_->timestamp;
    const auto time = number_at(column, row);
    if (!time) return std::nullopt;
    return *time * column.multiplier / column.divisor;
}

void ArrowSource::headers(std::size_t row, std::vector<record::RecordHeader>* to) const {
    to->clear();
    const auto [lists, at] = cell_at(state_->headers, row);
    if (lists == nullptr) return;
    const char width = state_->headers.schema->format[1] == 'L' ? 'l' : 'i';
    const ArrowArray& pairs = *lists->children[0];
    const std::int64_t end = integer_element(width, lists->buffers[1], at + 1);
    for (std::int64_t pair = integer_element(width, lists->buffers[1], at); pair < end; ++pair) {
        const auto index = static_cast<std::size_t>(pair);
        const auto name = bytes_at(state_->header_name, index);
        if (!name || !is_valid(pairs, pairs.offset + pair)) {
            throw py::value_error("row " + std::to_string(state_->first_row + row) +
                                  " has a header without a name; earlier rows may have been sent");
        }
        to->push_back({as_text(*name), bytes_at(state_->header_value, index)});
    }
}

}  // namespace pabal::bindings
