// client::ShareConsumer on its own thread. Callers on other threads use it through its records.
#pragma once

#include <memory>

#include "base/exported.h"
#include "client/acquired_records.h"
#include "client/share_consumer.h"
#include "embedded/stoppable.h"

namespace pabal::embedded {

class Waker;

class PABAL_EXPORTED ShareConsumer final : public Stoppable {
public:
    explicit ShareConsumer(client::ShareConsumer::Options options);
    ~ShareConsumer() override;

    const std::shared_ptr<client::AcquiredRecords>& records() const { return records_; }
    // Sends the remaining decisions and leaves the group.
    StopWait begin_stop() override;
    void kill() override;

private:
    struct Parts;

    std::shared_ptr<Waker> waker_;
    std::shared_ptr<client::AcquiredRecords> records_;
    std::unique_ptr<Parts> parts_;
};

}  // namespace pabal::embedded
