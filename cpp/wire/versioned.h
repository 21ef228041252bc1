// Messages behind a two-byte version, as records and other messages carry them: the values of
// __consumer_offsets and __transaction_state, and the embedded consumer protocol.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::wire {

template <class Message>
Bytes encode_behind(int prefix, const Message& message, int version) {
    Writer writer;
    writer.int16(static_cast<std::int16_t>(prefix));
    encode(writer, message, version);
    return writer.take_bytes();
}

template <class Message>
Bytes encode_versioned(const Message& message, int version) {
    return encode_behind(version, message, version);
}

// The key of a record has the record's type in place of a version.
template <class Key>
Bytes encode_key(const Key& key) {
    return encode_behind(Key::api_key, key, Key::max_version);
}

// The error for a key of a later Kafka. It has the same code as that for a later value.
inline Error unknown_record_type(int type) {
    return {ErrorCode::unsupported_version,
            "the record has the unknown type " + std::to_string(type)};
}

template <class Message>
Result<Message> decode_versioned(const Bytes& bytes) {
    Reader reader(bytes);
    const int version = reader.int16("version");
    PABAL_TRY(reader.status());
    Message message;
    PABAL_TRY(decode(reader, message, version));
    return message;
}

}  // namespace pabal::wire
