// The rows of one key that wait for partners in a join of two streams. The state has an entry 'r' +
// key with the time of the key's timer, and with a `Collection` for each side.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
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

    // Up to format 3, each row had an entry side + key + time + number, which was also the key of
    // its timer.
    static bool has_earlier_entries(State* state);
    // Returns the entry that now has the row of such a timer.
    static std::string entry_of_timer(std::string_view key);
    void take_earlier_entries(State* state);

private:
    Slot* slot_;
    Time timer_ = end_of_time;
    std::array<Collection, 2> sides_;
};

}  // namespace pabal::streams
