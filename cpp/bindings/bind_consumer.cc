#include <pybind11/stl.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "bindings/arrow_batch.h"
#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/options.h"
#include "bindings/pending_call.h"
#include "bindings/loop_watch.h"
#include "bindings/reader.h"
#include "bindings/record_object.h"
#include "bindings/record_sieve.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "bindings/watched_list.h"
#include "bindings/watched_steps.h"
#include "embedded/consumer.h"
#include "embedded/notice.h"
#include "embedded/producer.h"
#include "embedded/signal_counts.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using client::Assigned;
using client::FetchedRecords;
using client::FetchedSlice;
using client::NamedPartition;

using Place = std::pair<std::string, int>;
using Holder = ReaderSource::Holder;

// How long a loop takes the records of a backlog without looking at anything else.
constexpr Duration quick_steps_length = Duration::milliseconds(10);

NamedPartition named(const Place& place) {
    return {place.first, PartitionIndex(place.second)};
}

std::vector<NamedPartition> named(const std::vector<Place>& places) {
    std::vector<NamedPartition> out;
    for (const auto& place : places) out.push_back(named(place));
    return out;
}

std::vector<client::Assignor> assignors(const std::vector<std::string>& names) {
    std::vector<client::Assignor> out;
    for (const auto& name : names) {
        const auto assignor = client::assignor_named(name);
        if (!assignor) throw py::value_error("unknown assignor " + name);
        out.push_back(*assignor);
    }
    return out;
}

client::Consumer::Options consumer_options(const std::string& bootstrap, const py::dict& options) {
    client::Consumer::Options out;
    out.brokers = brokers_options(bootstrap, options);
    out.brokers.create_topics = option<bool>(options, "allow_auto_create_topics");
    out.rack = option<std::string>(options, "client_rack");
    if (py::isinstance<py::str>(options["auto_offset_reset"])) {
        const auto reset = option<std::string>(options, "auto_offset_reset");
        out.reset_to = reset == "earliest" ? Assigned::log_start
                       : reset == "latest" ? Assigned::log_end
                                           : Assigned::no_reset;
    } else {
        out.reset_to = Assigned::by_duration;
        out.reset_duration = milliseconds_option(options, "auto_offset_reset");
    }
    out.min_bytes = option<std::int32_t>(options, "fetch_min_bytes");
    out.max_bytes = option<std::int32_t>(options, "fetch_max_bytes");
    out.partition_max_bytes = option<std::int32_t>(options, "max_partition_fetch_bytes");
    out.buffer_bytes = option<std::size_t>(options, "buffer_memory");
    out.manages_buffer = true;
    out.max_wait = milliseconds_option(options, "fetch_max_wait_ms");
    out.read_committed = option<std::string>(options, "isolation_level") == "read_committed";
    out.check_crcs = option<bool>(options, "check_crcs");
    out.group.group_id = option<std::optional<std::string>>(options, "group_id").value_or("");
    out.group.instance_id = option<std::optional<std::string>>(options, "group_instance_id");
    out.group.assignor = option<std::optional<std::string>>(options, "group_remote_assignor");
    out.group.protocol = option<std::string>(options, "group_protocol") == "classic"
                             ? client::GroupMembership::Protocol::classic
                             : client::GroupMembership::Protocol::consumer;
    out.group.assignors =
        assignors(option<std::vector<std::string>>(options, "partition_assignment_strategy"));
    out.group.session_timeout = milliseconds_option(options, "session_timeout_ms");
    out.group.heartbeat_interval = milliseconds_option(options, "heartbeat_interval_ms");
    out.group.rack = out.rack;
    out.group.max_poll_interval = milliseconds_option(options, "max_poll_interval_ms");
    out.group.require_stable = out.read_committed;
    out.group.reset_to = out.reset_to;
    out.defers_skips = true;
    return out;
}

// The steady clock as of its last tick, a few milliseconds ago at most, which is cheaper to read.
Instant coarse_now() {
#ifdef __linux__
    timespec now = {};
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return Instant() + Duration::seconds(now.tv_sec) + Duration::nanoseconds(now.tv_nsec);
#else
    return embedded::Producer::now();
#endif
}

// Wakes an event loop at the next change of the records. Guarded by their lock.
struct LoopAlarm {
    std::optional<embedded::Notice> notice;
    bool is_set = false;
};

