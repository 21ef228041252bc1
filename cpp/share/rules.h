// The settings of a share group that decide how its records are delivered: the group's own, or
// else the broker's. A value.
#pragma once

#include <cstdint>
#include <string>

#include "base/time.h"

namespace pabal::metadata {
class ConfigView;
}

namespace pabal::share {

struct Rules {
    enum class Start { earliest, latest, by_duration };
    enum class Backoff { none, fixed, exponential };

    static Rules of(const metadata::ConfigView& view, const std::string& group);

    // Returns how long a record waits after its member has released it.
    Duration delay_after(std::int16_t delivery_count) const;

    Duration lock_duration = Duration::seconds(30);
    std::int16_t delivery_limit = 5;
    // The most offsets from the start offset to the last acquired one. For pabal's queues, it only
    // limits the acquired records, and `max_unfinished_count` takes its place.
    std::int32_t window = 2'000;
    std::int32_t max_unfinished_count = 50'000;
    bool may_renew = true;
    bool read_committed = false;

    Start start = Start::latest;
    Duration start_age;  // With Start::by_duration.

    Backoff backoff = Backoff::none;
    Duration first_delay;
    Duration longest_delay;

    std::string dead_letter_topic;  // Empty if there is none (KIP-1191).
    bool copies_dead_letters = false;
};

}  // namespace pabal::share
