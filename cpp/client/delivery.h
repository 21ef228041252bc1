// The outcome of the records of one batch. Shared by the producer that sends the batch and the
// callers that wait for its records on other threads.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"

namespace pabal::client {

class RecordAccumulator;

struct Delivery {
    // The outcome of consecutive records.
    struct Outcome {
        std::optional<Error> error;
        // -1 if unknown: with acks=0, or if an earlier attempt appended the batch.
        std::int64_t base_offset = -1;
        WallTime append_time;  // -1 unless the topic uses log append time.
    };

    Delivery(std::shared_ptr<RecordAccumulator> of, std::shared_ptr<const std::string> topic_name,
             PartitionIndex index)
        : accumulator(std::move(of)), topic(std::move(topic_name)), partition(index) {}

    const std::shared_ptr<RecordAccumulator> accumulator;  // Callers wait for the end here.

    const std::shared_ptr<const std::string> topic;
    const PartitionIndex partition;

    // Once true, every record has an outcome and `outcomes` does not change any more.
    std::atomic<bool> done{false};
    // By the index of their first record. There are several if the batch was split.
    std::map<std::uint32_t, Outcome> outcomes;

    const Outcome& outcome(std::uint32_t index) const {
        return std::prev(outcomes.upper_bound(index))->second;
    }
    bool has_failures() const {
        return std::any_of(outcomes.begin(), outcomes.end(),
                           [](const auto& one) { return one.second.error.has_value(); });
    }
    // Returns the record's offset; -1 if it is unknown.
    std::int64_t offset(std::uint32_t index) const {
        const auto& [first, outcome] = *std::prev(outcomes.upper_bound(index));
        return outcome.base_offset < 0 ? -1 : outcome.base_offset + (index - first);
    }

    // Guarded by the accumulator's lock.
    int batches = 1;       // Batches with these records that have not ended.
    bool watched = false;  // `RecordAccumulator::take_ended` returns it when it has ended.

    // The records whose error a caller has got. The callers keep each other out.
    std::vector<bool> raised;
    bool was_raised(std::uint32_t index) const { return index < raised.size() && raised[index]; }
    void note_raised(std::uint32_t first, std::uint32_t count) {
        if (raised.size() < first + count) raised.resize(first + count);
        std::fill_n(raised.begin() + first, count, true);
    }
    // The program's callbacks that have not returned, and may still get an error. Guarded likewise.
    int open_callback_count = 0;
};

}  // namespace pabal::client