// Only `wait`, `needs_poll`, `sift`, `stop` and a reader's waits block, so that an event loop can
// use the consumer.
class Consumer final : public ReaderSource {
public:
    Consumer(const std::string& bootstrap, const py::dict& options, py::object key_deserializer,
             py::object value_deserializer)
        : Consumer(consumer_options(bootstrap, options),
                   option<std::size_t>(options, "max_poll_records")) {
        if (!key_deserializer.is_none()) deserializers_.key = std::move(key_deserializer);
        if (!value_deserializer.is_none()) deserializers_.value = std::move(value_deserializer);
    }

    py::list poll(std::size_t most, Holder holder, bool deserializes) {
        py::list list;
        const auto slices = take(begin_poll(false), most, holder);
        append_taken(slices, deserializes ? deserializers_ : Deserializers(), list, nullptr);
        return list;
    }
    py::object poll_arrow(std::size_t most, Holder holder) {
        const auto slices = take(begin_poll(false), most, holder);
        try {
            py::object batch = arrow_batch(slices);
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
            return batch;
        } catch (...) {
            records_->put_back(records_->lock(), slices, 0);
            throw;
        }
    }
    // A partition, the id of its topic, consecutive records, and their size in bytes.
    using Chunk = std::tuple<Place, std::string, py::list, std::size_t>;
    // Polls for a run, which goes on with its other partitions while some are being revoked.
    std::vector<Chunk> take_chunks(std::size_t most, Holder holder) {
        auto lock = begin_poll(false);
        const auto& rebalance = records_->rebalance(lock);
        if (!is_taking_ || (rebalance && rebalance->kind != client::Rebalance::Kind::revoked)) {
            return {};
        }
        const auto slices = records_->take(lock, most);
        records_->hand_out(lock, slices, holder);
        std::map<const Assigned*, TopicId> topic_ids;
        for (const FetchedSlice& slice : slices) {
            topic_ids[slice.partition.get()] = slice.partition->topic_id;
        }
        lock.unlock();
        std::vector<Chunk> chunks;
        try {
            const Assigned* partition = nullptr;
            for (const FetchedSlice& slice : slices) {
                if (std::exchange(partition, slice.partition.get()) != slice.partition.get()) {
                    chunks.emplace_back(Place(*slice.batch->topic, slice.batch->partition.value()),
                                        topic_ids[partition].value().text(), py::list(), 0);
                }
                auto& [place, topic_id, list, size_bytes] = chunks.back();
                append_records(slice, Deserializers(), list.ptr());
                size_bytes += slice.end - slice.begin;
            }
        } catch (...) {
            records_->put_back(records_->lock(), slices, 0);
            throw;
        }
        return chunks;
    }
    // Makes the member leave its group unless it is polled in this time, or in the usual one if
    // that is shorter.
    void expect_poll(double seconds) {
        const Duration shift = std::min(Duration(), duration(seconds) - max_poll_interval_);
        records_->polled(locked(), embedded::Producer::now() + shift);
    }
    py::list sift(double timeout, std::size_t most, RecordSieve& sieve) {
        const Instant deadline = embedded::Producer::now() + duration(timeout);
        for (;;) {
            const std::uint64_t seen = changes();
            const auto slices = take(begin_poll(false), most, std::nullopt);
            if (!slices.empty() || embedded::Producer::now() >= deadline) {
                return sieve.sift(slices);
            }
            wait_until(seen, deadline);
        }
    }
    py::object deserializer() const { return record_deserializer(deserializers_); }

