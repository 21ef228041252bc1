// The trace of one simulated run. Every action, message and disk operation is mixed into one hash,
// so that two runs of one seed can be compared by one number. Owned by the World. With a sink, it
// also writes each event as a line, which does not change the run.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/time.h"

namespace pabal::sim {

class Trace {
public:
    using Sink = std::function<void(const std::string& line)>;

    // Sets the receiver of the lines. There is none by default.
    void set_sink(Sink sink) { sink_ = std::move(sink); }

    // Records an action of the lane whose name has this fingerprint. This is by far the most
    // frequent event: it is counted and mixed into the hash, but not written as a line.
    void turn(Instant when, std::uint64_t lane);
    // Records one event: its time, kind and place, and the numbers that distinguish it from others.
    // `part` distinguishes several objects at that place.
    void event(Instant when, std::string_view what, std::string_view where,
               std::initializer_list<std::uint64_t> numbers, std::uint64_t part = 0);
    // Writes a line for human readers, which is not part of the hash.
    void remark(Instant when, std::string_view where, std::string_view text);

    std::uint64_t hash() const { return hash_; }
    std::uint64_t event_count() const { return event_count_; }

private:
    void mix(std::uint64_t word);

    std::uint64_t hash_ = 0x706162616C000001ull;
    std::uint64_t event_count_ = 0;
    Sink sink_;
};

// Returns a fingerprint of `bytes`, for events that carry content.
std::uint64_t fingerprint(ByteView bytes);

}  // namespace pabal::sim
