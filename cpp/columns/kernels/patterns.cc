// The functions of texts that take a regular expression. It is compiled when the term is checked.

#include "columns/kernels/patterns.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <optional>

#include "columns/kernels/call.h"
#include "columns/kernels/characters.h"
#include "columns/numbers.h"

namespace pabal::columns {
namespace {

// A class of all Unicode letters takes much room, and a repetition count multiplies it.
constexpr std::int64_t pattern_memory_bytes = 32 << 20;

// Returns the Unicode members of a class such as \w, which RE2 limits to ASCII, for use between
// brackets. They begin and end with a \p, which cannot become part of a range. Returns an empty
// text for other escapes.
std::string_view unicode_members(char escape) {
    switch (escape) {
        case 'd': return R"(\p{Nd})";
        case 'D': return R"(\P{Nd})";
        case 's': return R"(\p{Zs}\t-\r\x85\p{Zl}\p{Zp})";
        case 'S': return R"(\p{Cf}\x00-\x08\x0E-\x1F\x7F-\x84\x86-\x9F\p{Co}\pL\pM\pN\pP\pS)";
        case 'w': return R"(\pL\x{200C}\x{200D}\pM\p{Nd}\p{Nl}\p{Pc})";
        case 'W': return R"(\pC\p{No}\p{Pd}\p{Pe}\p{Pf}\p{Pi}\p{Po}\p{Ps}\pS\pZ)";
        default: return {};
    }
}

// Rewrites a pattern of Polars for RE2.
Result<std::string> pattern_for_re2(std::string_view rest) {
    std::string out;
    bool is_in_class = false;
    const auto copy = [&](std::size_t size) {
        out += rest.substr(0, size);
        rest.remove_prefix(std::min(size, rest.size()));
    };
    const auto copy_through = [&](std::string_view end) {
        copy(std::min(rest.find(end, 2), rest.size()) + end.size());
    };
    while (!rest.empty()) {
        if (rest.starts_with("\\Q")) {
            copy_through("\\E");
        } else if (rest.starts_with("\\C")) {
            return refusal("invalid pattern: \\C could match a part of a character");
        } else if (rest[0] == '\\' && rest.size() > 1 && !unicode_members(rest[1]).empty()) {
            // Outside of brackets, a negation also covers the code points that RE2 does not know.
            const std::string members(unicode_members(is_in_class ? rest[1] : rest[1] | 0x20));
            out += is_in_class ? members : (rest[1] < 'a' ? "[^" : "[") + members + "]";
            rest.remove_prefix(2);
        } else if (rest[0] == '\\') {
            copy(2);
        } else if (is_in_class && rest.starts_with("[:") && rest.find(":]") != rest.npos) {
            copy_through(":]");
        } else if (is_in_class) {
            is_in_class = rest[0] != ']';
            copy(1);
        } else if (rest[0] == '[') {
            is_in_class = true;
            copy(rest.starts_with("[^") ? 2 : 1);
            if (rest.starts_with(']')) copy(1);
        } else if (rest.starts_with("(?<") && !rest.starts_with("(?<=") &&
                   !rest.starts_with("(?<!")) {
            copy(2);
            out += 'P';
        } else {
            copy(1);
        }
    }
    return out;
}

struct CompiledPattern {
    // A part of a replacement: a text, and then a group unless that is -1.
    struct Piece {
        std::string text;
        int group = -1;
    };

    CompiledPattern(const std::string& pattern, const RE2::Options& options)
        : regex(pattern, options) {}

    RE2 regex;
    int group_count = 1;  // The groups that the kernel reads, including the whole match.
    std::vector<Piece> replacement;
    // For a pattern such as \w+, which ASCII characters belong to its class.
    std::optional<std::array<bool, 128>> run_members;
};

// Finds the matches in a text, from left to right.
class Matches {
public:
    explicit Matches(const CompiledPattern& pattern)
        : regex_(pattern.regex), groups_(static_cast<std::size_t>(pattern.group_count)) {}

    void start(std::string_view text) {
        text_ = text.data() == nullptr ? "" : text;  // Null data marks a group without a match.
        position_ = 0;
        previous_end_ = nullptr;
    }

