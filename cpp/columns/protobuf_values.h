// Reads the wire format of Protobuf into a tree of values, and spells such a tree as JSON. The
// schema is a list of messages that refer to each other by index;
// python/pabal/_rows/protobuf_types.py makes it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace pabal::columns {

// Up to `sint64`, these are the numbers of `FieldDescriptorProto.Type`.
enum class ProtobufKind : std::uint8_t {
    float64 = 1,
    float32,
    int64,
    uint64,
    int32,
    fixed64,
    fixed32,
    boolean,
    text,
    message = 11,  // Also a group.
    bytes,
    uint32,
    symbol,
    sfixed32,
    sfixed64,
    sint32,
    sint64,
    timestamp,  // A message of seconds and nanoseconds.
    entry,      // A message of a key and a value, in a map.
};

struct ProtobufMember {
    std::string name;
    ProtobufKind kind = ProtobufKind::message;
    bool is_repeated = false;
    bool is_group = false;            // If so, a tag ends the message, and it has no size.
    bool has_presence = false;        // If so, it is null where the data lacks it; otherwise zero.
    std::size_t message = 0;          // The index of its type, if that has fields.
    std::vector<std::size_t> rivals;  // The other fields of its oneof.
    std::unordered_map<std::int64_t, std::string> symbols;
};

struct ProtobufMessage {
    std::vector<ProtobufMember> fields;
    std::unordered_map<std::uint64_t, std::size_t> places;  // In `fields`, by their numbers.
};

// Without any data, it is the zero of every kind.
struct ProtobufValue {
    const ProtobufValue& field(std::size_t place) const;

    bool is_set = false;
    std::uint64_t bits = 0;  // An integer of 64 bits or a double; a timestamp's microseconds.
    std::string_view bytes;  // Within the data that was read.
    // The fields of a message, or the items of a repeated field. Entries are sorted by their keys.
    std::vector<ProtobufValue> members;
};

bool is_unsigned(ProtobufKind kind);
// Returns the name of an enum's value, or its number if the schema lacks it.
std::string symbol_of(const ProtobufMember& field, const ProtobufValue& value);
bool has_nanoseconds(const ProtobufValue& timestamp);
// Returns ISO 8601 in UTC, with six or nine decimals if the timestamp needs them.
std::string timestamp_text(const ProtobufValue& timestamp);

using ProtobufPath = std::vector<const ProtobufMember*>;

struct ProtobufSchema {
    // Returns the reason if the data is invalid, and otherwise an empty text.
    std::string read(std::string_view data, ProtobufValue* value) const;
    // Spells a map as a list of its entries. Adds the timestamps with nanoseconds to `precise`.
    void append_json(const ProtobufValue& value, std::string* json,
                     std::set<ProtobufPath>* precise) const;

    ProtobufMember root;
    std::vector<ProtobufMessage> messages;
};

}  // namespace pabal::columns