    // Returns the next record of a loop, or None.
    py::object step(Holder holder) { return begin_quick_steps(begin_poll(true), holder, nullptr); }
    py::object quick_step(Holder holder) override {
        if (!consumer_.is_usable()) return py::none();
        const Instant now = coarse_now();
        auto lock = records_->lock();
        records_->unfinished(lock).finish(holder);
        if (now >= quick_until_) return py::none();
        if (records_->has_errors(lock) && !records_->is_within_turn(lock)) return py::none();
        records_->polled(lock, now);
        return next_record(std::move(lock), holder, nullptr);
    }
    bool ask_for_more(Holder holder, py::handle caller) override {
        if (embedded::Producer::now() >= permit_.end_for(holder)) return false;
        if (!permit_.admits(caller)) return false;
        records_->unfinished(locked()).finish(holder);
        warn_of(outages_.get());
        return true;
    }
    py::object await_record(Holder holder, Instant deadline, const OnTaken& on_taken) override {
        while (auto lock = await_turn(holder, deadline)) {
            raise_next_error(&lock, true);
            py::object record = begin_quick_steps(std::move(lock), holder, on_taken);
            if (!record.is_none()) return record;
        }
        return py::none();
    }
    void await_records(Holder holder, Instant deadline, std::size_t most, const py::list& list,
                       const OnTaken& on_taken) override {
        while (auto lock = await_turn(holder, deadline)) {
            raise_next_error(&lock, false);
            const auto slices = take(std::move(lock), most, holder);
            if (!slices.empty()) return append_taken(slices, deserializers_, list, on_taken);
        }
    }
    StepPermit& permit() { return permit_; }
    // Ends all waits and quick steps, so that their callers look at the consumer's state again.
    void wake() {
        if (consumer_.is_inherited()) return;
        const auto lock = records_->lock();
        quick_until_ = Instant();
        permit_.expire();
        records_->changed();
    }
    void stop_taking() {
        is_taking_ = false;
        wake();
    }

    // Finishes the holder's records, except those from these offsets on.
    void finish(Holder holder, const std::map<Place, std::int64_t>& except) {
        const auto lock = locked();
        records_->unfinished(lock).finish(holder);
        for (const auto& [place, offset] : except) {
            Assigned* partition = records_->find(lock, named(place));
            if (partition != nullptr) records_->unfinished(lock).add(holder, partition, offset);
        }
    }
    void finish_before(const Place& place, std::int64_t offset) {
        const auto lock = locked();
        records_->unfinished(lock).finish_before(records_->find(lock, named(place)), offset);
    }
    // Returns the first unfinished offsets of a holder.
    std::map<Place, std::int64_t> unfinished(Holder holder) {
        std::map<Place, std::int64_t> out;
        const auto lock = locked();
        for (const auto& [partition, offset] : records_->unfinished(lock).first_offsets(holder)) {
            if (offset >= partition->position) continue;
            out[{*partition->topic, partition->partition.value()}] = offset;
        }
        return out;
    }
    // Goes back to the unfinished records of one holder, or of all.
    void take_back(std::optional<Holder> holder) {
        const auto lock = locked();
        for (const auto& [partition, offset] : records_->unfinished(lock).first_offsets(holder)) {
            if (offset < partition->position) records_->seek(lock, partition, offset, reset_to_);
        }
        if (holder) records_->unfinished(lock).finish(*holder);
    }

    std::uint64_t changes() { return records_->changes(locked()); }
    // Blocks until `changes` differs from `seen`.
    void wait(std::uint64_t seen, double timeout) {
        wait_until(seen, embedded::Producer::now() + duration(timeout));
    }
    // Returns true if a poll would find anything. If not, it first blocks until the next change, at
    // most for `timeout`. Counts as a poll.
    bool needs_poll(double timeout) {
        const Instant now = embedded::Producer::now();
        auto lock = locked();
        records_->polled(lock, now);
        if (!is_taking_ || consumer_.is_stopped() || records_->needs_poll(lock)) return true;
        if (timeout <= 0) return false;
        const std::uint64_t seen = records_->changes(lock);
        lock.unlock();
        wait_until(seen, now + duration(timeout));
        return records_->needs_poll(locked());
    }
    // Returns the descriptor that `set_alarm` makes readable. It is open until `close_descriptor`.
    int descriptor() {
        const auto lock = locked();
        if (!alarm_->notice) alarm_->notice.emplace();
        return alarm_->notice->descriptor();
    }
    // Makes the descriptor readable as soon as `changes` differs from `seen`.
    void set_alarm(std::uint64_t seen) {
        const auto lock = locked();
        if (!alarm_->notice) return;
        alarm_->is_set = records_->changes(lock) == seen;
        if (!alarm_->is_set) alarm_->notice->ring();
    }
    void clear_descriptor() {
        if (alarm_->notice) alarm_->notice->clear();
    }
    void close_descriptor() {
        const auto lock = locked();
        alarm_->is_set = false;
        alarm_->notice.reset();
    }

