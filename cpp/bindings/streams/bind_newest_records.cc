// Finds the newest record of each key. Within a partition, that is the last one. A key is in
// several partitions after some were added; then the timestamps of its last records decide.
#include <pybind11/stl.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <vector>

#include "bindings/module.h"
#include "bindings/record_sieve.h"
#include "bindings/streams/descriptions.h"
#include "bindings/streams/locked.h"
#include "columns/arena.h"
#include "streams/slot_table.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

class NewestRecords {
public:
    // `describe` returns None for a record whose key identifies its row, and otherwise a function
    // from such a record to the bytes that do.
    NewestRecords(std::vector<std::string> header_names, py::object describe)
        : identifiers_(std::move(header_names)), describe_(std::move(describe)) {}

    // Takes the records of each partition in order. Returns those that have no key.
    RecordList add(const RecordList& records) {
        RecordList keyless;
        columns::Arena identities;
        arrivals_.clear();
        records.for_each([&](const SlicedRecord& record) {
            const client::RecordParts& parts = record.parts;
            const py::object& identify = identifiers_.of(*record.slice->batch, parts,
                                                         [&] { return call(describe_, record); });
            const py::object identity = identify.is_none() ? identify : call(identify, record);
            if (!identity.is_none()) {
                arrive(identities.copy(identity.cast<std::string_view>()), record);
            } else if (parts.key_size >= 0) {
                arrive(text_of_part(parts.key, parts.key_size), record);
            } else {
                keyless.append(record);
            }
        });
        // Many keys do not fit into the processor's cache.
        for (std::size_t at = 0; at < arrivals_.size(); ++at) {
            if (at + 16 < arrivals_.size()) keys_.prefetch_bucket(arrivals_[at + 16].hashed);
            note(arrivals_[at]);
        }
        return keyless;
    }

    // Returns the offsets, and the number of keys for which timestamps could not decide. The higher
    // partition wins then, since added partitions are higher.
    std::pair<OffsetSet, std::size_t> result(bool keeps_tombstones) const {
        OffsetSet offsets;
        std::size_t tie_count = 0;
        keys_.for_each([&](const streams::Slot* slot) {
            const std::string_view versions = slot->value();
            Version newest = version_at(versions, 0);
            bool is_tied = false;
            for (std::size_t at = sizeof(Version); at < versions.size(); at += sizeof(Version)) {
                const Version other = version_at(versions, at);
                if (other.timestamp < newest.timestamp) continue;
                is_tied = other.timestamp == newest.timestamp;
                if (!is_tied || other.partition > newest.partition) newest = other;
            }
            tie_count += is_tied ? 1 : 0;
            if (keeps_tombstones || newest.value_size >= 0)
                offsets.by_partition[newest.partition].push_back(newest.offset);
        });
        for (auto& entry : offsets.by_partition) {
            if (!std::ranges::is_sorted(entry.second)) std::ranges::sort(entry.second);
        }
        return {std::move(offsets), tie_count};
    }

private:
    // The last record of a key in one partition. The value of a slot is an array of these.
    struct Version {
        std::int64_t timestamp;
        std::int64_t offset;
        std::int32_t partition;
        std::int32_t value_size;
    };

    struct Arrival {
        std::string_view key;
        std::uint64_t hashed;
        Version version;
    };

    static Version version_at(std::string_view versions, std::size_t at) {
        Version version{};
        std::memcpy(&version, &versions[at], sizeof version);
        return version;
    }

    static py::object call(py::handle function, const SlicedRecord& record) {
        return call_python(function, std::array{record.object().ptr()});
    }

    void arrive(std::string_view key, const SlicedRecord& record) {
        const Version version{record.parts.timestamp, record.parts.offset,
                              record.slice->batch->partition.value(), record.parts.value_size};
        arrivals_.push_back({key, streams::SlotTable::hash(key), version});
    }

    void note(const Arrival& arrival) {
        const auto& [key, hashed, version] = arrival;
        streams::Slot* slot = keys_.find(key, hashed);
        if (slot == nullptr) slot = keys_.add(key, hashed, sizeof version);
        versions_ = slot->value();
        std::size_t at = 0;
        while (at < versions_.size() && version_at(versions_, at).partition != version.partition)
            at += sizeof version;
        if (at == versions_.size()) versions_.resize(at + sizeof version);
        std::memcpy(&versions_[at], &version, sizeof version);
        keys_.set_value(slot, versions_);
    }

    Descriptions<py::object> identifiers_;
    py::object describe_;
    streams::SlotTable keys_;
    std::vector<Arrival> arrivals_;
    std::string versions_;
};

}  // namespace

void bind_newest_records(py::module_& module) {
    py::class_<NewestRecords>(module, "NewestRecords")
        .def(py::init<std::vector<std::string>, py::object>())
        .def("add", &NewestRecords::add)
        .def("result", &NewestRecords::result, py::arg("keeps_tombstones"));
}

}  // namespace pabal::bindings
