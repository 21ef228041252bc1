#include "columns/json_reader.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "base/base64.h"
#include "columns/append.h"
#include "columns/decimals.h"
#include "columns/epoch_units.h"
#include "columns/exact_values.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

constexpr auto json_powers_of_ten = [] {
    std::array<double, 19> powers{1};
    for (std::size_t i = 1; i < powers.size(); ++i) powers[i] = powers[i - 1] * 10;
    return powers;
}();

std::string expected_json(const Field& field) {
    std::string choices;
    for (const std::string& choice : field.choices)
        choices += (choices.empty() ? "one of " : ", ") + choice;
    if (!choices.empty()) return choices;
    const Type& type = field.type;
    switch (type.kind) {
        case Kind::null: return "null";
        case Kind::boolean: return "true or false";
        case Kind::integer: return type.form == Form::usual ? "an integer" : "an " + name_of(type);
        case Kind::decimal: return "a " + name_of(type);
        case Kind::real: return "a number";
        case Kind::date: return "an ISO 8601 date";
        case Kind::time: return "an ISO 8601 time without a zone";
        case Kind::timestamp:
            if (type.form == Form::local) return "an ISO 8601 timestamp without a zone";
            return "an ISO 8601 timestamp or milliseconds since 1970";
        case Kind::duration: return "seconds or an ISO 8601 duration";
        case Kind::text: return type.form == Form::uuid ? "a UUID" : "a string";
        case Kind::bytes: return "a base64 string";
        case Kind::json: return type.form == Form::document ? "JSON within a string" : "a value";
        case Kind::list: return "an array";
        case Kind::structure: break;
    }
    return "an object";
}

// Accepts the 32 digits in any case, with hyphens anywhere, as Python does.
std::optional<std::string_view> usual_uuid(std::string_view text, Arena* arena) {
    if (text.starts_with("urn:uuid:")) text.remove_prefix(9);
    if (text.starts_with('{') && text.ends_with('}')) text = text.substr(1, text.size() - 2);
    constexpr std::size_t size = 36;
    char* const uuid = arena->allocate(size);
    std::size_t at = 0;
    for (const char c : text) {
        if (c == '-') continue;
        const bool is_digit = c >= '0' && c <= '9';
        if (at == size || (!is_digit && ((c | 32) < 'a' || (c | 32) > 'f'))) return std::nullopt;
        if (at == 8 || at == 13 || at == 18 || at == 23) uuid[at++] = '-';
        uuid[at++] = is_digit ? c : static_cast<char>(c | 32);
    }
    return at == size ? std::optional(std::string_view(uuid, size)) : std::nullopt;
}

// Compares the JSON of a choice with the last value of a column.
bool is_chosen(std::string_view choice, const Column& column, Arena* arena) {
    switch (column.kind) {
        case Kind::boolean: return (choice == "true") == (column.integers.back() != 0);
        case Kind::integer: return parse_integer(choice) == column.integers.back();
        case Kind::real: return parse_real(choice) == column.reals.back();
        default: break;
    }
    JsonCursor cursor(choice);
    JsonString string;
    return column.kind == Kind::text && cursor.peek() == '"' && cursor.read_string(&string) &&
           string.text(arena) == column.texts.back();
}

// Checks the last value of a column against its field, and gives it the usual spelling.
bool apply_rules(const Field& field, Column* column, Arena* arena) {
    if (field.type.form == Form::int16) return std::in_range<std::int16_t>(column->integers.back());
    if (field.type.form == Form::int32) return std::in_range<std::int32_t>(column->integers.back());
    if (field.type.form == Form::uuid) {
        const auto uuid = usual_uuid(column->texts.back(), arena);
        if (uuid) column->texts.back() = *uuid;
        return uuid.has_value();
    }
    const auto matches = [&](const std::string& one) { return is_chosen(one, *column, arena); };
    return field.choices.empty() || std::ranges::any_of(field.choices, matches);
}

bool begins_number(char c) {
    return (c >= '0' && c <= '9') || c == '-' || c == 'N' || c == 'I';
}

// Returns the unit that a number seems to have if milliseconds give this time; null if they fit.
const char* likelier_unit(std::int64_t timestamp, bool is_used) {
    if (in_seconds.has(timestamp / 1000)) return "seconds";
    // The years 1 to 9999, with some days to spare for time zones and the Julian calendar.
    const bool is_usual =
        timestamp > -719'166 * microseconds_per_day && timestamp < 2'932'898 * microseconds_per_day;
    return is_usual || !is_used ? nullptr : "microseconds";
}

