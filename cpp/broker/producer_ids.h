// Allocates producer ids that are unique in the cluster. They come from blocks that the controller
// assigns to this broker (KIP-730). Lives on the first shard.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/ids.h"
#include "base/result.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/task.h"

namespace pabal::runtime {
class ControllerLink;
}

namespace pabal::broker {

class ProducerIds {
public:
    // The pointers must outlive this object. `epoch` returns the current broker epoch.
    ProducerIds(io::Clock* clock, runtime::ControllerLink* link, BrokerId broker_id,
                std::function<BrokerEpoch()> epoch)
        : clock_(clock), link_(link), broker_id_(broker_id), epoch_(std::move(epoch)) {}

    // Returns a new producer id. Errors: those of the controller; REQUEST_TIMED_OUT.
    io::Task<Result<ProducerId>> next(Instant deadline);

private:
    io::Task<ErrorCode> fetch_block(Instant deadline);

    io::Clock* clock_;
    runtime::ControllerLink* link_;
    BrokerId broker_id_;
    std::function<BrokerEpoch()> epoch_;
    ProducerId next_{0};
    std::int32_t left_ = 0;
    bool fetching_ = false;
    io::Condition fetched_;
};

}  // namespace pabal::broker
