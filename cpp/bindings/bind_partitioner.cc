#include <pybind11/stl.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "bindings/bind.h"
#include "bindings/byte_argument.h"
#include "bindings/queue_model.h"
#include "bindings/released.h"
#include "client/assignors.h"
#include "controller/placement.h"
#include "group/consumer/assignor.h"
#include "record/key_hash.h"
#include "record/partitioner.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Returns the bytes of a key that `held` keeps alive, as a producer takes them.
std::optional<ByteView> key_bytes(py::handle key, ByteArgument* held) {
    if (!held->take(key.ptr(), "key")) throw py::error_already_set();
    return held->view();
}

// Returns one 32-bit hash per key, in the machine's byte order.
py::bytes murmur2(const py::list& keys) {
    // A copy, because another thread may change the list if there is no interpreter lock.
    const py::tuple fixed(keys);
    std::string hashes(fixed.size() * sizeof(std::uint32_t), '\0');
    std::size_t at = 0;
    for (const py::handle key : fixed) {
        ByteArgument held;
        const auto bytes = key_bytes(key, &held);
        if (!bytes) throw py::type_error("the key None has no hash");
        const std::uint32_t hash = record::murmur2(*bytes);
        std::memcpy(hashes.data() + at, &hash, sizeof hash);
        at += sizeof hash;
    }
    return py::bytes(hashes);
}

// Returns the partition of each key, or None where the key does not decide it.
py::list partitions_for(const py::list& keys, std::int32_t partitions,
                        record::KeyPartitioner partitioner) {
    if (partitions <= 0) throw py::value_error("partitions must be positive");
    py::list chosen;
    for (const py::handle key : py::tuple(keys)) {
        ByteArgument held;
        const auto bytes = key_bytes(key, &held);
        const auto index = record::partition_for_key(partitioner, bytes, partitions);
        chosen.append(index ? py::object(py::int_(index->value())) : py::none());
    }
    return chosen;
}

// Returns the different keys in the order of their first rows, and how often each occurs. A dict
// waits for memory three times for each key; this table fetches what the next keys need meanwhile.
py::tuple key_counts(const py::list& keys) {
    struct Slot {
        PyObject* key = nullptr;
        std::uint32_t hash = 0, index = 0;
    };
    constexpr std::size_t ahead = 8;
    const py::tuple fixed(keys);
    std::vector<std::uint32_t> hashes;
    hashes.reserve(fixed.size() + 2 * ahead);
    for (const py::handle key : fixed) {  // An integer is its own hash, so the bits are mixed.
        const std::uint64_t mixed = static_cast<std::uint64_t>(py::hash(key)) * 0x9e3779b97f4a7c15;
        hashes.push_back(static_cast<std::uint32_t>(mixed >> 32));
    }
    hashes.resize(fixed.size() + 2 * ahead);
    std::vector<Slot> slots(1024);
    const auto slot_at = [&](std::size_t at) -> Slot& { return slots[at & (slots.size() - 1)]; };
    const auto find = [&](std::uint32_t hash, py::handle key) -> Slot& {
        for (std::size_t at = hash;; ++at) {
            Slot& slot = slot_at(at);
            if (slot.key == nullptr || (slot.hash == hash && py::handle(slot.key).equal(key)))
                return slot;
        }
    };
    py::list distinct;
    std::vector<std::size_t> counts;
    for (std::size_t row = 0; const py::handle key : fixed) {
        __builtin_prefetch(&slot_at(hashes[row + 2 * ahead]));
        __builtin_prefetch(slot_at(hashes[row + ahead]).key);
        const std::uint32_t hash = hashes[row++];
        Slot& slot = find(hash, key);
        if (slot.key == nullptr) {
            slot = {key.ptr(), hash, static_cast<std::uint32_t>(counts.size())};
            distinct.append(key);
            counts.push_back(0);
        }
        ++counts[slot.index];
        if (2 * counts.size() <= slots.size()) continue;
        for (const Slot& old : std::exchange(slots, std::vector<Slot>(2 * slots.size())))
            if (old.key != nullptr) find(old.hash, old.key) = old;
    }
    return py::make_tuple(distinct, counts);
}

// Calls `take` with each row and its number, until either ends. The row None is given as -1.
template <class Take>
void for_each_row(const py::iterable& rows, const py::iterable& numbers, Take take) {
    const py::iterator each_row = py::iter(rows), each_number = py::iter(numbers);
    while (const py::object row = next_item(each_row)) {
        const py::object number = next_item(each_number);
        if (!number) return;
        const Py_ssize_t index = row.is_none() ? -1 : PyNumber_AsSsize_t(row.ptr(), nullptr);
        if (index < 0 && PyErr_Occurred() != nullptr) throw py::error_already_set();
        take(index, number);
    }
}

