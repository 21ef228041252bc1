// Finds the newest record of each key. Within a partition, that is the record with the highest
// offset. After partitions were added to a topic, a key can be in several partitions. Its last
// record in each of them is then compared by its place, if the topic's growth explains that, and
// otherwise by timestamp. Where the two leave a doubt, the newest record is not known.
#include <pybind11/stl.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "bindings/bind.h"
#include "bindings/record_sieve.h"
#include "bindings/released.h"
#include "bindings/streams/descriptions.h"
#include "bindings/streams/key_value.h"
#include "columns/arena.h"
#include "record/partitioner.h"
#include "streams/change_records.h"
#include "streams/slot_table.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

KeyRecipe key_recipe_from(py::handle pair) {
    auto [prefix, fields] = pair.cast<std::pair<std::string, std::vector<KeyRecipe::Field>>>();
    return {std::move(prefix), std::move(fields)};
}

template <class Visit>
void for_each_pair(const RecordList& records, const RecordList& changes, Visit visit) {
    constexpr auto count = &client::FetchedSlice::record_count;
    if (!std::ranges::equal(records.slices(), changes.slices(), {}, count, count))
        throw py::value_error("expected a change for each record");
    auto other = changes.slices().begin();
    for (const client::FetchedSlice& slice : records.slices()) {
        for (client::RecordCursor cursor(slice), beside(*other); !cursor.at_end();) {
            const SlicedRecord record = next_sliced(slice, &cursor);
            if (slice.batch == other->batch) {
                visit(record, record);
            } else {
                visit(record, next_sliced(*other, &beside));
            }
        }
        ++other;
    }
}

// How the keys that are in several partitions came there.
struct Growth {
    record::KeyPartitioner partitioner = record::KeyPartitioner::murmur2;
    std::vector<std::int32_t> partition_counts;  // Ascending; empty if growth does not explain it.
    bool overrules_time = false;                 // Only if the caller has asked for that.

    // Returns the lowest and the highest number of partitions that put the key there, or zeros.
    std::pair<std::int32_t, std::int32_t> counts_for(std::string_view key,
                                                     std::int32_t partition) const {
        std::pair<std::int32_t, std::int32_t> found;
        for (const std::int32_t count : partition_counts) {
            const auto place = record::partition_for_key(partitioner, as_bytes(key), count);
            if (place != PartitionIndex(partition)) continue;
            found = {found.first == 0 ? count : found.first, count};
        }
        return found;
    }
};

class NewestRecords {
public:
    using ColumnList = std::vector<std::string>;

    // `describe` gets a record and the shape of its key, and returns the fields of an `Identifier`.
    NewestRecords(std::vector<std::string> header_names, py::object describe)
        : identifiers_(std::move(header_names)), describe_(std::move(describe)) {}

    // Takes the records of each partition in order. Returns those that have no key. `changes` are
    // the same records unwrapped, which shows the deletes and the updates that leave columns out.
    RecordList add(const RecordList& records, const RecordList& changes) {
        RecordList keyless;
        columns::Arena identities;
        arrivals_.clear();
        last_headers_ = last_unchanged_ = {};
        for_each_pair(records, changes, [&](const auto& record, const auto& change) {
            const client::RecordParts& parts = record.parts;
            const std::string_view key = text_of_part(parts.key, parts.key_size);
            const auto& [identify, recipe, is_change] = identifier_of(record, reader_.read(key));
            const py::object identity =
                identify.is_none() ? identify
                                   : call_python(identify, std::array{record.object().ptr()});
            if (!identity.is_none()) {
                arrive(identities.copy(identity.cast<std::string_view>()), key, change, is_change);
            } else if (parts.key_size >= 0) {
                arrive(recipe ? identities.copy(reader_.value(*recipe)) : key, key, change,
                       is_change);
            } else {
                keyless.append(record);
            }
        });
        // A large table of keys does not fit into the processor's cache, so buckets are prefetched.
        for (std::size_t at = 0; at < arrivals_.size(); ++at) {
            if (at + 16 < arrivals_.size()) keys_.prefetch_bucket(arrivals_[at + 16].hashed);
            note(arrivals_[at]);
        }
        return keyless;
    }

