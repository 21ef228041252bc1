#include "bindings/arrow_source.h"

#include <string>
#include <string_view>

#include "bindings/arrow_stream.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// The memory layout of a column.
enum class Layout { none, small_offsets, large_offsets, views, numbers };

struct ColumnView {
    Layout layout = Layout::none;
    int child = -1;            // Index in the table; -1 for a plain array.
    std::int64_t divisor = 1;  // Converts a timestamp's unit to milliseconds.
    std::int64_t multiplier = 1;
    const ArrowArray* array = nullptr;
    std::int64_t offset = 0;  // Index of the first row in the column's buffers.
};

Layout bytes_layout(std::string_view format) {
    if (format == "z" || format == "u") return Layout::small_offsets;
    if (format == "Z" || format == "U") return Layout::large_offsets;
    if (format == "vz" || format == "vu") return Layout::views;
    return Layout::none;
}

[[noreturn]] void wrong_column(const std::string& name, const ArrowSchema& column,
                               const char* wanted) {
    const std::string found = column.dictionary != nullptr
                                  ? " is dictionary-encoded"
                                  : " has the Arrow type \"" + std::string(column.format) + "\"";
    throw py::type_error("the column " + name + found + "; expected " + wanted);
}

std::optional<ByteView> bytes_at(const ColumnView& column, std::size_t row) {
    if (column.array == nullptr) return std::nullopt;
    const std::int64_t at = column.offset + static_cast<std::int64_t>(row);
    if (!is_valid(*column.array, at)) return std::nullopt;
    if (column.layout == Layout::small_offsets) {
        return between_offsets<std::int32_t>(*column.array, at);
    }
    if (column.layout == Layout::large_offsets) {
        return between_offsets<std::int64_t>(*column.array, at);
    }
    return view_at(*column.array, at);
}

std::optional<std::int64_t> number_at(const ColumnView& column, std::size_t row) {
    if (column.array == nullptr) return std::nullopt;
    const std::int64_t at = column.offset + static_cast<std::int64_t>(row);
    if (!is_valid(*column.array, at)) return std::nullopt;
    return element<std::int64_t>(column.array->buffers[1], at);
}

}  // namespace

struct ArrowSource::State : ArrowStream {
    using ArrowStream::ArrowStream;

    std::size_t first_row = 0;  // The number of rows before the current chunk.
    ColumnView value;
    ColumnView key;
    ColumnView timestamp;

    void understand() {
        if (std::string_view(schema().format) != "+s") {
            value.layout = bytes_layout(schema().format);
            if (value.layout == Layout::none) {
                wrong_column("of values", schema(), "binary or text");
            }
            return;
        }
        std::string names;
        for (std::int64_t index = 0; index < schema().n_children; ++index) {
            const ArrowSchema& child = *schema().children[index];
            const std::string name = child.name == nullptr ? "" : child.name;
            names += (names.empty() ? "" : ", ") + name;
            if (name == "value" || name == "key") {
                ColumnView& column = name == "value" ? value : key;
                column.layout = bytes_layout(child.format);
                column.child = static_cast<int>(index);
                if (column.layout == Layout::none || child.dictionary != nullptr) {
                    wrong_column(name, child, "binary or text");
                }
            } else if (name == "timestamp") {
                const std::string_view format = child.format;
                timestamp.layout = Layout::numbers;
                timestamp.child = static_cast<int>(index);
                if (format.starts_with("tss:")) {
                    timestamp.multiplier = 1000;
                } else if (format.starts_with("tsu:")) {
                    timestamp.divisor = 1000;
                } else if (format.starts_with("tsn:")) {
                    timestamp.divisor = 1'000'000;
                } else if (child.dictionary != nullptr ||
                           (format != "l" && !format.starts_with("tsm:"))) {
                    wrong_column(name, child, "a timestamp or int64");
                }
            }
        }
        if (value.layout == Layout::none) {
            throw py::type_error(
                "the table needs a column value, and may have key and timestamp; its columns are " +
                names);
        }
    }

    void place(ColumnView* column) const {
        if (column->layout == Layout::none) return;
        column->array = column->child < 0 ? &array() : array().children[column->child];
        // The offset of a table applies to each of its columns.
        column->offset = column->array->offset + (column->child < 0 ? 0 : array().offset);
    }

    [[noreturn]] void refuse(std::size_t row, const char* reason) const {
        throw py::value_error("row " + std::to_string(first_row + row) + " " + reason +
                              "; the rows from " + std::to_string(first_row) + " on were not sent");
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

bool ArrowSource::is_arrow(const py::object& object) {
    return py::hasattr(object, "__arrow_c_stream__");
}

ArrowSource::ArrowSource(const py::object& object) : state_(std::make_unique<State>(object)) {
    state_->understand();
}

ArrowSource::~ArrowSource() = default;

bool ArrowSource::next() {
    State& state = *state_;
    state.first_row += size();
    if (!state.next()) return false;
    for (ColumnView* column : {&state.value, &state.key, &state.timestamp}) state.place(column);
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

}  // namespace pabal::bindings