// Returns the sum of the numbers for each row. None stands for the last row.
std::vector<py::object> summed(const py::iterable& rows, const py::iterable& numbers,
                               std::size_t row_count) {
    std::vector<py::object> sums(row_count, py::int_(0));
    for_each_row(rows, numbers, [&](Py_ssize_t row, const py::object& number) {
        py::object& sum = sums.at(row < 0 ? row_count - 1 : static_cast<std::size_t>(row));
        sum = sum + number;
    });
    return sums;
}

// Returns for each row how many numbers it has, and the indexes of its `most` largest ones, in
// falling order. Of equal numbers, the earlier comes first.
py::dict largest(const py::iterable& rows, const py::iterable& numbers, std::size_t most) {
    struct Group {
        std::size_t count = 0;
        std::vector<std::pair<double, std::size_t>> top;
    };
    std::unordered_map<Py_ssize_t, Group> groups;
    std::size_t index = 0;
    for_each_row(rows, numbers, [&](Py_ssize_t row, const py::object& number) {
        auto& [count, top] = groups[row];
        const double value =
            PyLong_Check(number.ptr()) ? PyLong_AsDouble(number.ptr()) : number.cast<double>();
        if (value < 0 && PyErr_Occurred() != nullptr) throw py::error_already_set();
        if (++count <= most || (most > 0 && value > top.back().first)) {
            top.emplace(std::ranges::find_if(top, [&](auto& one) { return one.first < value; }),
                        value, index);
            top.resize(std::min(count, most));
        }
        ++index;
    });
    py::dict found;
    for (const auto& [row, group] : groups) {
        py::list indexes;
        for (const auto& [value, at] : group.top) indexes.append(at);
        found[row < 0 ? py::object(py::none()) : py::int_(row)] =
            py::make_tuple(group.count, indexes);
    }
    return found;
}

py::object copied_bytes(const py::object& data, const std::string& field) {
    if (PyBytes_CheckExact(data.ptr()) || data.is_none()) return data;
    ByteArgument held;
    if (!held.take(data.ptr(), field.c_str())) throw py::error_already_set();
    return py::bytes(reinterpret_cast<const char*>(held.view()->data()), held.view()->size());
}

template <class Number>
std::span<Number> numbers_in(const py::buffer_info& array) {
    if (array.ndim != 1 || !array.item_type_is_equivalent_to<Number>() ||
        (array.size > 1 && array.strides[0] != array.itemsize)) {
        throw py::type_error("expected a contiguous array of the format " +
                             py::format_descriptor<Number>::format());
    }
    return {static_cast<Number*>(array.ptr), static_cast<std::size_t>(array.size)};
}

// Takes the buffers of an Arrow column. Returns 32 bits per key, which are 0 if it has no hash.
py::bytes key_hashes(const py::buffer& offsets, const py::buffer& data,
                     record::KeyPartitioner partitioner) {
    const py::buffer_info held_offsets = offsets.request();
    const py::buffer_info held_data = data.request();
    const auto bounds = numbers_in<std::int64_t>(held_offsets);
    const auto bytes = numbers_in<std::uint8_t>(held_data);
    if (bounds.empty()) return {};
    std::vector<std::uint32_t> hashes(bounds.size() - 1);
    for (std::size_t at = 0; at < hashes.size(); ++at) {
        const auto begin = static_cast<std::size_t>(bounds[at]);
        const auto end = static_cast<std::size_t>(bounds[at + 1]);
        if (begin > end || end > bytes.size()) throw py::value_error("a key is outside the data");
        const ByteView key(bytes.data() + begin, end - begin);
        hashes[at] = record::key_hash(partitioner, key).value_or(0);
    }
    return {reinterpret_cast<const char*>(hashes.data()), hashes.size() * sizeof(std::uint32_t)};
}

// Returns the fields of a `QueueOutcome`.
py::tuple queue_outcome(const py::buffer& times, const py::buffer& hashes, const py::buffer& sizes,
                        std::uint32_t partitions, std::int64_t work, std::int64_t grown_work,
                        std::int64_t window, const py::buffer& waits) {
    const py::buffer_info held[] = {times.request(), hashes.request(), sizes.request(),
                                    waits.request(true)};
    const QueueArrivals arrivals{numbers_in<std::int64_t>(held[0]),
                                 numbers_in<std::uint32_t>(held[1]),
                                 numbers_in<std::uint32_t>(held[2])};
    const auto stored = numbers_in<std::int64_t>(held[3]);
    const auto count = held[0].size;
    if (held[1].size != count || held[2].size != count ||
        (!stored.empty() && held[3].size != count)) {
        throw py::value_error("the arrays must have the same length");
    }
    if (partitions == 0 || window <= 0) {
        throw py::value_error("partitions and window must be positive");
    }
    constexpr std::int64_t longest = INT64_MAX / 2;
    if (std::max(work, grown_work) > longest / (count + 1) || window > longest ||
        (count > 0 && arrivals.times.back() > longest)) {
        throw py::value_error("the records would take over 100,000 years: check work and times");
    }
    QueueOutcome outcome;
    {
        const Released released;
        outcome = run_queues(arrivals, partitions, {work, grown_work, window}, stored);
    }
    return py::make_tuple(outcome.record_counts, outcome.size_bytes, outcome.longest_wait,
                          outcome.grown_wait, outcome.peak_count, outcome.serial_count);
}

