// A Kafka record as tasks read and write it. Its bytes belong to the caller and are valid during
// the call only.
#pragma once

#include <cstdint>
#include <string_view>

namespace pabal::streams {

struct Record {
    // A view whose data is null is a null key or value.
    std::string_view key;
    std::string_view value;
    // As in a record batch: the number of headers as a varint, then the headers. Empty if there are
    // none.
    std::string_view headers;
    std::int64_t timestamp = 0;   // In milliseconds since 1970.
    std::int64_t offset = -1;     // Of a record that was read.
    std::int32_t partition = -1;  // Of a record that is written.
};

}  // namespace pabal::streams
