#include "embedded/fault_codec.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <tuple>
#include <type_traits>

namespace pabal::embedded {
namespace {

template <class Type, class Struct>
concept SameStruct = std::is_same_v<std::remove_const_t<Type>, Struct>;

auto fields_of(SameStruct<broker::Fault> auto& one) {
    return std::tie(one.id, one.effect, one.text, one.api, one.topic, one.partition, one.group,
                    one.transactional_id, one.client_id, one.broker, one.selects_nodes, one.skip,
                    one.times, one.error, one.fails_whole_request, one.is_carried_out, one.delay,
                    one.records, one.senders, one.receivers, one.is_one_way, one.process_group,
                    one.from_records);
}

auto fields_of(SameStruct<broker::LoggedRequest> auto& one) {
    return std::tie(one.received, one.duration, one.broker, one.api, one.version, one.client_id,
                    one.groups, one.transactional_id, one.topics, one.partitions, one.record_count,
                    one.aborts, one.error, one.effect, one.was_dropped, one.process, one.delivered,
                    one.is_idempotent);
}

auto fields_of(SameStruct<broker::ClientFact> auto& fact) {
    return std::tie(fact.kind, fact.name, fact.topic_id, fact.partition, fact.offset, fact.member,
                    fact.topics, fact.pattern, fact.time, fact.process, fact.client_id);
}

auto fields_of(SameStruct<broker::Traffic> auto& step) {
    return std::tie(step.kind, step.time, step.topic, step.records, step.broker,
                    step.broker_process, step.connection, step.process, step.client_id, step.group,
                    step.member, step.transactional_id, step.topics, step.partitions);
}

// Passes the bytes of `value` to `take`. A string or vector has its size before its elements.
template <class Value, class Take>
void put_value(const Value& value, const Take& take) {
    if constexpr (std::is_trivially_copyable_v<Value>) {
        take(&value, sizeof value);
    } else if constexpr (requires { value.size(); }) {
        put_value(static_cast<std::uint32_t>(value.size()), take);
        if constexpr (std::is_trivially_copyable_v<typename Value::value_type>) {
            if (!value.empty()) take(value.data(), value.size() * sizeof value[0]);
        } else {
            for (const auto& element : value) put_value(element, take);
        }
    } else {
        std::apply([&](const auto&... field) { (put_value(field, take), ...); }, fields_of(value));
    }
}

// What `bytes` lack keeps its default.
template <class Value>
void get_value(ByteView* bytes, Value* value) {
    if constexpr (std::is_trivially_copyable_v<Value>) {
        if (bytes->size() >= sizeof *value) std::memcpy(value, bytes->data(), sizeof *value);
        *bytes = bytes->subspan(std::min(bytes->size(), sizeof *value));
    } else if constexpr (requires { value->size(); }) {
        std::uint32_t size = 0;
        get_value(bytes, &size);
        for (; size > 0 && !bytes->empty(); --size) {
            value->push_back({});
            get_value(bytes, &value->back());
        }
    } else {
        std::apply([&](auto&... field) { (get_value(bytes, &field), ...); }, fields_of(*value));
    }
}

template <class Value>
[[gnu::flatten]] std::size_t size_of_value(const Value& value) {
    std::size_t size_bytes = 0;
    put_value(value, [&](const void*, std::size_t size) { size_bytes += size; });
    return size_bytes;
}

// Flattened, so that a field of a fixed size takes one store.
template <class Value>
[[gnu::flatten]] void write_value(const Value& value, void* into) {
    auto* at = static_cast<std::uint8_t*>(into);
    put_value(value, [&](const void* data, std::size_t size) {
        std::memcpy(at, data, size);
        at += size;
    });
}

template <class Value>
Value value_of(ByteView bytes) {
    Value value;
    get_value(&bytes, &value);
    return value;
}

}  // namespace

Bytes encode_faults(const std::vector<broker::Fault>& faults) {
    Buffer buffer(size_of_value(faults));
    write_value(faults, buffer.data());
    return Bytes(std::move(buffer));
}

std::vector<broker::Fault> decode_faults(ByteView bytes) {
    return value_of<std::vector<broker::Fault>>(bytes);
}

std::size_t encoded_size(const broker::LoggedRequest& request) {
    return size_of_value(request);
}

void encode_request(const broker::LoggedRequest& request, void* into) {
    write_value(request, into);
}

broker::LoggedRequest decode_request(ByteView bytes) {
    return value_of<broker::LoggedRequest>(bytes);
}

std::size_t encoded_size(const broker::ClientFact& fact) {
    return size_of_value(fact);
}

void encode_fact(const broker::ClientFact& fact, void* into) {
    write_value(fact, into);
}

broker::ClientFact decode_fact(ByteView bytes) {
    return value_of<broker::ClientFact>(bytes);
}

std::size_t encoded_size(const broker::Traffic& step) {
    return size_of_value(step);
}

void encode_traffic(const broker::Traffic& step, void* into) {
    write_value(step, into);
}

broker::Traffic decode_traffic(ByteView bytes) {
    return value_of<broker::Traffic>(bytes);
}

}  // namespace pabal::embedded
