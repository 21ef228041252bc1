// What a log knows about its own losses: ranges within it that are damaged, and whether its end is
// still what it was. Values.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"

namespace pabal::log {

// A part of a segment, by its offsets and by its bytes. Both ends are exclusive.
struct Extent {
    Offset first;
    Offset end;
    std::int64_t position = 0;
    std::int64_t end_position = 0;

    bool operator==(const Extent&) const = default;
};

// A part of a segment without an intact batch. It has no bytes if these are missing, and no offsets
// if every record is still there.
struct Damage {
    Extent extent;
    Offset segment;  // The segment's base offset.
    std::string reason;

    bool operator==(const Damage&) const = default;
};

// Whether a log ends where it ended before the broker stopped.
struct LogTail {
    enum class State : std::uint8_t {
        whole,
        doubtful,  // A loss of power may have taken records that were not synced.
        lost,      // The disk had more.
    };
    State state = State::whole;
    Offset former_end{-1};  // The log end offset before the loss, if that is known exactly.

    bool operator==(const LogTail&) const = default;
};

}  // namespace pabal::log
