// The wall clock of one machine is wrong by up to a year, in either direction. Half of the time,
// its broker also starts anew with that clock.
#pragma once

#include "sim/faults/fault.h"

namespace pabal::sim {

class ClockJump final : public Fault {
public:
    io::Task<bool> strike(Stage* stage, Duration duration) override {
        constexpr std::int64_t year_seconds = std::int64_t{365} * 24 * 3600;
        Machine* machine = &stage->struck.front()->machine();
        machine->set_clock_error(
            Duration::seconds(stage->random.between(-year_seconds, year_seconds)));
        bool going_on = true;
        if (stage->random.chance(1, 2)) going_on = co_await stage->restart();
        co_await wait(&stage->clock, duration);
        machine->set_clock_error(Duration());
        co_return going_on;
    }
};

}  // namespace pabal::sim
