#include "metadata/properties.h"

#include <utf8proc.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <utility>

#include "security/text.h"
#include "wire/utf8.h"

namespace pabal::metadata {
namespace {

constexpr std::string_view property_blanks = " \t\f";
constexpr std::string_view property_separators = "=: \t\f";

void append_code_point(std::uint32_t code, std::string* text) {
    utf8proc_uint8_t bytes[4];
    text->append(bytes, bytes + utf8proc_encode_char(static_cast<utf8proc_int32_t>(code), bytes));
}

// Returns false if half of a surrogate pair is missing.
bool append_utf16(std::u16string_view units, std::string* text) {
    for (std::size_t at = 0; at < units.size(); ++at) {
        std::uint32_t code = units[at];
        if (code >= 0xD800 && code < 0xE000) {
            const std::uint32_t low = ++at < units.size() ? units[at] : 0;
            if (code >= 0xDC00 || low < 0xDC00 || low >= 0xE000) return false;
            code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
        }
        append_code_point(code, text);
    }
    return true;
}

std::string_view after_blanks(std::string_view text) {
    return text.substr(std::min(text.find_first_not_of(property_blanks), text.size()));
}

bool is_continued(std::string_view line) {
    const std::size_t backslash_count = line.size() - (line.find_last_not_of('\\') + 1);
    return backslash_count % 2 == 1;
}

// Removes the \uXXXX escapes that start `*rest`. Java writes two for a character above U+FFFF.
bool take_unicode_escapes(std::string_view* rest, std::string* text) {
    std::u16string units;
    while (security::skip(rest, "\\u")) {
        constexpr std::size_t digit_count = 4;
        if (rest->size() < digit_count) return false;
        const char* const end = rest->data() + digit_count;
        std::uint16_t unit = 0;
        if (std::from_chars(rest->data(), end, unit, 16).ptr != end) return false;
        units += static_cast<char16_t>(unit);
        rest->remove_prefix(digit_count);
    }
    return append_utf16(units, text);
}

// Removes the text before the first unescaped character among `ends` from `*rest`, and returns it
// without its escapes. Returns nothing for a malformed \uXXXX.
std::optional<std::string> take_unescaped(std::string_view* rest, std::string_view ends) {
    constexpr std::string_view letters = "tnrf";
    constexpr std::string_view controls = "\t\n\r\f";
    std::string text;
    while (!rest->empty() && ends.find(rest->front()) == std::string_view::npos) {
        if (rest->starts_with("\\u")) {
            if (!take_unicode_escapes(rest, &text)) return std::nullopt;
            continue;
        }
        const bool is_escaped = rest->size() > 1 && security::skip(rest, "\\");
        const std::size_t control = is_escaped ? letters.find(rest->front()) : letters.size();
        text += control < controls.size() ? controls[control] : rest->front();
        rest->remove_prefix(1);
    }
    return text;
}

Error error_in_line(std::size_t index, const std::string& what) {
    return {ErrorCode::invalid_config, "line " + std::to_string(index + 1) + ": " + what};
}

// Returns the content in UTF-8, with line feeds as line ends. Java's format prescribes Latin-1.
std::string normalized_text(std::string_view rest) {
    security::skip(&rest, "\xEF\xBB\xBF");
    std::string text;
    while (!rest.empty()) {
        const std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
        rest.remove_prefix(line.size());
        if (wire::is_utf8(line)) {
            text += line;
        } else {
            for (const char byte : line) append_code_point(static_cast<std::uint8_t>(byte), &text);
        }
        if (!rest.empty()) text += '\n';
        security::skip(&rest, "\r");
        security::skip(&rest, "\n");
    }
    return text;
}

}  // namespace

Result<Properties> parse_properties(std::string_view content) {
    const std::string text = normalized_text(content);
    if (const std::size_t zero = text.find('\0'); zero != std::string::npos) {
        const auto index = static_cast<std::size_t>(std::ranges::count(text.substr(0, zero), '\n'));
        return error_in_line(index, "not text, or in UTF-16; save the file as UTF-8");
    }
    const auto lines = security::split(text, '\n');
    Properties properties;
    for (std::size_t index = 0; index < lines.size(); ++index) {
        const std::size_t first = index;
        std::string_view rest = after_blanks(lines[index]);
        if (rest.empty() || rest == "\\" || rest.front() == '#' || rest.front() == '!') continue;
        std::string joined(rest);
        while (is_continued(rest)) {
            joined.pop_back();
            rest = ++index < lines.size() ? after_blanks(lines[index]) : "";
            joined += rest;
        }

        rest = joined;
        auto name = take_unescaped(&rest, property_separators);
        rest = after_blanks(rest);
        if (rest.starts_with('=') || rest.starts_with(':')) rest = after_blanks(rest.substr(1));
        auto value = take_unescaped(&rest, "");
        if (!name || !value)
            return error_in_line(first, name.value_or("the name") +
                                            R"( has a malformed \uXXXX escape; write \ as \\)");
        properties[std::move(*name)] = std::move(*value);
    }
    return properties;
}

}  // namespace pabal::metadata
