// The arguments of `send` as a record, without a copy of its bytes. `send` is called for each
// record, so it parses them itself: this takes a fraction of the time that pybind11 needs.
#pragma once

#include <pybind11/pybind11.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "bindings/byte_argument.h"
#include "embedded/record_appender.h"
#include "record/record.h"

namespace pabal::bindings {

// Accepts a datetime, or milliseconds since 1970. Raises TypeError or ValueError.
WallTime timestamp_argument(PyObject* given, const char* name);

class HeadersArgument {
public:
    // Accepts pairs of a name and a value, or a dict. The result is valid as long as this object.
    std::span<const record::RecordHeader> convert(pybind11::handle from);

private:
    std::vector<record::RecordHeader> headers_;
    std::vector<std::unique_ptr<ByteArgument>> header_values_;
    pybind11::object header_pairs_;
};

class SendArguments {
public:
    // Must be called once, before the first object is made.
    static void intern_names();

    // Takes the arguments of a METH_FASTCALL function. Raises TypeError if they do not match the
    // signature of `send`.
    SendArguments(PyObject* const* args, Py_ssize_t count, PyObject* names);
    SendArguments(const SendArguments&) = delete;
    SendArguments& operator=(const SendArguments&) = delete;

    // Converts the arguments; `appender` has the default timestamp. Raises TypeError or ValueError.
    void convert(const embedded::RecordAppender& appender);

    // Valid after `convert`, as long as the caller holds the arguments.
    std::string_view topic() const { return topic_; }
    std::optional<std::int64_t> partition() const { return partition_; }
    const embedded::NewRecord& record() const { return record_; }

private:
    enum Position { topic_at, value_at, key_at, partition_at, timestamp_at, headers_at, count_ };
    static constexpr const char* names_[count_] = {"topic",     "value",     "key",
                                                   "partition", "timestamp", "headers"};
    // The same names as Python strings. Python interns the names of keyword arguments, so comparing
    // the pointers is enough in most calls.
    static inline PyObject* interned_names_[count_] = {};
    static Position position_of(PyObject* name);

    PyObject* given_[count_] = {nullptr, Py_None, Py_None, Py_None, Py_None, Py_None};
    ByteArgument value_;
    ByteArgument key_;
    HeadersArgument headers_;

    std::string_view topic_;
    std::optional<std::int64_t> partition_;
    embedded::NewRecord record_;
};

}  // namespace pabal::bindings
