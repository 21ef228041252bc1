#include "broker/faults/fact_finder.h"

#include <utility>

#include "broker/context.h"
#include "broker/faults/subjects.h"
#include "broker/fetch_sessions.h"
#include "metadata/cluster_image.h"
#include "wire/consumer_group_heartbeat.h"
#include "wire/consumer_protocol.h"
#include "wire/join_group.h"
#include "wire/share_group_heartbeat.h"
#include "wire/streams_group_heartbeat.h"

namespace pabal::broker {
namespace {

constexpr std::size_t most_noted_facts = 1 << 16;  // For one connection.

// Calls `use` with the request and the response, if they can make the client a member.
template <class Use>
void visit_joining(Exchange& exchange, const Use& use) {
    const auto visit = [&](const auto* messages) {
        if (messages) use(messages->request, messages->response);
    };
    visit(exchange.messages<wire::JoinGroupRequest, wire::JoinGroupResponse>());
    visit(
        exchange
            .messages<wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupHeartbeatResponse>());
    visit(exchange.messages<wire::ShareGroupHeartbeatRequest, wire::ShareGroupHeartbeatResponse>());
    visit(exchange
              .messages<wire::StreamsGroupHeartbeatRequest, wire::StreamsGroupHeartbeatResponse>());
}

std::optional<ClientFact> membership_in(const wire::JoinGroupRequest& request) {
    ClientFact fact{.name = request.group_id, .member = request.member_id};
    if (request.protocol_type == wire::consumer_protocol_type && !request.protocols.empty()) {
        if (auto subscription = wire::parse_subscription(request.protocols.front().metadata))
            fact.topics = std::move(subscription->topics);
    }
    return fact;
}

// A heartbeat has the subscription only if the member joins, or changes it.
template <class Heartbeat>
std::optional<ClientFact> membership_in(const Heartbeat& request) {
    ClientFact fact{.name = request.group_id, .member = request.member_id};
    if constexpr (requires { request.subscribed_topic_names; }) {
        if (request.subscribed_topic_names) fact.topics = *request.subscribed_topic_names;
    }
    if constexpr (requires { request.subscribed_topic_regex; })
        fact.pattern = text_or_empty(request.subscribed_topic_regex);
    if (request.member_epoch != 0 && fact.topics.empty() && fact.pattern.empty()) return {};
    return fact;
}

}  // namespace

void FactFinder::note_request() {
    Exchange& exchange = *call_->exchange;
    visit_joining(exchange,
                  [&](const auto& request, const auto&) { joining_ = membership_in(request); });
    if (joining_) note(*joining_);
    const auto* fetch = exchange.messages<wire::FetchRequest, wire::FetchResponse>();
    if (!fetch) return;
    FetchSession* last = call_->request.peer->implicit_session.get();
    for (const auto& [name, id, partitions] : fetch->request.topics) {
        for (const auto& requested : partitions) {
            // The connection's last fetch has noted the same fact.
            const auto* known = last ? last->find(name, id, requested.partition) : nullptr;
            if (known && known->is_quiet_for(requested)) continue;
            note_partition(ClientFact::Kind::fetched, {.topic = name,
                                                       .topic_id = id,
                                                       .partition = requested.partition.value(),
                                                       .offset = requested.fetch_offset.value()});
        }
    }
}

void FactFinder::note_response(const LoggedRequest& logged) {
    if (joining_ && joining_->member.empty()) {
        ClientFact fact = *joining_;
        visit_joining(*call_->exchange, [&](const auto&, const auto& response) {
            fact.member = text_or_empty(response.member_id);
        });
        if (!fact.member.empty()) note(std::move(fact));
    }
    if (logged.error != ErrorCode::none || logged.was_dropped) return;
    const wire::ApiKey api{logged.api};
    if (api == wire::ApiKey::init_producer_id && !logged.transactional_id.empty()) {
        note({ClientFact::Kind::transactional, logged.transactional_id});
    } else if (api == wire::ApiKey::produce && logged.process.id != 0) {
        for (const std::string& topic : logged.topics)
            note_once({ClientFact::Kind::written, topic});
    } else if (api == wire::ApiKey::offset_fetch && !logged.groups.empty()) {
        shared_->subjects_of(logged.api).visit_response(*call_->exchange, [&](Subject subject) {
            if (subject.group.empty()) subject.group = logged.groups.front();  // Before version 8.
            if (subject.offset < 0) note_partition(ClientFact::Kind::uncommitted, subject);
        });
    }
}

void FactFinder::note_inspection(std::uint64_t fault_version) {
    const wire::ApiKey api{call_->request.api_key};
    if (api != wire::ApiKey::list_offsets && api != wire::ApiKey::produce) return;
    const auto kind =
        api == wire::ApiKey::produce ? ClientFact::Kind::written : ClientFact::Kind::inspected;
    ClientTrace& trace = call_->request.peer->trace;
    if (std::exchange(trace.fault_version, fault_version) != fault_version) trace.noted.clear();
    shared_->subjects_of(call_->request.api_key)
        .visit_request(*call_->exchange, [&](const Subject& subject) {
            note_once({kind, std::string(topic_of(*context_, subject))});
        });
}

void FactFinder::note_partition(ClientFact::Kind kind, const Subject& subject) {
    TopicId id = subject.topic_id;
    if (id == TopicId()) {
        const auto topic = context_->image()->topic(subject.topic);
        if (!topic) return;
        id = topic->id;
    }
    note_once({kind, std::string(subject.group), id, subject.partition, subject.offset});
}

void FactFinder::note_once(ClientFact fact) {
    auto& noted = call_->request.peer->trace.noted;
    if (noted.size() >= most_noted_facts) noted.clear();
    const auto [entry, is_new] =
        noted.try_emplace({fact.kind, fact.name, fact.topic_id, fact.partition}, fact.offset);
    if (!is_new && entry->second <= fact.offset) return;
    entry->second = fact.offset;
    note(std::move(fact));
}

void FactFinder::note(ClientFact fact) {
    fact.time = call_->request.received;
    fact.process = call_->request.peer->trace.process;
    fact.client_id = call_->request.client_id;
    shared_->note(fact);
}

}  // namespace pabal::broker