std::optional<double> real_of(const JsonNumber& number) {
    // If both operands are exact, the division rounds as a parser would. Zero may have a sign.
    constexpr std::int64_t max_exact = std::int64_t{1} << 53;
    if (number.is_short && number.digits != 0 && std::abs(number.digits) <= max_exact)
        return static_cast<double>(number.digits) / json_powers_of_ten[number.decimal_count];
    return parse_real(number.text);
}

// Returns the number as an integer, or as the microseconds of a timestamp or duration.
std::optional<std::int64_t> integer_of(const JsonNumber& number, Kind kind) {
    const int decimals = kind == Kind::timestamp ? 3 : kind == Kind::duration ? 6 : 0;
    if (number.is_short && number.decimal_count == 0) {
        const auto unit = static_cast<std::int64_t>(json_powers_of_ten[decimals]);
        std::int64_t value = 0;
        if (!__builtin_mul_overflow(number.digits, unit, &value)) return value;
    }
    const auto scaled = parse_scaled(number.text, decimals);
    if (!scaled || (kind == Kind::integer && !scaled->is_exact)) return std::nullopt;
    return scaled->value;
}

}  // namespace

JsonReader::JsonReader(JsonLayout layout, Nulls nulls, const Schema& schema,
                       const std::vector<Column*>& columns, Arena* arena)
    : layout_(layout), nulls_(nulls), arena_(arena) {
    root_.children.reserve(schema.size());
    for (std::size_t i = 0; i < schema.size(); ++i)
        root_.children.push_back(node_of(schema[i], columns[i], nulls));
}

JsonReader::Node JsonReader::node_of(const Field& field, Column* column, Nulls nulls) {
    const Form form = field.type.form;
    Node node{.name = field.name,
              .kind = field.type.kind,
              .field = &field,
              .is_required = field.is_required && nulls == Nulls::as_declared,
              .has_rules = !field.choices.empty() || form == Form::int16 || form == Form::int32 ||
                           form == Form::uuid,
              .column = column};
    if (field.default_json) node.default_json = arena_->copy(*field.default_json);
    for (std::size_t i = 0; i < field.type.fields.size(); ++i) {
        Column* child = column ? &column->children[i] : nullptr;
        node.children.push_back(node_of(field.type.fields[i], child, nulls));
    }
    return node;
}

void JsonReader::require_exact_values() {
    require_exact_values(&root_);
}

void JsonReader::require_exact_values(Node* node) {
    node->is_exact = true;
    node->has_rules |= node->kind != Kind::null && needs_exact_check(node->kind);
    for (Node& child : node->children) require_exact_values(&child);
}

bool JsonReader::read(std::string_view text) {
    mismatch_.clear();
    path_.clear();
    if (text.data() == nullptr) return reject(root_, "a record without a value");
    if (root_.is_exact && has_half_surrogate(text)) return reject(root_, "half a surrogate pair");
    cursor_.reset(text);
    return read_row() && cursor_.finish();
}

bool JsonReader::read_without(std::span<const std::size_t> fields, std::string_view text) {
    const std::vector<Node> declared = root_.children;
    for (const std::size_t index : fields) {
        root_.children[index].is_required = false;
        root_.children[index].default_json.reset();
    }
    const bool is_read = read(text);
    for (const std::size_t index : fields) {
        root_.children[index].is_required = declared[index].is_required;
        root_.children[index].default_json = declared[index].default_json;
    }
    return is_read;
}

bool JsonReader::read_bare(std::string_view text) {
    const Node& node = root_.children[0];
    if (node.kind != Kind::text && text.starts_with('"')) return read(text);
    path_ = node.name;
    if (!wire::is_utf8(text)) {
        mismatch_ = "expected valid UTF-8, found '" + excerpt_of(text) + "'";
        return false;
    }
    if (node.kind == Kind::text) append_text(text, node.column);
    const bool is_read = node.kind == Kind::text || append_parsed(node, text);
    return (is_read && (!node.has_rules || apply_rules(*node.field, node.column, arena_))) ||
           reject(node, "'" + excerpt_of(text) + "'");
}

RowError JsonReader::error(std::uint32_t row) const {
    const std::string& reason = mismatch_.empty() ? cursor_.error() : mismatch_;
    return {row, path_, path_.empty() ? reason : "field '" + path_ + "': " + reason};
}

bool JsonReader::read_row() {
    switch (layout_) {
        case JsonLayout::object:
            return cursor_.skip('{') ? read_object(&root_) : reject_value(root_);
        case JsonLayout::value:
            return read_value(&root_.children[0]) || fail_within(root_.children[0].name);
        case JsonLayout::array: break;
    }
    if (!cursor_.skip('[')) return cursor_.fail("'['");
    for (Node& child : root_.children) {
        if (&child != root_.children.data() && !cursor_.skip(',')) return cursor_.fail("','");
        if (!read_value(&child)) return fail_within(child.name);
    }
    return cursor_.skip(']') || cursor_.fail("']'");
}