    // Returns some keys that one spelling has in several partitions, with each of their partitions.
    std::vector<std::pair<py::bytes, std::int32_t>> spread_keys(std::size_t most) const {
        std::vector<std::pair<py::bytes, std::int32_t>> found;
        if (spread_.empty()) return found;
        keys_.for_each([&](const streams::Slot* slot) {
            const std::string_view versions = slot->value();
            if (versions.size() == sizeof(Version) || found.size() >= most) return;
            for (std::size_t at = 0; at < versions.size(); at += sizeof(Version)) {
                if (version_at(versions, at).key_hash != version_at(versions, 0).key_hash) return;
            }
            const py::bytes key(spread_.at(std::string(slot->key())));
            for (std::size_t at = 0; at < versions.size(); at += sizeof(Version))
                found.emplace_back(key, version_at(versions, at).partition);
        });
        return found;
    }

    void set_growth(record::KeyPartitioner partitioner, std::vector<std::int32_t> partition_counts,
                    bool overrules_time) {
        growth_ = {partitioner, std::move(partition_counts), overrules_time};
    }

    // From now on, the timestamps order versions even if they do not rise within a partition.
    void trust_timestamps() { trusts_timestamps_ = true; }

    // Returns the offsets of the newest records, and for each key whose newest record is not known,
    // the partition and the offset of one candidate and of another.
    std::pair<OffsetSet, std::vector<std::array<std::int64_t, 4>>> result() const {
        OffsetSet offsets;
        std::vector<std::array<std::int64_t, 4>> ties;
        keys_.for_each([&](const streams::Slot* slot) {
            const auto [newest, rival] = newest_of(*slot);
            if (rival && (newest.column_list != deleted || rival->column_list != deleted))
                ties.push_back({newest.partition, newest.offset, rival->partition, rival->offset});
            if (newest.column_list != deleted)
                offsets.by_partition[newest.partition].push_back(newest.offset);
        });
        for (auto& entry : offsets.by_partition) {
            if (!std::ranges::is_sorted(entry.second)) std::ranges::sort(entry.second);
        }
        return {std::move(offsets), std::move(ties)};
    }

    // Returns the partition and the offsets of the `History` of each row that has one.
    std::vector<std::pair<int, std::vector<std::int64_t>>> histories(const OffsetSet& rows) const {
        std::vector<std::pair<int, std::vector<std::int64_t>>> found;
        for (const auto& [row, history] : histories_) {
            const auto current = rows.by_partition.find(row.first);
            if (current != rows.by_partition.end() &&
                std::ranges::binary_search(current->second, history.offsets.back()))
                found.emplace_back(row.first, history.offsets);
        }
        return found;
    }

    // Returns the distinct lists of column names that the current rows of change records have.
    std::vector<ColumnList> column_lists() const {
        if (column_lists_.empty()) return {};
        std::set<std::int32_t> current;
        keys_.for_each(
            [&](const streams::Slot* slot) { current.insert(newest_of(*slot).first.column_list); });
        std::vector<ColumnList> found;
        for (const auto& [names, number] : column_lists_) {
            if (current.contains(number)) found.push_back(names);
        }
        return found;
    }

    bool has_deletes() const { return has_deletes_; }

private:
    static constexpr std::int32_t deleted = -1;
    static constexpr std::int32_t unknown_columns = -2;

    // The records that together hold the values of a row, if its last update omits unchanged
    // columns.
    struct History {
        std::vector<std::int64_t> offsets;
        std::string unchanged;  // The header that lists the omitted columns, of the last record.
    };

    // How to identify the row of a record. If there is a function, its result is the identity.
    // Otherwise it is the key as the recipe normalizes it, or without a recipe the key's bytes.
    struct Identifier {
        py::object function;
        std::optional<KeyRecipe> recipe;
        bool is_change;  // The record has a row of a table, whose columns are noted.
    };

    // The last record of a key in one partition. The value of a slot is an array of these.
    struct Version {
        std::int64_t timestamp;
        std::int64_t reached;  // The greatest timestamp of the partition up to this record.
        std::int64_t offset;
        std::int32_t partition;
        std::uint32_t key_hash;    // Of the stored key, which tells two spellings apart.
        std::int32_t column_list;  // A number of `column_lists_`, `deleted` or `unknown_columns`.
    };

