// One request to the share coordinator about one share partition, with its outcome. It stands for
// an entry of any of the five requests with which brokers reach that coordinator. A value.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "share/stored_state.h"

namespace pabal::share {

struct StateCall {
    enum class Kind : std::int8_t {
        initialize,  // Replaces the state by a state epoch and a start offset.
        read,        // Returns the state, and fences leaders with a lower epoch.
        write,       // Adds changes.
        remove,
        summarize,  // Returns the state without its batches.
    };

    Kind kind = Kind::read;
    Key key;
    StoredState state{};  // What is sent; afterwards what was read.
    Status outcome{};
    bool is_extended = true;  // The caller knows the fields that pabal adds to Kafka's.
};

}  // namespace pabal::share
