// Finds the keys that occur in the older records of a topic but not in the newer ones. Only these
// keys become Python objects. In a first pass, the keys are packed into pages of bytes, which
// python/pabal/streams/_live/stale_rows.py stores by bucket. A second pass compares each bucket.
#include <pybind11/stl.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "bindings/bind.h"
#include "bindings/record_object.h"
#include "columns/arena.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

class KeyComparison {
public:
    KeyComparison(std::size_t bucket_count, std::vector<std::string> header_names)
        : bucket_count_(std::max<std::size_t>(bucket_count, 1)),
          header_names_(std::move(header_names)) {}

    // Returns a page for each bucket that gets a key. Pages can be concatenated.
    py::dict pages(const py::list& records) {
        std::unordered_map<std::size_t, std::string> by_bucket;
        for (const py::handle record : records) {
            const auto [batch, parts] = record_parts(record);
            if (parts.key_size < 0) continue;
            const std::string_view key = view(parts.key, parts.key_size);
            const Entry entry{batch->partition.value(),
                              parts.value_size < 0 ? tombstone : index_of_headers(*batch, parts),
                              static_cast<std::uint32_t>(key.size())};
            std::string& page = by_bucket[std::hash<std::string_view>()(key) % bucket_count_];
            page.append(reinterpret_cast<const char*>(&entry), sizeof entry).append(key);
        }
        py::dict all;
        for (const auto& [bucket, page] : by_bucket) all[py::int_(bucket)] = py::bytes(page);
        return all;
    }

    // Returns the stale keys of one bucket. A key is stale if its last older record in a partition
    // is not a tombstone, and no newer record has that key. The result is a list of groups, each
    // with a partition, the named headers of its records, and the keys.
    py::list stale(const py::iterable& older, const py::iterable& newer) const {
        columns::Arena arena;
        std::unordered_set<std::string_view> written;
        for_each_entry(newer, [&](const Entry&, std::string_view key) {
            if (!written.contains(key)) written.insert(arena.copy(key));
        });
        std::map<std::int32_t, std::unordered_map<std::string_view, std::int32_t>> by_partition;
        for_each_entry(older, [&](const Entry& entry, std::string_view key) {
            if (written.contains(key)) return;
            auto& last = by_partition[entry.partition];
            last[last.contains(key) ? key : arena.copy(key)] = entry.headers;
        });
        py::list groups;
        for (const auto& [partition, last] : by_partition) {
            std::map<std::int32_t, py::list> by_headers;
            for (const auto& [key, headers] : last) {
                if (headers != tombstone) by_headers[headers].append(py::bytes(key));
            }
            for (const auto& [headers, keys] : by_headers)
                groups.append(py::make_tuple(partition, headers_[py::int_(headers)], keys));
        }
        return groups;
    }

private:
    static constexpr std::int32_t tombstone = -1;

    // One record in a page. The bytes of its key follow directly.
    struct Entry {
        std::int32_t partition = 0;
        std::int32_t headers = tombstone;  // Otherwise an index into `headers_`.
        std::uint32_t key_bytes = 0;
    };

    static std::string_view view(const std::uint8_t* data, std::int32_t size) {
        return {reinterpret_cast<const char*>(data), static_cast<std::size_t>(size)};
    }

    template <class Visit>
    static void for_each_entry(const py::iterable& pages, Visit visit) {
        for (const py::handle page : pages) {
            auto rest = page.cast<std::string_view>();
            while (!rest.empty()) {
                Entry entry;
                std::memcpy(&entry, rest.data(), std::min(sizeof entry, rest.size()));
                if (rest.size() < sizeof entry + entry.key_bytes)
                    throw py::value_error("a page of keys is truncated");
                visit(entry, rest.substr(sizeof entry, entry.key_bytes));
                rest.remove_prefix(sizeof entry + entry.key_bytes);
            }
        }
    }

    template <class Visit>
    void for_each_named_header(const client::FetchedBatch& batch, const client::RecordParts& parts,
                               Visit visit) const {
        client::for_each_header(
            parts, batch.records.end(),
            [&](const std::uint8_t* key, std::int32_t key_size, const std::uint8_t* value,
                std::int32_t value_size) {
                const std::string_view name = view(key, key_size);
                if (value_size >= 0 && std::ranges::count(header_names_, name) > 0)
                    visit(name, view(value, value_size));
            });
    }

    // The named headers change only with the program, so each combination is stored once.
    std::int32_t index_of_headers(const client::FetchedBatch& batch,
                                  const client::RecordParts& parts) {
        joined_.clear();
        for_each_named_header(batch, parts, [&](std::string_view name, std::string_view value) {
            joined_.append(name).append(value).push_back('\0');
        });
        const auto [found, is_new] =
            indexes_.try_emplace(joined_, static_cast<std::int32_t>(indexes_.size()));
        if (is_new) {
            py::list headers;
            for_each_named_header(batch, parts, [&](std::string_view name, std::string_view value) {
                headers.append(py::make_tuple(name, py::bytes(value)));
            });
            headers_.append(headers);
        }
        return found->second;
    }

    const std::size_t bucket_count_;
    const std::vector<std::string> header_names_;
    py::list headers_;
    std::map<std::string, std::int32_t> indexes_;  // Into `headers_`.
    std::string joined_;                           // Reused for each record.
};

}  // namespace

void bind_key_comparison(py::module_& module) {
    py::class_<KeyComparison>(module, "KeyComparison")
        .def(py::init<std::size_t, std::vector<std::string>>(), py::arg("bucket_count"),
             py::arg("header_names"))
        .def("pages", &KeyComparison::pages, py::arg("records"))
        .def("stale", &KeyComparison::stale, py::arg("older"), py::arg("newer"));
}

}  // namespace pabal::bindings
