#include "bindings/arrow_batch.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>

#include "base/plural.h"
#include "bindings/arrow_export.h"
#include "bindings/released.h"
#include "client/record_cursor.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using client::FetchedSlice;
using client::RecordCursor;
using client::RecordParts;

// Writes a column of variable-length values with 64-bit offsets, because batches can be large.
struct VariableWriter {
    explicit VariableWriter(std::string name, const char* format, bool nullable)
        : column(std::make_shared<ArrowColumn>()) {
        column->name = std::move(name);
        column->format = format;
        column->nullable = nullable;
        column->buffer_count = 3;
        push<std::int64_t>(column->fixed, 0);
    }
    void add(const std::uint8_t* data, std::int32_t size) {
        ArrowColumn& to = *column;
        add_row(to, size < 0);
        if (size > 0) to.data.append(data, static_cast<std::size_t>(size));
        push<std::int64_t>(to.fixed, static_cast<std::int64_t>(to.data.size()));
    }
    // Reserves `factor` times what is written, but at most `max_bytes` in each buffer.
    void extrapolate(std::size_t factor, std::size_t max_bytes) {
        for (ColumnBuffer* buffer : {&column->fixed, &column->data}) {
            buffer->reserve(std::min(buffer->size() * factor, max_bytes));
        }
    }
    std::shared_ptr<ArrowColumn> column;
};

std::shared_ptr<ArrowColumn> numbers(std::string name, const char* format) {
    auto column = std::make_shared<ArrowColumn>();
    column->name = std::move(name);
    column->format = format;
    return column;
}

std::shared_ptr<const ArrowColumn> columns_of(const std::vector<FetchedSlice>& slices) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const auto& slice : slices) {
        count += static_cast<std::size_t>(slice.record_count);
        bytes += slice.end - slice.begin;
    }
    const auto topic = numbers("topic", "i");
    VariableWriter names("", "U", false);
    const auto partition = numbers("partition", "i");
    const auto offset = numbers("offset", "l");
    const auto timestamp = numbers("timestamp", "tsm:UTC");
    timestamp->nullable = true;  // Records of magic 0 have none.
    VariableWriter key("key", "Z", true);
    VariableWriter value("value", "Z", true);
    const auto headers = numbers("headers", "+L");
    VariableWriter header_key("key", "U", false);
    VariableWriter header_value("value", "Z", true);
    for (const auto& column : {topic, partition}) column->fixed.reserve(count * 4);
    for (const auto& column : {offset, timestamp, headers, key.column, value.column}) {
        column->fixed.reserve((count + 1) * 8);
    }
    value.column->data.reserve(bytes);
    push<std::int64_t>(headers->fixed, 0);

    std::vector<std::string_view> topic_names;
    std::int64_t header_total = 0;
    for (const auto& slice : slices) {
        const std::string& name = *slice.batch->topic;
        std::size_t index = 0;
        while (index < topic_names.size() && topic_names[index] != name) ++index;
        if (index == topic_names.size()) {
            topic_names.emplace_back(name);
            names.add(reinterpret_cast<const std::uint8_t*>(name.data()),
                      static_cast<std::int32_t>(name.size()));
        }
        RecordCursor cursor(slice);
        while (!cursor.at_end()) {
            const RecordParts parts = cursor.next();
            push(topic->fixed, static_cast<std::int32_t>(index));
            push(partition->fixed, slice.batch->partition.value());
            push(offset->fixed, parts.offset);
            push(timestamp->fixed, parts.timestamp);
            add_row(*timestamp, parts.timestamp == -1);
            key.add(parts.key, parts.key_size);
            value.add(parts.value, parts.value_size);
            if (parts.header_count > 0) {
                for_each_header(parts, slice.batch->records.end(),
                                [&](const std::uint8_t* header, std::int32_t header_size,
                                    const std::uint8_t* data, std::int32_t data_size) {
                                    header_key.add(header, header_size);
                                    header_value.add(data, data_size);
                                    ++header_total;
                                });
            }
            push(headers->fixed, header_total);
            if (value.column->length == 1) {  // The other records probably have similar headers.
                header_key.extrapolate(count + count / 8, bytes);
                header_value.extrapolate(count + count / 8, bytes);
            }
        }
    }
    const auto length = static_cast<std::int64_t>(count);
    for (const auto& column : {topic, partition, offset, headers}) {
        column->length = length;
    }
    topic->dictionary = names.column;
    auto header = numbers("item", "+s");
    header->buffer_count = 1;
    header->length = header_total;
    header->children = {header_key.column, header_value.column};
    headers->children = {std::move(header)};
    auto whole = numbers("", "+s");
    whole->buffer_count = 1;
    whole->length = length;
    whole->children = {topic, partition, offset, timestamp, key.column, value.column, headers};
    return whole;
}

