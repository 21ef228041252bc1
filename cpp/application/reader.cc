#include "application/reader.h"

#include <algorithm>

#include "application/errors.h"
#include "client/log_truncation.h"
#include "client/record_cursor.h"

namespace pabal::application {
namespace {

// Fetch responses tell tasks that their inputs are silent, so time goes on in steps of this size.
constexpr Duration longest_fetch_wait = Duration::milliseconds(100);
constexpr std::size_t largest_response_bytes = 8 << 20;

client::Consumer::Options consumer_options(const Context& context, std::int64_t reset_to) {
    client::Consumer::Options options;
    options.brokers = context.settings.brokers;
    options.group.group_id = context.plan().id;
    options.group.protocol = client::GroupMembership::Protocol::classic;
    options.group.require_stable = true;
    options.reset_to = reset_to;
    options.buffer_bytes = context.budget.fetched_bytes;
    options.max_bytes =
        static_cast<std::int32_t>(std::min(options.buffer_bytes / 4, largest_response_bytes));
    options.max_wait = longest_fetch_wait;
    options.read_committed = true;
    return options;
}

std::string_view view_of(const std::uint8_t* data, std::ptrdiff_t size) {
    if (size < 0) return {};
    return {reinterpret_cast<const char*>(data), static_cast<std::size_t>(size)};
}

}  // namespace

Reader::Reader(io::Ports* ports, Prng random, const Context* context, std::int64_t reset_to,
               std::function<void()> changed)
    : buffer_bytes_(context->budget.fetched_bytes),
      pump_(&ports->clock, [this] { consumer_.pump(); }),
      fetched_(std::make_shared<client::FetchedRecords>([this] { pump_.wake_at(Instant()); },
                                                        std::move(changed))),
      consumer_(ports, random, consumer_options(*context, reset_to), fetched_) {}

Reader::Partition Reader::add(const client::CommittedPosition& start, std::int64_t reset_to) {
    fetched_->add(start, reset_to);
    return fetched_->assigned(fetched_->lock()).at(start.partition);
}

void Reader::remove(const Partition& partition) {
    fetched_->remove({*partition->topic, partition->partition});
}

void Reader::seek(const Partition& partition, std::int64_t offset) {
    fetched_->seek(fetched_->lock(), partition.get(), offset, client::Assigned::log_start);
}

void Reader::set_paused(const Partition& partition, bool is_paused) {
    if (std::exchange(partition->paused, is_paused) == is_paused) return;
    partition->take_end();  // Only later responses count.
    fetched_->partition_changed(fetched_->lock(), partition.get());
}

std::vector<Reader::Partition> Reader::with_records() {
    std::vector<Partition> partitions;
    const auto lock = fetched_->lock();
    for (const auto& [name, partition] : fetched_->turns(lock)) {
        if (!partition->paused && !partition->ready.empty()) partitions.push_back(partition);
    }
    return partitions;
}

std::span<const streams::Record> Reader::take(const Partition& partition, std::size_t most) {
    slices_.clear();
    const std::size_t count = fetched_->take_from(fetched_->lock(), partition, most, &slices_);
    if (records_.size() < count) records_.resize(count);
    streams::Record* record = records_.data();
    for (const client::FetchedSlice& slice : slices_) {
        for (client::RecordCursor cursor(slice); !cursor.at_end(); ++record) {
            const client::RecordParts parts = cursor.next();
            const std::uint8_t* headers = parts.value + std::max(parts.value_size, 0);
            record->key = view_of(parts.key, parts.key_size);
            record->value = view_of(parts.value, parts.value_size);
            record->headers = view_of(headers, parts.header_count > 0 ? cursor.at() - headers : -1);
            record->timestamp = parts.timestamp;
            record->offset = parts.offset;
        }
    }
    return {records_.data(), count};
}

std::optional<WallTime> Reader::take_end(const Partition& partition) {
    return partition->ready.empty() ? partition->take_end() : std::nullopt;
}

Status Reader::take_error() {
    while (const auto error = fetched_->take_error(fetched_->lock())) {
        if (is_fatal(error->code) || error->code == ErrorCode::offset_out_of_range) return *error;
        if (error->code == client::log_truncation) return *error;
        // The consumer would fetch the same bytes for ever.
        if (error->code == ErrorCode::corrupt_message) return fatal(error->message);
    }
    return {};
}

std::size_t Reader::fetched_bytes() {
    return fetched_->ready_bytes(fetched_->lock());
}

io::Task<void> Reader::stop() {
    pump_.stop();
    co_await consumer_.stop();
}

}  // namespace pabal::application
