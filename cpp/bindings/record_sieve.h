// Picks fetched records without the interpreter lock. This class takes all of them; a subclass in
// streams/bind_filter.cc applies a condition. Used by one thread at a time.
#pragma once

#include <pybind11/pybind11.h>

#include <cstdint>
#include <vector>

#include "client/record_cursor.h"

namespace pabal::bindings {

class RecordSieve {
public:
    virtual ~RecordSieve() = default;

    // Returns a tuple for each run of slices of one partition: partition, number and bytes of the
    // records read, their first and last timestamp, and those that were taken. These are copies,
    // so that they do not hold whole responses in memory. A partition's number in `stops` gives
    // the offset at which to stop.
    pybind11::list sift(const std::vector<client::FetchedSlice>& slices,
                        const pybind11::dict& stops);

private:
    virtual bool takes(const client::FetchedBatch&, const client::RecordParts&) { return true; }
};

}  // namespace pabal::bindings
