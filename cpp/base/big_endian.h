// Integers in big-endian byte order, as in the protocol and in Kafka's files, at any alignment.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace pabal {

template <class Integer>
inline Integer swap_unless_big_endian(Integer value) {
    return std::endian::native == std::endian::big ? value : std::byteswap(value);
}

template <class Integer>
inline Integer load_big_endian(const std::uint8_t* from) {
    Integer value;
    std::memcpy(&value, from, sizeof value);
    return swap_unless_big_endian(value);
}

template <class Integer>
inline void store_big_endian(std::uint8_t* to, Integer value) {
    value = swap_unless_big_endian(value);
    std::memcpy(to, &value, sizeof value);
}

}  // namespace pabal
