#include "bindings/avro_objects.h"

#include <array>
#include <utility>

#include "bindings/direct_calls.h"
#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

constexpr int deepest_avro_level = 100;

}  // namespace

AvroObjects::AvroObjects(std::vector<Node> nodes, py::dict logical_readers)
    : nodes_(std::move(nodes)), logical_readers_(std::move(logical_readers)) {
    for (const Node& node : nodes_) {
        const py::dict& blank = blank_records_.emplace_back();
        if (node.kind != columns::AvroKind::record) continue;
        for (const py::object& name : node.names) set_item(blank, name, py::none());
    }
}

py::object AvroObjects::object(std::string_view data) const {
    Cursor cursor(data);
    try {
        py::object value = take(&cursor, 0, 0);
        cursor.expect_end();
        if (!cursor.has_failed()) return value;
    } catch (const py::error_already_set& error) {  // From a string, or from a logical reader.
        if (!error.matches(PyExc_Exception)) throw;
    }
    return {};
}

py::object AvroObjects::take(Cursor* cursor, std::size_t index, int level) const {
    if (level > deepest_avro_level) cursor->fail("the value is nested too deeply");
    if (cursor->has_failed()) return py::none();
    const Node& node = nodes_[index];
    py::object value = take_underlying(cursor, index, level + 1);
    if (node.logical_type.is_none() || cursor->has_failed()) return value;
    const auto read = py::reinterpret_borrow<py::object>(
        PyDict_GetItem(logical_readers_.ptr(), node.logical_type.ptr()));
    if (!read) return value;
    return call_python(read, std::array{value.ptr(), node.schema.ptr(), Py_None});
}

py::object AvroObjects::take_underlying(Cursor* cursor, std::size_t index, int level) const {
    switch (const Node& node = nodes_[index]; node.kind) {
        using enum columns::AvroKind;
        case boolean: return py::bool_(cursor->take<char>() != 0);
        case integer: return py::int_(cursor->take_number());
        case float32: return py::float_(cursor->take<float>());
        case float64: return py::float_(cursor->take<double>());
        case text: return py::str(cursor->take_bytes());
        case bytes: return py::bytes(cursor->take_bytes(node.size));
        case symbol:
        case choice: return take_chosen(cursor, node, level);
        case record: return take_record(cursor, index, level);
        case array: return take_array(cursor, node, level);
        case map: return take_map(cursor, node, level);
        default: return py::none();
    }
}

py::object AvroObjects::take_chosen(Cursor* cursor, const Node& node, int level) const {
    const auto index = static_cast<std::size_t>(cursor->take_number());
    if (index < node.names.size()) return node.names[index];
    if (index < node.children.size()) return take(cursor, node.children[index], level);
    cursor->fail("the index of a union or an enum is out of range");
    return py::none();
}

py::object AvroObjects::take_record(Cursor* cursor, std::size_t index, int level) const {
    const Node& node = nodes_[index];
    py::object record = owned(PyDict_Copy(blank_records_[index].ptr()));
    for (std::size_t field = 0; field < node.children.size(); ++field) {
        set_item(record, node.names[field], take(cursor, node.children[field], level));
    }
    return record;
}

py::object AvroObjects::take_array(Cursor* cursor, const Node& node, int level) const {
    py::list items;
    cursor->take_items([&] {
        const std::size_t unread_bytes = cursor->unread_bytes();
        items.append(take(cursor, node.children[0], level));
        // Such items could fill any memory.
        if (cursor->unread_bytes() == unread_bytes) cursor->fail("an item has no bytes");
    });
    return items;
}

py::object AvroObjects::take_map(Cursor* cursor, const Node& node, int level) const {
    py::dict entries;
    cursor->take_items([&] {
        const py::str key(cursor->take_bytes());
        set_item(entries, key, take(cursor, node.children[0], level));
    });
    return entries;
}

}  // namespace pabal::bindings
