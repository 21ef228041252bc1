#include "bindings/record_sieve.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <span>
#include <string>

#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {

struct RecordSieve::Run {
    std::int64_t read_count = 0;
    std::size_t read_bytes = 0;
    std::int64_t first_timestamp = 0;
    std::int64_t last_timestamp = 0;
    std::span<const std::int64_t> offsets;  // Those of the `OffsetSet` that are still to come.
    std::string copied;
    RecordList taken;
};

void RecordSieve::restrict(std::int64_t least_timestamp, std::int64_t greatest_timestamp,
                           std::shared_ptr<OffsetSet> offsets) {
    least_timestamp_ = least_timestamp;
    greatest_timestamp_ = greatest_timestamp;
    offsets_ = std::move(offsets);
}

py::list RecordSieve::sift(const std::vector<client::FetchedSlice>& slices) {
    py::list runs;
    for (auto slice = slices.begin(); slice != slices.end();) {
        const client::Assigned* const partition = slice->partition.get();
        const int index = partition->partition.value();
        Run run;
        if (offsets_ && offsets_->by_partition.contains(index)) {
            const std::vector<std::int64_t>& all = offsets_->by_partition.at(index);
            run.offsets = {std::ranges::lower_bound(all, slice->batch->base_offset), all.end()};
        }
        {
            const Released released;
            for (; slice != slices.end() && slice->partition.get() == partition; ++slice)
                sift(*slice, &run);
        }
        runs.append(py::make_tuple(index, run.read_count, run.read_bytes, run.first_timestamp,
                                   run.last_timestamp, std::move(run.taken)));
    }
    return runs;
}

RecordList RecordSieve::among(const RecordList& records) {
    const Released released;
    Run run;
    for (const client::FetchedSlice& slice : records.slices()) sift(slice, &run);
    return std::move(run.taken);
}

[[gnu::flatten]] void RecordSieve::sift(const client::FetchedSlice& slice, Run* run) {
    const std::string_view records = as_text({slice.batch->records.data(), slice.end});
    std::size_t uncopied = slice.begin;  // From here on, all records were taken.
    std::int32_t taken_count = 0;
    run->copied.clear();
    run->copied.reserve(slice.end - slice.begin);
    run->read_bytes += slice.end - slice.begin;
    for (client::RecordCursor cursor(slice); !cursor.at_end();) {
        const SlicedRecord record = next_sliced(slice, &cursor);
        const std::int64_t offset = record.parts.offset, timestamp = record.parts.timestamp;
        if (run->read_count++ == 0) run->first_timestamp = timestamp;
        run->last_timestamp = timestamp;
        auto& offsets = run->offsets;
        while (!offsets.empty() && offsets[0] < offset) offsets = offsets.subspan(1);
        const bool is_admitted = timestamp >= least_timestamp_ &&
                                 timestamp <= greatest_timestamp_ &&
                                 (!offsets_ || (!offsets.empty() && offsets[0] == offset));
        admitted_count_ += is_admitted;
        if (is_admitted && takes(record)) {
            ++taken_count;
            continue;
        }
        if (uncopied < record.begin) run->copied.append(records, uncopied, record.begin - uncopied);
        uncopied = record.end;
    }
    if (taken_count == 0) return;
    std::string_view taken = records.substr(uncopied);
    if (!run->copied.empty()) taken = run->copied += taken;
    auto batch = std::make_shared<client::FetchedBatch>(*slice.batch);
    batch->records = Bytes::copy_of(taken);
    run->taken.append(client::FetchedSlice{std::move(batch), 0, taken.size(), taken_count});
}

void bind_record_sieve(py::module_& module) {
    bind_record_list(module);
    py::class_<OffsetSet, std::shared_ptr<OffsetSet>>(module, "OffsetSet")
        .def(py::init<decltype(OffsetSet::by_partition)>())
        .def(
            "extents",
            [](const OffsetSet& set) {
                py::dict extents;
                for (const auto& [partition, offsets] : set.by_partition) {
                    if (offsets.empty()) continue;
                    extents[py::int_(partition)] =
                        py::make_tuple(offsets.front(), offsets.back() + 1);
                }
                return extents;
            },
            "The first offset of each partition, and the one after its last.")
        .def("__len__", [](const OffsetSet& set) {
            std::size_t count = 0;
            for (const auto& entry : set.by_partition) count += entry.second.size();
            return count;
        });
    py::class_<RecordSieve>(module, "RecordSieve")
        .def(py::init<>())
        .def("among", &RecordSieve::among)
        .def("restrict", &RecordSieve::restrict)
        .def_property_readonly("admitted_count", &RecordSieve::admitted_count);
}

}  // namespace pabal::bindings