bool JsonReader::read_value(Node* node) {
    const char first = cursor_.peek();
    if (first == 'n' && cursor_.skip("null")) return read_null(*node);
    return node->has_rules ? read_with_rules(node, first) : read_content(node, first);
}

bool JsonReader::read_with_rules(Node* node, char first) {
    const char* const start = cursor_.position();
    Column unwanted{.kind = node->kind};
    Column* const wanted = std::exchange(node->column, node->column ? node->column : &unwanted);
    bool fits = read_content(node, first);
    if (fits) {
        const std::string_view json = cursor_.text_since(start);
        fits = (apply_rules(*node->field, node->column, arena_) &&
                (!node->is_exact || keep_exactly(json, node->field->type, node->column, arena_))) ||
               reject(*node, excerpt_of(json));
    }
    node->column = wanted;
    return fits;
}

bool JsonReader::read_content(Node* node, char first) {
    switch (node->kind) {
        case Kind::null:
            // An untyped null stands for a field that is known, but whose values are not wanted.
            if (node->field->type.form != Form::untyped) break;
            return cursor_.skip_value() && read_null(*node);
        case Kind::boolean: return read_boolean(*node);
        case Kind::real:
        case Kind::timestamp:
        case Kind::duration:
            if (first == '"') return read_string(*node);
            [[fallthrough]];
        case Kind::integer:
            if (begins_number(first)) return read_number(*node);
            break;
        case Kind::decimal:
            if (begins_number(first)) return read_decimal(*node);
            [[fallthrough]];
        case Kind::date:
        case Kind::time:
        case Kind::text:
        case Kind::bytes:
            if (first == '"') return read_string(*node);
            break;
        case Kind::json:
            if (first == '"' && node->field->type.form == Form::document) return read_string(*node);
            return read_any(*node);
        case Kind::list:
            if (cursor_.skip('[')) return read_list(node);
            break;
        case Kind::structure:
            if (cursor_.skip('{')) return read_object(node);
    }
    return reject_value(*node);
}

bool JsonReader::read_null(const Node& node) {
    if (node.is_required) return reject(node, "null");
    if (node.column) append_null(node.column);
    return true;
}

bool JsonReader::read_boolean(const Node& node) {
    const bool value = cursor_.skip("true");
    if (!value && !cursor_.skip("false")) return reject_value(node);
    if (node.column) append_integer(value, node.column);
    return true;
}

bool JsonReader::read_number(const Node& node) {
    JsonNumber number;
    if (!cursor_.read_number(&number)) return false;
    if (node.kind == Kind::real) {
        if (!node.column && number.is_short) return true;
        const auto value = real_of(number);
        if (!value) return reject_number(node, number);
        if (node.column) append_real(*value, node.column);
    } else {
        const auto value = integer_of(number, node.kind);
        if (!value) return reject_number(node, number);
        const char* const unit =
            node.kind == Kind::timestamp ? likelier_unit(*value, node.column != nullptr) : nullptr;
        if (unit != nullptr) {
            return reject(node, excerpt_of(number.text) + ", which looks like " + unit +
                                    ": declare the field as a number and "
                                    "convert it with from_epoch");
        }
        if (node.column) append_integer(*value, node.column);
    }
    return true;
}

bool JsonReader::read_string(const Node& node) {
    const char* const start = cursor_.position();
    JsonString string;
    if (!cursor_.read_string(&string)) return false;
    if (node.kind == Kind::text) {
        if (node.column) append_text(string.text(arena_), node.column);
        return true;
    }
    return append_parsed(node, string.text(arena_)) ||
           reject(node, excerpt_of(cursor_.text_since(start)));
}

bool JsonReader::read_decimal(const Node& node) {
    JsonNumber number;
    if (!cursor_.read_number(&number)) return false;
    return append_parsed(node, number.text) || reject(node, excerpt_of(number.text));
}

