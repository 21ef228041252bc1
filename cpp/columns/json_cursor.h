// A position in a JSON text (RFC 8259), and the functions that check and pass the token there. They
// also accept NaN, Infinity and -Infinity, which Python writes. A function that returns false has
// set `error()`. The cursor does not own the text.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "columns/arena.h"

namespace pabal::columns {

// The deepest nesting of arrays and objects in a value that no schema describes.
inline constexpr int max_json_depth = 128;

struct JsonString {
    std::string_view content;  // What stands between the quotes.
    bool has_escapes = false;

    // Returns the text that is meant. A surrogate without its partner becomes U+FFFD.
    std::string_view text(Arena* arena) const { return has_escapes ? unescape(arena) : content; }

private:
    std::string_view unescape(Arena* arena) const;
};

struct JsonNumber {
    std::string_view text;
    // True if the number has at most 18 digits and no exponent. Only then are the others set.
    bool is_short = false;
    std::int64_t digits = 0;  // The number without its point.
    int decimal_count = 0;
};

class JsonCursor {
public:
    JsonCursor() = default;
    explicit JsonCursor(std::string_view text) { reset(text); }

    // Starts at the beginning of a text, after its byte order mark.
    void reset(std::string_view text) {
        begin_ = at_ = text.data();
        end_ = at_ + text.size();
        skip("\xEF\xBB\xBF");
    }

    const char* position() const { return at_; }
    std::string_view text_since(const char* position) const { return {position, at_}; }
    const std::string& error() const { return error_; }

    // Passes white space and returns the next byte, or 0 at the end.
    [[gnu::always_inline]] char peek() {
        for (; at_ != end_; ++at_) {
            const char c = *at_;
            if (c > ' ' || (c != ' ' && c != '\n' && c != '\r' && c != '\t')) return c;
        }
        return 0;
    }

    // Passes white space, and then `token` if it comes next. A mismatch is no error.
    [[gnu::always_inline]] bool skip(char token) {
        if (peek() != token) return false;
        ++at_;
        return true;
    }
    // Passes exactly these bytes if they come next. A mismatch is no error.
    [[gnu::always_inline]] bool skip(std::string_view bytes) {
        if (end_ - at_ < std::ssize(bytes) || !is_at(at_, bytes)) return false;
        at_ += bytes.size();
        return true;
    }

    // Passes NaN, Infinity or -Infinity if one comes next. A mismatch is no error.
    bool skip_non_finite() { return skip("NaN") || skip("Infinity") || skip("-Infinity"); }

    // These two start at a byte that `peek` has returned.
    bool read_string(JsonString* string);
    bool read_number(JsonNumber* number);
    // Reads the name of a member and the colon after it.
    bool read_name(JsonString* name);
    bool skip_value(int depth = 0);
    // Checks that only white space is left.
    bool finish() { return (peek() == 0 && at_ == end_) || fail("the end"); }

    // Reports that something else than `expected` is at this position. Returns false. Without
    // `noinline`, a flattened caller would get hundreds of copies.
    [[gnu::cold, gnu::noinline]] bool fail(std::string_view expected);

private:
    // Compares a few bytes faster than a call of memcmp would.
    [[gnu::always_inline]] static bool is_at(const char* at, std::string_view bytes) {
        const auto agree = [&](std::size_t i) { return std::memcmp(at + i, &bytes[i], 4) == 0; };
        if (bytes.size() < 4) return std::string_view(at, bytes.size()) == bytes;
        for (std::size_t i = 0; i < bytes.size() - 4; i += 4)
            if (!agree(i)) return false;
        return agree(bytes.size() - 4);
    }

    bool skip_escape();
    bool skip_array(int depth);
    bool skip_object(int depth);
    [[gnu::cold, gnu::noinline]] bool fail_because(std::string_view reason);

    const char* begin_ = nullptr;
    const char* at_ = nullptr;
    const char* end_ = nullptr;
    std::string error_;
};

// Returns true if `text` is one JSON value, without a byte order mark.
bool is_json(std::string_view text);

// Returns true if a JSON text has the escape of a surrogate without its partner.
bool has_half_surrogate(std::string_view text);

// Returns the beginning of any bytes as one line of valid UTF-8, for an error message.
std::string excerpt_of(std::string_view bytes);

}  // namespace pabal::columns
