#include "broker/dispatch.h"

#include <fmt/format.h>

#include <map>

#include "broker/access.h"
#include "broker/authorizer.h"
#include "broker/client_quotas.h"
#include "broker/refusals.h"
#include "broker/routing.h"
#include "wire/add_offsets_to_txn.h"
#include "wire/add_partitions_to_txn.h"
#include "wire/add_raft_voter.h"
#include "wire/allocate_producer_ids.h"
#include "wire/alter_client_quotas.h"
#include "wire/alter_configs.h"
#include "wire/alter_partition.h"
#include "wire/alter_partition_reassignments.h"
#include "wire/alter_user_scram_credentials.h"
#include "wire/api_table.h"
#include "wire/api_versions.h"
#include "wire/assign_replicas_to_dirs.h"
#include "wire/begin_quorum_epoch.h"
#include "wire/broker_heartbeat.h"
#include "wire/broker_registration.h"
#include "wire/consumer_group_describe.h"
#include "wire/consumer_group_heartbeat.h"
#include "wire/controller_registration.h"
#include "wire/create_acls.h"
#include "wire/create_delegation_token.h"
#include "wire/create_partitions.h"
#include "wire/create_topics.h"
#include "wire/delete_acls.h"
#include "wire/delete_groups.h"
#include "wire/delete_records.h"
#include "wire/delete_topics.h"
#include "wire/describe_acls.h"
#include "wire/describe_client_quotas.h"
#include "wire/describe_cluster.h"
#include "wire/describe_configs.h"
#include "wire/describe_delegation_token.h"
#include "wire/describe_groups.h"
#include "wire/describe_log_dirs.h"
#include "wire/describe_producers.h"
#include "wire/describe_quorum.h"
#include "wire/describe_topic_partitions.h"
#include "wire/describe_transactions.h"
#include "wire/describe_user_scram_credentials.h"
#include "wire/elect_leaders.h"
#include "wire/end_quorum_epoch.h"
#include "wire/end_txn.h"
#include "wire/envelope.h"
#include "wire/expire_delegation_token.h"
#include "wire/fetch.h"
#include "wire/fetch_snapshot.h"
#include "wire/find_coordinator.h"
#include "wire/header.h"
#include "wire/heartbeat.h"
#include "wire/incremental_alter_configs.h"
#include "wire/init_producer_id.h"
#include "wire/join_group.h"
#include "wire/leave_group.h"
#include "wire/list_config_resources.h"
#include "wire/list_groups.h"
#include "wire/list_offsets.h"
#include "wire/list_partition_reassignments.h"
#include "wire/list_transactions.h"
#include "wire/metadata.h"
#include "wire/offset_commit.h"
#include "wire/offset_delete.h"
#include "wire/offset_fetch.h"
#include "wire/offset_for_leader_epoch.h"
#include "wire/produce.h"
#include "wire/reader.h"
#include "wire/remove_raft_voter.h"
#include "wire/renew_delegation_token.h"
#include "wire/sasl_authenticate.h"
#include "wire/sasl_handshake.h"
#include "wire/streams_group_describe.h"
#include "wire/streams_group_heartbeat.h"
#include "wire/streams_group_topology_description_update.h"
#include "wire/sync_group.h"
#include "wire/txn_offset_commit.h"
#include "wire/unregister_broker.h"
#include "wire/unregister_controller.h"
#include "wire/update_features.h"
#include "wire/update_raft_voter.h"
#include "wire/vote.h"
#include "wire/write_txn_markers.h"
#include "wire/writer.h"

