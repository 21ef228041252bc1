// The program that the instances of the workload `streams` run, and a plain model of its results.
// It joins events with a global table, sums them by user, and sums them by user and second.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "application/report.h"
#include "base/prng.h"
#include "sim/checkers/ledger.h"
#include "streams/plan.h"

namespace pabal::sim {

class StreamModel {
public:
    static constexpr const char* events = "events";
    static constexpr const char* names = "names";  // Keyed by user, with the value {"name":1}.
    static constexpr std::int32_t event_partitions = 3;
    static constexpr int user_count = 12;          // That have names. Events also have one more.
    static constexpr const char* malformed = "{";  // An event that fails.

    // Draws the guarantee, and whether windows also close when the input is silent.
    StreamModel(Ledger* ledger, Prng* random);

    const streams::Layout& layout() const { return layout_; }
    bool is_exactly_once() const { return is_exactly_once_; }
    // Returns the value of an event. Those of user -1 only move time on.
    static std::string event(std::int64_t id, int user, std::int64_t amount, WallTime time);

    // Takes a committed record of a source or sink, in the order of its partition.
    void read(const std::string& topic, std::int32_t partition, WallTime time,
              std::string_view value);
    // Takes the counts of dropped rows from the tasks that run.
    void read_account(std::span<const application::TaskReport> tasks);
    // Returns true if the results are those of the events, given that all windows have closed.
    bool is_complete() const;
    // Passes the results and the expected ones to the checkers.
    void compare() const;

private:
    struct Event {
        std::int64_t user = 0;
        std::int64_t amount = 0;
        std::int64_t second = 0;
        bool is_late = false;  // By the timestamps before it in its partition.
    };
    Results expected_effects() const;
    Results expected_windows() const;
    Results expected_account() const;
    Results without_repeats(const Results& found, const Results& expected) const;

    Ledger& ledger_;
    const bool is_exactly_once_;
    const bool uses_clock_;  // It then depends on the faults which events are late.
    streams::Layout layout_;
    std::map<std::int64_t, Event> events_;   // By id.
    std::map<std::int32_t, WallTime> seen_;  // By partition.
    Results effects_;
    Results windows_;
    Results account_;  // By reason.
    std::int64_t malformed_count_ = 0;
    std::int64_t closing_count_ = 0;  // The events of user -1.
    std::int64_t late_closing_count_ = 0;
};

}  // namespace pabal::sim
