// Converts share::StateCall from and to the five requests of the share coordinator and their
// responses. They differ only in which fields of the state they carry.
#pragma once

#include <map>
#include <span>
#include <type_traits>
#include <vector>

#include "share/state_call.h"
#include "wire/delete_share_group_state.h"
#include "wire/initialize_share_group_state.h"
#include "wire/read_share_group_state.h"
#include "wire/read_share_group_state_summary.h"
#include "wire/write_share_group_state.h"

namespace pabal::runtime {

template <class Request>
constexpr share::StateCall::Kind kind_of() {
    using enum share::StateCall::Kind;
    switch (Request::api_key) {
        case wire::ApiKey::initialize_share_group_state: return initialize;
        case wire::ApiKey::read_share_group_state: return read;
        case wire::ApiKey::write_share_group_state: return write;
        case wire::ApiKey::delete_share_group_state: return remove;
        default: return summarize;
    }
}

template <class Item>
void put_state(const share::StoredState& state, Item* item) {
    if constexpr (requires { item->state_epoch; }) item->state_epoch = state.state_epoch;
    if constexpr (requires { item->leader_epoch; }) item->leader_epoch = state.leader_epoch;
    if constexpr (requires { item->start_offset; }) item->start_offset = state.start;
    if constexpr (requires { item->delivery_complete_count; })
        item->delivery_complete_count = state.finished_count;
    if constexpr (requires { item->state_batches; })
        share::batches_to_wire(state.batches, &item->state_batches);
    if constexpr (requires { item->deleted_count; })
        share::deletions_to_wire(state.deletions, item);
}

inline share::StoredState without_own_fields(share::StoredState state) {
    for (share::StateBatch& batch : state.batches) batch.retry_at = {};
    state.deletions = {};
    return state;
}

template <class Item>
share::StoredState state_in(const Item& item) {
    share::StoredState state;
    if constexpr (requires { item.state_epoch; }) state.state_epoch = item.state_epoch;
    if constexpr (requires { item.leader_epoch; }) state.leader_epoch = item.leader_epoch;
    if constexpr (requires { item.start_offset; }) state.start = item.start_offset;
    if constexpr (requires { item.delivery_complete_count; })
        state.finished_count = item.delivery_complete_count;
    if constexpr (requires { item.state_batches; })
        state.batches = share::batches_from_wire(item.state_batches);
    if constexpr (requires { item.deleted_count; })
        state.deletions = share::deletions_from_wire(item);
    return state;
}

// Appends an entry for the partition to a list of topics.
template <class Topics>
auto& add_entry(const TopicPartition& partition, Topics* topics) {
    if (topics->empty() || topics->back().topic_id != partition.topic)
        topics->emplace_back().topic_id = partition.topic;
    auto& entry = topics->back().partitions.emplace_back();
    entry.partition = partition.partition;
    return entry;
}

// --- for the broker that is asked

template <class Request>
std::vector<share::StateCall> calls_in(const Request& request) {
    std::vector<share::StateCall> calls;
    if (request.group_id.empty()) return calls;
    for (const auto& topic : request.topics) {
        for (const auto& entry : topic.partitions) {
            calls.push_back({kind_of<Request>(),
                             {request.group_id, {topic.topic_id, entry.partition}},
                             state_in(entry)});
            if constexpr (requires { request.is_extended; })
                calls.back().is_extended = request.is_extended;
        }
    }
    return calls;
}

template <class Response>
Response response_to(const std::vector<share::StateCall>& calls) {
    Response response;
    for (const share::StateCall& call : calls) {
        auto& entry = add_entry(call.key.partition, &response.results);
        if (call.outcome.ok()) {
            put_state(call.is_extended ? call.state : without_own_fields(call.state), &entry);
        } else {
            entry.error_code = call.outcome.error().code;
            entry.error_message = call.outcome.error().message;
        }
    }
    return response;
}

// --- for the broker that asks; the calls are of one kind and group

template <class Request>
Request request_for(std::span<share::StateCall* const> calls) {
    Request request;
    request.group_id = calls.front()->key.group;
    if constexpr (requires { request.is_extended; }) request.is_extended = true;
    for (const share::StateCall* call : calls)
        put_state(call->state, &add_entry(call->key.partition, &request.topics));
    return request;
}

// Kafka answers in any order.
template <class Response>
void take_response(const Response& response, std::span<share::StateCall* const> calls) {
    std::multimap<TopicPartition, share::StateCall*> unanswered;
    for (share::StateCall* call : calls) unanswered.emplace(call->key.partition, call);
    for (const auto& topic : response.results) {
        for (const auto& entry : topic.partitions) {
            const TopicPartition answered{topic.topic_id, entry.partition};
            const auto found = unanswered.lower_bound(answered);
            if (found == unanswered.end() || found->first != answered) continue;
            share::StateCall* call = unanswered.extract(found).mapped();
            if (entry.error_code != ErrorCode::none) {
                call->outcome = Error{entry.error_code, entry.error_message.value_or("")};
                continue;
            }
            call->outcome = Status();
            if constexpr (requires { entry.start_offset; }) call->state = state_in(entry);
        }
    }
}

}  // namespace pabal::runtime
