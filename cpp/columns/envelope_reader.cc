#include "columns/envelope_reader.h"

#include <algorithm>
#include <array>
#include <optional>

#include "base/base64.h"
#include "columns/decimals.h"
#include "columns/json_cursor.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

std::optional<std::string_view> next_plain_string(JsonCursor* cursor) {
    JsonString string;
    if (cursor->peek() != '"' || !cursor->read_string(&string) || string.has_escapes) return {};
    return string.content;
}

std::optional<std::int64_t> next_whole_number(JsonCursor* cursor) {
    JsonNumber number;
    if (cursor->peek() == 0 || !cursor->read_number(&number)) return {};
    return number.is_short && number.decimal_count == 0 ? number.digits
                                                        : parse_integer(number.text);
}

bool skip_member_name(JsonCursor* cursor, char before, std::string_view name) {
    return cursor->skip(before) && next_plain_string(cursor) == name && cursor->skip(':');
}

// These writers return the position after the text, or null to decline.
char* write_connect_decimal(char* to, JsonCursor* cursor, std::int64_t scale) {
    std::array<char, 20> buffer{};  // So many characters of base64 hold fewer than 38 digits.
    const auto text = next_plain_string(cursor);
    if (!text || text->size() > buffer.size() || scale < 0 || scale > max_decimal_digits)
        return nullptr;
    const auto bytes = parse_base64(*text, buffer.data());
    if (!bytes || bytes->empty() || base64_bytes(bytes->size()) != text->size()) return nullptr;
    Int128 digits = static_cast<std::uint8_t>(bytes->front()) < 128 ? 0 : -1;
    for (const char byte : *bytes) digits = (digits * 256) + static_cast<std::uint8_t>(byte);
    return write_decimal(to, {digits, static_cast<int>(scale)});
}

char* write_variable_decimal(char* to, JsonCursor* cursor) {
    if (!skip_member_name(cursor, '{', "scale")) return nullptr;
    const auto scale = next_whole_number(cursor);
    if (!scale || !skip_member_name(cursor, ',', "value")) return nullptr;
    char* const end = write_connect_decimal(to, cursor, *scale);
    return cursor->skip('}') ? end : nullptr;
}

char* write_counted_time(char* to, JsonCursor* cursor, const LogicalColumn& column) {
    const auto count = next_whole_number(cursor);
    if (!count || (column.scale == 1 && *count % 1000 != 0)) return nullptr;
    const Int128 wide = column.scale == 1 ? *count / 1000 : Int128{*count} * (column.scale / 1000);
    constexpr std::int64_t year_1 = -719'162 * microseconds_per_day;
    constexpr std::int64_t year_10000 = 2'932'897 * microseconds_per_day;
    if (wide < year_1 || wide >= year_10000) return nullptr;
    const std::int64_t days = whole_units(static_cast<std::int64_t>(wide), microseconds_per_day);
    const std::int64_t time = rest_of_unit(static_cast<std::int64_t>(wide), microseconds_per_day);
    if (column.encoding == LogicalColumn::time) return days == 0 ? write_time(to, time) : nullptr;
    to = write_date(to, days);
    if (column.encoding == LogicalColumn::date) return to;
    *to = 'T';
    return write_time(to + 1, time);
}

char* write_logical(char* to, JsonCursor* cursor, const LogicalColumn& column) {
    switch (column.encoding) {
        case LogicalColumn::decimal: return write_connect_decimal(to, cursor, column.scale);
        case LogicalColumn::variable_decimal: return write_variable_decimal(to, cursor);
        case LogicalColumn::iso: {
            const std::string_view text = next_plain_string(cursor).value_or("");
            if (!text.ends_with('Z') || text.size() > max_time_bytes) return nullptr;
            if (text.starts_with('-') || text.starts_with('+')) return nullptr;
            return std::copy(text.begin(), text.end() - 1, to);
        }
        default: return write_counted_time(to, cursor, column);
    }
}

// The cursor is within valid JSON, which bounds the recursion.
bool append_logical(JsonCursor* cursor, const LogicalColumn& column, std::string* row) {
    if (cursor->skip('[')) {
        *row += '[';
        while (!cursor->skip(']')) {
            if (cursor->skip(',')) *row += ',';
            if (!append_logical(cursor, column, row)) return false;
        }
        *row += ']';
        return true;
    }
    const char first = cursor->peek();
    if (first == 'n' || (column.encoding == LogicalColumn::decimal && first != '"')) {
        const char* const start = cursor->position();
        if (!cursor->skip_value()) return false;
        *row += cursor->text_since(start);
        return true;
    }
    std::array<char, std::max(max_time_bytes, max_decimal_bytes) + 2> text{'"'};
    char* const end = write_logical(text.data() + 1, cursor, column);
    if (end == nullptr) return false;
    *end = '"';
    *row += std::string_view(text.data(), end + 1);
    return true;
}