    // New partitions start at their offsets in `committed`, if that has them.
    void assign(const std::vector<Place>& places,
                std::vector<client::CommittedPosition> committed) {
        consumer_.check();
        for (NamedPartition& name : named(places)) committed.push_back({std::move(name)});
        records_->exclusion(records_->lock()).reset();
        records_->assign(committed, reset_to_);
    }
    std::vector<Place> assignment() {
        consumer_.check();
        std::vector<Place> out;
        const auto lock = records_->lock();
        for (const auto& name : records_->assignment(lock)) {
            out.emplace_back(name.topic, name.partition.value());
        }
        return out;
    }
    void subscribe(std::vector<std::string> topics, std::string pattern) {
        consumer_.call([&](embedded::Consumer& consumer) {
            consumer.subscribe(std::move(topics), std::move(pattern));
        });
    }
    void use_classic_protocol() {
        consumer_.call(std::mem_fn(&embedded::Consumer::use_classic_protocol));
    }
    PendingCall leave() { return pending(consumer_.live().unsubscribe()); }
    // An offset of -1 resets the position when records are read: `reset_to` -1 to the end, -2 to
    // the start, otherwise by timestamp.
    void seek(const Place& place, std::int64_t offset, std::int64_t reset_to) {
        consumer_.check();
        const auto lock = records_->lock();
        Assigned* partition = find(lock, place);
        records_->forget_topic_id(lock, partition);
        records_->seek(lock, partition, offset, reset_to);
    }
    // Goes back to a record that was polled, unless the partition was revoked or reset since.
    // With its leader epoch, the next fetch notices if the log has lost it.
    void rewind(const Place& place, std::int64_t offset, std::int32_t leader_epoch) {
        consumer_.check();
        const auto lock = records_->lock();
        Assigned* partition = records_->find(lock, named(place));
        if (partition != nullptr && offset < partition->position) {
            records_->seek(lock, partition, offset, reset_to_);
            partition->leader_epoch = leader_epoch;
        }
    }
    // Drops the fetched records of a deleted topic. Its partitions continue at the start of the
    // next topic of that name, unless the group is going to revoke them.
    void forget_topic(const std::string& topic, const std::string& id) {
        consumer_.check();
        const auto lock = records_->lock();
        for (const auto& [name, partition] : records_->assigned(lock)) {
            const TopicId read = partition->topic_id;
            if (name.topic != topic || (read != TopicId() && read.value().text() != id)) continue;
            const std::int64_t offset = partition->is_assigned_by_id ? partition->position : 0;
            records_->forget_topic_id(lock, partition.get());
            records_->seek(lock, partition.get(), offset, partition->reset_to);
        }
    }
    // With `skips_lost`, partitions that the group has just taken away are no error.
    void pause(const std::vector<Place>& places, bool paused, bool skips_lost) {
        consumer_.check();
        const auto lock = records_->lock();
        std::vector<Assigned*> partitions;
        for (const auto& place : places) {
            if (skips_lost && records_->find(lock, named(place)) == nullptr) continue;
            partitions.push_back(find(lock, place));
        }
        // Fetched records and the positions stay.
        for (Assigned* partition : partitions) {
            partition->paused = paused;
            records_->partition_changed(lock, partition);
        }
    }
    // Hands out no records from these offsets on. The other partitions have no stops.
    void set_stops(const std::map<Place, std::int64_t>& stops) {
        const auto lock = locked();
        for (const auto& [name, partition] : records_->assigned(lock)) {
            const auto found = stops.find({name.topic, name.partition.value()});
            partition->stop = found == stops.end() ? Assigned::no_stop : found->second;
            records_->partition_changed(lock, partition.get());
        }
    }
    // Returns the positions of the partitions that are neither paused nor at their stops.
    std::map<Place, std::int64_t> unread() {
        std::map<Place, std::int64_t> out;
        const auto lock = locked();
        for (const auto& [name, partition] : records_->assigned(lock)) {
            if (!partition->is_wanted()) continue;
            out[{name.topic, name.partition.value()}] = partition->position;
        }
        return out;
    }
    std::vector<Place> paused() {
        consumer_.check();
        std::vector<Place> out;
        const auto lock = records_->lock();
        for (const auto& [name, partition] : records_->assigned(lock)) {
            if (partition->paused) out.emplace_back(name.topic, name.partition.value());
        }
        return out;
    }
    // Position (-1 while it is looked up), high watermark, last stable offset and log start offset.
    using State = std::tuple<std::int64_t, std::int64_t, std::int64_t, std::int64_t>;
    static State state_of(const Assigned& partition) {
        return {partition.position, partition.high_watermark, partition.last_stable_offset,
                partition.log_start_offset};
    }
    State state(const Place& place) {
        consumer_.check();
        return state_of(*find(records_->lock(), place));
    }
    std::map<Place, State> states() {
        std::map<Place, State> out;
        const auto lock = locked();
        for (const auto& [name, partition] : records_->assigned(lock)) {
            out[{name.topic, name.partition.value()}] = state_of(*partition);
        }
        return out;
    }
    std::uint64_t revision() { return records_->revision(locked()); }
    using Commit = std::tuple<std::string, int, std::int64_t, int, std::string>;
    // Returns the known positions of the partitions that have changed after a revision, sorted.
    std::vector<Commit> positions(std::uint64_t since) {
        consumer_.check();
        std::vector<Commit> out;
        const auto lock = records_->lock();
        for (const auto& partition : records_->changed_since(lock, since)) {
            if (partition->position < 0) continue;
            out.emplace_back(*partition->topic, partition->partition.value(), partition->position,
                             partition->leader_epoch, "");
        }
        std::ranges::sort(out);
        return out;
    }
    // Does the same for the positions before all unfinished records. A partition that has such
    // records counts as changed again, because finishing them does not touch it.
    std::vector<Commit> finished(std::uint64_t since) {
        consumer_.check();
        std::vector<Commit> out;
        const auto lock = records_->lock();
        const auto unfinished = records_->unfinished(lock).first_offsets(std::nullopt);
        for (const auto& partition : records_->changed_since(lock, since)) {
            if (partition->position < 0) continue;
            const auto first = unfinished.find(partition.get());
            const bool is_behind = first != unfinished.end() && first->second < partition->position;
            if (is_behind) records_->touch(lock, partition.get());
            out.emplace_back(*partition->topic, partition->partition.value(),
                             is_behind ? first->second : partition->position,
                             is_behind ? -1 : partition->leader_epoch, "");
        }
        std::ranges::sort(out);
        return out;
    }
    // Returns the records and bytes that were handed out, the errors that polls have raised, and
    // the memory of the prefetched records.
    std::tuple<std::size_t, std::size_t, std::size_t, std::size_t> totals() {
        const auto lock = locked();
        const auto [record_count, bytes] = records_->taken(lock);
        return {record_count, bytes, raised_count_, records_->memory_bytes(lock)};
    }
    std::uint64_t replacement_count() {
        consumer_.check();
        return records_->replacement_count(records_->lock());
    }
    // Returns the kind of the current rebalance ("revoked", "lost", "assigned") and its partitions,
    // if the group waits for the polling thread. `begin` marks it as being handled.
    std::optional<std::pair<std::string, std::vector<Place>>> rebalance(bool begin) {
        consumer_.check();
        const auto lock = records_->lock();
        const auto& rebalance = begin ? records_->begin_rebalance(lock) : records_->rebalance(lock);
        if (!rebalance) return std::nullopt;
        std::vector<Place> places;
        for (const auto& partition : rebalance->partitions) {
            places.emplace_back(partition.topic, partition.partition.value());
        }
        const char* kinds[] = {"revoked", "lost", "assigned"};
        return std::make_pair(std::string(kinds[static_cast<int>(rebalance->kind)]),
                              std::move(places));
    }
    void rebalance_done() { records_->rebalance_done(locked()); }