namespace pabal::broker {

struct Dispatch::Row {
    const wire::ApiRow* api = nullptr;
    io::Task<Answer> (Dispatch::*run)(Call* call) = nullptr;
    Counter* requests = nullptr;
    Counter* bytes_in = nullptr;
    Counter* bytes_out = nullptr;
    LatencyHistogram* latency = nullptr;
    std::map<ErrorCode, Counter*> errors;
};

namespace {

template <class Response>
Rope encoded(const Dispatch::Call& call, const Response& response) {
    if (call.request.suppress_reply) return {};
    wire::Writer writer;
    begin_response(writer, *call.row->api, call.request.version, call.request.correlation_id);
    encode(writer, response, call.request.version);
    return writer.take();
}

// Returns false, and the refusal in `response`, if the client lacks a right for the whole request.
template <class Response, class Request>
bool authorize(Context* context, RequestContext* request, const Request& message,
               Response* response) {
    constexpr ApiRights rights = rights_of(Request::api_key);
    static_assert(rights.listed, "every API needs a row in broker/api_rights.h");
    constexpr bool on_transaction = rights.dispatch_checks(AclResource::transactional_id);
    constexpr bool on_group = rights.dispatch_checks(AclResource::group);
    if constexpr (on_transaction || on_group || rights.dispatch_checks(AclResource::cluster)) {
        if (!context->authorizer) return true;
        std::string_view transactional_id, group;
        if constexpr (on_transaction) transactional_id = message.transactional_id;
        if constexpr (on_group) group = message.group_id;
        const Status allowed = Access(context, request).check_request(transactional_id, group);
        if (!allowed.ok()) {
            request->failed(allowed.error().code);
            *response = refuse<Response>(message, request->version, allowed.error());
            return false;
        }
    }
    return true;
}

}  // namespace

template <class Request, class Response,
          io::Task<Response> (*handle)(Context*, RequestContext*, Request)>
io::Task<Dispatch::Answer> Dispatch::run_row(Call* call) {
    Answer answer;
    Request message;
    wire::Reader reader(call->frame.slice(call->body_position));
    Status decoded = decode(reader, message, call->request.version);
    // From here on, only the message's slices keep the frame's memory.
    call->frame = Bytes();
    if (!decoded.ok()) {
        answer.close_because =
            fmt::format("malformed {} request, version {}: {}", call->row->api->name,
                        call->request.version, decoded.error().message);
        co_return accounted(*call, std::move(answer));
    }
    Usage usage(context_, &call->request, &message);
    if constexpr (Request::api_key == wire::ApiKey::fetch) {
        if (usage.has_quota()) co_await usage.look_up_debt();
    }
    Visit visit(context_, &call->request, shard_for(*context_, message));
    co_await visit.begin();
    if constexpr (rights_of(Request::api_key).forwarded) {
        Authorizer* authorizer = visit.context()->authorizer;
        if (authorizer) co_await authorizer->catch_up(call->request.peer);
    }
    co_await usage.measure(visit.context());
    Response response;
    if (authorize(visit.context(), &call->request, message, &response))
        response = co_await handle(visit.context(), &call->request, std::move(message));
    co_await visit.end();
    if (call->request.close_connection) {
        answer.close_because =
            fmt::format("{} failed with {}, but the client expects no response",
                        call->row->api->name, error_name(call->request.first_error));
        co_return accounted(*call, std::move(answer));
    }
    if constexpr (requires { response.error_code; }) call->request.failed(response.error_code);
    answer.reply = encoded(*call, response);
    if (usage.has_quota()) {
        co_await usage.charge(answer.reply.size());
        if (tell_throttle(call->request, &response)) answer.reply = encoded(*call, response);
    }
    co_return accounted(*call, std::move(answer));
}

Dispatch::Dispatch(Context* context) : context_(context) {
    auto add = [&](wire::ApiKey key, io::Task<Answer> (Dispatch::*answer)(Call*)) {
        const wire::ApiRow* api = wire::find_api(key);
        ASSERT(api, "a served API is in the table");
        auto index = static_cast<std::size_t>(key);
        if (rows_.size() <= index) rows_.resize(index + 1);
        auto row = std::make_unique<Row>();
        row->api = api;
        row->run = answer;
        Metrics& metrics = context->metrics;
        row->requests =
            &metrics.counter("pabal_requests_total", "Requests answered.", {{"api", api->name}});
        row->bytes_in = &metrics.counter("pabal_request_bytes_total", "Bytes of requests.",
                                         {{"api", api->name}});
        row->bytes_out = &metrics.counter("pabal_response_bytes_total", "Bytes of responses.",
                                          {{"api", api->name}});
        row->latency = &metrics.latency("pabal_request_seconds",
                                        "Time from the complete request to its response, "
                                        "including the waiting time of long polls.",
                                        {{"api", api->name}});
        rows_[index] = std::move(row);
    };
#define PABAL_SERVED_API(Name, name)  \
    add(wire::Name##Request::api_key, \
        &Dispatch::run_row<wire::Name##Request, wire::Name##Response, &handle_##name>);
#include "wire/served_apis.inc"
#undef PABAL_SERVED_API
}

Dispatch::~Dispatch() = default;

bool Dispatch::Call::pipelined() const {
    return row && row->api->key == wire::ApiKey::produce;
}

bool Dispatch::open(Bytes frame, Peer* peer, Instant received, Call* call,
                    std::string* close_because) {
    wire::RequestHeader header;
    wire::Reader reader(frame);
    Status status = wire::decode_request_header(reader, header);
    if (!status.ok()) {
        *close_because = status.error().message;
        return false;
    }
    call->request.peer = peer;
    call->request.api_key = header.request_api_key;
    call->request.version = header.request_api_version;
    call->request.correlation_id = header.correlation_id;
    if (header.client_id) call->request.client_id = std::move(*header.client_id);
    call->request.received = received;
    call->request.size_bytes = frame.size();
    call->body_position = reader.position();
    call->frame = std::move(frame);

    auto index = static_cast<std::size_t>(header.request_api_key);
    Row* row = index < rows_.size() ? rows_[index].get() : nullptr;
    const wire::ApiRow* api = wire::find_api(wire::ApiKey{header.request_api_key});
    bool offered = row && (peer->role == ListenerRole::broker
                               ? api->on_broker_listener && api->served_by_broker()
                               : api->on_controller_listener && api->served_by_controller());
    if (!offered) {
        *close_because =
            fmt::format("{} is not served on the listener {}", api->name, peer->listener_name);
        return false;
    }
    if (!api->accepted.contains(call->request.version)) {
        // A newer client learns the supported versions from the response (KIP-35).
        if (api->key == wire::ApiKey::api_versions) return true;
        *close_because =
            fmt::format("unsupported version {} of {}: expected {} to {}", call->request.version,
                        api->name, api->accepted.min, api->accepted.max);
        return false;
    }
    call->row = row;
    return true;
}

io::Task<Dispatch::Answer> Dispatch::run(Call* call) {
    return call->row ? (this->*call->row->run)(call) : unknown_api_versions(call);
}

io::Task<Dispatch::Answer> Dispatch::unknown_api_versions(const Call* call) const {
    const wire::ApiRow* api = wire::find_api(wire::ApiKey::api_versions);
    wire::ApiVersionsResponse response;
    response.error_code = ErrorCode::unsupported_version;
    response.api_keys.push_back({static_cast<std::int16_t>(api->key),
                                 static_cast<std::int16_t>(api->advertised.min),
                                 static_cast<std::int16_t>(api->advertised.max)});
    Answer answer;
    wire::Writer writer;
    begin_response(writer, *api, 0, call->request.correlation_id);
    encode(writer, response, 0);
    answer.reply = writer.take();
    co_return answer;
}

Dispatch::Answer Dispatch::accounted(const Call& call, Answer answer) {
    Row& row = *call.row;
    const RequestContext& request = call.request;
    Duration taken = context_->clock.now() - request.received;
    row.requests->add();
    row.bytes_in->add(request.size_bytes);
    row.bytes_out->add(answer.reply.size());
    row.latency->record(taken);
    if (request.first_error != ErrorCode::none) {
        Counter*& counter = row.errors[request.first_error];
        if (!counter) {
            counter = &context_->metrics.counter(
                "pabal_request_errors_total",
                "Requests whose response carries an error, by the first one.",
                {{"api", row.api->name}, {"error", error_name(request.first_error)}});
        }
        counter->add();
    }
    if (context_->log.writes(LogLevel::debug)) {
        context_->log.debug("request", {{"api", row.api->name},
                                        {"version", request.version},
                                        {"client", request.client_id},
                                        {"peer", request.peer->address},
                                        {"correlation", request.correlation_id},
                                        {"bytes_in", request.size_bytes},
                                        {"bytes_out", answer.reply.size()},
                                        {"microseconds", taken.to_nanoseconds() / 1000},
                                        {"error", error_name(request.first_error)}});
    }
    return answer;
}

}  // namespace pabal::broker
