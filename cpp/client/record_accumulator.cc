#include "client/record_accumulator.h"

#include <algorithm>
#include <chrono>

#include "base/assert.h"
#include "base/varint.h"
#include "controller/topic_name.h"
#include "record/record_batch.h"

namespace pabal::client {
namespace {

// Buffer size of a partition's first batch, before it is known how full its batches become.
constexpr std::size_t first_batch_bytes = 2048;
// What a partition gets of the records without a key before it is another one's turn: Java's
// default batch.size. As in Java, the headers of batches count.
constexpr std::size_t sticky_turn_bytes = 16 << 10;
// How often the sticky partitioner looks at the clock, which is too slow for each small record.
constexpr std::size_t bytes_per_look = 2 << 10;
// The number of distinct failures. Any further ones are counted with the last of them.
constexpr std::size_t max_failures = 64;

std::size_t sized_bytes_size(std::optional<ByteView> bytes) {
    if (!bytes) return 1;
    return varint_size(static_cast<std::int32_t>(bytes->size())) + bytes->size();
}

std::size_t headers_size(std::span<const record::RecordHeader> headers) {
    std::size_t size = varint_size(static_cast<std::int32_t>(headers.size()));
    for (const auto& header : headers) {
        size += sized_bytes_size(as_bytes(header.key)) + sized_bytes_size(header.value);
    }
    return size;
}

// Writes the start of a record, up to its key. `rest_size` bytes follow.
std::uint8_t* write_record_start(std::uint8_t* to, std::int64_t timestamp_delta,
                                 std::int32_t offset_delta, std::size_t rest_size) {
    const std::size_t body =
        1 + varlong_size(timestamp_delta) + varint_size(offset_delta) + rest_size;
    to = write_varint(to, static_cast<std::int32_t>(body));
    *to++ = 0;  // Attributes: Kafka defines none for records.
    to = write_varlong(to, timestamp_delta);
    return write_varint(to, offset_delta);
}

std::uint8_t* write_sized_bytes(std::uint8_t* to, std::optional<ByteView> bytes) {
    if (!bytes) return write_varint(to, -1);
    to = write_varint(to, static_cast<std::int32_t>(bytes->size()));
    if (!bytes->empty()) std::memcpy(to, bytes->data(), bytes->size());
    return to + bytes->size();
}

// Appends the record at `from` to `to`, which has the same base timestamp. Returns the position of
// the next record.
const std::uint8_t* copy_record(const std::uint8_t* from, const std::uint8_t* end, Batch* to) {
    std::int32_t size = 0;
    std::int64_t timestamp_delta = 0;
    std::int32_t offset_delta = 0;
    from = read_varint(from, end, size);
    const std::uint8_t* const next = from + size;
    from = read_varint(read_varlong(from + 1, next, timestamp_delta), next, offset_delta);
    const auto rest_size = static_cast<std::size_t>(next - from);
    std::uint8_t* const at = write_record_start(to->content.data() + to->size_bytes,
                                                timestamp_delta, to->record_count++, rest_size);
    std::memcpy(at, from, rest_size);
    to->size_bytes = static_cast<std::size_t>(at - to->content.data()) + rest_size;
    to->max_timestamp = std::max(to->max_timestamp, to->base_timestamp + timestamp_delta);
    return next;
}

// For the shard only.
bool has_unfinished_batches(const ProducedTopic& topic) {
    return std::ranges::any_of(topic.lanes, [](const Lane& lane) {
        return lane.open || !lane.closed.empty() || !lane.retries.empty() || lane.in_flight > 0;
    });
}

// Returns true if the topic has changed, which empties `available`, and no record needs its new
// metadata yet. Asking for that would create a deleted topic again. For the shard only.
bool is_dormant(const ProducedTopic& topic) {
    return !topic.metadata_missing && topic.available.empty() && !has_unfinished_batches(topic);
}

}  // namespace

RecordAccumulator::RecordAccumulator(Options options, Prng random, std::function<Instant()> now,
                                     std::function<void()> wake, std::function<void()> notify)
    : options_(options),
      random_(random),
      now_(std::move(now)),
      wake_(std::move(wake)),
      notify_(std::move(notify)) {}

RecordAccumulator::~RecordAccumulator() = default;

Result<ProducedTopic*> RecordAccumulator::topic(const Lock& lock, std::string_view name) {
    const auto found = topics_.find(name);
    if (found != topics_.end()) return found->second.get();
    PABAL_TRY(controller::check_topic_name(name));
    auto topic = std::make_unique<ProducedTopic>();
    topic->name = std::make_shared<const std::string>(name);
    topic->batch_size = options_.batch_size;
    ProducedTopic* made = topic.get();
    topics_.emplace(std::string(name), std::move(topic));
    request_metadata(lock, made);
    return made;
}

void RecordAccumulator::request_metadata(const Lock&, ProducedTopic* topic) {
    topic->metadata_missing = true;
    incomplete_.insert(topic);
    topic->error.reset();
    metadata_requested_ = true;
    awaken();
}

PartitionIndex RecordAccumulator::choose(const Lock&, ProducedTopic* topic,
                                         std::optional<ByteView> key, std::size_t bytes) {
    const auto count = static_cast<std::int32_t>(topic->partition_count);
    const std::vector<PartitionIndex>& available = topic->available;
    ASSERT(count > 0, "the topic has partitions to choose from");
    if (options_.partitioning == Partitioning::round_robin) {
        return available[topic->turn++ % available.size()];
    }
    if (!options_.ignore_keys) {
        const auto hashed = record::partition_for_key(options_.key_partitioner, key, count);
        if (hashed) return *hashed;
    }
    if (topic->sticky >= 0) {
        Lane* lane = &topic->lanes[static_cast<std::size_t>(topic->sticky)];
        if (lane->open && lane->open->size_bytes + bytes > topic->batch_size) {
            close_open(lane);
        } else if (keeps_turn(*lane, bytes)) {
            return lane->partition;
        }
    }
    topic->sticky = available[random_.below(available.size())].value();
    topic->sticky_bytes = 0;
    return PartitionIndex(topic->sticky);
}

// Returns true if the sticky partition also gets the next record, which fits into its open batch.
bool RecordAccumulator::keeps_turn(const Lane& lane, std::size_t bytes) const {
    const std::size_t before = lane.topic->sticky_bytes;
    const std::size_t after = before + bytes;
    if (after <= std::min(lane.topic->batch_size, sticky_turn_bytes)) return true;
    // An open batch is filled first, so that no small one stays behind. Records with keys may keep
    // a batch open at all times, hence the limit of two batches, as in Java.
    if (!lane.open || after > 2 * lane.topic->batch_size) return false;
    // A batch that is overdue waits for a slow broker, which must not get longer turns than others.
    return before / bytes_per_look == after / bytes_per_look ||
           now_() <= lane.open->began + options_.linger;
}

std::size_t RecordAccumulator::size_bound(std::optional<ByteView> key,
                                          std::optional<ByteView> value,
                                          std::span<const record::RecordHeader> headers) {
    return max_varint_size + 1 + max_varlong_size + max_varint_size + sized_bytes_size(key) +
           sized_bytes_size(value) + headers_size(headers);
}

bool RecordAccumulator::has_room(const Lock&, std::size_t bytes) const {
    return used_bytes_ + bytes <= options_.buffer_memory;
}

Batch* RecordAccumulator::begin(Lane* lane, std::size_t first_bytes) {
    auto batch = std::make_unique<Batch>();
    batch->id = next_id_++;
    batch->lane = lane;
    batch->delivery =
        std::make_shared<Delivery>(shared_from_this(), lane->topic->name, lane->partition);
    batch->content =
        Buffer(std::max(first_bytes, std::min(lane->topic->batch_size,
                                              std::max(lane->usual_bytes, first_batch_bytes))));
    batch->began = now_();
    if (lane->partition.value() == lane->topic->sticky) {
        lane->topic->sticky_bytes += record::header_size;
    }
    outstanding_.insert(batch->id);
    lane->open = std::move(batch);
    list(lane);
    awaken();
    return lane->open.get();
}

void RecordAccumulator::close_open(Lane* lane) {
    lane->usual_bytes = lane->open->content.size();
    lane->closed.push_back(std::move(lane->open));
    awaken();
}

RecordAccumulator::Appended RecordAccumulator::append(
    const Lock&, Lane* lane, WallTime timestamp, std::optional<ByteView> key,
    std::optional<ByteView> value, std::span<const record::RecordHeader> headers) {
    const std::size_t key_size = sized_bytes_size(key);
    const std::size_t value_size = sized_bytes_size(value);
    const std::size_t headers_bytes = headers.empty() ? 1 : headers_size(headers);
    const std::size_t bound = max_varint_size + 1 + max_varlong_size + max_varint_size + key_size +
                              value_size + headers_bytes;
    const std::size_t batch_size = lane->topic->batch_size;
    Batch* batch = lane->open.get();
    if (batch != nullptr && batch->size_bytes + bound > batch_size) {
        close_open(lane);
        batch = nullptr;
    }
    if (batch == nullptr) {
        batch = begin(lane, bound);
        batch->base_timestamp = batch->max_timestamp = timestamp.milliseconds;
    } else if (batch->size_bytes + bound > batch->content.size()) {
        Buffer larger(
            std::max(batch->size_bytes + bound, std::min(batch->content.size() * 4, batch_size)));
        std::memcpy(larger.data(), batch->content.data(), batch->size_bytes);
        batch->content = std::move(larger);
    }
    const auto timestamp_delta =
        static_cast<std::int64_t>(static_cast<std::uint64_t>(timestamp.milliseconds) -
                                  static_cast<std::uint64_t>(batch->base_timestamp));
    std::uint8_t* const begin_at = batch->content.data() + batch->size_bytes;
    std::uint8_t* at = write_record_start(begin_at, timestamp_delta, batch->record_count,
                                          key_size + value_size + headers_bytes);
    at = write_sized_bytes(at, key);
    at = write_sized_bytes(at, value);
    at = write_varint(at, static_cast<std::int32_t>(headers.size()));
    for (const auto& header : headers) {
        at = write_sized_bytes(at, as_bytes(header.key));
        at = write_sized_bytes(at, header.value);
    }
    const auto written = static_cast<std::size_t>(at - begin_at);
    batch->size_bytes += written;
    used_bytes_ += written;
    if (lane->partition.value() == lane->topic->sticky) lane->topic->sticky_bytes += written;
    if (timestamp.milliseconds > batch->max_timestamp) {
        batch->max_timestamp = timestamp.milliseconds;
    }
    ++outstanding_records_;
    return {&batch->delivery, static_cast<std::uint32_t>(batch->record_count++)};
}

void RecordAccumulator::wait(std::uint64_t seen, Duration limit) {
    Lock lock(mutex_);
    if (changes_ != seen) return;
    ++waiting_;
    condition_.wait_for(lock, std::chrono::nanoseconds(limit.to_nanoseconds()),
                        [&] { return changes_ != seen; });
    --waiting_;
}

std::uint64_t RecordAccumulator::flush(const Lock&) {
    flushed_before_ = next_id_;
    awaken();
    return next_id_;
}

bool RecordAccumulator::ended_before(const Lock&, std::uint64_t id) const {
    return outstanding_.empty() || *outstanding_.begin() >= id;
}

void RecordAccumulator::hurry(const Lock&, const Delivery* delivery) {
    const auto found = topics_.find(*delivery->topic);
    const auto index = static_cast<std::size_t>(delivery->partition.value());
    if (found == topics_.end() || index >= found->second->lanes.size()) return;
    Batch* open = found->second->lanes[index].open.get();
    if (open == nullptr || open->delivery.get() != delivery || open->hurried) return;
    open->hurried = true;
    awaken();
}

std::vector<std::shared_ptr<Delivery>> RecordAccumulator::take_ended(const Lock&) {
    return std::exchange(ended_deliveries_, {});
}

std::vector<RecordAccumulator::Failure> RecordAccumulator::take_failures(const Lock&) {
    return std::exchange(failures_, {});
}

RecordAccumulator::Work RecordAccumulator::survey() {
    Lock lock(mutex_);
    awake_ = false;
    Work work;
    work.metadata_requested = std::exchange(metadata_requested_, false);
    std::erase_if(incomplete_, [](const ProducedTopic* topic) {
        return !topic->metadata_missing &&
               (topic->available.empty() || topic->available.size() >= topic->partition_count);
    });
    work.metadata_missing = !incomplete_.empty();
    std::erase_if(listed_, [](Lane* lane) {
        lane->listed = lane->open != nullptr || !lane->closed.empty();
        return !lane->listed;
    });
    work.lanes = listed_;
    return work;
}

std::unique_ptr<Batch> RecordAccumulator::pull(Lane* lane, Instant now, Instant* due) {
    Lock lock(mutex_);
    if (lane->closed.empty() && lane->open) {
        const Batch& open = *lane->open;
        const Instant ripe = open.began + options_.linger;
        const bool short_of_memory = used_bytes_ > options_.buffer_memory / 8 * 7;
        if (ripe > now && !open.hurried && open.id >= flushed_before_ && !short_of_memory) {
            *due = ripe;
            return nullptr;
        }
        lane->closed.push_back(std::move(lane->open));
    }
    if (lane->closed.empty()) return nullptr;
    auto batch = std::move(lane->closed.front());
    lane->closed.pop_front();
    return batch;
}

void RecordAccumulator::set_partitions(const std::string& name, std::size_t count,
                                       std::vector<PartitionIndex> with_leader) {
    Lock lock(mutex_);
    const auto found = topics_.find(name);
    if (found == topics_.end()) return;
    ProducedTopic& topic = *found->second;
    topic.metadata_missing = false;
    topic.error.reset();
    while (topic.lanes.size() < count) {
        Lane& lane = topic.lanes.emplace_back();
        lane.topic = &topic;
        lane.partition = PartitionIndex(static_cast<std::int32_t>(topic.lanes.size() - 1));
    }
    topic.partition_count = count;
    if (with_leader.empty()) {
        for (std::size_t index = 0; index < count; ++index)
            with_leader.push_back(topic.lanes[index].partition);
    }
    if (with_leader != topic.available) topic.sticky = -1;
    topic.available = std::move(with_leader);
    incomplete_.insert(&topic);
    changed();
}

void RecordAccumulator::set_error(const std::string& name, Error error) {
    Lock lock(mutex_);
    const auto found = topics_.find(name);
    if (found == topics_.end()) return;
    ProducedTopic& topic = *found->second;
    const bool is_needed = topic.metadata_missing || has_unfinished_batches(topic);
    if (error.code == ErrorCode::unknown_topic_or_partition && !is_needed) topic.available.clear();
    topic.error = std::move(error);
    changed();
}

std::vector<std::string> RecordAccumulator::topic_names() {
    const Lock lock(mutex_);
    std::vector<std::string> names;
    for (const auto& [name, topic] : topics_) {
        if (!is_dormant(*topic)) names.push_back(name);
    }
    return names;
}

std::vector<std::string> RecordAccumulator::topic_names(const Lock&) const {
    std::vector<std::string> names;
    for (const auto& [name, topic] : topics_) names.push_back(name);
    return names;
}

std::array<std::unique_ptr<Batch>, 2> RecordAccumulator::split(std::unique_ptr<Batch> batch,
                                                               ByteView records) {
    ASSERT(batch->record_count > 1, "only a batch of several records can be split");
    std::array<std::unique_ptr<Batch>, 2> halves;
    for (auto& half : halves) {
        half = std::make_unique<Batch>();
        half->id = batch->id;
        half->lane = batch->lane;
        half->delivery = batch->delivery;
        half->first_index = batch->first_index;
        half->content = Buffer(records.size());
        half->base_timestamp = batch->base_timestamp;
        half->began = batch->began;
        half->base_sequence = batch->base_sequence;
        half->producer_id = batch->producer_id;
        half->producer_epoch = batch->producer_epoch;
        half->may_be_written = batch->may_be_written;
    }
    Batch& first = *halves[0];
    Batch& second = *halves[1];
    const std::uint8_t* at = records.data();
    const std::uint8_t* const end = at + records.size();
    do {
        at = copy_record(at, end, &first);
    } while (at < records.data() + records.size() / 2 &&
             first.record_count + 1 < batch->record_count);
    while (at < end) at = copy_record(at, end, &second);
    second.first_index += static_cast<std::uint32_t>(first.record_count);
    if (second.base_sequence != record::no_sequence) {
        second.base_sequence = record::sequence_after(second.base_sequence, first.record_count);
    }

    Lock lock(mutex_);
    ++batch->delivery->batches;
    used_bytes_ += first.size_bytes + second.size_bytes;
    used_bytes_ -= batch->size_bytes;
    std::size_t& batch_size = batch->lane->topic->batch_size;
    batch_size = std::min(batch_size, records.size() / 2);
    return halves;
}

void RecordAccumulator::complete(std::unique_ptr<Batch> batch, std::int64_t base_offset,
                                 WallTime append_time) {
    Lock lock(mutex_);
    batch->delivery->outcomes[batch->first_index] = {std::nullopt, base_offset, append_time};
    end(std::move(batch), false);
}

void RecordAccumulator::fail(std::unique_ptr<Batch> batch, Error error) {
    Lock lock(mutex_);
    Delivery& delivery = *batch->delivery;
    const auto same = std::find_if(failures_.begin(), failures_.end(), [&](const Failure& other) {
        return other.topic == delivery.topic && other.partition == delivery.partition &&
               other.error.code == error.code;
    });
    const auto count = static_cast<std::size_t>(batch->record_count);
    if (same != failures_.end()) {
        same->record_count += count;
    } else if (failures_.size() >= max_failures) {
        failures_.back().record_count += count;
    } else {
        failures_.push_back({delivery.topic, delivery.partition, error, count});
    }
    delivery.outcomes[batch->first_index].error = std::move(error);
    end(std::move(batch), true);
}

void RecordAccumulator::report_to(const Lock&, const std::shared_ptr<DeliveryLog>& log) {
    const bool is_added = std::any_of(delivery_logs_.begin(), delivery_logs_.end(),
                                      [&](const auto& one) { return one.lock() == log; });
    if (!is_added) delivery_logs_.push_back(log);
}

void RecordAccumulator::end(std::unique_ptr<Batch> batch, bool failed) {
    std::erase_if(delivery_logs_, [&](const std::weak_ptr<DeliveryLog>& entry) {
        const auto log = entry.lock();
        if (log) {
            log->add({batch->delivery->topic, batch->delivery->partition, batch->record_count,
                      batch->began, now_(), failed});
        }
        return !log;
    });
    const auto count = static_cast<std::size_t>(batch->record_count);
    if (failed) {
        totals_.failed_count += count;
    } else {
        totals_.record_count += count;
        totals_.size_bytes += batch->size_bytes;
        ++totals_.batch_count;
    }
    if (batch->attempts > 1) totals_.retry_count += static_cast<std::uint64_t>(batch->attempts - 1);
    outstanding_records_ -= count;
    used_bytes_ -= batch->size_bytes;
    if (--batch->delivery->batches == 0) {
        outstanding_.erase(batch->id);
        batch->delivery->done.store(true, std::memory_order_release);
        if (batch->delivery->watched) {
            ended_deliveries_.push_back(batch->delivery);
            if (ended_deliveries_.size() == 1) notify_();
        }
    }
    changed();
}

std::vector<std::unique_ptr<Batch>> RecordAccumulator::take_begun_before(Instant instant) {
    Lock lock(mutex_);
    std::vector<std::unique_ptr<Batch>> old;
    for (Lane* lane : listed_) {
        while (!lane->closed.empty() && lane->closed.front()->began <= instant) {
            old.push_back(std::move(lane->closed.front()));
            lane->closed.pop_front();
        }
        if (lane->open && lane->closed.empty() && lane->open->began <= instant) {
            old.push_back(std::move(lane->open));
        }
    }
    return old;
}

Instant RecordAccumulator::earliest() {
    Lock lock(mutex_);
    Instant earliest = Instant::never();
    for (const Lane* lane : listed_) {
        const Batch* first = lane->closed.empty() ? lane->open.get() : lane->closed.front().get();
        if (first != nullptr) earliest = std::min(earliest, first->began);
    }
    return earliest;
}

void RecordAccumulator::close(Error why) {
    {
        Lock lock(mutex_);
        closed_ = true;
        changed();
    }
    for (auto& batch : take_begun_before(Instant::never())) fail(std::move(batch), why);
}

void RecordAccumulator::list(Lane* lane) {
    if (lane->listed) return;
    lane->listed = true;
    listed_.push_back(lane);
}

void RecordAccumulator::awaken() {
    if (awake_ || closed_) return;
    awake_ = true;
    wake_();
}

void RecordAccumulator::changed() {
    ++changes_;
    if (waiting_ > 0) condition_.notify_all();
}

}  // namespace pabal::client
