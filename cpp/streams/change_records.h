// What programs read from and write to the headers of change records; see docs/formats.md.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "columns/arena.h"
#include "streams/program.h"

namespace pabal::streams {

// The headers that describe a row and its key; python/pabal/_rows/layout.py reads them.
inline constexpr auto layout_headers =
    std::to_array<std::string_view>({"columns", "pabal.types", "pabal.frame", "pabal.pandas",
                                     "pabal.key", "key_columns", "row_key"});

// The values of the column "@change": whether a join of tables has made a row of first versions.
enum ChangeKind : std::int64_t { no_change, later_change, first_change };

// Returns true if a source's repair has sent a row that the topic had already, or has deleted a row
// in order to send it with another key.
bool is_resent(std::string_view headers);
// Returns the header that lists the columns which an update leaves out, or a null.
std::string_view unchanged_header(std::string_view headers);
// Returns the indexes of the columns that this header lists, or nothing if it is malformed.
std::optional<std::vector<std::size_t>> unchanged_columns(std::string_view header,
                                                          const columns::Schema& schema);

// Returns true if a key or value begins like those of Avro, JsonConverter or Debezium.
bool looks_foreign(std::string_view bytes);

// Gives results the headers that tell a reader their types and their key.
class ResultHeaders {
public:
    ResultHeaders(const Shape& shape, const Sink& sink);

    // Returns the headers of a result, given those of its source record.
    std::string_view of(std::string_view headers, columns::Arena* arena) const;

private:
    std::string encoded(std::string_view headers, bool is_described) const;

    std::string columns_;  // Empty unless the format is JSON.
    std::string detailed_types_;
    std::string key_;
    std::string key_columns_;
    std::string row_key_;
    bool needs_columns_ = false;
    bool keeps_key_ = false;  // The key has the fields that it had in the source record.
    std::string own_;         // For a source record without headers.
};

}  // namespace pabal::streams
