// Fetched records in their encoded form. Python cuts, merges and converts such lists without an
// object for each record. Used by one thread at a time.
#pragma once

#include <pybind11/pybind11.h>

#include <cstddef>
#include <cstdint>
#include <deque>

#include "client/record_cursor.h"

namespace pabal::bindings {

// A record within a slice, which must outlive it.
struct SlicedRecord {
    // Returns a `pabal.Record`. Needs the interpreter lock.
    pybind11::object object() const;

    const client::FetchedSlice* slice;
    std::size_t begin;  // In the records of the slice's batch.
    std::size_t end;
    client::RecordParts parts;
};

// Returns the record at a cursor of this slice, and moves the cursor behind it.
inline SlicedRecord next_sliced(const client::FetchedSlice& slice, client::RecordCursor* cursor) {
    const std::uint8_t* const records = slice.batch->records.data();
    const auto begin = static_cast<std::size_t>(cursor->at() - records);
    const client::RecordParts parts = cursor->next();
    return {&slice, begin, static_cast<std::size_t>(cursor->at() - records), parts};
}

class RecordList {
public:
    std::size_t size() const { return count_; }
    // Returns about how much memory the records take as Python's objects.
    std::size_t size_bytes() const { return encoded_bytes_ + (count_ * object_bytes); }
    const std::deque<client::FetchedSlice>& slices() const { return slices_; }

    template <class Visit>
    void for_each(Visit visit) const {
        for (const client::FetchedSlice& slice : slices_) {
            for (client::RecordCursor cursor(slice); !cursor.at_end();)
                visit(next_sliced(slice, &cursor));
        }
    }

    // The list must not be empty.
    SlicedRecord front() const;
    // Moves the result of `front` to the end of another list.
    void move_front(const SlicedRecord& record, RecordList* to);
    // Removes and returns the first records.
    RecordList take(std::size_t most);

    // The slice must not be empty.
    void append(client::FetchedSlice slice);
    void append(const SlicedRecord& record);

private:
    static constexpr std::size_t object_bytes = 140;

    std::deque<client::FetchedSlice> slices_;
    std::size_t count_ = 0;
    std::size_t encoded_bytes_ = 0;
};

void bind_record_list(pybind11::module_& module);

}  // namespace pabal::bindings
