#include "columns/json_cursor.h"

#include <algorithm>
#include <array>
#include <optional>

#include "columns/json_syntax.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

constexpr std::size_t code_unit_escape_bytes = 6;
// The value of each hexadecimal digit. Any other byte has one that makes a code unit too large.
constexpr auto hex_digits = [] {
    std::array<std::uint32_t, 256> values{};
    values.fill(0x10000);
    for (std::uint8_t digit = 0; digit < 16; ++digit) {
        values[static_cast<std::uint8_t>("0123456789abcdef"[digit])] = digit;
        values[static_cast<std::uint8_t>("0123456789ABCDEF"[digit])] = digit;
    }
    return values;
}();

// Returns the UTF-16 code unit of the escape "\uXXXX" at the start of `text`.
std::optional<std::uint32_t> escaped_code_unit(std::string_view text) {
    if (text.size() < code_unit_escape_bytes || !text.starts_with("\\u")) return std::nullopt;
    std::uint32_t unit = 0;
    for (std::size_t at = 2; at < code_unit_escape_bytes; ++at)
        unit = unit << 4 | hex_digits[static_cast<std::uint8_t>(text[at])];
    return unit <= 0xFFFF ? std::optional(unit) : std::nullopt;
}

// Removes one character that is escaped as one or two code units, and returns its code point.
std::uint32_t take_code_point(std::string_view* text) {
    const std::uint32_t first = *escaped_code_unit(*text);
    text->remove_prefix(code_unit_escape_bytes);
    if (first < 0xD800 || first > 0xDFFF) return first;
    const std::uint32_t second = escaped_code_unit(*text).value_or(0);
    if (first >= 0xDC00 || second < 0xDC00 || second > 0xDFFF) return 0xFFFD;
    text->remove_prefix(code_unit_escape_bytes);
    return 0x10000 + ((first - 0xD800) << 10) + (second - 0xDC00);
}

char* write_code_point(char* to, std::uint32_t code) {
    static constexpr std::uint8_t leads[] = {0x00, 0xC0, 0xE0, 0xF0};
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    *to++ = static_cast<char>(leads[more] | code >> 6 * more);
    while (more-- > 0) *to++ = static_cast<char>(0x80 | (code >> 6 * more & 0x3F));
    return to;
}

// Passes digits and appends them to `value`, which may wrap around.
const char* pass_digits(const char* at, const char* end, std::uint64_t* value) {
    for (; at != end && *at >= '0' && *at <= '9'; ++at)
        *value = *value * 10 + static_cast<std::uint64_t>(*at - '0');
    return at;
}

}  // namespace

std::string_view JsonString::unescape(Arena* arena) const {
    char* const text = arena->allocate(content.size());  // No escape is shorter than its meaning.
    char* to = text;
    for (std::string_view rest = content; !rest.empty();) {
        if (rest[0] != '\\') {
            const std::string_view plain = rest.substr(0, rest.find('\\'));
            to = std::ranges::copy(plain, to).out;
            rest.remove_prefix(plain.size());
        } else if (rest[1] == 'u') {
            to = write_code_point(to, take_code_point(&rest));
        } else {
            *to++ = escaped_bytes[escape_letters.find(rest[1])];
            rest.remove_prefix(2);
        }
    }
    return {text, to};
}

bool JsonCursor::read_string(JsonString* string) {
    const char* const content = ++at_;
    bool may_exceed_ascii = false;
    string->has_escapes = false;
    while (true) {
        at_ = find_escape(at_, end_, &may_exceed_ascii);
        if (at_ == end_) return fail("the closing '\"'");
        if (*at_ == '"') break;
        if (!skip_escape()) return false;
        string->has_escapes = true;
    }
    string->content = {content, at_};
    if (may_exceed_ascii && !wire::is_utf8(string->content)) {
        at_ = content - 1;
        return fail_because("the string is not valid UTF-8");
    }
    ++at_;
    return true;
}

bool JsonCursor::skip_escape() {
    const std::string_view rest(at_, end_);
    if (rest[0] != '\\') return fail_because("a control character in a string must be escaped");
    if (escaped_code_unit(rest)) {
        at_ += code_unit_escape_bytes;
    } else if (rest.size() >= 2 && escape_letters.find(rest[1]) != rest.npos) {
        at_ += 2;
    } else {
        return fail("an escape such as \\n or \\u00e9");
    }
    return true;
}

