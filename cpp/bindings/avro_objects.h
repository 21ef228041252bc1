// `_core.AvroObjects` turns the Avro values of one schema into the objects that fastavro would
// return. It is only a shortcut. It refuses invalid values, and also deep nesting and items without
// bytes; the caller then lets fastavro decide. Needs the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "columns/avro_cursor.h"
#include "columns/avro_json.h"

namespace pabal::bindings {

class AvroObjects {
public:
    // python/pabal/registry/_schemas/avro_objects.py makes the nodes.
    struct Node {
        columns::AvroKind kind = columns::AvroKind::null;  // Never that of a logical type.
        std::vector<std::size_t> children;
        std::vector<pybind11::object> names;  // Of the fields or the symbols.
        std::int64_t size = -1;               // Bytes of a fixed.
        pybind11::object logical_type;        // A key of the logical readers, or None.
        pybind11::object schema;
    };

    // The first node is that of the whole value. Programs may add logical readers at any time.
    AvroObjects(std::vector<Node> nodes, pybind11::dict logical_readers);

    // Returns null if it refuses the data.
    pybind11::object object(std::string_view data) const;

private:
    using Cursor = columns::AvroCursor;

    // These return some object also after the cursor has failed.
    pybind11::object take(Cursor* cursor, std::size_t index, int level) const;
    pybind11::object take_underlying(Cursor* cursor, std::size_t index, int level) const;
    pybind11::object take_chosen(Cursor* cursor, const Node& node, int level) const;
    pybind11::object take_record(Cursor* cursor, std::size_t index, int level) const;
    pybind11::object take_array(Cursor* cursor, const Node& node, int level) const;
    pybind11::object take_map(Cursor* cursor, const Node& node, int level) const;

    std::vector<Node> nodes_;
    std::vector<pybind11::dict> blank_records_;  // For each node. A copy needs no resizing.
    pybind11::dict logical_readers_;
};

}  // namespace pabal::bindings
