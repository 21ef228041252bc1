// The delivery of several records that were sent with one call. They are kept as runs of
// consecutive records in a batch, so that the size depends on the number of batches, not of
// records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/exported.h"
#include "base/result.h"
#include "base/time.h"
#include "client/delivery.h"
#include "embedded/producer_wait.h"

namespace pabal::embedded {

class PABAL_EXPORTED BulkDelivery {
public:
    struct Run {
        std::shared_ptr<client::Delivery> delivery;
        std::uint32_t first = 0;
        std::uint32_t count = 0;
        std::size_t position = 0;  // How many records were added before its first one.
    };

    // From now on, `add` also notes the order of the records, which takes four bytes for each.
    void keep_order() { keeps_order_ = true; }
    // Returns the position and the error of each such record that has no acknowledgement, in their
    // order. The error of one that is still under way is `none`. Not after `forget_if`.
    std::vector<std::pair<std::size_t, ErrorCode>> unacknowledged() const;

    // Adds `count` records, from this index in `delivery` on.
    void add(const std::shared_ptr<client::Delivery>& delivery, std::uint32_t index,
             std::uint32_t count = 1);
    const std::vector<Run>& runs() const { return runs_; }
    // Removes runs. Their records still count in `size`.
    template <class Predicate>
    void forget_if(Predicate predicate) {
        std::erase_if(runs_, predicate);
        latest_.clear();
    }
    // Returns both as one delivery.
    BulkDelivery joined(const BulkDelivery& other) const;

    // Returns the number of records.
    std::size_t size() const { return size_; }
    bool done() const;
    // Waits until all records have an outcome.
    Waited wait(Instant deadline, BlockUntilChange block) const;
    // Returns the first error, with the number of records that were not delivered. Requires `done`.
    Status outcome() const;
    // Returns those of the producer. Requires a record.
    const client::Outages& outages() const;

private:
    std::vector<Run> runs_;
    std::vector<std::size_t> latest_;  // By partition: the position of its last run plus one.
    std::size_t size_ = 0;
    bool keeps_order_ = false;
    std::vector<std::uint32_t> order_;  // For each record, the position of its run.
};

}  // namespace pabal::embedded
