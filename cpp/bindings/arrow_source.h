// Records to send that an Arrow object holds (a table, a data frame, an array). They are read in
// place through Arrow's C interface. The columns are value, key, timestamp and headers; a plain
// array has values only. The first three may be dictionary-encoded or run-end encoded. The stream
// is called without the interpreter lock, because it may wait for other Python threads.
#pragma once

#include <pybind11/pybind11.h>

#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "record/record.h"

namespace pabal::bindings {

class ArrowSource {
public:
    // Raises TypeError if the columns do not match, and the error of the Arrow object if it fails.
    // Warns of columns that are not sent.
    explicit ArrowSource(const pybind11::object& object);
    ~ArrowSource();
    ArrowSource(const ArrowSource&) = delete;
    ArrowSource& operator=(const ArrowSource&) = delete;

    // Moves to the next chunk of rows. Returns false at the end. Views of the previous chunk become
    // invalid. Raises ValueError if a row is null as a whole or its timestamp is out of range, and
    // TypeError if a column of floats has a value.
    bool next();
    std::size_t size() const;
    std::optional<ByteView> value(std::size_t row) const;
    std::optional<ByteView> key(std::size_t row) const;
    // Milliseconds since 1970; nothing if it is null or there is no such column.
    std::optional<std::int64_t> timestamp(std::size_t row) const;
    // Replaces the content of `to`.
    void headers(std::size_t row, std::vector<record::RecordHeader>* to) const;

private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace pabal::bindings