class Batch {
public:
    explicit Batch(std::shared_ptr<const ArrowColumn> columns) : columns_(std::move(columns)) {}

    std::int64_t length() const { return columns_->length; }
    std::vector<std::string> names() const {
        std::vector<std::string> names;
        for (const auto& child : columns_->children) names.push_back(child->name);
        return names;
    }
    py::object schema() const { return schema_capsule(columns_); }
    std::size_t data_bytes() const {
        std::size_t bytes = 0;
        for (const auto& column : columns_->children) {
            if (column->name == "key" || column->name == "value") bytes += column->data.size();
        }
        return bytes;
    }
    // Returns topic, partition, offset, timestamp, key and value of the first rows.
    py::list head(std::int64_t most) const {
        const auto& parts = columns_->children;
        py::list rows;
        for (std::int64_t row = 0; row < std::min(most, length()); ++row) {
            const auto name = number_at<std::int32_t>(*parts[0], row);
            rows.append(py::make_tuple(py::str(data_at(*parts[0]->dictionary, name)),
                                       number_at<std::int32_t>(*parts[1], row),
                                       number_at<std::int64_t>(*parts[2], row),
                                       number_at<std::int64_t>(*parts[3], row),
                                       bytes_at(*parts[4], row), bytes_at(*parts[5], row)));
        }
        return rows;
    }
    // Arrow allows ignoring the requested schema.
    py::tuple array(const py::object&) const {
        return py::make_tuple(schema(), array_capsule(columns_));
    }
    py::object stream(const py::object&) const { return stream_capsule(columns_); }

private:
    template <class T>
    static T number_at(const ArrowColumn& column, std::int64_t row) {
        T value;
        std::memcpy(&value, column.fixed.data() + static_cast<std::size_t>(row) * sizeof value,
                    sizeof value);
        return value;
    }
    static std::string_view data_at(const ArrowColumn& column, std::int64_t row) {
        const auto begin = number_at<std::int64_t>(column, row);
        const auto end = number_at<std::int64_t>(column, row + 1);
        return {reinterpret_cast<const char*>(column.data.data()) + begin,
                static_cast<std::size_t>(end - begin)};
    }
    static py::object bytes_at(const ArrowColumn& column, std::int64_t row) {
        const auto bit = static_cast<std::size_t>(row);
        if (!column.valid.empty() && (column.valid[bit / 8] >> (bit % 8) & 1) == 0)
            return py::none();
        return py::bytes(data_at(column, row));
    }

    std::shared_ptr<const ArrowColumn> columns_;
};

}  // namespace

py::object arrow_batch(const std::vector<FetchedSlice>& slices) {
    std::shared_ptr<const ArrowColumn> columns;
    {
        const Released released;
        columns = columns_of(slices);
    }
    return py::cast(Batch(std::move(columns)));
}

void bind_arrow_batch(py::module_& module) {
    py::class_<Batch>(module, "ArrowBatch",
                      "Consumed records, for libraries that accept Arrow PyCapsules.")
        .def("__len__", &Batch::length)
        .def("head", &Batch::head, py::arg("most") = 10,
             "Topic, partition, offset, timestamp, key and value of the first records.")
        .def("__repr__",
             [](const Batch& batch) {
                 return "<pabal.ArrowBatch of " + counted(batch.length(), "record") + ">";
             })
        .def("_repr_html_",
             [](const py::object& batch) { return from_package("batch_table")(batch); })
        .def_property_readonly("column_names", &Batch::names)
        .def_property_readonly("data_bytes", &Batch::data_bytes, "Bytes of all keys and values.")
        .def("__arrow_c_schema__", &Batch::schema)
        .def("__arrow_c_array__", &Batch::array, py::arg("requested_schema") = py::none())
        .def("__arrow_c_stream__", &Batch::stream, py::arg("requested_schema") = py::none())
        .attr("__module__") = "pabal";
}

}  // namespace pabal::bindings
