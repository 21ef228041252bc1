#include "columns/protobuf_values.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <utility>

#include "base/base64.h"
#include "base/varint.h"
#include "columns/json_syntax.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

enum class WireType : std::uint8_t { varint, eight_bytes, sized, group, group_end, four_bytes };

WireType wire_type_of(ProtobufKind kind) {
    switch (kind) {
        using enum ProtobufKind;
        case float64:
        case fixed64:
        case sfixed64: return WireType::eight_bytes;
        case float32:
        case fixed32:
        case sfixed32: return WireType::four_bytes;
        case text:
        case bytes:
        case message:
        case timestamp:
        case entry: return WireType::sized;
        default: return WireType::varint;
    }
}

// Returns `ProtobufValue::bits` for a number as it is on the wire.
std::uint64_t widened_bits(ProtobufKind kind, std::uint64_t raw) {
    const auto low = static_cast<std::uint32_t>(raw);
    switch (kind) {
        using enum ProtobufKind;
        case float32: return std::bit_cast<std::uint64_t>(double{std::bit_cast<float>(low)});
        case boolean: return raw != 0 ? 1 : 0;
        case uint32: return low;
        case int32:
        case sfixed32:
        case symbol: return static_cast<std::uint64_t>(static_cast<std::int32_t>(low));
        case sint32: return static_cast<std::uint64_t>(unzigzag(low));
        case sint64: return static_cast<std::uint64_t>(unzigzag(raw));
        default: return raw;
    }
}

// Reads one value. After the first error, it has no more data.
class ProtobufParser {
public:
    ProtobufParser(const ProtobufSchema* schema, std::string_view data)
        : schema_(schema), rest_(data), most_fields_(shared_fields + (data.size() * 16)) {}

    std::string parse(ProtobufValue* value) {
        merge_fields(schema_->messages[schema_->root.message], value, 0, 0);
        complete(schema_->root, value);
        return std::string(error_);
    }

private:
    // What a value may have beyond the proportion to its size. Absent fields count too.
    static constexpr std::size_t shared_fields = 1 << 22;
    static constexpr int most_levels = 100;  // As in Protobuf's own parsers.

    void fail(std::string_view reason) {
        if (error_.empty()) error_ = reason;
        rest_ = {};
    }

    std::string_view take_bytes(std::uint64_t size) {
        if (size > rest_.size()) fail("the message is truncated");
        const std::string_view bytes = rest_.substr(0, size);
        rest_.remove_prefix(bytes.size());
        return bytes;
    }

    std::uint64_t take_number(WireType type = WireType::varint) {
        const auto* at = reinterpret_cast<const std::uint8_t*>(rest_.data());
        std::uint64_t number = 0;
        if (type != WireType::varint) {
            const std::string_view bytes = take_bytes(type == WireType::four_bytes ? 4 : 8);
            if (!bytes.empty()) std::memcpy(&number, bytes.data(), bytes.size());
        } else if (const auto* end = read_unsigned_varlong(at, at + rest_.size(), number)) {
            rest_.remove_prefix(static_cast<std::size_t>(end - at));
        } else {
            fail("a number is truncated or too long");
        }
        return number;
    }

    // Calls `read` with only the bytes that follow a size.
    template <class Read>
    void within_size(Read read) {
        const std::string_view content = take_bytes(take_number());
        const std::string_view after = std::exchange(rest_, content);
        read();
        if (error_.empty()) rest_ = after;
    }

    // Reads up to the end of the data, or of the group with that number if it is not 0.
    void merge_fields(const ProtobufMessage& message, ProtobufValue* value, std::uint64_t group,
                      int level) {
        if (level > most_levels) fail("the message is nested too deeply");
        if (message.fields.size() > most_fields_) fail("the message has too many fields");
        if (error_.empty() && value->members.empty()) {
            most_fields_ -= message.fields.size();
            value->members.resize(message.fields.size());
        }
        while (!rest_.empty()) {
            const std::uint64_t tag = take_number();
            const auto type = static_cast<WireType>(tag & 7);
            const std::uint64_t number = tag >> 3;
            if (number == 0 || tag > UINT32_MAX) return fail("the number of a field is invalid");
            if (type == WireType::group_end && number == group) return;
            const auto found = message.places.find(number);
            if (found == message.places.end() ||
                !merge_field(message.fields[found->second], found->second, tag, value, level)) {
                skip_field(type, number, level);
            }
        }
        if (group != 0) fail("the message is truncated");
    }

