// Tells a leader how recent a follower's fetch is. Its arrival says nothing, because it may have
// waited in the socket of a frozen broker. But a follower has at most two fetches in flight, so it
// has sent each one after the response to the last but one. For one partition of one session. Pure.
#pragma once

#include "base/time.h"

namespace pabal::replication {

class FetchRounds {
public:
    // The partition is read at `now`, for the fetch that was `received` then. Returns a time after
    // which the follower has sent that fetch.
    Instant sent_after(Instant received, Instant now) {
        if (received != received_) {
            received_ = received;
            read_two_before_ = read_before_;
            read_before_ = read_;
        }
        read_ = now;
        return read_two_before_;
    }

private:
    Instant received_;
    // When the partition was last read for that fetch, and for the two before it.
    Instant read_;
    Instant read_before_;
    Instant read_two_before_;
};

}  // namespace pabal::replication
