#include "columns/kernels/characters.h"

#include <utf8proc.h>

#include <span>

namespace pabal::columns {
namespace {

using CodePoint = utf8proc_int32_t;

CodePoint code_point_at(std::string_view text, std::size_t position) {
    CodePoint code = 0;
    utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data() + position),
                     static_cast<utf8proc_ssize_t>(text.size() - position), &code);
    return code;
}

void append_code_point(CodePoint code, std::string* out) {
    utf8proc_uint8_t bytes[4];
    out->append(bytes, bytes + utf8proc_encode_char(code, bytes));
}

bool is_cased(CodePoint code) {
    const utf8proc_category_t category = utf8proc_category(code);
    return category >= UTF8PROC_CATEGORY_LU && category <= UTF8PROC_CATEGORY_LT;
}

// Accents and apostrophes do not end a word.
bool is_case_ignorable(CodePoint code) {
    const utf8proc_category_t category = utf8proc_category(code);
    return category == UTF8PROC_CATEGORY_MN || category == UTF8PROC_CATEGORY_ME ||
           category == UTF8PROC_CATEGORY_CF || category == UTF8PROC_CATEGORY_LM ||
           category == UTF8PROC_CATEGORY_SK ||
           std::u32string_view(U"'.:·’").find(static_cast<char32_t>(code)) != std::string::npos;
}

// Returns whether the letter at `position` is the last of a word of several.
bool ends_word(std::string_view text, std::size_t position) {
    for (std::size_t at = next_character(text, position); at < text.size();
         at = next_character(text, at)) {
        const CodePoint code = code_point_at(text, at);
        if (is_cased(code)) return false;
        if (!is_case_ignorable(code)) break;
    }
    while (position > 0) {
        position = previous_character(text, position);
        const CodePoint code = code_point_at(text, position);
        if (!is_case_ignorable(code)) return is_cased(code);
    }
    return false;
}

}  // namespace

bool is_white_space(std::string_view character) {
    const CodePoint code = code_point_at(character, 0);
    const utf8proc_category_t category = utf8proc_category(code);
    return (code >= '\t' && code <= '\r') || code == 0x85 ||
           (category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_ZP);
}

void append_lowercase(std::string_view text, std::string* out) {
    for (std::size_t at = 0; at < text.size(); at = next_character(text, at)) {
        const CodePoint code = code_point_at(text, at);
        if (code == U'İ') {
            *out += "i\u0307";
        } else if (code == U'Σ' && ends_word(text, at)) {
            *out += "ς";
        } else {
            append_code_point(utf8proc_tolower(code), out);
        }
    }
}

void append_uppercase(std::string_view text, std::string* out) {
    for (std::size_t at = 0; at < text.size(); at = next_character(text, at)) {
        const CodePoint code = code_point_at(text, at);
        // utf8proc maps one letter to one. Those that become several also do so in case folding.
        CodePoint folded[4];
        const auto count = utf8proc_decompose_char(code, folded, 4, UTF8PROC_CASEFOLD, nullptr);
        if (count > 1 && count <= 4 && utf8proc_category(code) != UTF8PROC_CATEGORY_LU) {
            for (const CodePoint part : std::span(folded, static_cast<std::size_t>(count)))
                append_code_point(utf8proc_toupper(part), out);
        } else {
            append_code_point(utf8proc_toupper(code), out);
        }
    }
}

}  // namespace pabal::columns
