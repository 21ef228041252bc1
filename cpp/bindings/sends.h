// The records that a thread or a piece of work has sent, through any producers. A commit waits for
// them, and a flush reports their failures to the thread that sent them. Delivered records are
// forgotten, so the memory is bounded. Guarded by the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "base/result.h"
#include "base/time.h"
#include "client/delivery.h"
#include "embedded/bulk_delivery.h"

namespace pabal::bindings {

class Sends {
public:
    // Adds `count` records of a batch, from the index `first` on.
    void add(const std::shared_ptr<client::Delivery>& delivery, std::uint32_t first,
             std::uint32_t count) {
        records_.add(delivery, first, count);
        if (records_.runs().size() >= next_sweep_) sweep(most_failed_runs);
    }
    // Returns how many records were ever added.
    std::size_t size() const { return records_.size(); }
    // Waits until the first `count` records have ended, and the callbacks of failed ones have run.
    // Returns false if the deadline passed first.
    bool wait(Instant deadline, std::size_t count);
    // Returns one error for the records that have failed since the last call. A failure that has
    // reached the program through its future, or that was excused, is left out.
    std::optional<Error> take_error();
    // Forgets the failures of one producer, whose flush has raised them.
    void excuse(const client::RecordAccumulator* producer);
    // Returns how often that has happened.
    std::size_t excuse_count() const { return excuse_count_; }

private:
    static constexpr std::size_t first_sweep = 64;
    static constexpr std::size_t most_failed_runs = 4096;

    // Forgets the runs that have ended, except for `kept_count` failed ones, whose `result()` may
    // still be called. The other failures are counted, once their callbacks have run.
    void sweep(std::size_t kept_count);

    embedded::BulkDelivery records_;
    std::size_t next_sweep_ = first_sweep;  // A number of runs.
    std::size_t awaited_count_ = 0;         // The records whose end `wait` has reported.
    std::size_t failed_count_ = 0;
    Error first_error_;
    // The producer of the counted failures; null if they have several. It is only compared.
    const client::RecordAccumulator* failed_producer_ = nullptr;
    std::size_t excuse_count_ = 0;
};

// Returns the value of the context variable `current_sends`; null if it has none. The pointer is
// valid until Python code runs.
Sends* current_sends();

void bind_sends(pybind11::module_& module);

}  // namespace pabal::bindings
