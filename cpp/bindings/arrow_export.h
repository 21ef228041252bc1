// Columns in Arrow's memory layout, and the PyCapsules through which libraries such as pyarrow,
// polars, pandas and duckdb take them without a copy. A capsule keeps its column alive.
#pragma once

#include <pybind11/pybind11.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

namespace pabal::bindings {

// Bytes that grow by small pieces. Unlike a vector's `insert`, `append` is inlined.
class ColumnBuffer {
public:
    void reserve(std::size_t capacity) {
        if (capacity <= capacity_) return;
        std::unique_ptr<std::uint8_t[]> larger(new std::uint8_t[capacity]);
        std::copy_n(bytes_.get(), size_, larger.get());
        bytes_ = std::move(larger);
        capacity_ = capacity;
    }
    [[gnu::always_inline]] void append(const void* from, std::size_t size) {
        if (size > capacity_ - size_) reserve(std::max(size_ + size, 2 * capacity_));
        std::memcpy(bytes_.get() + size_, from, size);
        size_ += size;
    }
    const std::uint8_t* data() const { return bytes_.get(); }
    std::size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }

private:
    std::unique_ptr<std::uint8_t[]> bytes_;
    std::size_t size_ = 0;
    std::size_t capacity_ = 0;
};

// One column with its buffers.
struct ArrowColumn {
    std::string name;
    std::string format;
    bool nullable = false;
    std::int64_t length = 0;
    std::int64_t null_count = 0;
    std::vector<std::uint8_t> valid;  // A bitmap; empty if there are no nulls.
    ColumnBuffer fixed;               // Numbers, or offsets into `data`.
    ColumnBuffer data;
    int buffer_count = 2;  // 0: all null; 1: validity only; 2: also numbers; 3: also data.
    std::vector<std::shared_ptr<ArrowColumn>> children;
    std::shared_ptr<ArrowColumn> dictionary;
};

template <class T>
inline void push(ColumnBuffer& bytes, T value) {
    bytes.append(&value, sizeof value);
}

// Counts one more row of a nullable column.
inline void add_row(ArrowColumn& column, bool is_null) {
    const auto bit = static_cast<std::size_t>(column.length++);
    if (!is_null && column.valid.empty()) return;
    column.valid.resize(bit / 8 + 1, 0xFF);
    if (!is_null) return;
    column.valid[bit / 8] &= static_cast<std::uint8_t>(~(1u << (bit % 8)));
    ++column.null_count;
}

pybind11::object schema_capsule(const std::shared_ptr<const ArrowColumn>& column);
pybind11::object array_capsule(const std::shared_ptr<const ArrowColumn>& column);
// Returns a stream with a single batch.
pybind11::object stream_capsule(const std::shared_ptr<const ArrowColumn>& column);

}  // namespace pabal::bindings
