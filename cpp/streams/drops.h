// Why a row is missing from the results. Every step counts such rows, and the counts are committed
// with the positions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pabal::streams {

// The order must not change between releases.
enum class Drop : std::uint8_t {
    failed,
    late,         // Its windows had closed.
    partly_late,  // It counts, but not in all of its windows or pairs.
    outdated,     // A table has a newer row for its key.
    lost,         // Its record was deleted before it was read.
    // The program asks for the others, so they are only counted.
    unmatched,  // By an inner join.
    duplicate,
    ignored,  // Its record is not about a row, as a heartbeat of Debezium is.
};

inline constexpr std::array<std::string_view, 8> drop_names = {
    "failed", "late", "partly_late", "outdated", "lost", "unmatched", "duplicate", "ignored"};

using DropCounts = std::array<std::uint64_t, drop_names.size()>;

inline std::size_t index_of(Drop reason) {
    return static_cast<std::size_t>(reason);
}

}  // namespace pabal::streams