std::string_view debezium_operation(std::string_view json) {
    if (json == R"("r")") return "snapshot";
    if (json == R"("c")") return "insert";
    if (json == R"("u")") return "update";
    return json == R"("d")" ? "delete" : "";
}

}  // namespace

[[gnu::flatten]] bool may_have_debezium_mark(std::string_view text) {
    // A search is fastest if the first character is rare. The placeholder may be text, base64, a
    // list of its bytes, or a UUID.
    const auto has = [&](std::string_view mark) { return text.find(mark) != text.npos; };
    if (has("__de") && (has("__deleted") || has("__debezium_unavailable"))) return true;
    for (auto at = text.find('['); at != text.npos; at = text.find('[', at + 1)) {
        const std::string_view items = text.substr(at + 1);
        if (items.starts_with("95,95,100,101,") || items.starts_with("95, 95, 100, 101,") ||
            items.starts_with("\"b68a35a7-"))
            return true;
    }
    return has("X19kZWJleml1");
}

std::string_view schema_prefix(std::string_view text) {
    JsonCursor cursor(text);
    const bool is_envelope = skip_member_name(&cursor, '{', "schema") && cursor.skip_value() &&
                             skip_member_name(&cursor, ',', "payload");
    return is_envelope ? cursor.text_since(text.data()) : std::string_view();
}

bool EnvelopeReader::read_row(std::string_view object, Columns columns, std::string* row) {
    return split(object) && join(columns, row);
}

bool EnvelopeReader::read_change(std::string_view payload, Columns columns, bool has_key,
                                 UnwrappedChange* change) {
    for (std::string* part : {&change->row, &change->unchanged, &change->before}) part->clear();
    change->operation = "delete";
    if (payload == "null") return true;
    if (!split(payload)) return false;
    const std::string_view before = member("before"), after = member("after");
    const bool is_envelope = !(before.empty() && after.empty()) && member("op").starts_with('"') &&
                             member("source").starts_with('{');
    if (is_envelope) {
        change->operation = debezium_operation(member("op"));
        if (change->operation.empty()) return false;
        const bool keeps_before = (after == "null" || !has_key) && before != "null";
        if (keeps_before && !read_row(before, columns, &change->before)) return false;
        if (after == "null") return change->operation == "delete";
        if (!split(after)) return false;
    } else {
        const std::string_view mark = member("__deleted");
        const bool is_deleted = mark == R"("true")" || mark == "true";
        if (is_deleted || mark == R"("false")" || mark == "false")
            std::erase_if(members_, [](const Member& field) { return field.name == "__deleted"; });
        if (is_deleted) return join(columns, &change->before);
        change->operation = {};
    }
    if (may_have_debezium_mark(is_envelope ? after : payload)) {
        if (!remove_placeholders(&change->unchanged)) return false;
        if (!is_envelope && !change->unchanged.empty()) change->operation = "update";
    }
    return join(columns, &change->row);
}

bool EnvelopeReader::split(std::string_view object) {
    members_.clear();
    JsonCursor cursor(object);
    if (!cursor.skip('{')) return false;
    do {
        const auto name = next_plain_string(&cursor);
        if (!name || !cursor.skip(':') || cursor.peek() == 0) return false;
        const char* const start = cursor.position();
        if (!cursor.skip_value()) return false;
        members_.push_back({*name, cursor.text_since(start)});
    } while (cursor.skip(','));
    return cursor.skip('}') && cursor.finish();
}

std::string_view EnvelopeReader::member(std::string_view name) const {
    const auto found = std::ranges::find(members_, name, &Member::name);
    return found == members_.end() ? std::string_view() : found->json;
}

bool EnvelopeReader::remove_placeholders(std::string* unchanged) {
    const auto is_placeholder = [&](const Member& field) {
        return std::ranges::count(placeholders_, field.json) > 0;
    };
    for (const Member& field : members_) {
        if (is_placeholder(field)) {
            unchanged->append(unchanged->empty() ? "[\"" : ",\"").append(field.name) += '"';
        } else if (!field.json.starts_with('"') && may_have_debezium_mark(field.json)) {
            return false;  // It may be a placeholder with spaces.
        }
    }
    if (std::erase_if(members_, is_placeholder) > 0) *unchanged += ']';
    return true;
}

bool EnvelopeReader::join(Columns columns, std::string* row) const {
    *row = '{';
    for (const auto& [name, json] : members_) {
        if (row->size() > 1) *row += ',';
        row->append(name.data() - 1, name.size() + 2) += ':';  // With its quotes.
        const auto column = std::ranges::find(columns, name, &LogicalColumn::name);
        if (column == columns.end()) {
            *row += json;
        } else if (JsonCursor cursor(json); !append_logical(&cursor, *column, row)) {
            return false;
        }
    }
    *row += '}';
    return true;
}

}  // namespace pabal::columns
