#include "runtime/coordinators/stored_ids.h"

#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/probe.h"
#include "record/compression.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::runtime {
namespace {

constexpr char key_format = 1;
// Must change with the layout of values, and when a machine learns a new type of record.
constexpr std::int8_t position_version = 3;
constexpr std::int8_t max_chunk_count = 32;
constexpr int page_id_count = 2048;
// The records of an id repeat most of their bytes. Unlike compression in the store, this also
// shrinks its write-ahead log and the work of its compactions.
constexpr auto chunk_compression = record::Compression::lz4;
constexpr int chunk_compression_level = 1;

struct IdHead {
    std::int8_t chunk_count = 0;
    // How much may be appended before the next snapshot. It starts at the size of the snapshot, so
    // the cost of snapshots is proportional to the changes, not to the size of a group.
    std::int64_t spare_bytes = 0;
    bool busy = false;
    Bytes summary;
};

Error unreadable_store(std::string reason) {
    return Error{ErrorCode::corrupt_message, std::move(reason)};
}

Status read_to_end(const wire::Reader& reader) {
    const Status status = reader.finish();
    return status.ok() ? status : unreadable_store(status.error().message);
}

std::string four_bytes(std::uint32_t number) {
    return {static_cast<char>(number >> 24), static_cast<char>(number >> 16),
            static_cast<char>(number >> 8), static_cast<char>(number)};
}

std::string seal_of(std::string_view key, std::string_view content) {
    return four_bytes(crc32c(crc32c(as_bytes(key)), as_bytes(content)));
}

void put_sealed(const std::string& key, const Bytes& content, io::StoreBatch* batch) {
    batch->put(key, seal_of(key, content.text()).insert(0, content.text()));
}

Result<Bytes> unseal(std::string_view key, std::string_view value) {
    const auto content = value.substr(0, value.size() - std::min<std::size_t>(value.size(), 4));
    if (!value.ends_with(seal_of(key, content)))
        return unreadable_store("a value has a wrong checksum");
    return Bytes::copy_of(content);
}

Bytes encode_head(const IdHead& head) {
    wire::Writer writer;
    writer.int8(head.chunk_count);
    writer.int64(head.spare_bytes);
    writer.boolean(head.busy);
    writer.bytes(head.summary);
    return writer.take_bytes();
}

Result<IdHead> parse_head(const Bytes& bytes) {
    wire::Reader reader(bytes);
    IdHead head;
    head.chunk_count = reader.int8("chunk_count");
    head.spare_bytes = reader.int64("spare_bytes");
    head.busy = reader.boolean("busy");
    reader.bytes(head.summary, "summary");
    PABAL_TRY(read_to_end(reader));
    return head;
}

Bytes encode_chunk(const std::vector<LogChange>& changes) {
    wire::Writer writer;
    writer.set_flexible(true);
    for (const LogChange& change : changes) {
        writer.boolean(change.producer != no_producer_id);
        if (change.producer != no_producer_id) {
            writer.int64(change.producer.value());
            writer.int8(static_cast<std::int8_t>(change.kind));
        }
        writer.bytes(change.record.key);
        writer.nullable_bytes(change.record.value, true);
    }
    return writer.take_bytes();
}

void put_chunk(const std::string& key, const Bytes& chunk, io::StoreBatch* batch) {
    std::vector<std::uint8_t> compressed;
    record::Codecs().compress(chunk_compression, chunk_compression_level, chunk, compressed);
    put_sealed(key, Bytes::copy_of(compressed), batch);
}

Result<std::vector<LogChange>> parse_chunk(const Bytes& compressed, record::Codecs* codecs) {
    const Result<Bytes> chunk = codecs->decompress(chunk_compression, compressed, INT32_MAX);
    if (!chunk.ok()) return unreadable_store(chunk.error().message);
    wire::Reader reader(*chunk);
    reader.set_flexible(true);
    std::vector<LogChange> changes;
    while (reader.ok() && reader.remaining() > 0) {
        LogChange& change = changes.emplace_back();
        if (reader.boolean("transactional")) {
            change.producer = ProducerId(reader.int64("producer"));
            change.kind = static_cast<LogChange::Kind>(reader.int8("kind"));
        }
        reader.bytes(change.record.key, "key");
        reader.nullable_bytes(change.record.value, "value", true);
    }
    PABAL_TRY(read_to_end(reader));
    return changes;
}

Bytes encode_position(const StoredPosition& position) {
    wire::Writer writer;
    writer.int8(position_version);
    writer.uuid(position.topic.value());
    writer.int64(position.log_start.value());
    writer.int64(position.applied.offset.value());
    writer.int32(position.applied.epoch.value());
    writer.uint32(position.applied.crc);
    writer.int64(position.id_count);
    for (const auto& [producer, ids] : position.transactions) {
        for (const std::string& id : ids) {
            writer.int64(producer.value());
            writer.string(id);
        }
    }
    return writer.take_bytes();
}

Result<StoredPosition> parse_position(const Bytes& bytes) {
    wire::Reader reader(bytes);
    if (reader.int8("version") != position_version)
        return unreadable_store("it was written by another version of pabal");
    StoredPosition position;
    position.topic = TopicId(reader.uuid("topic"));
    position.log_start = Offset(reader.int64("log_start"));
    position.applied.offset = Offset(reader.int64("offset"));
    position.applied.epoch = LeaderEpoch(reader.int32("epoch"));
    position.applied.crc = reader.uint32("crc");
    position.id_count = reader.int64("id_count");
    while (reader.ok() && reader.remaining() > 0) {
        const ProducerId producer(reader.int64("producer"));
        std::string id;
        reader.string(id, "id");
        position.transactions[producer].insert(std::move(id));
    }
    PABAL_TRY(read_to_end(reader));
    return position;
}

}  // namespace