    PendingCall partitions(std::string topic, double timeout) {
        return pending(consumer_.live().partition_count(std::move(topic), duration(timeout)));
    }
    PendingCall topics() { return pending(consumer_.live().topic_names()); }
    PendingCall list_offsets(
        const std::vector<std::tuple<std::string, int, std::int64_t>>& requested, double timeout,
        bool includes_open) {
        std::vector<client::Consumer::OffsetQuery> queries;
        for (const auto& [topic, partition, timestamp] : requested) {
            queries.push_back({named(Place{topic, partition}), timestamp});
        }
        return pending(
            consumer_.live().list_offsets(std::move(queries), duration(timeout), includes_open));
    }
    PendingCall commit(const std::vector<Commit>& commits, double timeout) {
        return pending(consumer_.live().commit(positions_of(commits), duration(timeout)));
    }
    PendingCall committed(const std::vector<Place>& places, double timeout) {
        return pending(consumer_.live().committed(named(places), duration(timeout)));
    }
    PendingCall renew(const std::vector<Place>& places, bool restores, double timeout) {
        return pending(consumer_.live().renew(named(places), restores, duration(timeout)));
    }
    std::pair<std::string, int> member() {
        embedded::Consumer::Member member;
        consumer_.call([&](embedded::Consumer& consumer) { member = consumer.member(); });
        return {member.id, member.epoch};
    }

