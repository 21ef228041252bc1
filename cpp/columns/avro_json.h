// Turns the Avro values of one schema into JSON, spelled as in change records. The schema is a list
// of nodes that refer to each other by index; python/pabal/_rows/avro_plan.py makes it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::columns {

enum class AvroKind : std::uint8_t {
    null,
    boolean,
    integer,
    float32,
    float64,
    text,
    bytes,
    decimal,
    big_decimal,
    uuid,
    period,  // Avro's duration: months, days and milliseconds.
    date,
    time,
    timestamp,
    timestamptz,
    symbol,
    choice,  // A union.
    record,
    array,
    map,
    entries,  // A map that becomes a list of objects with "key" and "value".
};

struct AvroNode {
    AvroKind kind = AvroKind::null;
    std::vector<std::size_t> children;
    // The JSON of each symbol; or that before each field of a record, and after the last. A field
    // whose text is empty is left out.
    std::vector<std::string> texts;
    std::int64_t size = -1;  // Bytes of a fixed; -1 if each value has its size before it.
    std::int64_t scale = 0;  // Digits after the point of a decimal, or nanoseconds per unit.
};

struct AvroJson {
    // Appends a value, which has no schema id before it. If it is invalid, leaves `json` as it was
    // and returns the reason; otherwise returns an empty text.
    std::string append(std::string_view value, std::string* json) const;

    std::vector<AvroNode> nodes;  // The first is that of the whole value.
};

}  // namespace pabal::columns
