// Turns the rows of `Topic.write` into records, in runs whose headers differ at most in the types
// of the fields. It takes a row from its iterator only when a record is asked for, so a slow
// generator holds nothing back.
//
// The function `record_of` in Python gives the key, the time and the headers of the first row of
// each shape, and the whole record of a row that is no object with fields. Needs the interpreter
// lock, and is used by one thread.
#pragma once

#include <pybind11/pybind11.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/bytes.h"
#include "bindings/json_encoder.h"
#include "columns/numbers.h"

namespace pabal::bindings {

class RowRecords {
public:
    // A key or a value. With a serializer, the object need not be bytes.
    struct Part {
        std::optional<ByteView> bytes;  // Only if there is no object.
        pybind11::object object;
    };
    struct Encoded {
        Part value;
        Part key;
        std::int64_t time = -1;       // In milliseconds; negative if the row has none.
        std::int32_t partition = -1;  // Negative unless it is a copy that keeps its partition.
    };

    // pabal.tables._writing.chunks has the functions.
    RowRecords(const pybind11::iterable& rows, pybind11::object record_of, pybind11::object refuse,
               pybind11::object key_and_time_of, pybind11::object fields_for, pybind11::object hook,
               bool has_key, pybind11::object key_field, pybind11::object time_field,
               pybind11::tuple telling_fields);

    // Begins a run of at most `most` records, and returns its headers; None after the last row.
    pybind11::object begin_run(std::size_t most);
    // Returns the next record; null at the end of the run. Call `count_taken` before the next call.
    const Encoded* next();
    void count_taken() {
        is_pending_ = false;
        ++count_;
    }
    // Returns the headers of the record that `next` has returned, unless they are those of the run.
    pybind11::handle other_headers() const { return has_other_headers_ ? headers_.ptr() : nullptr; }
    // Returns lists with the next values, keys, times, `other_headers` and partitions. Each of the
    // last three is None if no record has any. The lists end early if they hold many bytes.
    pybind11::tuple take(std::size_t most);

    // From now on, each record gets the iterator's next key, or this time.
    void replace_keys(pybind11::iterator keys) { keys_ = std::move(keys); }
    void replace_time(std::int64_t time) { fixed_time_ = time; }
    // Ends this run before a record whose time is not in this range.
    void limit_times(std::int64_t start, std::int64_t stop) { times_ = {start, stop}; }

    // Returns how many records were taken in all runs.
    std::size_t count() const { return count_; }

private:
    // Encodes the next row, unless one is pending. Returns false if there is none.
    bool fetch();
    // Writes the JSON and the shape of a row, and returns its fields; null if it has none.
    pybind11::object encode(const pybind11::object& row);
    pybind11::object encode_fields(const pybind11::object& content);
    // Returns false if a field is missing.
    bool find_key_and_time(PyObject* row, const pybind11::object& fields);
    bool take_plain_key(PyObject* key);
    void ask_python(PyObject* row, const pybind11::object& fields);

    pybind11::object rows_;  // Null after the last row.
    pybind11::object record_of_;
    pybind11::object refuse_;
    pybind11::object key_and_time_of_;
    pybind11::object fields_for_;  // None if the values have a serializer.
    pybind11::object hook_;
    pybind11::object key_field_;  // None unless the key is one field, without a serializer.
    pybind11::object time_field_;
    pybind11::tuple telling_fields_;  // If a row has one, all its names are a part of its shape.
    bool has_key_ = false;
    pybind11::object keys_;
    std::optional<std::int64_t> fixed_time_;

    JsonEncoder encoder_;
    bool are_plain_ = true;  // All rows so far.
    std::string shape_;
    std::unordered_map<std::string, pybind11::object> headers_by_shape_;

    Encoded record_;
    pybind11::object headers_;
    pybind11::object key_text_;  // Owns the bytes of the key, like the next one.
    std::array<char, columns::max_number_bytes> key_digits_{};
    bool has_other_headers_ = false;
    bool is_pending_ = false;
    std::size_t count_ = 0;

    pybind11::object run_headers_;
    bool run_has_times_ = false;
    std::size_t run_end_ = 0;  // A value of `count_`.
    std::pair<std::int64_t, std::int64_t> times_;
};

}  // namespace pabal::bindings
