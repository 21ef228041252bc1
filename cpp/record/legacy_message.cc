#include "record/legacy_message.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>

#include "base/big_endian.h"
#include "record/batch_builder.h"

namespace pabal::record {
namespace {

struct KeyAndValue {
    std::optional<ByteView> key;
    std::optional<ByteView> value;
};

Error malformed_message(std::string_view what) {
    return Error{ErrorCode::invalid_record, fmt::format("a legacy message {}", what)};
}

// Reads a size and that many bytes at `position`, and moves it on. A negative size means null.
Result<std::optional<ByteView>> read_sized(ByteView message, std::size_t& position) {
    if (position + sizeof(std::int32_t) > message.size()) return malformed_message("is truncated");
    const auto size = load_big_endian<std::int32_t>(message.data() + position);
    position += sizeof(std::int32_t);
    if (size < 0) return std::optional<ByteView>();
    if (static_cast<std::size_t>(size) > message.size() - position)
        return malformed_message("has a key or value that extends past its end");
    const ByteView content = message.subspan(position, static_cast<std::size_t>(size));
    position += content.size();
    return std::optional(content);
}

Result<KeyAndValue> key_and_value_of(const RecordBatchView& message) {
    std::size_t position = legacy_timestamp_position;
    if (message.magic() > 0) position += sizeof(std::int64_t);
    PABAL_TRY_ASSIGN(const auto key, read_sized(message.bytes(), position));
    PABAL_TRY_ASSIGN(const auto value, read_sized(message.bytes(), position));
    return KeyAndValue{key, value};
}

// Returns the messages in a wrapper.
Result<Bytes> unwrap(const RecordBatchView& wrapper, Codecs& codecs, std::size_t limit) {
    const auto codec = wrapper.compression();
    if (!codec || codec == Compression::zstd) {
        return Error{ErrorCode::unsupported_compression_type,
                     fmt::format("a legacy message cannot have the compression codec {}",
                                 wrapper.attributes() & compression_mask)};
    }
    PABAL_TRY_ASSIGN(const auto fields, key_and_value_of(wrapper));
    if (!fields.value) return malformed_message("is compressed, but has no value");
    return codecs.decompress_legacy(*codec, *fields.value, limit);
}

// Calls `visit` for each message until it returns an error. As in Kafka, a truncated message at the
// end is ignored.
template <class Visit>
Status for_each_message(ByteView messages, Visit visit) {
    BatchWalker walker(messages, Formats::all);
    while (true) {
        const auto message = walker.next();
        if (!message.ok()) return malformed_message("is damaged " + message.error().message);
        if (!*message) return {};
        if (!(*message)->is_legacy() || (*message)->is_wrapper())
            return malformed_message("wraps a batch or another compressed message");
        PABAL_TRY(visit(**message));
    }
}

// The offset of the first of some messages.
struct FirstOffset {
    Offset stored;
    Offset in_log;
};

// Checks the offsets of `messages`, which are `outer` itself or its content.
Result<FirstOffset> check_offsets(const RecordBatchView& outer, ByteView messages) {
    std::optional<Offset> first;
    Offset last(-1);
    PABAL_TRY(for_each_message(messages, [&](const RecordBatchView& message) -> Status {
        if (message.last_offset() <= last) return malformed_message("wraps offsets out of order");
        last = message.last_offset();
        if (!first) first = last;
        return {};
    }));
    if (!first) return malformed_message("is compressed, but wraps no message");
    const Offset in_log = outer.magic() == 0 ? *first : *first + (outer.last_offset() - last);
    if (last > outer.last_offset() || outer.last_offset() - in_log > INT32_MAX)
        return malformed_message("wraps offsets that do not match its own");
    return FirstOffset{*first, in_log};
}

}  // namespace

Result<Bytes> convert_to_v2(const RecordBatchView& message, Codecs& codecs, std::size_t limit,
                            std::int32_t max_record_bytes) {
    Bytes unwrapped;
    ByteView messages = message.bytes();
    if (message.is_wrapper()) {
        PABAL_TRY_ASSIGN(unwrapped, unwrap(message, codecs, limit));
        messages = unwrapped;
    }
    PABAL_TRY_ASSIGN(const FirstOffset first, check_offsets(message, messages));

    BatchOptions options;
    options.base_offset = first.in_log;
    options.timestamp_type = message.timestamp_type();
    options.append_time = message.max_timestamp();
    RecordBatchBuilder builder(options);
    PABAL_TRY(for_each_message(messages, [&](const RecordBatchView& inner) -> Status {
        if (message.is_wrapper() && inner.batch_length() > max_record_bytes)
            return oversized_record(inner.batch_length(), max_record_bytes);
        PABAL_TRY_ASSIGN(const auto fields, key_and_value_of(inner));
        builder.append_at(static_cast<std::int32_t>(inner.last_offset() - first.stored),
                          inner.max_timestamp(), fields.key, fields.value);
        return {};
    }));
    builder.cover(static_cast<std::int32_t>(message.last_offset() - first.in_log));
    return builder.build();
}

Offset first_offset_of(const RecordBatchView& batch, std::size_t limit) {
    if (!batch.is_wrapper()) return batch.base_offset();
    Codecs codecs;
    const auto messages = unwrap(batch, codecs, limit);
    if (!messages.ok()) return batch.last_offset();
    const auto first = check_offsets(batch, *messages);
    return first.ok() ? first->in_log : batch.last_offset();
}

}  // namespace pabal::record