    struct Arrival {
        std::string_view key;
        std::string_view stored_key;
        std::uint64_t hashed;
        Version version;
        std::string_view unchanged;  // The header that lists the omitted columns.
    };

    static Version version_at(std::string_view versions, std::size_t at) {
        Version version{};
        std::memcpy(&version, &versions[at], sizeof version);
        return version;
    }

    // Returns the newest version of a key, and one that may as well be the newest.
    std::pair<Version, std::optional<Version>> newest_of(const streams::Slot& slot) const {
        const std::string_view versions = slot.value();
        if (versions.size() == sizeof(Version)) return {version_at(versions, 0), std::nullopt};
        const std::string& key = spread_.at(std::string(slot.key()));
        std::vector<Version> all;
        for (std::size_t at = 0; at < versions.size(); at += sizeof(Version))
            all.push_back(version_at(versions, at));
        std::vector<Version> last = all;
        std::erase_if(last, [&](const Version& one) {
            return std::ranges::any_of(all, [&](auto& other) { return follows(key, other, one); });
        });
        if (last.empty()) last = all;  // Places and timestamps contradict each other.
        std::ranges::partition(last, [](const Version& one) { return one.column_list != deleted; });
        return {last[0], last.size() > 1 ? std::optional(last[1]) : std::nullopt};
    }

    // Returns true if one version of a key is known to be written after another.
    bool follows(std::string_view key, const Version& one, const Version& other) const {
        const auto [first, last] = growth_.counts_for(key, one.partition);
        const auto [other_first, other_last] = growth_.counts_for(key, other.partition);
        // A key may have left a partition when the topic grew, and come back when it grew again.
        const bool are_apart = last < other_first || other_last < first;
        if (first == 0 || other_first == 0 || !are_apart || one.key_hash != other.key_hash) {
            // A record with an earlier time of an event may have been written at any time since.
            return one.timestamp > (trusts_timestamps_ ? other.timestamp : other.reached);
        }
        // A producer that has not seen the growth looks like a correction with an earlier time.
        return first > other_first && (growth_.overrules_time || other.timestamp <= one.timestamp);
    }

    const Identifier& identifier_of(const SlicedRecord& record, std::string_view shape) {
        const auto describe = [&] {
            const py::tuple fields =
                call_python(describe_, std::array{record.object().ptr(), py::bytes(shape).ptr()});
            Identifier identifier{fields[0], std::nullopt, fields[2].cast<bool>()};
            if (!fields[1].is_none()) identifier.recipe = key_recipe_from(fields[1]);
            return identifier;
        };
        const client::RecordParts& parts = record.parts;
        if (parts.key_size >= 0 && parts.value_size >= 0)
            return identifiers_.of(*record.slice->batch, parts, describe, shape);
        const std::string variant = (parts.key_size < 0 ? "k" : "v") + std::string(shape);
        return identifiers_.of(*record.slice->batch, parts, describe, variant);
    }

    void arrive(std::string_view key, std::string_view stored_key, const SlicedRecord& record,
                bool is_change) {
        const client::RecordParts& parts = record.parts;
        if (const std::string_view headers = headers_of(record); headers != last_headers_) {
            last_headers_ = headers;
            last_unchanged_ = streams::unchanged_header(headers);
        }
        const std::int32_t partition = record.slice->batch->partition.value();
        std::int64_t& reached = reached_.try_emplace(partition, parts.timestamp).first->second;
        reached = std::max<std::int64_t>(reached, parts.timestamp);
        const auto key_hash = static_cast<std::uint32_t>(std::hash<std::string_view>{}(stored_key));
        Version version{parts.timestamp, reached,  parts.offset,
                        partition,       key_hash, unknown_columns};
        if (parts.value_size < 0) {
            version.column_list = deleted;
            has_deletes_ = true;
        } else if (is_change) {
            version.column_list = column_list_of(text_of_part(parts.value, parts.value_size));
        }
        arrivals_.push_back(
            {key, stored_key, streams::SlotTable::hash(key), version, last_unchanged_});
    }