StoredIds::StoredIds(io::Store* store, char family, PartitionIndex partition)
    : store_(store),
      prefix_(std::string{key_format, family} +
              four_bytes(static_cast<std::uint32_t>(partition.value()))) {}

std::string StoredIds::chunk_key(const std::string& id, int number) const {
    return prefix_ + 'c' + four_bytes(static_cast<std::uint32_t>(id.size())) + id +
           static_cast<char>(number);
}

// --- reading

Result<std::optional<Bytes>> StoredIds::get(const std::string& key) const {
    const auto value = store_->get(key);
    if (!value.ok()) return unreadable_store(value.error().message);
    if (!*value) return std::optional<Bytes>();
    PABAL_TRY_ASSIGN(Bytes content, unseal(key, **value));
    return std::optional(std::move(content));
}

Status StoredIds::scan(const std::string& prefix, const std::string& from,
                       const std::function<Result<bool>(std::string, Bytes)>& visit) const {
    Result<bool> goes_on = true;
    const auto each = [&](std::string_view key, std::string_view value) {
        const Result<Bytes> content = unseal(key, value);
        goes_on = content.ok() ? visit(std::string(key.substr(prefix.size())), *content)
                               : Result<bool>(content.error());
        return goes_on.ok() && *goes_on;
    };
    const IoStatus scanned = store_->scan(prefix, each, prefix + from);
    if (!scanned.ok()) return unreadable_store(scanned.error().message);
    return goes_on.ok() ? Status() : goes_on.error();
}

Result<std::optional<StoredPosition>> StoredIds::position() const {
    PABAL_TRY_ASSIGN(const auto value, get(position_key()));
    if (!value) return std::optional<StoredPosition>();
    PABAL_TRY_ASSIGN(StoredPosition parsed, parse_position(*value));
    return std::optional(std::move(parsed));
}

Status StoredIds::load(const std::string& id, ReplayedState* state) const {
    // A scan would read from every level of the store; single keys are found by its filters.
    record::Codecs codecs;
    for (int number = 0; number < max_chunk_count; ++number) {
        PABAL_TRY_ASSIGN(const auto chunk, get(chunk_key(id, number)));
        if (!chunk) break;
        PABAL_TRY_ASSIGN(const auto changes, parse_chunk(*chunk, &codecs));
        state->replay_all(changes);
        if (SABOTAGED("stored-changes-are-skipped")) break;
    }
    return Status();
}

Status StoredIds::load_busy(ReplayedState* state) const {
    return scan(busy_key(""), "", [&](std::string id, Bytes) -> Result<bool> {
        PABAL_TRY(load(id, state));
        return true;
    });
}

