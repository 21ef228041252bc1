#include "sim/client/records.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <set>

#include "base/prng.h"
#include "record/compression.h"
#include "record/control_record.h"
#include "record/record.h"
#include "record/record_batch.h"
#include "sim/trace.h"

namespace pabal::sim {
namespace {

constexpr std::uint64_t largest_padding_bytes = 600;
constexpr std::size_t inflated_bytes_max = 16 << 20;

// The padding repeats four letters, so that it can be compressed. Each random byte gives four of
// them.
constexpr auto letters = [] {
    std::array<std::array<char, 4>, 256> all{};
    for (std::size_t chance = 0; chance < all.size(); ++chance) {
        for (std::size_t i = 0; i < 4; ++i) {
            all[chance][i] = static_cast<char>('a' + (chance >> 2 * i & 3));
        }
    }
    return all;
}();

// Space for two numbers, the padding, and the bytes written beyond its end.
using Room = std::array<char, 48 + largest_padding_bytes + 32>;

// Writes the value of `record` into `room`. Each record is written once and compared whenever it is
// read.
std::string_view write_value(const RecordId& record, Room& room) {
    char* const limit = room.data() + room.size();
    char* at = std::to_chars(room.data(), limit, record.client).ptr;
    *at++ = ':';
    at = std::to_chars(at, limit, record.number).ptr;
    *at++ = ':';
    Prng padding(static_cast<std::uint64_t>(record.client) << 40 ^
                 static_cast<std::uint64_t>(record.number));
    const char* const end = at + padding.below(largest_padding_bytes);
    while (at < end) {
        auto chance = padding.next();
        for (int i = 0; i < 8; ++i, chance >>= 8, at += 4) {
            std::memcpy(at, letters[chance & 0xFF].data(), 4);
        }
    }
    return {room.data(), end};
}

// Finds the records that a read_committed consumer skips, batch by batch (KIP-98).
class Hidden {
public:
    explicit Hidden(const AbortedTransactions& aborted) {
        if (aborted) aborted_ = *aborted;
        std::sort(aborted_.begin(), aborted_.end(), [](const auto& one, const auto& other) {
            return one.first_offset < other.first_offset;
        });
    }

    bool holds(const record::RecordBatchView& batch) {
        for (; next_ < aborted_.size(); ++next_) {
            if (aborted_[next_].first_offset > batch.last_offset()) break;
            producers_.insert(aborted_[next_].producer_id);
        }
        return batch.is_transactional() && producers_.contains(batch.producer_id());
    }
    void ended(ProducerId producer) { producers_.erase(producer); }

private:
    std::vector<wire::FetchResponse::AbortedTransaction> aborted_;  // Ordered by first offset.
    std::size_t next_ = 0;
    // Producers with an aborted transaction at the current position.
    std::set<ProducerId> producers_;
};

// Reads the content of an unknown batch.
Result<KnownBatches::Content> read_batch(const Bytes& bytes, const record::RecordBatchView& batch,
                                         record::Codecs& codecs) {
    if (!batch.crc_is_right()) {
        return Error{ErrorCode::corrupt_message, "the batch at offset " +
                                                     std::to_string(batch.base_offset().value()) +
                                                     " has a wrong checksum"};
    }
    PABAL_TRY_ASSIGN(const auto inflated,
                     record::inflate_records(bytes, batch, codecs, inflated_bytes_max));
    record::RecordReader reader(batch, inflated);
    KnownBatches::Content content;
    while (true) {
        PABAL_TRY_ASSIGN(const auto read, reader.next());
        if (!read) return content;
        const auto offset_delta = static_cast<std::int32_t>(read->offset - batch.base_offset());
        if (!batch.is_control()) {
            const auto record = read->value ? record_of(*read->value) : RecordId();
            content.records.push_back({offset_delta, record});
            continue;
        }
        content.records.push_back({offset_delta, RecordId()});
        if (read->key) content.control = record::control_record_type(*read->key);
    }
}

// Returns a fingerprint of everything that no broker changes, which excludes base offset, length
// and leader epoch.
std::uint64_t fingerprint_of_batch(ByteView batch) {
    return fingerprint(batch.subspan(record::magic_position));
}

}  // namespace

std::string value_of(const RecordId& record) {
    Room room;
    return std::string(write_value(record, room));
}

RecordId record_of(ByteView value) {
    RecordId record;
    const auto text = as_text(value);
    const char* end = text.data() + text.size();
    const auto client = std::from_chars(text.data(), end, record.client);
    if (client.ec != std::errc() || client.ptr == end || *client.ptr != ':') return {};
    const auto number = std::from_chars(client.ptr + 1, end, record.number);
    if (number.ec != std::errc()) return {};
    Room room;
    record.damaged = write_value(record, room) != text;
    return record;
}

const KnownBatches::Content* KnownBatches::find(ByteView batch) const {
    const auto entry = contents_.find(fingerprint_of_batch(batch));
    return entry == contents_.end() ? nullptr : &entry->second;
}

const KnownBatches::Content* KnownBatches::note(ByteView batch, Content content) {
    auto& noted = contents_[fingerprint_of_batch(batch)];
    noted = std::move(content);
    return &noted;
}

Bytes build_batch(const SentBatch& batch, const record::BatchOptions& options, WallTime timestamp,
                  record::Codecs& codecs, KnownBatches& batches) {
    record::RecordBatchBuilder builder(options);
    const std::string key = "client-" + std::to_string(batch.client);
    Room room;
    KnownBatches::Content content;
    std::int32_t offset_delta = 0;
    for (const auto number : batch.numbers) {
        const RecordId record{batch.client, number};
        builder.append(timestamp, as_bytes(key), as_bytes(write_value(record, room)));
        content.records.push_back({offset_delta++, record});
    }
    auto bytes = builder.build(codecs);
    batches.note(bytes, std::move(content));
    return bytes;
}

Result<std::vector<ReadRecord>> read_records(const Rope& records, record::Codecs& codecs,
                                             KnownBatches& batches,
                                             const AbortedTransactions& aborted) {
    std::vector<ReadRecord> found;
    Hidden hidden(aborted);
    const auto bytes = records.flatten();
    if (!bytes) return Error{ErrorCode::corrupt_message, "the records could not be read"};
    record::BatchWalker walker(*bytes);
    while (true) {
        PABAL_TRY_ASSIGN(const auto batch, walker.next());
        if (!batch) break;
        const auto* content = batches.find(batch->bytes());
        if (!content) {
            PABAL_TRY_ASSIGN(auto read, read_batch(*bytes, *batch, codecs));
            content = batches.note(batch->bytes(), std::move(read));
        }
        const bool is_marker = batch->is_control();
        const bool is_hidden = hidden.holds(*batch) && !is_marker;
        if (found.empty()) found.reserve(content->records.size());
        const bool resets = content->control == record::ControlRecordType::producer_reset;
        const ProducerId producer =
            batch->is_transactional() ? batch->producer_id() : no_producer_id;
        for (const auto& [offset_delta, record] : content->records) {
            const Offset offset = batch->base_offset() + offset_delta;
            found.push_back({offset, record, is_marker, is_hidden, resets, producer});
        }
        if (content->records.empty()) found.push_back({batch->last_offset(), RecordId(), true});
        if (content->control == record::ControlRecordType::abort)
            hidden.ended(batch->producer_id());
    }
    return found;
}

}  // namespace pabal::sim