    // A column that the update leaves out as unchanged is one of the row's columns too.
    std::int32_t column_list_of(std::string_view row) {
        names_.clear();
        name_arena_.clear();
        const auto add_name = [&](std::string_view name, auto) { names_.emplace_back(name); };
        const auto add_item = [&](auto, columns::JsonValue item) { add_name(item.content, item); };
        if (!row.starts_with('{') || !for_each_part(row, &name_arena_, add_name))
            return unknown_columns;
        if (!last_unchanged_.empty()) for_each_part(last_unchanged_, &name_arena_, add_item);
        const auto next = static_cast<std::int32_t>(column_lists_.size());
        return column_lists_.try_emplace(names_, next).first->second;
    }

    void note(const Arrival& arrival) {
        const auto& [key, stored_key, hashed, version, unchanged] = arrival;
        streams::Slot* slot = keys_.find(key, hashed);
        if (slot == nullptr) slot = keys_.add(key, hashed, sizeof version);
        const std::string_view known = slot->value();
        std::size_t at = 0;
        while (at < known.size() && version_at(known, at).partition != version.partition)
            at += sizeof version;
        if (at > 0 && at == known.size()) spread_.try_emplace(std::string(key), stored_key);
        if (!histories_.empty() || !unchanged.empty()) note_history(arrival, known.substr(at));
        const auto bytes = std::bit_cast<std::array<char, sizeof version>>(version);
        std::string_view versions(bytes.data(), bytes.size());
        if (at > 0 || known.size() > sizeof version)  // The key is in other partitions too.
            versions = versions_.assign(known).replace(at, sizeof version, versions);
        keys_.set_value(slot, versions);
    }

    // `previous` begins with the version that the arrival replaces, if there is one.
    void note_history(const Arrival& arrival, std::string_view previous) {
        const std::pair<int, std::string> row(arrival.version.partition, arrival.key);
        const std::string_view unchanged = arrival.unchanged;
        if (unchanged.empty() || arrival.version.column_list == deleted) {
            histories_.erase(row);
            return;
        }
        History& history = histories_[row];
        if (history.offsets.empty() && !previous.empty() &&
            version_at(previous, 0).column_list != deleted)
            history.offsets.push_back(version_at(previous, 0).offset);
        // If the previous update omitted the same columns, this one replaces all its values.
        if (history.unchanged == unchanged) history.offsets.pop_back();
        history.offsets.push_back(arrival.version.offset);
        history.unchanged = unchanged;
    }

    KeyReader reader_;
    Descriptions<Identifier> identifiers_;
    py::object describe_;
    streams::SlotTable keys_;
    // The stored bytes of the keys that are in several partitions.
    std::unordered_map<std::string, std::string> spread_;
    Growth growth_;
    bool trusts_timestamps_ = false;
    std::map<std::int32_t, std::int64_t> reached_;  // By partition; see `Version`.
    std::vector<Arrival> arrivals_;
    // Cached, because most records have exactly the headers of the record before them.
    std::string_view last_headers_;
    std::string_view last_unchanged_;
    std::string versions_;
    std::map<std::pair<int, std::string>, History> histories_;  // By partition and key.
    std::map<ColumnList, std::int32_t> column_lists_;           // Each with its number.
    // Of the current row.
    ColumnList names_;
    columns::Arena name_arena_;
    bool has_deletes_ = false;
};

}  // namespace

void bind_newest_records(py::module_& module) {
    py::class_<NewestRecords>(module, "NewestRecords")
        .def(py::init<std::vector<std::string>, py::object>())
        .def("add", &NewestRecords::add)
        .def("column_lists", &NewestRecords::column_lists)
        .def("histories", &NewestRecords::histories)
        .def_property_readonly("has_deletes", &NewestRecords::has_deletes)
        .def("spread_keys", &NewestRecords::spread_keys)
        .def("set_growth", &NewestRecords::set_growth)
        .def("trust_timestamps", &NewestRecords::trust_timestamps)
        .def("result", &NewestRecords::result);
    module.def("key_value", [](std::string_view key, py::handle recipe) {
        KeyReader reader;
        reader.read(key);
        return py::bytes(reader.value(key_recipe_from(recipe)));
    });
}

}  // namespace pabal::bindings
