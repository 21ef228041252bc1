#include "broker/faults/logged_request.h"

#include <functional>

#include "broker/context.h"
#include "broker/faults/produce_note.h"
#include "broker/faults/subjects.h"
#include "runtime/partitions/partitions.h"
#include "wire/end_txn.h"
#include "wire/fetch.h"

namespace pabal::broker {
namespace {

// The subjects of one group or topic follow each other.
void add_name(std::string_view name, std::vector<std::string>* names) {
    if (!name.empty() && (names->empty() || names->back() != name)) names->emplace_back(name);
}

void add_subject(const Context& context, const Subject& subject, LoggedRequest* logged) {
    const std::string_view topic = topic_of(context, subject);
    add_name(subject.group, &logged->groups);
    add_name(topic, &logged->topics);
    if (logged->transactional_id.empty()) logged->transactional_id = subject.transactional_id;
    if (topic.empty() || subject.partition < 0) return;
    const auto position = static_cast<std::int32_t>(logged->topics.size() - 1);
    logged->partitions.push_back({position, subject.partition, subject.offset});
}

// A fetch may name thousands of quiet partitions, for which a Subject each would cost too much.
void add_fetch(const Context& context, const wire::FetchRequest& request, LoggedRequest* logged) {
    logged->topics.reserve(request.topics.size());
    for (const auto& [name, id, partitions] : request.topics) {
        const std::string_view topic = topic_of(context, {.topic = name, .topic_id = id});
        if (topic.empty()) continue;
        add_name(topic, &logged->topics);
        const auto position = static_cast<std::int32_t>(logged->topics.size() - 1);
        for (const auto& each : partitions) {
            const std::int32_t index = each.partition.value();
            if (index >= 0)
                logged->partitions.push_back({position, index, each.fetch_offset.value()});
        }
    }
}

void add_fetch(const Context& context, const wire::FetchResponse& response, LoggedRequest* logged) {
    logged->error = response.error_code;
    for (const auto& [name, id, partitions] : response.responses) {
        for (const auto& each : partitions) {
            if (logged->error == ErrorCode::none) logged->error = each.error_code;
            if (each.records && !each.records->empty())
                add_name(topic_of(context, {.topic = name, .topic_id = id}), &logged->delivered);
        }
    }
}

}  // namespace

std::string_view topic_of(const Context& context, const Subject& subject) {
    if (!subject.topic.empty() || subject.topic_id == TopicId()) return subject.topic;
    const runtime::Topic* topic = context.partitions.topic(subject.topic_id);
    return topic ? topic->name() : std::string_view();
}

LoggedRequest describe_request(const Context& context, const RequestContext& request,
                               const Subjects& subjects, Exchange& exchange) {
    LoggedRequest logged;
    logged.received = request.received;
    logged.broker = context.broker_id.value();
    logged.api = request.api_key;
    logged.version = static_cast<std::int16_t>(request.version);
    logged.client_id = request.client_id;
    logged.process = request.peer->trace.process;
    if (const auto* fetch = exchange.messages<wire::FetchRequest, wire::FetchResponse>()) {
        add_fetch(context, fetch->request, &logged);
    } else {
        subjects.visit_request(
            exchange, [&](const Subject& subject) { add_subject(context, subject, &logged); });
    }
    if (wire::ApiKey{request.api_key} == wire::ApiKey::produce) {
        const ProduceNote note(exchange);
        logged.record_count = note.record_count;
        logged.is_idempotent = note.is_idempotent;
    }
    if (const auto* end = exchange.messages<wire::EndTxnRequest, wire::EndTxnResponse>())
        logged.aborts = !end->request.committed;
    return logged;
}

void add_outcome(const Context& context, const Subjects& subjects, Exchange& exchange,
                 LoggedRequest* logged) {
    const wire::ApiKey api{logged->api};
    // Only the response has the offsets of a Produce, and the partitions of a fetch session.
    const bool names_more =
        api == wire::ApiKey::produce || (api == wire::ApiKey::fetch && logged->partitions.empty());
    if (api == wire::ApiKey::produce && !logged->was_dropped) logged->partitions.clear();
    const auto add = [&](const Subject& subject) {
        if (logged->error == ErrorCode::none) logged->error = subject.error;
        if (names_more) add_subject(context, subject, logged);
        if (subject.has_records()) add_name(topic_of(context, subject), &logged->delivered);
    };
    const auto* fetch = exchange.messages<wire::FetchRequest, wire::FetchResponse>();
    if (fetch && !names_more) {
        add_fetch(context, fetch->response, logged);
    } else {
        subjects.visit_response(exchange, std::ref(add));
    }
    logged->duration = context.clock.now() - logged->received;
}

}  // namespace pabal::broker