    std::shared_ptr<client::Outages> outages() const { return outages_; }

    // `patience` is the longest wait for brokers, in seconds.
    void stop(double patience) { consumer_.stop(duration(patience)); }

private:
    Consumer(client::Consumer::Options options, std::size_t turn_length)
        : turn_length_(turn_length),
          reset_to_(options.reset_to),
          max_poll_interval_(options.group.max_poll_interval),
          outages_(options.brokers.outages),
          consumer_({"consumer", Duration::seconds(5)}, [&] {
              return std::make_unique<embedded::Consumer>(std::move(options), [alarm = alarm_] {
                  if (std::exchange(alarm->is_set, false)) alarm->notice->ring();
              });
          }) {}

    // For calls that also work after `stop`, which another thread may have called.
    FetchedRecords::Lock locked() const {
        consumer_.check_process();
        return records_->lock();
    }
    Assigned* find(const FetchedRecords::Lock& lock, const Place& place) {
        Assigned* partition = records_->find(lock, named(place));
        if (partition != nullptr) return partition;
        throw py::value_error(place.first + "-" + std::to_string(place.second) +
                              " is not assigned to this consumer; assign() it, or in a group, "
                              "poll() until assignment() contains it");
    }
    std::vector<client::CommittedPosition> positions_of(const std::vector<Commit>& commits) {
        const auto lock = records_->lock();
        std::vector<client::CommittedPosition> positions;
        for (const auto& [topic, partition, offset, epoch, metadata] : commits) {
            positions.push_back({named(Place{topic, partition}), offset, epoch, metadata});
            const Assigned* assigned = records_->find(lock, positions.back().partition);
            if (assigned != nullptr) positions.back().topic_id = assigned->topic_id;
        }
        return positions;
    }
    template <class T>
    PendingCall pending(std::future<Result<T>> call) const {
        return pending_call(std::move(call), outages_, [](const Result<T>& result) {
            return py::cast(result.value(), py::return_value_policy::copy);
        });
    }
    PendingCall pending(std::future<Status> call) const {
        return pending_call(std::move(call), outages_, [](const Status&) { return py::none(); });
    }

    // Stops before a record that cannot be deserialized. Its error is raised only if it is the
    // first record, which it is in the next poll.
    static void append_until_failure(const std::vector<FetchedSlice>& slices,
                                     const Deserializers& deserializers, const py::list& list) {
        try {
            for (const FetchedSlice& slice : slices)
                append_records(slice, deserializers, list.ptr());
        } catch (const py::error_already_set& error) {
            if (list.empty() || !error.matches(PyExc_ValueError)) throw;
        }
    }
    // Puts back the records that do not reach the caller.
    void append_taken(const std::vector<FetchedSlice>& slices, const Deserializers& deserializers,
                      const py::list& list, const OnTaken& on_taken) {
        try {
            append_until_failure(slices, deserializers, list);
            if (on_taken) on_taken();
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
        } catch (...) {
            records_->put_back(records_->lock(), slices, 0);
            throw;
        }
        records_->put_back(records_->lock(), slices, list.size());
    }

