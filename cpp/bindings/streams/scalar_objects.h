// Converts the values of columns that are neither lists nor structures to Python objects and back.
// JSON and a UUID are their texts; for infinite times, see pabal._rows.infinities.
// Everything here needs the interpreter lock, and throws Python's exceptions.
#pragma once

#include <pybind11/pybind11.h>

#include <string>

#include "columns/arena.h"
#include "columns/column.h"

namespace pabal::bindings {

// The Python objects for the values of one type. A value that the other side cannot hold exactly
// is an error.
class ScalarObjects {
public:
    explicit ScalarObjects(const columns::Type& type);

    // The row must not be null. Its column may also hold integers for another kind of number, and
    // texts for decimals, dates or times, or the other way round.
    pybind11::object object(const columns::Column& column, std::size_t row) const;

    // Appends to the vector of the column's kind, and changes nothing else. Returns false if the
    // value has another type. A naive datetime is taken as UTC. A text may stand for a decimal,
    // date, time or timestamp.
    bool append(pybind11::handle value, columns::Arena* arena, columns::Column* column) const;

private:
    pybind11::object converted(const columns::Column& column, std::size_t row) const;
    pybind11::object date_object(std::int64_t days) const;
    pybind11::object datetime_object(std::int64_t timestamp) const;

    std::int64_t days_of(PyObject* date) const;
    std::int64_t timestamp_of(PyObject* datetime) const;
    std::int64_t parsed_time(PyObject* text) const;
    bool append_decimal(PyObject* value, columns::Arena* arena, columns::Column* column) const;
    [[noreturn]] void refuse(pybind11::handle value) const;

    columns::Type type_;
    pybind11::object class_;  // `Decimal`, or the class of the infinite dates or timestamps.
    pybind11::object zone_;   // Null for UTC and for local timestamps.
};

// Takes over a new reference, or throws Python's current exception if it is null.
inline pybind11::object checked(PyObject* object) {
    if (object == nullptr) throw pybind11::error_already_set();
    return pybind11::reinterpret_steal<pybind11::object>(object);
}

[[noreturn]] void raise_as(PyObject* type, const std::string& message);

}  // namespace pabal::bindings
