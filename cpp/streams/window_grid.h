// Where tumbling and hopping windows begin and end. Time is cut into panes, of which each window
// covers a whole number. With months or a time zone, they differ in length.
#pragma once

#include <cstdint>

#include "columns/time_zone.h"
#include "streams/program.h"
#include "streams/time.h"

namespace pabal::streams {

// Returns by how much the zone's summer time differs from its winter time.
Duration clock_change(const columns::TimeZone& zone);

class WindowGrid {
public:
    // The window's time zone must exist.
    explicit WindowGrid(const Window& window);

    struct Pane {
        Time start = no_time;
        Time end = no_time;
    };
    Pane pane_of(Time time) const;
    // Returns the first end of a window that is above `time`.
    Time end_after(Time time) const;
    Time start_of(Time end) const;
    // Returns the end of the last window that covers a pane.
    Time last_end(Time pane_end) const;
    // Returns a number of microseconds that no window exceeds.
    std::int64_t longest() const;

private:
    // A position is a number of months since 1970, or of microseconds on the local clock. These two
    // convert between the start of a pane and its position.
    std::int64_t position_of(Time time) const;
    Time time_at(std::int64_t position) const;

    bool counts_months_;
    std::int64_t size_;
    std::int64_t step_;
    std::int64_t pane_;
    std::int64_t offset_;
    columns::TimeZone zone_;
};

}  // namespace pabal::streams
