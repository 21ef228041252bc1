#include "bindings/record_sieve.h"

#include <string>

#include "bindings/record_object.h"
#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {

py::list RecordSieve::sift(const std::vector<client::FetchedSlice>& slices, const py::dict& stops) {
    py::list runs;
    std::string copied;
    for (auto slice = slices.begin(); slice != slices.end();) {
        const client::Assigned* const partition = slice->partition.get();
        const py::int_ index(partition->partition.value());
        const auto stop = stops.contains(index) ? stops[index].cast<std::int64_t>() : INT64_MAX;
        std::int64_t count = 0, read_bytes = 0, first_timestamp = 0, last_timestamp = 0;
        std::vector<client::FetchedSlice> taken;
        {
            const Released released;
            for (; slice != slices.end() && slice->partition.get() == partition; ++slice) {
                copied.clear();
                for (client::RecordCursor cursor(*slice); !cursor.at_end();) {
                    const std::uint8_t* const begin = cursor.at();
                    const client::RecordParts parts = cursor.next();
                    if (parts.offset >= stop) break;
                    if (count++ == 0) first_timestamp = parts.timestamp;
                    last_timestamp = parts.timestamp;
                    read_bytes += cursor.at() - begin;
                    if (takes(*slice->batch, parts)) copied += as_text({begin, cursor.at()});
                }
                if (copied.empty()) continue;
                client::FetchedSlice& copy = taken.emplace_back();
                copy.batch = std::make_shared<client::FetchedBatch>(*slice->batch);
                copy.batch->records = Bytes::copy_of(copied);
                copy.end = copied.size();
            }
        }
        if (count == 0) continue;
        py::list records;
        for (const client::FetchedSlice& copy : taken) append_records(copy, {}, records.ptr());
        runs.append(
            py::make_tuple(index, count, read_bytes, first_timestamp, last_timestamp, records));
    }
    return runs;
}

}  // namespace pabal::bindings