    // Returns false if the tag has another wire type, which makes it an unknown field.
    bool merge_field(const ProtobufMember& field, std::size_t place, std::uint64_t tag,
                     ProtobufValue* message, int level) {
        const WireType type = field.is_group ? WireType::group : wire_type_of(field.kind);
        ProtobufValue& value = message->members[place];
        if (const auto given = static_cast<WireType>(tag & 7); given != type) {
            if (given != WireType::sized || !field.is_repeated || type == WireType::group)
                return false;
            within_size([&] {  // The numbers are packed.
                while (!rest_.empty())
                    value.members.emplace_back().bits = widened_bits(field.kind, take_number(type));
            });
            return true;
        }
        for (const std::size_t rival : field.rivals) message->members[rival] = {};
        ProtobufValue& item = field.is_repeated ? value.members.emplace_back() : value;
        item.is_set = true;
        const ProtobufMessage& inner = schema_->messages[field.message];
        if (field.kind == ProtobufKind::text || field.kind == ProtobufKind::bytes) {
            item.bytes = take_bytes(take_number());
            if (field.kind == ProtobufKind::text && !wire::is_utf8(item.bytes))
                fail("a string is not UTF-8");
        } else if (type == WireType::group) {
            merge_fields(inner, &item, tag >> 3, level + 1);
        } else if (type == WireType::sized) {
            within_size([&] { merge_fields(inner, &item, 0, level + 1); });
        } else {
            item.bits = widened_bits(field.kind, take_number(type));
        }
        return true;
    }

    void skip_field(WireType type, std::uint64_t number, int level) {
        switch (type) {
            case WireType::varint:
            case WireType::eight_bytes:
            case WireType::four_bytes: take_number(type); break;
            case WireType::sized: take_bytes(take_number()); break;
            case WireType::group: {
                ProtobufValue ignored;
                merge_fields({}, &ignored, number, level + 1);
                break;
            }
            default: fail("the wire type of a field is invalid");
        }
    }

    // A message may come in several parts, so its maps and timestamps are whole only at the end.
    void complete(const ProtobufMember& field, ProtobufValue* value) {
        if (field.kind == ProtobufKind::timestamp) return complete_timestamp(value);
        const auto& fields = schema_->messages[field.message].fields;
        for (std::size_t place = 0; place < value->members.size(); ++place) {
            const ProtobufMember& inner = fields[place];
            ProtobufValue& member = value->members[place];
            if (member.members.empty()) continue;
            if (!inner.is_repeated) {
                complete(inner, &member);
            } else {
                if (inner.kind == ProtobufKind::entry) sort_entries(inner, &member.members);
                for (ProtobufValue& item : member.members) complete(inner, &item);
            }
        }
    }

    void complete_timestamp(ProtobufValue* value) {
        const auto seconds = static_cast<std::int64_t>(value->field(0).bits);
        const std::uint64_t nanoseconds = value->field(1).bits;
        if (seconds < -62'135'596'800 || seconds >= 253'402'300'800 || nanoseconds > 999'999'999)
            return fail("a timestamp is not a time in the years 1 to 9999");
        value->bits =
            static_cast<std::uint64_t>(seconds * microseconds_per_second) + (nanoseconds / 1000);
    }

    // Of the entries with one key, the last counts.
    void sort_entries(const ProtobufMember& field, std::vector<ProtobufValue>* entries) const {
        const bool has_sign = !is_unsigned(schema_->messages[field.message].fields[0].kind);
        const auto key = [sign = std::uint64_t{has_sign} << 63](const ProtobufValue& entry) {
            return std::pair(entry.field(0).bits ^ sign, entry.field(0).bytes);
        };
        std::ranges::reverse(*entries);
        std::ranges::stable_sort(*entries, {}, key);
        entries->erase(std::ranges::unique(*entries, {}, key).begin(), entries->end());
    }

