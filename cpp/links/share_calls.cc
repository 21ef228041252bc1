#include "links/share_calls.h"

#include <map>
#include <string>

#include "client/find_coordinator.h"
#include "runtime/shares/state_messages.h"

namespace pabal::links {
namespace {

using share::StateCall;
using CallsByBroker = std::map<BrokerId, std::vector<StateCall*>>;

Error error_of(const StateCall& call, ErrorCode code) {
    return refusal(code, "CLUSTER_ACTION", "share partition " + call.key.text());
}

// A call that is not returned has its outcome.
io::Task<CallsByBroker> by_coordinator(client::Brokers* brokers, std::vector<StateCall>* calls) {
    wire::FindCoordinatorRequest request;
    request.key_type = static_cast<std::int8_t>(client::CoordinatorKind::share);
    std::map<std::string, StateCall*> by_key;
    for (StateCall& call : *calls) {
        call.outcome = error_of(call, ErrorCode::coordinator_not_available);
        by_key[request.coordinator_keys.emplace_back(call.key.text())] = &call;
    }
    const Duration timeout = ClusterReader::timeout;
    auto response =
        co_await brokers->call_any<wire::FindCoordinatorResponse>(std::move(request), timeout);
    CallsByBroker routed;
    if (!response.ok()) {
        for (StateCall& call : *calls) call.outcome = response.error();
        co_return routed;
    }
    for (const auto& found : response->coordinators) {
        const auto call = by_key.find(found.key);
        if (call == by_key.end()) continue;
        if (found.error_code != ErrorCode::none) {
            call->second->outcome = error_of(*call->second, found.error_code);
            continue;
        }
        brokers->learn(found.node_id, found.host, found.port);
        routed[found.node_id].push_back(call->second);
    }
    co_return routed;
}

template <class Request, class Response>
io::Task<void> ask_coordinator(client::Brokers* brokers, BrokerId broker,
                               std::vector<StateCall*> calls) {
    Request request = runtime::request_for<Request>(calls);
    const Duration timeout = ClusterReader::timeout;
    auto response = co_await brokers->call<Response>(broker, std::move(request), timeout);
    // Kafka does not answer in the order of the request.
    std::map<TopicPartition, StateCall*> by_partition;
    for (StateCall* call : calls) {
        by_partition[call->key.partition] = call;
        if (!response.ok()) call->outcome = response.error();
    }
    if (!response.ok()) co_return;
    for (const auto& topic : response->results) {
        for (const auto& entry : topic.partitions) {
            const auto found = by_partition.find({topic.topic_id, entry.partition});
            if (found == by_partition.end()) continue;
            StateCall* call = found->second;
            call->outcome = entry.error_code == ErrorCode::none
                                ? Status()
                                : Status(error_of(*call, entry.error_code));
            call->state = runtime::state_in(entry);
        }
    }
}

io::Task<void> ask_coordinator(client::Brokers* brokers, BrokerId broker,
                               std::vector<StateCall*> calls) {
    if (calls.front()->kind == StateCall::Kind::read) {
        return ask_coordinator<wire::ReadShareGroupStateRequest, wire::ReadShareGroupStateResponse>(
            brokers, broker, std::move(calls));
    }
    return ask_coordinator<wire::WriteShareGroupStateRequest, wire::WriteShareGroupStateResponse>(
        brokers, broker, std::move(calls));
}

}  // namespace

io::Task<void> call_share_coordinators(ClusterReader* cluster, std::vector<StateCall>* calls) {
    if (calls->empty()) co_return;
    const CallsByBroker routed = co_await by_coordinator(&cluster->brokers, calls);
    for (const auto& entry : routed) {
        io::Task<void> asking = ask_coordinator(&cluster->brokers, entry.first, entry.second);
        co_await asking;
    }
}

}  // namespace pabal::links
