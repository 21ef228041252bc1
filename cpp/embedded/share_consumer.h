// client::ShareConsumer on its own thread. Callers on other threads use it through its records.
#pragma once

#include <memory>

#include "base/exported.h"
#include "base/time.h"
#include "client/acquired_records.h"
#include "client/share_consumer.h"

namespace pabal::embedded {

class Waker;

class PABAL_EXPORTED ShareConsumer {
public:
    explicit ShareConsumer(client::ShareConsumer::Options options);
    // Calls `stop` if needed.
    ~ShareConsumer();
    ShareConsumer(const ShareConsumer&) = delete;
    ShareConsumer& operator=(const ShareConsumer&) = delete;

    const std::shared_ptr<client::AcquiredRecords>& records() const { return records_; }
    // Sends the remaining decisions and leaves the group. May be called repeatedly. Waits for the
    // thread, and for brokers at most `patience`.
    void stop(Duration patience = Duration::seconds(5));

private:
    struct Parts;

    std::shared_ptr<Waker> waker_;
    std::shared_ptr<client::AcquiredRecords> records_;
    std::unique_ptr<Parts> parts_;
};

}  // namespace pabal::embedded