// The number of partitions of each topic, and the partitions of each member. All members subscribe
// to all topics.
using TopicSizes = std::map<std::string, std::int32_t>;
using OwnedByMember = std::map<std::string, std::vector<std::pair<std::string, std::int32_t>>>;

// Returns the next assignment of a classic group.
OwnedByMember assign_by_client(const std::string& name, const TopicSizes& topics,
                               const OwnedByMember& before) {
    const auto assignor = client::assignor_named(name);
    if (!assignor) throw py::value_error("unknown assignor " + name);
    std::vector<client::MemberSubscription> members;
    for (const auto& [id, owned] : before) {
        auto& member = members.emplace_back();
        member.member_id = id;
        for (const auto& [topic, count] : topics) member.topics.push_back(topic);
        for (const auto& [topic, index] : owned)
            member.owned.push_back({topic, PartitionIndex(index)});
    }
    OwnedByMember after;
    for (const auto& [id, partitions] : client::assign(*assignor, std::move(members), topics)) {
        auto& owned = after[id];
        for (const auto& [topic, index] : partitions) owned.emplace_back(topic, index.value());
    }
    return after;
}

// Returns the next target assignment of a consumer group. Topic ids are in the order of the names.
OwnedByMember assign_by_broker(const std::string& name, const TopicSizes& topics,
                               const OwnedByMember& before) {
    if (name != "uniform" && name != "range") throw py::value_error("unknown assignor " + name);
    std::map<std::string, TopicId> ids;
    std::map<TopicId, std::string> names;
    std::set<TopicId> subscribed;
    group::AssignorInput input;
    for (const auto& [topic, count] : topics) {
        Uuid uuid;
        for (std::size_t at = 0; at < sizeof(std::size_t); ++at)
            uuid.bytes[uuid.bytes.size() - 1 - at] =
                static_cast<std::uint8_t>(ids.size() >> 8 * at);
        const TopicId id(uuid);
        ids.emplace(topic, id);
        names.emplace(id, topic);
        subscribed.insert(id);
        input.partition_counts.emplace(id, count);
    }
    std::map<std::string, group::Assignment> previous;
    for (const auto& [id, owned] : before) {
        group::Assignment* target = &previous[id];
        for (const auto& [topic, index] : owned)
            group::add(target, {ids.at(topic), PartitionIndex(index)});
        input.members.push_back({id, &subscribed, target});
    }
    const auto targets =
        name == "range" ? group::assign_range(input) : group::assign_uniform(input);
    OwnedByMember after;
    for (std::size_t member = 0; member < targets.size(); ++member) {
        auto& owned = after[std::string(input.members[member].order)];
        group::for_each(targets[member], [&](const TopicPartition& one) {
            owned.emplace_back(names.at(one.topic), one.partition.value());
        });
    }
    return after;
}

// Returns the brokers of each partition, as indexes of `racks`. The first one leads.
std::vector<std::vector<std::int32_t>> planned_replicas(const std::vector<std::string>& racks,
                                                        std::size_t partitions, int replicas,
                                                        std::uint64_t seed) {
    if (replicas < 1 || static_cast<std::size_t>(replicas) > racks.size())
        throw py::value_error("replicas must be between 1 and the number of brokers");
    std::vector<std::vector<std::int32_t>> placed;
    for (const auto& brokers : controller::plan_replicas(racks, partitions, replicas, seed)) {
        auto& ids = placed.emplace_back();
        for (const BrokerId broker : brokers) ids.push_back(broker.value());
    }
    return placed;
}

}  // namespace

void bind_partitioner(py::module_& module) {
    using record::KeyPartitioner;
    py::enum_<KeyPartitioner>(module, "KeyPartitioner")
        .value("murmur2", KeyPartitioner::murmur2)
        .value("murmur2_random", KeyPartitioner::murmur2_random)
        .value("consistent", KeyPartitioner::consistent)
        .value("consistent_random", KeyPartitioner::consistent_random)
        .value("fnv1a", KeyPartitioner::fnv1a)
        .value("fnv1a_random", KeyPartitioner::fnv1a_random)
        .value("random", KeyPartitioner::random);
    module.def("murmur2", &murmur2, py::arg("keys"));
    module.def("key_hashes", &key_hashes);
    module.def("key_counts", &key_counts);
    module.def("summed", &summed);
    module.def("largest", &largest);
    module.def("run_queues", &queue_outcome);
    module.def("assign_by_client", &assign_by_client);
    module.def("assign_by_broker", &assign_by_broker);
    module.def("plan_replicas", &planned_replicas);
    module.def("bytes_of", &copied_bytes, py::arg("data"), py::arg("field"));
    module.def("partitions_for", &partitions_for, py::arg("keys"), py::arg("partitions"),
               py::arg("partitioner"));
}

}  // namespace pabal::bindings
