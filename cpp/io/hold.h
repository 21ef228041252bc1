// A hold on a clock (see Clock::hold_while) that lasts as long as this object. Lives on the shard.
#pragma once

#include <functional>
#include <utility>

#include "io/clock.h"

namespace pabal::io {

// Some unrest never ends, such as an election without a majority.
inline constexpr Duration longest_unrest = Duration::seconds(5);

class Hold {
public:
    // `clock` and everything that `condition` reads outlive this object.
    Hold(Clock* clock, std::function<bool()> condition, Duration longest = longest_unrest)
        : clock_(clock), id_(clock->hold_while(std::move(condition), longest)) {}
    ~Hold() {
        if (has_effect()) clock_->cancel(id_);
    }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

    // False if the clock skips nothing anyway, as on a server.
    bool has_effect() const { return id_ != 0; }

private:
    Clock* clock_;
    TimerId id_;
};

}  // namespace pabal::io
