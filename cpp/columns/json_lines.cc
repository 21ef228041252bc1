#include "columns/json_lines.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <span>

#include "columns/json_syntax.h"

namespace pabal::columns {
namespace {

// A number with fewer digits, and at most two in a positive exponent, is far below 1e308.
constexpr std::size_t longest_number = 200;
constexpr std::size_t few_names = 8;  // Comparing all pairs of these is faster than hashing them.
constexpr std::size_t no_name = SIZE_MAX;

}  // namespace

std::optional<std::string_view> JsonCompactor::compact(std::string_view line) {
    cursor_.reset(line);
    changed_.clear();
    names_.clear();
    values_.clear();
    arena_.clear();
    unchanged_ = cursor_.position();
    if ((peek() == '{' && !pass_object(1)) || peek() != 0 || !cursor_.finish()) return std::nullopt;
    result_ = cursor_.text_since(unchanged_);
    if (!changed_.empty()) result_ = changed_ += result_;
    return result_;
}

void JsonCompactor::drop_since(const char* position) {
    changed_ += std::string_view(unchanged_, position);
    unchanged_ = cursor_.position();
}

char JsonCompactor::peek() {
    const char* const before = cursor_.position();
    const char next = cursor_.peek();
    if (cursor_.position() != before) drop_since(before);
    return next;
}

bool JsonCompactor::pass(char token) {
    return peek() == token && cursor_.skip(token);
}

bool JsonCompactor::pass_string(std::string_view* text) {
    const char* const start = cursor_.position();
    JsonString string;
    if (!cursor_.read_string(&string)) return false;
    *text = string.text(&arena_);
    if (!string.has_escapes) return true;
    const bool has_replacement = text->find("\xEF\xBF\xBD") != text->npos;
    if (has_replacement && has_half_surrogate(string.content)) return false;
    drop_since(start);
    spell_json_string(*text, [this](auto part) { changed_ += part; });
    return true;
}

bool JsonCompactor::pass_number() {
    JsonNumber number;
    if (!cursor_.read_number(&number)) return false;
    if (number.text == "-0") {
        drop_since(number.text.data());
        changed_ += '0';
    }
    if (number.is_short) return true;
    const std::size_t last_mark = number.text.find_last_not_of("0123456789");
    const bool is_huge = last_mark != number.text.npos && number.text.size() - last_mark > 3 &&
                         number.text[last_mark] != '.' && number.text[last_mark] != '-';
    return !is_huge && number.text.size() <= longest_number && number.text.back() <= '9';
}

bool JsonCompactor::pass_value(int depth) {
    switch (std::string_view text; peek()) {
        case '"': return pass_string(&text);
        case '{': return depth < max_json_depth && pass_object(depth + 1);
        case '[': return depth < max_json_depth && pass_array(depth + 1);
        case 't': return cursor_.skip("true");
        case 'f': return cursor_.skip("false");
        case 'n': return cursor_.skip("null");
        default: return pass_number();
    }
}

bool JsonCompactor::pass_array(int depth) {
    pass('[');
    if (pass(']')) return true;
    do {
        if (!pass_value(depth)) return false;
    } while (pass(','));
    return pass(']');
}

bool JsonCompactor::pass_object(int depth) {
    const std::size_t first = names_.size();
    pass('{');
    if (peek() != '}') {
        do {
            if (peek() != '"' || !pass_string(&names_.emplace_back())) return false;
            if (!pass(':')) return false;
            const std::size_t start = size_so_far();
            if (!pass_value(depth)) return false;
            if (depth == 1) values_.emplace_back(start, size_so_far());
        } while (pass(','));
    }
    const auto is_there = [this](std::string_view name) {
        return std::ranges::find(names_, name) != names_.end();
    };
    if (depth == 1 && !std::ranges::all_of(required_, is_there)) return false;
    if (has_repeated_name(first)) return false;
    if (depth > 1) names_.resize(first);
    return pass('}');
}

bool JsonCompactor::has_repeated_name(std::size_t first) {
    const auto names = std::span(names_).subspan(first);
    if (names.size() <= few_names) {
        for (auto name = names.begin(); name != names.end(); ++name)
            if (std::find(names.begin(), name, *name) != name) return true;
        return false;
    }
    slots_.assign(std::bit_ceil(2 * names.size()), no_name);
    for (std::size_t index = 0; index < names.size(); ++index) {
        std::size_t slot = std::hash<std::string_view>()(names[index]);
        for (; slots_[slot &= slots_.size() - 1] != no_name; ++slot)
            if (names[slots_[slot]] == names[index]) return true;
        slots_[slot] = index;
    }
    return false;
}

[[gnu::flatten]] std::optional<std::string_view> member_text(std::string_view object,
                                                             std::string_view label) {
    JsonCursor cursor(object);
    for (bool has_more = cursor.skip('{'); has_more; has_more = cursor.skip(',')) {
        JsonString name;
        const bool is_wanted = cursor.skip(label);
        if (!is_wanted && !cursor.read_name(&name)) break;
        const char* const start = cursor.position();
        if (!cursor.skip_value()) break;
        if (is_wanted) return cursor.text_since(start);
    }
    return std::nullopt;
}

}  // namespace pabal::columns