// Appends the value of a type that JSON lacks, for which `text` stands.
bool JsonReader::append_parsed(const Node& node, std::string_view text) {
    const auto append = [&](auto value, auto append_to) {
        if (value && node.column) append_to(*value, node.column);
        return value.has_value();
    };
    const Type& type = node.field->type;
    switch (node.kind) {
        case Kind::decimal: return append(fit_decimal(text, type, arena_), append_text);
        case Kind::real:
            return (text == "NaN" || text == "Infinity" || text == "-Infinity") &&
                   append(parse_real(text), append_real);
        case Kind::date: return append(parse_date(text), append_integer);
        case Kind::time: return append(parse_time(text), append_integer);
        case Kind::timestamp:
            return !(type.form == Form::local && nulls_ == Nulls::as_declared &&
                     has_offset(text)) &&
                   append(parse_timestamp(text), append_integer);
        case Kind::duration: return append(parse_duration(text), append_integer);
        case Kind::bytes:
            return append(parse_base64(text, arena_->allocate(text.size() * 3 / 4)), append_text);
        default: return is_json(text) && append(std::optional(text), append_text);
    }
}

bool JsonReader::read_any(const Node& node) {
    const char* const start = cursor_.position();
    if (!cursor_.skip_value()) return false;
    if (node.column) append_text(cursor_.text_since(start), node.column);
    return true;
}

bool JsonReader::read_list(Node* node) {
    for (std::size_t index = 0; !cursor_.skip(']'); ++index) {
        if (index > 0 && !cursor_.skip(',')) return cursor_.fail("',' or ']'");
        if (!read_value(&node->children[0])) return fail_within('[' + std::to_string(index) + ']');
    }
    if (node->column) finish_list(node->column);
    return true;
}

bool JsonReader::read_object(Node* node) {
    const std::uint64_t object_number = ++object_count_;
    std::size_t field_count = 0;
    for (std::size_t index = 0; !cursor_.skip('}'); ++index) {
        const bool is_as_before =
            index < node->members.size() && cursor_.skip(node->members[index].prefix);
        if (!is_as_before && !read_prefix(node, index)) return false;
        Node* const child = node->members[index].node;
        if (!child) {
            if (node->is_exact && cursor_.peek() != 'n') {
                const std::string_view prefix = node->members[index].prefix;
                const std::string_view name = prefix.substr(0, prefix.rfind(':'));
                mismatch_ = "unknown member " + excerpt_of(name.substr(name.find('"')));
                return false;
            }
            if (!cursor_.skip_value()) return false;
            continue;
        }
        if (std::exchange(child->object_number, object_number) != object_number) {
            ++field_count;
        } else if (child->column) {  // The last of repeated members wins.
            truncate(child->column->size - 1, child->column);
        }
        if (!read_value(child)) return fail_within(child->name);
    }
    if (field_count < node->children.size()) {
        for (Node& child : node->children) {
            if (child.object_number != object_number && !read_missing(&child))
                return fail_within(child.name);
        }
    }
    if (node->column) finish_row(node->column);
    return true;
}

// Reads up to the value of an object's member, and remembers the member for the next object.
bool JsonReader::read_prefix(Node* object, std::size_t index) {
    const char* const start = cursor_.position();
    if (index > 0 && !cursor_.skip(',')) return cursor_.fail("',' or '}'");
    JsonString string;
    if (!cursor_.read_name(&string)) return false;
    cursor_.peek();
    const auto child = std::ranges::find(object->children, string.text(arena_), &Node::name);
    if (index == object->members.size()) object->members.emplace_back();
    object->members[index] = {cursor_.text_since(start),
                              child == object->children.end() ? nullptr : &*child};
    return true;
}

bool JsonReader::read_missing(Node* node) {
    if (!node->default_json)
        return node->is_required ? reject(*node, "no such member") : read_null(*node);
    JsonCursor record = std::exchange(cursor_, JsonCursor(*node->default_json));
    if (!read_value(node)) return false;
    cursor_ = std::move(record);
    return true;
}

// Rejects the value at the cursor for its type, unless it is not even valid JSON.
bool JsonReader::reject_value(const Node& node) {
    const char* const start = cursor_.position();
    return cursor_.skip_value() && reject(node, excerpt_of(cursor_.text_since(start)));
}

bool JsonReader::reject_number(const Node& node, const JsonNumber& number) {
    const bool fits = parse_scaled(number.text, 0) && node.kind == Kind::integer;
    const bool is_out_of_range = !fits && number.text != "NaN";
    return reject(node,
                  excerpt_of(number.text) + (is_out_of_range ? ", which is out of range" : ""));
}

bool JsonReader::reject(const Node& node, std::string_view found) {
    mismatch_ = "expected " + (node.field ? expected_json(*node.field) : "an object") + ", found ";
    mismatch_ += found;
    return false;
}

bool JsonReader::fail_within(std::string_view step) {
    path_ = std::string(step) + (path_.empty() || path_.starts_with('[') ? "" : ".") + path_;
    return false;
}

}  // namespace pabal::columns