    // Waits until a partition may have records. Returns no lock if the deadline or the end of the
    // permit comes first. Counts as a poll.
    FetchedRecords::Lock await_turn(Holder holder, Instant deadline) {
        for (;;) {
            const Instant now = embedded::Producer::now();
            auto lock = locked();
            if (!is_taking_ || records_->has_errors(lock) || records_->exclusion(lock) ||
                records_->rebalance(lock)) {
                permit_.expire();
            }
            const Instant end = permit_.end_for(holder);
            if (now >= end) return {};
            records_->polled(lock, now);
            if (records_->needs_poll(lock)) return lock;
            if (now >= deadline) return {};
            const std::uint64_t seen = records_->changes(lock);
            lock.unlock();
            wait_until(seen, std::min({deadline, end, now + between_signals}));
        }
    }
    // Notes a poll, logs the client's events, and raises its next error.
    FetchedRecords::Lock begin_poll(bool is_loop) {
        consumer_.check();
        warn_of(outages_.get());
        auto lock = records_->lock();
        records_->polled(lock, embedded::Producer::now());
        raise_next_error(&lock, is_loop);
        return lock;
    }
    // A loop first gets the rest of its turn, as a poll would have.
    void raise_next_error(FetchedRecords::Lock* lock, bool is_loop) {
        if (is_loop && records_->is_within_turn(*lock)) return;
        auto error = records_->take_error(*lock);
        if (!error && !records_->rebalance(*lock)) error = records_->exclusion(*lock);
        if (!error) return;
        // Python answers this one with the classic protocol.
        if (error->code != ErrorCode::unsupported_version) ++raised_count_;
        lock->unlock();
        raise(*error);
    }
    // Returns no records while the group waits for the poller.
    std::vector<FetchedSlice> take(FetchedRecords::Lock lock, std::size_t most,
                                   std::optional<Holder> holder) {
        if (!is_taking_ || records_->rebalance(lock)) return {};
        auto slices = records_->take(lock, most);
        if (holder) records_->hand_out(lock, slices, *holder);
        return slices;
    }
    py::object begin_quick_steps(FetchedRecords::Lock lock, Holder holder,
                                 const OnTaken& on_taken) {
        quick_until_ = records_->polled_at(lock) + quick_steps_length;
        return next_record(std::move(lock), holder, on_taken);
    }
    py::object next_record(FetchedRecords::Lock lock, Holder holder, const OnTaken& on_taken) {
        if (!is_taking_ || records_->rebalance(lock)) return py::none();
        // Moved out, because a deserializer can let another thread make a step.
        std::vector<FetchedSlice> slices = std::move(spare_slices_);
        const std::uint64_t replacement_count = records_->replacement_count(lock);
        records_->take_next(lock, turn_length_, &slices);
        if (records_->replacement_count(lock) != replacement_count) quick_until_ = Instant();
        if (slices.empty()) return py::none();
        records_->hand_out(lock, slices, holder);
        lock.unlock();
        try {
            // If `on_taken` throws, the slice needs its batch.
            py::object record = on_taken ? first_record(slices.front(), deserializers_)
                                         : take_first_record(&slices.front(), deserializers_);
            if (on_taken) on_taken();
            slices.clear();
            spare_slices_ = std::move(slices);
            return record;
        } catch (...) {
            records_->put_back(records_->lock(), slices, 0);
            throw;
        }
    }
    void wait_until(std::uint64_t seen, Instant deadline) {
        while (changes() == seen && embedded::Producer::now() < deadline) {
            {
                const Released released;
                const Duration left = deadline - embedded::Producer::now();
                records_->wait(seen, std::min(between_signals, left));
            }
            if (PyErr_CheckSignals() != 0) throw py::error_already_set();
        }
        warn_of(outages_.get());
    }

    const std::size_t turn_length_;
    std::atomic<bool> is_taking_ = true;
    StepPermit permit_;
    Instant quick_until_;           // Guarded by the lock of the records.
    std::size_t raised_count_ = 0;  // Likewise.
    std::shared_ptr<LoopAlarm> alarm_ = std::make_shared<LoopAlarm>();
    const std::int64_t reset_to_;
    const Duration max_poll_interval_;
    Deserializers deserializers_;
    std::vector<FetchedSlice> spare_slices_;  // Empty; saves an allocation for each record.
    const std::shared_ptr<client::Outages> outages_;
    Owned<embedded::Consumer> consumer_;
    const std::shared_ptr<FetchedRecords> records_ = consumer_->records();
};

}  // namespace

