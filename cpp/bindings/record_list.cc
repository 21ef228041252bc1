#include "bindings/record_list.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

#include "bindings/arrow_batch.h"
#include "bindings/record_object.h"

namespace py = pybind11;

namespace pabal::bindings {

py::object SlicedRecord::object() const {
    return first_record({slice->batch, begin, end, 1}, {});
}

SlicedRecord RecordList::front() const {
    client::RecordCursor cursor(slices_.front());
    return next_sliced(slices_.front(), &cursor);
}

void RecordList::move_front(const SlicedRecord& record, RecordList* to) {
    to->append(record);
    --count_;
    encoded_bytes_ -= record.end - record.begin;
    slices_.front().begin = record.end;
    if (--slices_.front().record_count == 0) slices_.pop_front();
}

RecordList RecordList::take(std::size_t most) {
    RecordList taken;
    while (count_ > 0 && taken.size() + slices_.front().record_count <= most) {
        count_ -= slices_.front().record_count;
        encoded_bytes_ -= slices_.front().end - slices_.front().begin;
        taken.append(std::move(slices_.front()));
        slices_.pop_front();
    }
    while (count_ > 0 && taken.size() < most) move_front(front(), &taken);
    return taken;
}

void RecordList::append(client::FetchedSlice slice) {
    count_ += slice.record_count;
    encoded_bytes_ += slice.end - slice.begin;
    slices_.push_back(std::move(slice));
}

void RecordList::append(const SlicedRecord& record) {
    const auto& batch = record.slice->batch;
    if (slices_.empty() || slices_.back().batch != batch || slices_.back().end != record.begin)
        slices_.push_back({batch, record.begin});
    slices_.back().end = record.end;
    ++slices_.back().record_count;
    ++count_;
    encoded_bytes_ += record.end - record.begin;
}

namespace {

using TimeAndPartition = std::pair<std::int64_t, std::int64_t>;

RecordList merge_records(const std::vector<RecordList*>& lists, bool backwards, double most_count,
                         double most_bytes, std::optional<TimeAndPartition> before,
                         bool has_sequels) {
    const auto rank_of = [&](TimeAndPartition at) {
        return backwards ? TimeAndPartition(-1 - at.first, -at.second) : at;
    };
    const auto rank = [&](const SlicedRecord& record) {
        return rank_of({record.parts.timestamp, record.slice->batch->partition.value()});
    };
    const auto end = before ? rank_of(*before) : TimeAndPartition(INT64_MAX, INT64_MAX);
    using Turn = std::pair<TimeAndPartition, std::size_t>;
    std::priority_queue<Turn, std::vector<Turn>, std::greater<>> turns;
    for (std::size_t index = 0; index < lists.size(); ++index) {
        if (lists[index]->size() > 0) turns.emplace(rank(lists[index]->front()), index);
    }
    RecordList merged;
    while (!turns.empty() && turns.top().first < end) {
        const std::size_t index = turns.top().second;
        turns.pop();
        RecordList& list = *lists[index];
        const TimeAndPartition rival = turns.empty() ? end : std::min(end, turns.top().first);
        while (list.size() > 0) {
            if (static_cast<double>(merged.size()) >= most_count ||
                static_cast<double>(merged.size_bytes()) >= most_bytes)
                return merged;
            const SlicedRecord record = list.front();
            if (rank(record) > rival) {
                turns.emplace(rank(record), index);
                break;
            }
            list.move_front(record, &merged);
        }
        if (has_sequels && list.size() == 0) break;
    }
    return merged;
}

py::list record_objects(const RecordList& list) {
    py::list records;
    for (const client::FetchedSlice& slice : list.slices())
        append_records(slice, {}, records.ptr());
    return records;
}

std::map<int, RecordList> records_by_partition(const RecordList& list) {
    std::map<int, RecordList> lists;
    for (const client::FetchedSlice& slice : list.slices())
        lists[slice.batch->partition.value()].append(slice);
    return lists;
}

bool has_tombstones(const RecordList& list) {
    bool is_found = false;
    list.for_each([&](const SlicedRecord& record) { is_found |= record.parts.value_size < 0; });
    return is_found;
}

py::object records_to_arrow(const RecordList& list) {
    std::vector<client::FetchedSlice> slices(list.slices().begin(), list.slices().end());
    std::ranges::stable_sort(slices, {},
                             [](const auto& slice) { return slice.batch->partition.value(); });
    return arrow_batch(slices);
}

RecordList reversed_records(const RecordList& list) {
    std::vector<SlicedRecord> records;
    list.for_each([&](const SlicedRecord& record) { records.push_back(record); });
    RecordList reversed;
    for (; !records.empty(); records.pop_back()) reversed.append(records.back());
    return reversed;
}

RecordList selected_records(const RecordList& list, const std::vector<bool>& mask) {
    if (mask.size() != list.size()) throw py::value_error("expected a truth value for each record");
    RecordList selected;
    std::size_t index = 0;
    list.for_each([&](const SlicedRecord& record) {
        if (mask[index++]) selected.append(record);
    });
    return selected;
}

py::object record_at_end(const RecordList& list, bool is_last) {
    if (list.size() == 0) throw py::index_error("the list has no records");
    SlicedRecord record = list.front();
    for (client::RecordCursor cursor(list.slices().back()); is_last && !cursor.at_end();)
        record = next_sliced(list.slices().back(), &cursor);
    return record.object();
}

}  // namespace

void bind_record_list(py::module_& module) {
    py::class_<RecordList>(module, "RecordList")
        .def(py::init<>())
        .def("__len__", &RecordList::size)
        .def("__iter__", [](const RecordList& list) { return py::iter(record_objects(list)); })
        .def_property_readonly("size_bytes", &RecordList::size_bytes)
        .def("first", [](const RecordList& list) { return record_at_end(list, false); })
        .def("last", [](const RecordList& list) { return record_at_end(list, true); })
        .def("has_tombstones", &has_tombstones)
        .def("take", &RecordList::take)
        .def("extend",
             [](RecordList& list, const RecordList& more) {
                 for (std::size_t at = 0, count = more.slices().size(); at < count; ++at)
                     list.append(more.slices()[at]);
             })
        .def("reversed", &reversed_records)
        .def("select", &selected_records)
        .def("by_partition", &records_by_partition)
        .def("to_arrow", &records_to_arrow, "A batch in which each partition has one run.");
    module.def(
        "merge_records", &merge_records, py::arg("lists"), py::arg("backwards"),
        py::arg("most_count"), py::arg("most_bytes"), py::arg("before") = py::none(),
        py::arg("has_sequels") = false,
        "Takes records from the fronts of lists, by timestamp and partition, up to `before`. "
        "If the lists have sequels, it also stops when one of them runs out.");
}

}  // namespace pabal::bindings