bool JsonCursor::read_number(JsonNumber* number) {
    const char* const start = at_;
    const bool is_negative = start != end_ && *start == '-';
    const char* const whole = start + is_negative;
    std::uint64_t digits = 0;
    const char* at = pass_digits(whole, end_, &digits);
    const auto whole_count = at - whole;
    if (whole_count == 0) {
        if (!skip_non_finite()) return fail("a value");
        *number = {.text = text_since(start)};
        return true;
    }
    if (*whole == '0' && whole_count > 1) return fail("a number without leading zeros");

    std::ptrdiff_t decimal_count = 0;
    if (at != end_ && *at == '.') {
        const char* const decimals = at + 1;
        at = pass_digits(decimals, end_, &digits);
        decimal_count = at - decimals;
        if (decimal_count == 0) return fail("a number with digits after its point");
    }
    bool is_short = whole_count + decimal_count <= 18;
    if (at != end_ && (*at == 'e' || *at == 'E')) {
        const char* exponent = at + 1;
        if (exponent != end_ && (*exponent == '+' || *exponent == '-')) ++exponent;
        at = pass_digits(exponent, end_, &digits);
        if (at == exponent) return fail("a number with digits in its exponent");
        is_short = false;
    }
    at_ = at;
    *number = {{start, at},
               is_short,
               static_cast<std::int64_t>(is_negative ? 0 - digits : digits),
               static_cast<int>(decimal_count)};
    return true;
}

bool JsonCursor::read_name(JsonString* name) {
    if (peek() != '"') return fail("a name in double quotes");
    return read_string(name) && (skip(':') || fail("':'"));
}

bool JsonCursor::skip_value(int depth) {
    switch (const char first = peek()) {
        case '"': {
            JsonString string;
            return read_string(&string);
        }
        case '[':
        case '{':
            if (depth == max_json_depth)
                return fail_because("more than " + std::to_string(depth) + " levels of nesting");
            ++at_;
            return first == '[' ? skip_array(depth + 1) : skip_object(depth + 1);
        case 't': return skip("true") || fail("a value");
        case 'f': return skip("false") || fail("a value");
        case 'n': return skip("null") || fail("a value");
        default: {
            JsonNumber number;
            return read_number(&number);
        }
    }
}

bool JsonCursor::skip_array(int depth) {
    if (skip(']')) return true;
    do {
        if (!skip_value(depth)) return false;
    } while (skip(','));
    return skip(']') || fail("',' or ']'");
}

bool JsonCursor::skip_object(int depth) {
    if (skip('}')) return true;
    do {
        JsonString name;
        if (!read_name(&name) || !skip_value(depth)) return false;
    } while (skip(','));
    return skip('}') || fail("',' or '}'");
}

bool JsonCursor::fail(std::string_view expected) {
    const std::string found = at_ == end_ ? "the end" : "'" + excerpt_of({at_, end_}) + "'";
    return fail_because("expected " + std::string(expected) + ", found " + found);
}

bool JsonCursor::fail_because(std::string_view reason) {
    error_ = "invalid JSON at byte " + std::to_string(at_ - begin_) + ": " + std::string(reason);
    return false;
}

bool is_json(std::string_view text) {
    JsonCursor cursor(text);
    return cursor.position() == text.data() && cursor.skip_value() && cursor.finish();
}

bool has_half_surrogate(std::string_view text) {
    for (std::size_t at = text.find('\\'); at != text.npos; at = text.find('\\')) {
        text.remove_prefix(at);
        const std::uint32_t unit = escaped_code_unit(text).value_or(0);
        if (unit < 0xD800 || unit > 0xDFFF) {
            text.remove_prefix(std::min<std::size_t>(2, text.size()));
        } else if (take_code_point(&text) == 0xFFFD) {
            return true;
        }
    }
    return false;
}

std::string excerpt_of(std::string_view bytes) {
    constexpr std::size_t max_bytes = 40;
    std::string excerpt;
    for (const char c : wire::repaired_utf8(bytes.substr(0, max_bytes + 4))) {
        const auto byte = static_cast<std::uint8_t>(c);
        if (excerpt.size() >= max_bytes && (byte & 0xC0) != 0x80) return excerpt + "...";
        if (byte < 0x20) {
            excerpt += {'\\', 'x', "01"[byte >> 4], "0123456789abcdef"[byte & 15]};
        } else {
            excerpt += c;
        }
    }
    return excerpt;
}

}  // namespace pabal::columns
