// The functions of texts that need no pattern.

#include <algorithm>
#include <utility>

#include "columns/headers.h"
#include "columns/kernels/call.h"
#include "columns/kernels/characters.h"

namespace pabal::columns {
namespace {

// `first` is the first of the 26 ASCII letters that change.
template <char first, auto append_mapped>
ColumnPtr change_case(Call& call) {
    const auto texts = call.texts(0);
    std::string mapped;
    return call.map([&](std::size_t row) {
        const std::string_view text = texts[row];
        if (is_ascii(text)) {
            mapped = text;
            for (char& c : mapped) c ^= static_cast<unsigned char>(c - first) < 26 ? 0x20 : 0;
        } else {
            mapped.clear();
            append_mapped(text, &mapped);
        }
        return mapped == text ? text : call.keep(row, mapped);
    });
}

ColumnPtr count_text_bytes(Call& call) {
    const auto texts = call.texts(0);
    return call.map([&](std::size_t row) { return static_cast<std::int64_t>(texts[row].size()); });
}

ColumnPtr count_characters(Call& call) {
    const auto texts = call.texts(0);
    return call.map(
        [&](std::size_t row) { return static_cast<std::int64_t>(character_count(texts[row])); });
}

ColumnPtr test_prefixes(Call& call) {
    const auto texts = call.texts(0), prefixes = call.texts(1);
    return call.map([&](std::size_t row) { return texts[row].starts_with(prefixes[row]); });
}

ColumnPtr test_suffixes(Call& call) {
    const auto texts = call.texts(0), suffixes = call.texts(1);
    return call.map([&](std::size_t row) { return texts[row].ends_with(suffixes[row]); });
}

ColumnPtr strip_characters(Call& call) {
    const auto texts = call.texts(0);
    const bool has_set = call.arguments().size() == 2;
    return call.map([&](std::size_t row) {
        const auto is_stripped = [&](std::string_view character) {
            return has_set ? call.texts(1)[row].find(character) != std::string_view::npos
                           : is_white_space(character);
        };
        std::string_view text = texts[row];
        while (!text.empty() && is_stripped(text.substr(0, next_character(text, 0))))
            text.remove_prefix(next_character(text, 0));
        while (!text.empty() && is_stripped(text.substr(previous_character(text, text.size()))))
            text = text.substr(0, previous_character(text, text.size()));
        return text;
    });
}

// Returns the size of the first `count` characters, or of all.
std::size_t bytes_of_characters(std::string_view text, std::int64_t count) {
    std::size_t size = 0;
    for (; count > 0 && size < text.size(); --count) size = next_character(text, size);
    return size;
}

ColumnPtr slice_texts(Call& call) {
    const auto texts = call.texts(0);
    const auto offsets = call.integers(1), lengths = call.integers(2);
    call.pass_nulls(0);
    call.pass_nulls(1);
    return call.map_with_nulls([&](std::size_t row) -> std::string_view {
        std::string_view text = texts[row];
        std::int64_t offset = offsets[row];
        if (offset < 0) offset += static_cast<std::int64_t>(character_count(text));
        text.remove_prefix(bytes_of_characters(text, offset));
        if (call.is_null(2, row)) return text;
        if (lengths[row] < 0) return call.fail(row, "the length is negative");
        // The part of the slice that lies before the text counts towards its length.
        const std::int64_t length = lengths[row] + std::min<std::int64_t>(offset, 0);
        return text.substr(0, bytes_of_characters(text, length));
    });
}

ColumnPtr split_texts(Call& call) {
    const auto texts = call.texts(0), separators = call.texts(1);
    return call.map_to_lists([&](std::size_t row, auto add) {
        std::string_view rest = texts[row];
        const std::string_view separator = separators[row];
        if (separator.empty()) {
            while (!rest.empty() && add(rest.substr(0, next_character(rest, 0))))
                rest.remove_prefix(next_character(rest, 0));
            return;
        }
        for (std::size_t end = rest.find(separator);
             add(rest.substr(0, end)) && end != std::string_view::npos;
             end = rest.find(separator)) {
            rest.remove_prefix(end + separator.size());
        }
    });
}

Status check_concatenation(Term* term) {
    for (Term& argument : term->arguments) PABAL_TRY(convert({Kind::text}, &argument));
    return {};
}

ColumnPtr concatenate_texts(Call& call) {
    const auto separator = call.term().option<std::string>("separator", "");
    std::string joined;
    const auto join = [&](std::size_t row) {
        joined.clear();
        bool is_first = true;
        for (std::size_t i = 0; i < call.arguments().size(); ++i) {
            if (call.is_null(i, row) || joined.size() > most_built_value_bytes) continue;
            if (!std::exchange(is_first, false)) joined += separator;
            joined += call.texts(i)[row];
        }
        return call.keep(row, joined);
    };
    return call.term().option("ignore_nulls", false) ? call.map_with_nulls(join) : call.map(join);
}

ColumnPtr find_headers(Call& call) {
    const auto headers = call.texts(0), names = call.texts(1);
    return call.map([&](std::size_t row) -> std::string_view {
        const std::string_view value = last_header(headers[row], names[row]);
        if (value.data() == nullptr) return call.null(row);
        return value;
    });
}

// A null removes the header.
ColumnPtr set_headers(Call& call) {
    const auto headers = call.texts(0);
    const auto names = call.texts(1);
    const auto values = call.texts(2);
    return call.map_with_nulls([&](std::size_t row) {
        const Header added{names[row], values[row].empty() ? "" : values[row]};
        const std::size_t count = call.is_null(2, row) ? 0 : 1;
        return call.keep(row, changed_headers(headers[row], {&added.name, 1}, {&added, count}));
    });
}

}  // namespace

std::span<const Operation> text_operations() {
    using enum Kind;
    static constexpr Operation table[] = {
        {"add", {text, text}, text, concatenate_texts},
        {"concat_str", one_or_more, text, concatenate_texts, check_concatenation},
        {"header", {bytes, text}, bytes, find_headers},
        {"with_header", {bytes, text, bytes}, bytes, set_headers},
        {"with_header", {bytes, text, text}, bytes, set_headers},
        {"str.to_lowercase", {text}, text, change_case<'A', append_lowercase>},
        {"str.to_uppercase", {text}, text, change_case<'a', append_uppercase>},
        {"str.len_bytes", {text}, integer, count_text_bytes},
        {"str.len_chars", {text}, integer, count_characters},
        {"str.starts_with", {text, text}, boolean, test_prefixes},
        {"str.ends_with", {text, text}, boolean, test_suffixes},
        {"str.strip_chars", {text}, text, strip_characters},
        {"str.strip_chars", {text, text}, text, strip_characters},
        {"str.slice", {text, integer, integer}, text, slice_texts},
        {"str.split", {text, text}, list, split_texts},
    };
    return table;
}

}  // namespace pabal::columns