void bind_consumer(py::module_& module) {
    bind_record(module);
    bind_arrow_batch(module);
    bind_record_sieve(module);
    bind_loop_watch(module);
    bind_watched_steps(module);
    bind_watched_list(module);
    module.def("count_signals", [] {
        auto counts = embedded::count_signals();
        return std::pair(counts.new_handler_count, std::move(counts.by_signal));
    });
    py::class_<PendingCall>(module, "PendingCall")
        .def("done", [](const PendingCall& call) { return call.done(); })
        .def("result", [](const PendingCall& call) { return call.result(); });
    using Committed = client::CommittedPosition;
    py::class_<Committed>(module, "CommittedPosition")
        .def_property_readonly("partition",
                               [](const Committed& self) {
                                   const auto& [topic, index] = self.partition;
                                   return Place(topic, index.value());
                               })
        .def_readonly("offset", &Committed::offset)
        .def_readonly("leader_epoch", &Committed::leader_epoch)
        .def_readonly("metadata", &Committed::metadata);
    py::class_<Consumer>(module, "Consumer")
        .def(py::init<const std::string&, const py::dict&, py::object, py::object>(),
             py::arg("bootstrap_servers"), py::arg("options"), py::arg("key_deserializer"),
             py::arg("value_deserializer"))
        .def("poll", &Consumer::poll)
        .def("poll_arrow", &Consumer::poll_arrow)
        .def("take_chunks", &Consumer::take_chunks)
        .def("expect_poll", &Consumer::expect_poll)
        .def_property_readonly("deserialized", &Consumer::deserializer)
        .def("step", &Consumer::step)
        .def("wake", &Consumer::wake)
        .def("stop_taking", &Consumer::stop_taking)
        .def("finish", &Consumer::finish)
        .def("finish_before", &Consumer::finish_before)
        .def("finished", &Consumer::finished, py::arg("since") = 0)
        .def("unfinished", &Consumer::unfinished)
        .def("take_back", &Consumer::take_back)
        .def("changes", &Consumer::changes)
        .def("wait", &Consumer::wait)
        .def("needs_poll", &Consumer::needs_poll)
        .def("descriptor", &Consumer::descriptor)
        .def("set_alarm", &Consumer::set_alarm)
        .def("clear_descriptor", &Consumer::clear_descriptor)
        .def("close_descriptor", &Consumer::close_descriptor)
        .def("set_stops", &Consumer::set_stops)
        .def("unread", &Consumer::unread)
        .def("totals", &Consumer::totals)
        .def_property_readonly("permit", &Consumer::permit)
        .def("reader",
             [](const py::object& self, Holder holder, py::object holders) {
                 return make_reader(self, self.cast<Consumer*>(), holder, std::move(holders));
             })
        .def("sift", &Consumer::sift, py::arg("timeout"), py::arg("most"), py::arg("sieve"))
        .def("assign", &Consumer::assign, py::arg("partitions"), py::arg("committed") = py::tuple())
        .def("assignment", &Consumer::assignment)
        .def("subscribe", &Consumer::subscribe, py::arg("topics"), py::arg("pattern"))
        .def("use_classic_protocol", &Consumer::use_classic_protocol)
        .def("leave", &Consumer::leave)
        .def("seek", &Consumer::seek, py::arg("partition"), py::arg("offset"), py::arg("reset_to"))
        .def("rewind", &Consumer::rewind, py::arg("partition"), py::arg("offset"),
             py::arg("leader_epoch") = -1)
        .def("forget_topic", &Consumer::forget_topic, py::arg("topic"), py::arg("id"))
        .def("pause", &Consumer::pause, py::arg("partitions"), py::arg("paused"),
             py::arg("skips_lost") = false)
        .def("states", &Consumer::states)
        .def("paused", &Consumer::paused)
        .def("state", &Consumer::state, py::arg("partition"))
        .def("revision", &Consumer::revision)
        .def("positions", &Consumer::positions, py::arg("since") = 0)
        .def("replacement_count", &Consumer::replacement_count)
        .def("rebalance", &Consumer::rebalance, py::arg("begin") = false)
        .def("rebalance_done", &Consumer::rebalance_done)
        .def("partitions", &Consumer::partitions, py::arg("topic"), py::arg("timeout"))
        .def("topics", &Consumer::topics)
        .def("list_offsets", &Consumer::list_offsets, py::arg("asked"), py::arg("timeout"),
             py::arg("includes_open") = false)
        .def("commit", &Consumer::commit, py::arg("positions"), py::arg("timeout"))
        .def("committed", &Consumer::committed, py::arg("partitions"), py::arg("timeout"))
        .def("renew", &Consumer::renew)
        .def_property_readonly("outages", &Consumer::outages)
        .def("member", &Consumer::member)
        .def("stop", &Consumer::stop, py::arg("patience") = 5.0);
}

}  // namespace pabal::bindings
