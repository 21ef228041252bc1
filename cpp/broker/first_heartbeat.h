// Makes librdkafka repeat the first heartbeat of a connection, so that a new member of a classic
// group has one open. Pure.
//
// librdkafka sends OffsetFetch right behind that heartbeat, which ends its delay. The member would
// learn of the next rebalance only with its next heartbeat, three seconds later. After
// REQUEST_TIMED_OUT it sends the same request again, retry.backoff.ms later.
#pragma once

#include <cstdint>
#include <utility>

#include "base/error_code.h"
#include "base/time.h"

namespace pabal::broker {

class FirstHeartbeat {
public:
    // Returns what to send in place of the group's `answer`, which took `delay`.
    ErrorCode amend(ErrorCode answer, Duration delay, bool was_cut_short) {
        const State state = std::exchange(state_, State::over);
        if (state == State::expected && answer == ErrorCode::none && was_cut_short &&
            delay < longest_delay) {
            state_ = State::repeated;
            return ErrorCode::request_timed_out;
        }
        // The member may have joined again meanwhile. It would give up its new assignment.
        const bool is_outdated = answer == ErrorCode::illegal_generation ||
                                 answer == ErrorCode::unknown_member_id ||
                                 answer == ErrorCode::fenced_instance_id;
        return state == State::repeated && is_outdated ? ErrorCode::none : answer;
    }

private:
    enum class State : std::uint8_t { expected, repeated, over };

    // The client's session runs until a heartbeat succeeds, so it must not wait long twice.
    static constexpr Duration longest_delay = Duration::milliseconds(500);

    State state_ = State::expected;
};

}  // namespace pabal::broker
