// Takes the row out of a payload of Kafka Connect or Debezium, and spells its values as in change
// records. It is a shortcut for usual records: python/pabal/_rows/unwrapping.py defines the
// result, and handles whatever this reader declines.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pabal::columns {

// Returns false if a text has neither Debezium's field `__deleted` nor one of its placeholders.
bool may_have_debezium_mark(std::string_view text);

// Returns what stands before the payload in JsonConverter's envelope; empty for other texts.
std::string_view schema_prefix(std::string_view text);

// A column whose values, or whose items, have a logical type.
struct LogicalColumn {
    // In the order of `_SHORTCUTS` in python/pabal/_rows/connect_json.py.
    enum Encoding : std::uint8_t { decimal, variable_decimal, date, time, timestamp, iso };

    std::string name;
    Encoding encoding;
    std::int64_t scale;  // Digits after the point of a decimal, or nanoseconds per unit.
};

// Each part is empty if the change has none.
struct UnwrappedChange {
    std::string row;
    std::string_view operation;  // This and the others are the values of headers.
    std::string unchanged;
    std::string before;
};

class EnvelopeReader {
public:
    using Columns = std::span<const LogicalColumn>;

    // `placeholders` are the JSON values that stand for an unchanged column.
    explicit EnvelopeReader(std::vector<std::string> placeholders)
        : placeholders_(std::move(placeholders)) {}

    // Reads an object that is nothing but a row. Both functions return false to decline.
    bool read_row(std::string_view object, Columns columns, std::string* row);
    // Reads Debezium's envelope, or what its transform ExtractNewRecordState has left of one.
    bool read_change(std::string_view payload, Columns columns, bool has_key,
                     UnwrappedChange* change);

private:
    struct Member {
        std::string_view name;
        std::string_view json;
    };

    bool split(std::string_view object);
    std::string_view member(std::string_view name) const;
    bool remove_placeholders(std::string* unchanged);
    bool join(Columns columns, std::string* row) const;

    std::vector<std::string> placeholders_;
    std::vector<Member> members_;  // Of the object that was split last.
};

}  // namespace pabal::columns
