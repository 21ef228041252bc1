// A position in one value of Avro's binary encoding, which must outlive it. After the first error,
// it reads only zeros.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "base/varint.h"

namespace pabal::columns {

class AvroCursor {
public:
    explicit AvroCursor(std::string_view value) : rest_(value) {}

    std::size_t unread_bytes() const { return rest_.size(); }
    bool has_failed() const { return !error_.empty(); }
    const std::string& error() const { return error_; }

    [[gnu::noinline]] void fail(std::string_view reason) {
        if (error_.empty()) error_ = reason;
        rest_ = {};
    }

    void expect_end() {
        if (!rest_.empty()) fail("the value is followed by more bytes");
    }

    std::int64_t take_number() {
        const auto* at = reinterpret_cast<const std::uint8_t*>(rest_.data());
        std::int64_t number = 0;
        if (const std::uint8_t* end = read_varlong(at, at + rest_.size(), number)) {
            rest_.remove_prefix(static_cast<std::size_t>(end - at));
        } else {
            fail("a number is truncated or too long");
        }
        return number;
    }

    // Without a fixed size, the bytes follow their size.
    std::string_view take_bytes(std::int64_t fixed_size = -1) {
        const auto size = static_cast<std::size_t>(fixed_size < 0 ? take_number() : fixed_size);
        if (size > rest_.size()) fail("the value is truncated");
        const std::string_view bytes = rest_.substr(0, size);
        rest_.remove_prefix(bytes.size());
        return bytes;
    }

    template <class T>
    T take() {
        T value{};
        if (const auto bytes = take_bytes(sizeof value); !bytes.empty()) {
            std::memcpy(&value, bytes.data(), bytes.size());
        }
        return value;
    }

    // Calls `take_item` for each item of an array or a map.
    template <class TakeItem>
    void take_items(TakeItem take_item) {
        while (std::int64_t count = take_number()) {
            if (count < 0) take_number();  // The size of the block follows a negated count.
            for (; count != 0 && !has_failed(); count += count < 0 ? 1 : -1) take_item();
        }
    }

private:
    std::string_view rest_;
    std::string error_;
};

}  // namespace pabal::columns
