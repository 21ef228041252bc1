#include "log/producer_state.h"

#include <algorithm>

#include "base/big_endian.h"
#include "base/crc32c.h"
#include "base/probe.h"
#include "log/partition_log.h"

namespace pabal::log {
namespace {

std::int32_t first_sequence(std::int32_t last_sequence, std::int32_t offset_delta) {
    return static_cast<std::int32_t>((std::int64_t{last_sequence} - offset_delta) & INT32_MAX);
}

bool in_sequence(std::int32_t last, std::int32_t next) {
    return next == std::int64_t{last} + 1 || (next == 0 && last == INT32_MAX);
}

// Sequence numbers wrap around.
bool is_at_or_before(std::int32_t sequence, std::int32_t other) {
    return ((std::int64_t{other} - sequence) & INT32_MAX) < INT32_MAX / 2;
}

Error refusal(ErrorCode code, const ProducerBatch& batch, const char* what, std::int64_t in_batch,
              std::int64_t in_log) {
    return Error{code, "producer " + std::to_string(batch.producer.value()) + " at offset " +
                           std::to_string(batch.base_offset.value()) + ": " + what + " " +
                           std::to_string(in_batch) +
                           ", last in the log: " + std::to_string(in_log)};
}

}  // namespace

// The batches before the open transaction have ended, so a snapshot needs no field for this.
bool ProducerState::Producer::has_used_up(const ProducerBatch& batch) const {
    if (!batch.transactional || SABOTAGED("ended-transaction-has-duplicates")) return false;
    for (int i = batch_count - 1; i >= 0; --i) {
        if (!transaction_start || batches[i].last_offset < *transaction_start)
            return is_at_or_before(batch.base_sequence, batches[i].last_sequence);
    }
    return false;
}

void ProducerState::Producer::take_epoch(ProducerEpoch next) {
    if (epoch == next) return;
    epoch = next;
    batch_count = 0;
}

void ProducerState::Producer::remember(const Batch& batch) {
    if (batch_count == remembered_batches) {
        std::move(batches.begin() + 1, batches.end(), batches.begin());
        --batch_count;
    }
    batches[batch_count++] = batch;
}

std::optional<ProducerState::Written> ProducerState::duplicate_of(
    const ProducerBatch& batch) const {
    const auto found = producers_.find(batch.producer);
    if (found == producers_.end() || found->second.epoch != batch.epoch) return std::nullopt;
    const Producer& producer = found->second;
    // After an abort, librdkafka sends other records under the numbers of a batch that it believes
    // unwritten. Invariant: ended-transaction-has-no-duplicates.
    if (producer.has_used_up(batch)) return std::nullopt;
    for (int i = 0; i < producer.batch_count; ++i) {
        const Batch& previous = producer.batches[i];
        if (previous.last_sequence == batch.last_sequence &&
            first_sequence(previous.last_sequence, previous.offset_delta) == batch.base_sequence) {
            return Written{previous.last_offset - previous.offset_delta, previous.last_offset,
                           previous.timestamp};
        }
    }
    return std::nullopt;
}

Status ProducerState::check(const ProducerBatch& batch, AppendOrigin origin) const {
    const auto found = producers_.find(batch.producer);
    // An unknown producer may have expired, so any sequence number is possible.
    if (found == producers_.end()) return {};
    const Producer& producer = found->second;
    // Invariant: fenced-producer-writes-nothing.
    if (batch.epoch < producer.epoch && !SABOTAGED("producer-epoch-is-not-checked")) {
        return refusal(ErrorCode::invalid_producer_epoch, batch, "epoch", batch.epoch.value(),
                       producer.epoch.value());
    }
    if (batch.marker) {
        if (batch.marker->coordinator_epoch < producer.coordinator_epoch) {
            return refusal(ErrorCode::transaction_coordinator_fenced, batch,
                           "stale coordinator epoch", batch.marker->coordinator_epoch,
                           producer.coordinator_epoch);
        }
        return {};
    }
    if (origin == AppendOrigin::client) {
        if (batch.epoch != producer.epoch) {
            if (batch.base_sequence != 0 && producer.epoch != no_producer_epoch) {
                return refusal(ErrorCode::out_of_order_sequence_number, batch,
                               "a new producer epoch must begin with sequence number 0, got",
                               batch.base_sequence, producer.last_sequence());
            }
        } else if (producer.has_used_up(batch)) {
            // Clients then abort and take a new epoch (KIP-360). A gap is fatal for librdkafka.
            REACHED("sequence-of-an-ended-transaction");
            return refusal(ErrorCode::unknown_producer_id, batch,
                           "a transaction that has ended has used sequence number",
                           batch.base_sequence, producer.last_sequence());
        } else if (producer.epoch != no_producer_epoch &&
                   !in_sequence(producer.last_sequence(), batch.base_sequence)) {
            return refusal(ErrorCode::out_of_order_sequence_number, batch,
                           "out-of-order sequence number", batch.base_sequence,
                           producer.last_sequence());
        }
    }
    if (producer.transaction_start && !batch.transactional) {
        return refusal(ErrorCode::invalid_txn_state, batch,
                       "non-transactional batch during an open transaction, sequence number",
                       batch.base_sequence, producer.last_sequence());
    }
    return {};
}

std::optional<CompletedTransaction> ProducerState::appended(const ProducerBatch& batch,
                                                            WallTime now) {
    Producer& producer = producers_[batch.producer];
    producer.active_at = std::max(batch.max_timestamp, now.milliseconds);
    if (!batch.marker) {
        producer.take_epoch(batch.epoch);
        producer.remember({batch.last_sequence,
                           static_cast<std::int32_t>(batch.last_offset - batch.base_offset),
                           batch.last_offset, batch.max_timestamp});
        producer.last_timestamp = batch.max_timestamp;
        if (batch.transactional && !producer.transaction_start) {
            producer.transaction_start = batch.base_offset;
            open_transactions_[batch.base_offset] = {batch.producer, Offset(-1)};
        }
        return std::nullopt;
    }

    const std::optional<Offset> start = producer.transaction_start;
    producer.take_epoch(batch.epoch);
    producer.coordinator_epoch = batch.marker->coordinator_epoch;
    producer.transaction_start.reset();
    producer.last_timestamp = batch.max_timestamp;
    if (!start) return std::nullopt;  // A marker of an empty transaction changes nothing.

    open_transactions_.erase(*start);
    completed_transactions_[*start] = {batch.producer, batch.last_offset};
    const Offset stable =
        open_transactions_.empty() ? batch.last_offset + 1 : open_transactions_.begin()->first;
    return CompletedTransaction{batch.producer, *start, batch.last_offset, stable,
                                batch.marker->abort};
}

std::vector<ActiveProducer> ProducerState::active_producers() const {
    std::vector<ActiveProducer> all;
    all.reserve(producers_.size());
    for (const auto& [id, producer] : producers_) all.push_back(describe(id, producer));
    return all;
}

std::optional<ActiveProducer> ProducerState::active_producer(ProducerId producer) const {
    const auto found = producers_.find(producer);
    if (found == producers_.end()) return std::nullopt;
    return describe(producer, found->second);
}

ActiveProducer ProducerState::describe(ProducerId id, const Producer& producer) {
    std::optional<Offset> last_data_offset;
    if (producer.batch_count > 0)
        last_data_offset = producer.batches[producer.batch_count - 1].last_offset;
    return {id,
            producer.epoch,
            producer.last_sequence(),
            producer.last_timestamp,
            producer.coordinator_epoch,
            producer.transaction_start,
            last_data_offset};
}

std::optional<Offset> ProducerState::first_unstable_offset(Offset high_watermark) const {
    std::optional<Offset> first;
    if (!open_transactions_.empty()) first = open_transactions_.begin()->first;
    for (const auto& [start, transaction] : completed_transactions_) {
        if (first && *first <= start) break;
        if (transaction.last_offset < high_watermark) continue;
        first = start;
        break;
    }
    return first;
}

void ProducerState::forget_completed_below(Offset high_watermark) {
    std::erase_if(completed_transactions_,
                  [&](const auto& entry) { return entry.second.last_offset < high_watermark; });
}

void ProducerState::forget_expired(WallTime now, Duration expiration) {
    std::erase_if(producers_,
                  [&](const auto& entry) { return entry.second.is_expired(now, expiration); });
}

bool ProducerState::has_expired(WallTime now, Duration expiration) const {
    return std::ranges::any_of(
        producers_, [&](const auto& entry) { return entry.second.is_expired(now, expiration); });
}

namespace {

constexpr std::int16_t snapshot_version = 1;
constexpr std::size_t snapshot_crc_position = 2;
constexpr std::size_t snapshot_entries_position = 6;  // The CRC covers everything from here on.
constexpr std::size_t snapshot_header_size = 10;
constexpr std::size_t snapshot_entry_size = 46;

}  // namespace

std::string ProducerState::snapshot() const {
    const auto entries = [](const Producer& producer) {
        return std::max<std::size_t>(producer.batch_count, 1);
    };
    const auto is_backdated = [](const Producer& producer) {
        constexpr std::int64_t usual_delay_milliseconds = 1000;
        return producer.active_at - usual_delay_milliseconds > producer.last_timestamp;
    };
    std::size_t count = 0;
    for (const auto& [id, producer] : producers_)
        count += entries(producer) + (is_backdated(producer) ? 1 : 0);
    std::string content(snapshot_header_size + count * snapshot_entry_size, '\0');
    auto* at = reinterpret_cast<std::uint8_t*>(content.data());
    store_big_endian(at, snapshot_version);
    store_big_endian(at + snapshot_entries_position, static_cast<std::int32_t>(count));
    std::uint8_t* entry = at + snapshot_header_size;
    const auto put = [&](ProducerId id, const Producer& producer, std::size_t index,
                         std::int64_t timestamp) {
        const Batch batch = producer.batch_count > 0 ? producer.batches[index] : Batch{};
        store_big_endian(entry, id.value());
        store_big_endian(entry + 8, producer.epoch.value());
        store_big_endian(entry + 10, batch.last_sequence);
        store_big_endian(entry + 14, batch.last_offset.value());
        store_big_endian(entry + 22, batch.offset_delta);
        store_big_endian(entry + 26, timestamp);
        store_big_endian(entry + 34, producer.coordinator_epoch);
        store_big_endian(entry + 38, producer.transaction_start.value_or(Offset(-1)).value());
        entry += snapshot_entry_size;
    };
    for (const auto& [id, producer] : producers_) {
        if (is_backdated(producer)) put(id, producer, entries(producer) - 1, producer.active_at);
        for (std::size_t i = 0; i < entries(producer); ++i)
            put(id, producer, i, producer.last_timestamp);
    }
    store_big_endian(at + snapshot_crc_position,
                     crc32c(as_bytes(content).subspan(snapshot_entries_position)));
    return content;
}

Status ProducerState::load_snapshot(ByteView content) {
    const auto bad = [](std::string what) {
        return Error{ErrorCode::corrupt_message, "producer snapshot: " + std::move(what)};
    };
    if (content.size() < snapshot_header_size) return bad("shorter than its header");
    const std::uint8_t* at = content.data();
    if (const auto version = load_big_endian<std::int16_t>(at); version != snapshot_version) {
        return bad("version " + std::to_string(version) + " is not supported, expected 1");
    }
    if (load_big_endian<std::uint32_t>(at + snapshot_crc_position) !=
        crc32c(content.subspan(snapshot_entries_position))) {
        return bad("its checksum is wrong");
    }
    const auto count = load_big_endian<std::int32_t>(at + snapshot_entries_position);
    if (count < 0 || content.size() - snapshot_header_size !=
                         static_cast<std::size_t>(count) * snapshot_entry_size) {
        return bad("its size does not match " + std::to_string(count) + " entries");
    }

    *this = ProducerState();
    for (std::int32_t i = 0; i < count; ++i) {
        const std::uint8_t* entry =
            at + snapshot_header_size + std::size_t(i) * snapshot_entry_size;
        const ProducerId id(load_big_endian<std::int64_t>(entry));
        const auto last_timestamp = load_big_endian<std::int64_t>(entry + 26);
        const Offset start(load_big_endian<std::int64_t>(entry + 38));
        Producer& producer = producers_[id];
        // The entry before this one only told the time of the last append.
        if (last_timestamp < producer.last_timestamp) producer.batch_count = 0;
        producer.active_at = std::max(producer.active_at, last_timestamp);
        producer.epoch = ProducerEpoch(load_big_endian<std::int16_t>(entry + 8));
        producer.last_timestamp = last_timestamp;
        producer.coordinator_epoch = load_big_endian<std::int32_t>(entry + 34);
        if (start >= Offset(0)) {
            producer.transaction_start = start;
            open_transactions_[start] = {id, Offset(-1)};
        }
        const Offset last_offset(load_big_endian<std::int64_t>(entry + 14));
        if (last_offset >= Offset(0)) {
            producer.remember({load_big_endian<std::int32_t>(entry + 10),
                               load_big_endian<std::int32_t>(entry + 22), last_offset,
                               last_timestamp});
        }
    }
    return {};
}

}  // namespace pabal::log