    bool next() {
        while (position_ <= text_.size() &&
               regex_.Match({text_.data(), text_.size()}, position_, text_.size(), RE2::UNANCHORED,
                            groups_.data(), static_cast<int>(groups_.size()))) {
            const std::string_view match = group(0);
            const char* end = match.data() + match.size();
            position_ = static_cast<std::size_t>(end - text_.data());
            if (match.empty()) {
                const bool is_inside = position_ < text_.size() && !starts_character(*end);
                position_ = next_character(text_, position_);
                if (is_inside || end == previous_end_) continue;
            }
            previous_end_ = end;
            return true;
        }
        return false;
    }

    std::string_view group(int index) const {
        const re2::StringPiece& piece = groups_[static_cast<std::size_t>(index)];
        return {piece.data(), piece.size()};
    }

private:
    const RE2& regex_;
    std::vector<re2::StringPiece> groups_;
    std::string_view text_;
    std::size_t position_ = 0;
    const char* previous_end_ = nullptr;
};

Result<std::shared_ptr<CompiledPattern>> compiled_pattern(std::string_view written,
                                                          bool is_literal) {
    RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(pattern_memory_bytes);
    options.set_literal(is_literal);
    PABAL_TRY_ASSIGN(const std::string pattern,
                     is_literal ? std::string(written) : pattern_for_re2(written));
    auto compiled = std::make_shared<CompiledPattern>(pattern, options);
    if (!compiled->regex.ok()) {
        // The rest of the message quotes the rewritten pattern.
        const std::string& error = compiled->regex.error();
        return refusal("invalid pattern: " + error.substr(0, error.find(": ")));
    }
    return compiled;
}

// Compiles the second argument, and keeps the result in the term.
Result<CompiledPattern*> compile_pattern(Term* term) {
    const auto* written = term->arguments[1].literal<std::string>();
    if (written == nullptr) return refusal("the pattern must be a constant str");
    PABAL_TRY_ASSIGN(const auto compiled,
                     compiled_pattern(*written, term->option("literal", false)));
    term->prepared = compiled;
    return compiled.get();
}

// Returns the index of the group with this number or name, and has the kernel read it.
Result<int> use_group(const std::string& name, CompiledPattern* pattern) {
    const auto& named = pattern->regex.NamedCapturingGroups();
    const auto found = named.find(name);
    const std::int64_t index =
        found != named.end() ? found->second : parse_integer(name).value_or(-1);
    if (index < 0 || index > pattern->regex.NumberOfCapturingGroups())
        return refusal("the pattern has no group " + name);
    pattern->group_count = std::max(pattern->group_count, static_cast<int>(index) + 1);
    return static_cast<int>(index);
}

ColumnPtr contains_plain_text(Call& call) {
    const auto texts = call.texts(0), parts = call.texts(1);
    return call.map(
        [&](std::size_t row) { return texts[row].find(parts[row]) != std::string_view::npos; });
}

Status check_contains(Term* term) {
    const auto* pattern = term->arguments[1].literal<std::string>();
    const bool is_plain =
        pattern != nullptr && pattern->find_first_of("\\.+*?()|[]{}^$") == pattern->npos;
    if (is_plain || term->option("literal", false)) {
        term->kernel = contains_plain_text;
    } else {
        PABAL_TRY(compile_pattern(term));
    }
    return {};
}

ColumnPtr contains_pattern(Call& call) {
    const RE2& regex = call.prepared<CompiledPattern>().regex;
    const auto texts = call.texts(0);
    return call.map([&](std::size_t row) {
        return RE2::PartialMatch({texts[row].data(), texts[row].size()}, regex);
    });
}

Status check_extract(Term* term) {
    PABAL_TRY_ASSIGN(CompiledPattern* const pattern, compile_pattern(term));
    const auto* group = term->arguments[2].literal<std::int64_t>();
    if (group == nullptr) return refusal("the group must be a constant int");
    PABAL_TRY(use_group(std::to_string(*group), pattern));
    return {};
}

ColumnPtr extract_group(Call& call) {
    Matches matches(call.prepared<CompiledPattern>());
    const auto texts = call.texts(0);
    const auto group = static_cast<int>(call.integers(2)[0]);
    return call.map([&](std::size_t row) -> std::string_view {
        matches.start(texts[row]);
        if (!matches.next() || matches.group(group).data() == nullptr) return call.null(row);
        return matches.group(group);
    });
}

// Words are short, so starting a search would cost RE2 much more than scanning them does.
Status check_extract_all(Term* term) {
    static const RE2 run_of_one_class(R"((?:\\[dDsSwW]|\[[^\[\]]+\])\+)");
    PABAL_TRY_ASSIGN(CompiledPattern* const pattern, compile_pattern(term));
    if (!RE2::FullMatch(*term->arguments[1].literal<std::string>(), run_of_one_class)) return {};
    auto& members = pattern->run_members.emplace();
    for (std::size_t c = 0; c < members.size(); ++c)
        members[c] = RE2::FullMatch(std::string(1, static_cast<char>(c)), pattern->regex);
    return {};
}

ColumnPtr extract_matches(Call& call) {
    const auto& pattern = call.prepared<CompiledPattern>();
    Matches matches(pattern);
    const auto texts = call.texts(0);
    const auto is_member = [&](unsigned char c) { return (*pattern.run_members)[c]; };
    return call.map_to_lists([&](std::size_t row, auto add) {
        const std::string_view text = texts[row];
        if (pattern.run_members && is_ascii(text)) {
            for (auto end = text.begin(); end != text.end();) {
                const auto begin = std::find_if(end, text.end(), is_member);
                end = std::find_if_not(begin, text.end(), is_member);
                if (begin != end && !add({begin, end})) break;
            }
        } else {
            matches.start(text);
            while (matches.next() && add(matches.group(0))) continue;
        }
    });
}

// Splits the replacement at $1, $name and ${name}. $$ is a dollar sign.
Status check_replace(Term* term) {
    static const RE2 reference(R"(\$(?:(\w+)|\{(\w+)\}))");
    PABAL_TRY_ASSIGN(CompiledPattern* const pattern, compile_pattern(term));
    const auto* written = term->arguments[2].literal<std::string>();
    if (written == nullptr) return refusal("the replacement must be a constant str");
    const bool has_groups = !term->option("literal", false);
    auto& pieces = pattern->replacement;
    pieces.emplace_back();
    for (re2::StringPiece rest = *written; !rest.empty();) {
        std::string bare, braced;
        if (has_groups && rest[0] == '$' && RE2::Consume(&rest, reference, &bare, &braced)) {
            PABAL_TRY_ASSIGN(pieces.back().group, use_group(bare + braced, pattern));
            pieces.emplace_back();
        } else {
            pieces.back().text += rest[0];
            rest.remove_prefix(
                has_groups && rest.size() > 1 && rest[0] == '$' && rest[1] == '$' ? 2 : 1);
        }
    }
    return {};
}

template <bool replaces_all>
ColumnPtr replace_matches(Call& call) {
    const auto& pattern = call.prepared<CompiledPattern>();
    Matches matches(pattern);
    const auto texts = call.texts(0);
    std::string out;
    const auto append = [&](std::string_view part) {
        if (out.size() <= most_built_value_bytes) out += part;
    };
    return call.map([&](std::size_t row) {
        std::string_view rest = texts[row].data() == nullptr ? "" : texts[row];
        matches.start(rest);
        if (!matches.next()) return rest;
        out.clear();
        do {
            const std::string_view match = matches.group(0);
            const auto before = static_cast<std::size_t>(match.data() - rest.data());
            append(rest.substr(0, before));
            rest.remove_prefix(before + match.size());
            for (const auto& [text, group] : pattern.replacement) {
                append(text);
                if (group >= 0) append(matches.group(group));
            }
        } while (replaces_all && out.size() <= most_built_value_bytes && matches.next());
        append(rest);
        return call.keep(row, out);
    });
}

}  // namespace

Result<std::function<bool(std::string_view)>> pattern_test(std::string_view pattern) {
    PABAL_TRY_ASSIGN(const auto compiled, compiled_pattern(pattern, false));
    return std::function<bool(std::string_view)>([compiled](std::string_view text) {
        return RE2::PartialMatch({text.data(), text.size()}, compiled->regex);
    });
}

std::span<const Operation> pattern_operations() {
    using enum Kind;
    static constexpr Operation table[] = {
        {"str.contains", {text, text}, boolean, contains_pattern, check_contains},
        {"str.extract", {text, text, integer}, text, extract_group, check_extract},
        {"str.extract_all", {text, text}, list, extract_matches, check_extract_all},
        {"str.replace", {text, text, text}, text, replace_matches<false>, check_replace},
        {"str.replace_all", {text, text, text}, text, replace_matches<true>, check_replace},
    };
    return table;
}

}  // namespace pabal::columns
