// Which time a node goes by, and whether data may expire by it. Brokers send their clocks with
// their heartbeats, and the active controller answers with the time of the majority. A node keeps
// that time on its steady clock, so a jump of its own wall clock changes nothing. Pure.
//
// Clocks are compared by their *origin*: what they showed when this node's steady clock was zero.
// The origin of a clock stays the same until the clock jumps.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>

#include "base/ids.h"
#include "base/time.h"

namespace pabal::controller {

class ClusterTime {
public:
    // Clocks that differ by no more than this agree.
    static constexpr Duration tolerance = Duration::seconds(300);
    // How long a jump is doubted if no other clock can settle it.
    static constexpr Duration doubt = Duration::seconds(3600);

    enum class Basis : std::uint8_t {
        unconfirmed,  // Its own clock, although there are others to compare it with.
        alone,        // Its own clock, which is the only one.
        majority,
    };

    static bool agree(WallTime first, WallTime second) {
        return std::abs(first.milliseconds - second.milliseconds) <= tolerance.to_milliseconds();
    }

    explicit ClusterTime(WallTime own) : own_(own), origin_(own) {}

    // Takes the origin of this node's wall clock. To be called before each other function.
    void observed(WallTime own, Instant now);

    // On the active controller. Kafka's brokers and older ones send no clock.
    void heard(BrokerId broker, std::optional<WallTime> origin);
    // `others` has the registered brokers except this node, and whether each one is running.
    void count_votes(const std::map<BrokerId, bool>& others);
    // Takes the result of such a count. `origin` matters only for a majority.
    void decided(Basis basis, WallTime origin);

    Basis basis() const { return basis_; }
    WallTime origin() const { return origin_; }
    WallTime own_origin() const { return own_; }
    bool allows_expiry() const;

private:
    struct Reading {
        std::optional<WallTime> origin;
        Instant heard;
    };

    void follow_own_clock();

    WallTime own_;
    WallTime origin_;
    Basis basis_ = Basis::unconfirmed;
    Instant now_;
    Instant supported_;  // When a majority or this node's clock last agreed with `origin_`.
    std::optional<WallTime> before_jump_;  // Set while a jump that it has followed is doubted.
    Instant jumped_;
    std::map<BrokerId, Reading> readings_;
};

}  // namespace pabal::controller
