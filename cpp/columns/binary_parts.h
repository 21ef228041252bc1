// The parts that stored forms are made of: varints as in Kafka's records, 64-bit words in
// big-endian order, and texts after their length.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/varint.h"

namespace pabal::columns {

inline void put_unsigned(std::uint64_t value, std::string* out) {
    for (; value >= 0x80; value >>= 7) out->push_back(static_cast<char>(value | 0x80));
    out->push_back(static_cast<char>(value));
}

inline void put_signed(std::int64_t value, std::string* out) {
    put_unsigned(zigzag(value), out);
}

inline void put_word(std::uint64_t value, std::string* out) {
    std::uint8_t bytes[sizeof value];
    store_big_endian(bytes, value);
    out->append(as_text(bytes));
}

// Appends a word whose bytes sort like the number.
inline void put_sortable(std::int64_t value, std::string* out) {
    put_word(static_cast<std::uint64_t>(value ^ INT64_MIN), out);
}

inline void put_sized(std::string_view text, std::string* out) {
    put_unsigned(text.size(), out);
    out->append(text);
}

// Appends a text so that it sorts like the text, whatever follows.
inline void put_sortable_text(std::string_view text, std::string* out) {
    for (const char c : text) {
        out->push_back(c);
        if (c == '\0') out->push_back('\1');
    }
    out->append(2, '\0');
}

// Reads parts from any bytes. After the first failure, all parts are zero or empty.
class PartReader {
public:
    explicit PartReader(std::string_view bytes) : rest_(as_bytes(bytes)) {}

    bool ok() const { return ok_; }
    // Returns true if all bytes were read without a failure.
    bool is_complete() const { return ok_ && rest_.empty(); }
    std::size_t remaining_bytes() const { return rest_.size(); }
    std::string_view rest() const { return as_text(rest_); }

    // Fails unless `condition` holds. Returns `ok()`.
    bool require(bool condition) {
        if (!condition) {
            ok_ = false;
            rest_ = {};
        }
        return ok_;
    }

    std::uint64_t get_unsigned() {
        std::uint64_t value = 0;
        const std::uint8_t* end = rest_.data() + rest_.size();
        const std::uint8_t* next = read_unsigned_varlong(rest_.data(), end, value);
        if (require(next != nullptr)) rest_ = {next, end};
        return value;
    }

    std::int64_t get_signed() { return unzigzag(get_unsigned()); }

    std::uint64_t get_word() {
        const ByteView bytes = get_bytes(sizeof(std::uint64_t));
        return ok_ ? load_big_endian<std::uint64_t>(bytes.data()) : 0;
    }

    std::int64_t get_sortable() { return static_cast<std::int64_t>(get_word()) ^ INT64_MIN; }

    std::string_view get_sized() { return as_text(get_bytes(get_unsigned())); }

    ByteView get_bytes(std::uint64_t size) {
        if (!require(size <= rest_.size())) return {};
        const ByteView bytes = rest_.first(size);
        rest_ = rest_.subspan(size);
        return bytes;
    }

private:
    ByteView rest_;
    bool ok_ = true;
};

// Adds modulo 2^64, because malformed bytes must not cause an overflow.
inline std::int64_t wrapping_add(std::int64_t a, std::int64_t b) {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(a) + static_cast<std::uint64_t>(b));
}

}  // namespace pabal::columns
