// The rows of one key that wait for partners in a join of two streams. The state has an entry 'r' +
// key with the time of the key's timer, and with a `Collection` for each side.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "streams/collection.h"
#include "streams/time.h"

namespace pabal::streams {

struct WaitingRow {
    Time time = 0;
    std::int64_t number = 0;  // Keeps apart the rows with one time.
    bool is_matched = false;
    Time seen = 0;
    std::string_view cells;
};

class WaitingRows {
public:
    // Returns false to end a scan. It must not use the state.
    using Visit = std::function<bool(const WaitingRow&)>;

    WaitingRows(Slot* slot, Collections* collections);

    std::string_view entry() const { return slot_->key(); }
    std::string_view key() const { return entry().substr(1); }
    Time* timer() { return &timer_; }

    void put(std::size_t side, const WaitingRow& row);
    // These go by time.
    void scan(std::size_t side, Time from, const Visit& visit) const;
    void erase_while(std::size_t side, const Visit& is_erased);
    void store(State* state) const;

private:
    Slot* slot_;
    Time timer_ = end_of_time;
    std::array<Collection, 2> sides_;
};

// Up to format 3, each row had an entry side + key + time + number, which was also the key of its
// timer. This moves such rows to their `WaitingRows`.
class EarlierRows {
public:
    // Rows were marked as matched only on a side that `keeps_unmatched`.
    EarlierRows(State* state, Collections* collections, std::array<bool, 2> keeps_unmatched)
        : state_(*state), collections_(*collections), keeps_unmatched_(keeps_unmatched) {}

    // Moves many rows, and among them all of these keys.
    void move(std::span<Slot* const> slots);
    // Returns the entry that has the rows of a timer, which may be of that format.
    static std::string entry_of_timer(std::string_view key);

private:
    // Returns false if it has stopped at the limit.
    bool move(std::size_t side, std::string_view prefix, std::size_t limit);

    State& state_;
    Collections& collections_;
    std::array<bool, 2> keeps_unmatched_;
    bool has_rows_ = true;
};

}  // namespace pabal::streams