    const ProtobufSchema* schema_;
    std::string_view rest_;
    std::size_t most_fields_;
    std::string_view error_;
};

struct ProtobufSpeller {
    void put_text(std::string_view text) const {
        spell_json_string(text, [this](auto part) { *json += part; });
    }

    void put_fields(const ProtobufMessage& message, const ProtobufValue& value) {
        *json += '{';
        for (std::size_t place = 0; place < message.fields.size(); ++place) {
            const ProtobufMember& field = message.fields[place];
            if (place > 0) *json += ',';
            put_text(field.name);
            *json += ':';
            path.push_back(&field);
            put_field(field, value.field(place));
            path.pop_back();
        }
        *json += '}';
    }

    void put_field(const ProtobufMember& field, const ProtobufValue& value) {
        if (field.is_repeated) {
            *json += '[';
            for (const ProtobufValue& item : value.members) {
                if (&item != value.members.data()) *json += ',';
                put_item(field, item);
            }
            *json += ']';
        } else if (value.is_set || !field.has_presence) {
            put_item(field, value);
        } else {
            *json += "null";
        }
    }

    void put_item(const ProtobufMember& field, const ProtobufValue& value) {
        switch (field.kind) {
            using enum ProtobufKind;
            case float32:
            case float64: return put_real(std::bit_cast<double>(value.bits));
            case boolean: *json += value.bits != 0 ? "true" : "false"; return;
            case text: return put_text(value.bytes);
            case bytes: return put_text(to_base64(value.bytes));
            case symbol: return put_text(symbol_of(field, value));
            case timestamp:
                if (has_nanoseconds(value)) precise->insert(path);
                return put_text(timestamp_text(value));
            case message:
            case entry: return put_fields(schema->messages[field.message], value);
            default:
                *json += is_unsigned(field.kind)
                             ? std::to_string(value.bits)
                             : std::to_string(static_cast<std::int64_t>(value.bits));
        }
    }

    void put_real(double value) const {
        if (std::isnan(value)) return put_text("NaN");
        if (std::isinf(value)) return put_text(value > 0 ? "Infinity" : "-Infinity");
        std::array<char, max_number_bytes> text{};
        json->append(text.data(), write_real(text.data(), value));
    }

    const ProtobufSchema* schema;
    std::string* json;
    std::set<ProtobufPath>* precise;
    ProtobufPath path;
};

}  // namespace

const ProtobufValue& ProtobufValue::field(std::size_t place) const {
    static const ProtobufValue absent;
    return place < members.size() ? members[place] : absent;
}

bool is_unsigned(ProtobufKind kind) {
    return kind == ProtobufKind::uint64 || kind == ProtobufKind::fixed64;
}

std::string symbol_of(const ProtobufMember& field, const ProtobufValue& value) {
    const auto number = static_cast<std::int64_t>(value.bits);
    const auto found = field.symbols.find(number);
    return found == field.symbols.end() ? std::to_string(number) : found->second;
}

bool has_nanoseconds(const ProtobufValue& timestamp) {
    return timestamp.field(1).bits % 1000 != 0;
}

std::string timestamp_text(const ProtobufValue& timestamp) {
    const auto seconds = static_cast<std::int64_t>(timestamp.field(0).bits);
    std::array<char, max_time_bytes> start{};
    std::string text(start.data(),
                     write_local_timestamp(start.data(), seconds * microseconds_per_second));
    if (const std::uint64_t nanoseconds = timestamp.field(1).bits; nanoseconds != 0) {
        text += '.';
        text.append(std::to_string(1'000'000'000 + nanoseconds), 1,
                    has_nanoseconds(timestamp) ? 9 : 6);
    }
    return text += 'Z';
}

std::string ProtobufSchema::read(std::string_view data, ProtobufValue* value) const {
    return ProtobufParser(this, data).parse(value);
}

void ProtobufSchema::append_json(const ProtobufValue& value, std::string* json,
                                 std::set<ProtobufPath>* precise) const {
    ProtobufSpeller{this, json, precise, {}}.put_item(root, value);
}

}  // namespace pabal::columns
