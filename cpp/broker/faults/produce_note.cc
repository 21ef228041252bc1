#include "broker/faults/produce_note.h"

#include <algorithm>
#include <variant>

#include "broker/context.h"
#include "broker/faults/logged_request.h"
#include "broker/faults/subjects.h"
#include "record/record_batch.h"
#include "wire/produce.h"

namespace pabal::broker {
namespace {

const auto& produce_of(Exchange& exchange) {
    return *exchange.messages<wire::ProduceRequest, wire::ProduceResponse>();
}

// Most names are those of the last request, and comparing costs less than assigning.
void update_name(std::string_view name, std::string* text) {
    if (*text != name) *text = name;
}

// A malformed batch adds nothing.
void add_batch(const Rope& records, ProduceNote* note) {
    // A frame is contiguous, so the batch is one slice.
    const Bytes* bytes = records.empty() ? nullptr : std::get_if<Bytes>(records.pieces().data());
    if (bytes == nullptr) return;
    const auto batch = record::RecordBatchView::parse(bytes->view());
    if (!batch.ok()) return;
    note->record_count += std::max(batch->record_count(), 0);
    note->is_idempotent = batch->has_producer_id();
}

}  // namespace

ProduceNote::ProduceNote(Exchange& exchange) {
    const wire::ProduceRequest& request = produce_of(exchange).request;
    if (request.transactional_id) transactional_id = *request.transactional_id;
    for (const auto& topic : request.topic_data) {
        for (const auto& partition : topic.partition_data)
            if (partition.records) add_batch(*partition.records, this);
    }
}

void ProduceNote::describe(const Context& context, const RequestContext& request,
                           Exchange& exchange, LoggedRequest* logged) const {
    logged->received = request.received;
    logged->broker = context.broker_id.value();
    logged->api = request.api_key;
    logged->version = static_cast<std::int16_t>(request.version);
    logged->record_count = record_count;
    logged->is_idempotent = is_idempotent;
    logged->process = request.peer->trace.process;
    logged->error = ErrorCode::none;
    logged->partitions.clear();
    update_name(request.client_id, &logged->client_id);
    update_name(transactional_id, &logged->transactional_id);
    std::size_t topic_count = 0;
    for (const auto& topic : produce_of(exchange).response.responses) {
        Subject subject;
        subject.topic = topic.name;
        subject.topic_id = topic.topic_id;
        const std::string_view name = topic_of(context, subject);
        for (const auto& partition : topic.partition_responses) {
            if (logged->error == ErrorCode::none) logged->error = partition.error_code;
            if (name.empty() || partition.index.value() < 0) continue;
            logged->partitions.push_back({static_cast<std::int32_t>(topic_count),
                                          partition.index.value(), partition.base_offset.value()});
        }
        if (name.empty()) continue;
        if (topic_count == logged->topics.size()) logged->topics.emplace_back();
        update_name(name, &logged->topics[topic_count++]);
    }
    logged->topics.resize(topic_count);
    if (logged->error == ErrorCode::none) logged->error = request.first_error;
}

}  // namespace pabal::broker