Result<std::optional<std::string>> StoredIds::visit_page(const std::string& from,
                                                         const Visit& visit) const {
    std::optional<std::string> next;
    int count = 0;
    const auto each = [&](std::string id, Bytes value) -> Result<bool> {
        if (++count > page_id_count) {
            next = std::move(id);
            return false;
        }
        PABAL_TRY_ASSIGN(const IdHead head, parse_head(value));
        visit(id, head.summary);
        return true;
    };
    PABAL_TRY(scan(head_key(""), from, each));
    return next;
}

// --- writing

Status StoredIds::write(const io::StoreBatch& batch) const {
    const IoStatus written = store_->write(batch, io::Durability::logged);
    return written.ok() ? Status() : Error{ErrorCode::kafka_storage_error, written.error().message};
}

Status StoredIds::clear() const {
    // Removed ranges slow down reads, so an empty one is left alone.
    bool empty = true;
    const IoStatus scanned = store_->scan(prefix_, [&](std::string_view, std::string_view) {
        empty = false;
        return false;
    });
    if (scanned.ok() && empty) return Status();
    io::StoreBatch batch;
    batch.remove_range(prefix_, prefix_ + '\xff');
    return write(batch);
}

Result<StoredPosition> StoredIds::apply(StoredPosition position, LogChanges read,
                                        ReplayedState* scratch) const {
    std::map<std::string, std::vector<LogChange>> by_id;
    for (LogChange& change : read.changes) {
        if (change.kind != LogChange::Kind::record) {
            const auto ended = position.transactions.extract(change.producer);
            if (!ended || SABOTAGED("markers-miss-the-store")) continue;
            for (const std::string& id : ended.mapped()) by_id[id].push_back(change);
            continue;
        }
        // Replaying a key without an id reports it as malformed.
        const std::string id(coordinated_id(change.record).value_or(""));
        if (change.producer != no_producer_id) position.transactions[change.producer].insert(id);
        by_id[id].push_back(std::move(change));
    }
    io::StoreBatch batch;
    for (const auto& [id, changes] : by_id) {
        PABAL_TRY_ASSIGN(const int added, update(id, changes, scratch, &batch));
        position.id_count += added;
    }
    // The store would forget them, so such a partition is always loaded from its log.
    if (scratch->has_unknown_records())
        return Error{ErrorCode::unsupported_version, "the log has records of a later Kafka"};
    position.applied = read.end;
    put_sealed(position_key(), encode_position(position), &batch);
    PABAL_TRY(write(batch));
    return position;
}

Result<int> StoredIds::update(const std::string& id, const std::vector<LogChange>& changes,
                              ReplayedState* scratch, io::StoreBatch* batch) const {
    PABAL_TRY_ASSIGN(const auto stored, get(head_key(id)));
    IdHead head;
    if (stored) {
        PABAL_TRY_ASSIGN(head, parse_head(*stored));
        const Bytes chunk = encode_chunk(changes);
        head.spare_bytes -= std::ssize(chunk);
        if (head.spare_bytes >= 0 && head.chunk_count < max_chunk_count &&
            scratch->keeps_summary(head.summary, changes)) {
            put_chunk(chunk_key(id, head.chunk_count++), chunk, batch);
            put_sealed(head_key(id), encode_head(head), batch);
            return 0;
        }
        PABAL_TRY(load(id, scratch));
    }
    scratch->replay_all(changes);
    const std::optional<IdSnapshot> snapshot = scratch->take(id);
    for (int number = snapshot ? 1 : 0; number < head.chunk_count; ++number)
        batch->remove(chunk_key(id, number));
    const bool busy = snapshot && snapshot->busy;
    if (busy && !head.busy) put_sealed(busy_key(id), Bytes(), batch);
    if (!busy && head.busy) batch->remove(busy_key(id));
    if (!snapshot) {
        if (stored) batch->remove(head_key(id));
        return stored ? -1 : 0;
    }
    const Bytes chunk = encode_chunk(snapshot->changes);
    put_chunk(chunk_key(id, 0), chunk, batch);
    put_sealed(head_key(id), encode_head({1, std::ssize(chunk), busy, snapshot->summary}), batch);
    return stored ? 0 : 1;
}

}  // namespace pabal::runtime
