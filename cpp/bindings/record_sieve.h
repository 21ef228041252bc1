// Picks fetched records without the interpreter lock. This class goes by timestamps and offsets; a
// subclass in streams/bind_filter.cc also applies a condition. Used by one thread at a time.
#pragma once

#include <pybind11/pybind11.h>

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "bindings/record_list.h"

namespace pabal::bindings {

struct OffsetSet {
    std::map<int, std::vector<std::int64_t>> by_partition;  // Each in ascending order.
};

class RecordSieve {
public:
    virtual ~RecordSieve() = default;

    // Takes only records from one timestamp to another, and at these offsets, unless that is null.
    void restrict(std::int64_t least_timestamp, std::int64_t greatest_timestamp,
                  std::shared_ptr<OffsetSet> offsets);
    // Returns how many records have passed these restrictions.
    std::int64_t admitted_count() const { return admitted_count_; }

    // Returns a tuple for each run of slices of one partition: partition, number and bytes of the
    // records read, their first and last timestamp, and a `RecordList` of those that were taken.
    // These are copies, so that they do not hold whole responses in memory.
    pybind11::list sift(const std::vector<client::FetchedSlice>& slices);
    // Returns copies of those that it takes of records that another sieve has admitted.
    RecordList among(const RecordList& records);

private:
    struct Run;

    void sift(const client::FetchedSlice& slice, Run* run);
    virtual bool takes(const SlicedRecord&) { return true; }

    std::int64_t least_timestamp_ = INT64_MIN;
    std::int64_t greatest_timestamp_ = INT64_MAX;
    std::shared_ptr<const OffsetSet> offsets_;
    std::int64_t admitted_count_ = 0;
};

void bind_record_sieve(pybind11::module_& module);

}  // namespace pabal::bindings
