// The request handlers of the active controller.
#include <algorithm>

#include "base/log.h"
#include "controller/acls.h"
#include "controller/alter_partition.h"
#include "controller/audit.h"
#include "controller/brokers.h"
#include "controller/configs.h"
#include "controller/directories.h"
#include "controller/features.h"
#include "controller/leadership.h"
#include "controller/quotas.h"
#include "controller/reassignment.h"
#include "controller/replication_defaults.h"
#include "controller/users.h"
#include "metadata/features.h"
#include "metadata/record.h"
#include "runtime/controller/node_time.h"
#include "runtime/controller/state.h"

namespace pabal::runtime {
namespace {

using metadata::BrokerImage;
using metadata::ClusterImage;
using metadata::Record;

// Puts `error` into the response of a request whose records could not be committed. With
// `everything`, it also replaces other errors.
void refuse(wire::CreateTopicsResponse& response, const Error& error, bool everything) {
    for (auto& topic : response.topics) {
        if (topic.error_code != ErrorCode::none && !everything) continue;
        std::string name = std::move(topic.name);
        topic = {};
        topic.name = std::move(name);
        topic.error_code = error.code;
        topic.error_message = error.message;
    }
}
template <class Items>
void refuse_items(Items& items, const Error& error, bool everything) {
    for (auto& item : items) {
        if (item.error_code != ErrorCode::none && !everything) continue;
        item.error_code = error.code;
        item.error_message = error.message;
    }
}
void refuse(wire::DeleteTopicsResponse& response, const Error& error, bool everything) {
    refuse_items(response.responses, error, everything);
}
void refuse(wire::CreatePartitionsResponse& response, const Error& error, bool everything) {
    refuse_items(response.results, error, everything);
}
void refuse(wire::AlterConfigsResponse& response, const Error& error, bool everything) {
    refuse_items(response.responses, error, everything);
}
void refuse(wire::IncrementalAlterConfigsResponse& response, const Error& error, bool everything) {
    refuse_items(response.responses, error, everything);
}
void refuse(wire::CreateAclsResponse& response, const Error& error, bool everything) {
    refuse_items(response.results, error, everything);
}
void refuse(wire::DeleteAclsResponse& response, const Error& error, bool everything) {
    refuse_items(response.filter_results, error, everything);
    for (auto& result : response.filter_results) result.matching_acls.clear();
}
void refuse(wire::AlterClientQuotasResponse& response, const Error& error, bool everything) {
    refuse_items(response.entries, error, everything);
}
void refuse(wire::AlterUserScramCredentialsResponse& response, const Error& error,
            bool everything) {
    refuse_items(response.results, error, everything);
}
void refuse(wire::ElectLeadersResponse& response, const Error& error, bool everything) {
    response.error_code = error.code;
    for (auto& topic : response.replica_election_results)
        refuse_items(topic.partition_result, error, everything);
}
void refuse(wire::UpdateFeaturesResponse& response, const Error& error, bool everything) {
    response.error_code = error.code;
    response.error_message = error.message;
    refuse_items(response.results, error, everything);
}
void refuse(wire::AlterPartitionReassignmentsResponse& response, const Error& error, bool) {
    response.error_code = error.code;
    response.error_message = error.message;
    response.responses.clear();
}
// Responses with a single error.
template <class Response>
void refuse(Response& response, const Error& error, bool) {
    response = {};
    response.error_code = error.code;
    if constexpr (requires { response.error_message; }) response.error_message = error.message;
}

bool same_addresses(const wire::BrokerRegistrationRequest& request, const BrokerImage& known) {
    return std::equal(request.listeners.begin(), request.listeners.end(), known.endpoints.begin(),
                      known.endpoints.end(), [](const auto& asked, const auto& endpoint) {
                          return asked.name == endpoint.name && asked.host == endpoint.host &&
                                 asked.port == endpoint.port;
                      });
}

bool same_directories(const wire::BrokerRegistrationRequest& request, const BrokerImage& known) {
    return std::is_permutation(request.log_dirs.begin(), request.log_dirs.end(),
                               known.directories.begin(), known.directories.end());
}

}  // namespace

// Lets a state machine decide on the request, and responds once its records are committed and
// applied on this node. A request without records still waits for those that its decision relied
// on.
template <class Response, class Plan>
io::Task<Response> Controller::carry_out(Plan plan, const CallContext* context) {
    if (state_->stopping || !active_) {
        // The response of the state machine has the items that get the error.
        auto planned = plan(state_->head);
        refuse(planned.response, not_active(), true);
        co_return std::move(planned.response);
    }
    auto outcome = plan(state_->head);
    auto submitted = submit_for(*context, outcome.records);
    if (!submitted.ok()) {
        refuse(outcome.response, submitted.error(), false);
        co_return std::move(outcome.response);
    }
    elect_after_change_of_settings(outcome.records);
    auto done = co_await wait_until_published(context->deadline);
    if (!done.ok()) refuse(outcome.response, done.error(), false);
    co_return std::move(outcome.response);
}

// The lines precede the commit, so that a crash cannot leave a change without one.
Status Controller::submit_for(const CallContext& context, const std::vector<Record>& records) {
    if (records.empty()) return {};
    if (!options_.log || !options_.log->writes(LogLevel::info)) return submit(records);
    const ClusterImage before = state_->head;
    PABAL_TRY(submit(records));
    const Logger log = context.host.empty()
                           ? *options_.log
                           : options_.log->with({{"principal", context.principal.text},
                                                 {"address", context.host},
                                                 {"client_id", context.client_id}});
    controller::log_changes(log, records, before);
    return {};
}

Error Controller::not_active() const {
    if (const auto& failure = quorum_->failure())
        return {ErrorCode::kafka_storage_error, "the metadata log failed: " + failure->message};
    return {ErrorCode::not_controller, "this node is not the active controller"};
}

// Elects leaders at once where unclean election was enabled.
void Controller::elect_after_change_of_settings(const std::vector<Record>& records) {
    const bool allows = std::any_of(records.begin(), records.end(), [](const Record& record) {
        const auto* config = std::get_if<wire::ConfigRecord>(&record.content);
        return config && config->name == "unclean.leader.election.enable" &&
               config->value == "true";
    });
    if (allows) elect_uncleanly();
}

void Controller::elect_uncleanly() {
    std::vector<Record> elections;
    controller::elect_missing_leaders(state_->head, config_, elections);
    auto submitted = submit_in_parts(elections);
    if (!submitted.ok() && options_.log)
        options_.log->warning("no unclean leaders were elected",
                              {{"reason", submitted.error().message}});
}

void Controller::take_logs(const wire::BrokerHeartbeatRequest& request) {
    const BrokerImage* known = active_ ? state_->head.broker(request.broker_id) : nullptr;
    if (!known || known->epoch != request.broker_epoch || state_->stopping) return;
    state_->logs.heard(request, ports_.clock.now());
    const auto records = controller::correct_by_logs(request, config_, state_->head);
    // After a failure, the next heartbeat brings the same reports.
    if (submit_in_parts(records).ok() && !records.empty() && options_.log)
        options_.log->warning("replicas lack committed records, and may no longer lead",
                              {{"reported_by", request.broker_id}, {"partitions", records.size()}});
    elect_by_logs(request.broker_id);
}

void Controller::elect_by_logs(BrokerId broker) {
    if (!active_ || state_->stopping) return;
    const auto records = state_->logs.elect(broker, config_, state_->head, ports_.clock.now());
    if (submit_in_parts(records).ok() && !records.empty() && options_.log)
        options_.log->info("elected the replicas with the most complete logs",
                           {{"partitions", records.size()}});
}

controller::MutationQuota Controller::mutation_quota(const CallContext& context, bool strict) {
    if (!active_) return {};
    return state_->mutations.of(context.principal.name(), context.client_id, strict,
                                state_->head.quotas(), ports_.clock.now());
}

io::Task<wire::CreateTopicsResponse> Controller::answer(wire::CreateTopicsRequest request,
                                                        int version, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return state_->topics.create(request, image, mutation_quota(context, version >= 6));
    };
    auto response = co_await carry_out<wire::CreateTopicsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::DeleteTopicsResponse> Controller::answer(wire::DeleteTopicsRequest request,
                                                        int version, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return state_->topics.remove(request, version, image,
                                     mutation_quota(context, version >= 5));
    };
    auto response = co_await carry_out<wire::DeleteTopicsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::CreatePartitionsResponse> Controller::answer(wire::CreatePartitionsRequest request,
                                                            int version, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return state_->topics.add_partitions(request, image, mutation_quota(context, version >= 3));
    };
    auto response = co_await carry_out<wire::CreatePartitionsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AlterConfigsResponse> Controller::answer(wire::AlterConfigsRequest request, int,
                                                        CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::alter_configs(request, config_, image);
    };
    auto response = co_await carry_out<wire::AlterConfigsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::IncrementalAlterConfigsResponse> Controller::answer(
    wire::IncrementalAlterConfigsRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::alter_configs(request, config_, image);
    };
    auto response =
        co_await carry_out<wire::IncrementalAlterConfigsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::CreateAclsResponse> Controller::answer(wire::CreateAclsRequest request, int,
                                                      CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::create_acls(request, config_, image, state_->random);
    };
    auto response = co_await carry_out<wire::CreateAclsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::DeleteAclsResponse> Controller::answer(wire::DeleteAclsRequest request, int,
                                                      CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::delete_acls(request, config_, image);
    };
    auto response = co_await carry_out<wire::DeleteAclsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::CreateDelegationTokenResponse> Controller::answer(
    wire::CreateDelegationTokenRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return state_->tokens.create(request, context.principal, image, ports_.clock.wall_now());
    };
    auto response = co_await carry_out<wire::CreateDelegationTokenResponse>(plan, &context);
    co_return response;
}

io::Task<wire::RenewDelegationTokenResponse> Controller::answer(
    wire::RenewDelegationTokenRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return state_->tokens.renew(request, context.principal, image, ports_.clock.wall_now());
    };
    auto response = co_await carry_out<wire::RenewDelegationTokenResponse>(plan, &context);
    co_return response;
}

io::Task<wire::ExpireDelegationTokenResponse> Controller::answer(
    wire::ExpireDelegationTokenRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return state_->tokens.expire(request, context.principal, image, ports_.clock.wall_now());
    };
    auto response = co_await carry_out<wire::ExpireDelegationTokenResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AlterClientQuotasResponse> Controller::answer(wire::AlterClientQuotasRequest request,
                                                             int, CallContext context) {
    auto plan = [&](const ClusterImage& image) { return controller::alter_quotas(request, image); };
    auto response = co_await carry_out<wire::AlterClientQuotasResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AlterUserScramCredentialsResponse> Controller::answer(
    wire::AlterUserScramCredentialsRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        auto outcome = controller::alter_users(request, image);
        if (config_.boolean("pabal.sasl.disconnect.removed.users"))
            controller::revoke_tokens(image, outcome.records);
        return outcome;
    };
    auto response =
        co_await carry_out<wire::AlterUserScramCredentialsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::ElectLeadersResponse> Controller::answer(wire::ElectLeadersRequest request, int,
                                                        CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::elect_leaders(request, config_, image, state_->logs);
    };
    auto response = co_await carry_out<wire::ElectLeadersResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AlterPartitionReassignmentsResponse> Controller::answer(
    wire::AlterPartitionReassignmentsRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::reassign(request, config_, image, state_->random);
    };
    auto response =
        co_await carry_out<wire::AlterPartitionReassignmentsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::ListPartitionReassignmentsResponse> Controller::answer(
    wire::ListPartitionReassignmentsRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        controller::Outcome<wire::ListPartitionReassignmentsResponse> outcome;
        outcome.response = controller::list_reassignments(request, image);
        return outcome;
    };
    auto response =
        co_await carry_out<wire::ListPartitionReassignmentsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::UpdateFeaturesResponse> Controller::answer(wire::UpdateFeaturesRequest request,
                                                          int version, CallContext context) {
    // kraft.version is not in the image; the quorum has it.
    auto plan = [&](const ClusterImage& image) {
        controller::KraftVersion kraft;
        kraft.level = quorum_->kraft_version();
        std::int16_t wanted = kraft.level;
        for (const auto& asked : request.feature_updates)
            if (asked.feature == metadata::kraft_version_feature) wanted = asked.max_version_level;
        auto may = quorum_->upgrade(wanted, true);
        if (!may.ok()) kraft.change = may.error();
        auto outcome = controller::update_features(request, version, config_, image, kraft);
        const bool raises = active_ && wanted != kraft.level && !outcome.records.empty();
        if (!raises) return outcome;
        auto raised = quorum_->upgrade(wanted, false);
        if (raised.ok()) return outcome;
        outcome.records.clear();
        refuse(outcome.response, raised.error(), true);
        return outcome;
    };
    auto response = co_await carry_out<wire::UpdateFeaturesResponse>(plan, &context);
    // The new metadata.version may be the first with registrations. If the log refuses the record,
    // this node registers with the next active controller.
    if (active_ && !state_->stopping) static_cast<void>(register_controller());
    co_return response;
}

io::Task<wire::UnregisterBrokerResponse> Controller::answer(wire::UnregisterBrokerRequest request,
                                                            int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::unregister_broker(request, config_, image);
    };
    auto response = co_await carry_out<wire::UnregisterBrokerResponse>(plan, &context);
    co_return response;
}

io::Task<wire::UnregisterControllerResponse> Controller::answer(
    wire::UnregisterControllerRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::unregister_controller(request, config_, image);
    };
    auto response = co_await carry_out<wire::UnregisterControllerResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AllocateProducerIdsResponse> Controller::answer(
    wire::AllocateProducerIdsRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::allocate_producer_ids(request, image, ports_.clock.wall_now());
    };
    auto response = co_await carry_out<wire::AllocateProducerIdsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AlterPartitionResponse> Controller::answer(wire::AlterPartitionRequest request,
                                                          int version, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::alter_partition(request, version, config_, image);
    };
    auto response = co_await carry_out<wire::AlterPartitionResponse>(plan, &context);
    co_return response;
}

io::Task<wire::AssignReplicasToDirsResponse> Controller::answer(
    wire::AssignReplicasToDirsRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        return controller::assign_directories(request, config_, image);
    };
    auto response = co_await carry_out<wire::AssignReplicasToDirsResponse>(plan, &context);
    co_return response;
}

io::Task<wire::ControllerRegistrationResponse> Controller::answer(
    wire::ControllerRegistrationRequest request, int, CallContext context) {
    auto plan = [&](const ClusterImage& image) {
        auto outcome = controller::register_controller(request, image);
        controller::follow_raised_minimum(image, outcome.records);
        return outcome;
    };
    auto response =
        co_await carry_out<wire::ControllerRegistrationResponse>(plan, &context);
    co_return response;
}

io::Task<wire::BrokerRegistrationResponse> Controller::answer(
    wire::BrokerRegistrationRequest request, int, CallContext context) {
    controller::Predecessor predecessor = controller::Predecessor::may_live;
    const BrokerId id = request.broker_id;
    if (const BrokerImage* known = active_ ? state_->head.broker(id) : nullptr;
        known && !known->fenced && known->incarnation != request.incarnation_id) {
        const bool ours = id == config_.node_id() && request.incarnation_id == options_.incarnation;
        // A process with the same address and log directories can only start after the old one has
        // ended.
        const Instant now = ports_.clock.now();
        const Duration interval =
            Duration::milliseconds(config_.integer("broker.heartbeat.interval.ms"));
        const bool disconnected = !state_->sessions.is_connected(id);
        const bool fell_silent = same_directories(request, *known) &&
                                 state_->sessions.is_silent(id, interval + interval, now);
        const bool replaced = (disconnected || fell_silent) && same_addresses(request, *known);
        if (ours || replaced || !state_->sessions.is_alive(id))
            predecessor = controller::Predecessor::is_gone;
        else if (disconnected)
            probe_soon(id);
    }
    auto plan = [&](const ClusterImage& image) {
        auto outcome = controller::register_broker(request, predecessor, options_.cluster_id,
                                                   quorum_->log_end_offset(), config_, image);
        controller::follow_raised_minimum(image, outcome.records);
        return outcome;
    };
    auto response = co_await carry_out<wire::BrokerRegistrationResponse>(plan, &context);
    if (response.error_code == ErrorCode::none && active_) {
        state_->sessions.spoke(id, response.broker_epoch, Offset(-1), ports_.clock.now());
        arm_tick();
    }
    co_return response;
}

io::Task<wire::BrokerHeartbeatResponse> Controller::answer(wire::BrokerHeartbeatRequest request,
                                                           int, CallContext context) {
    const BrokerId id = request.broker_id;
    take_logs(request);
    take_waits(request);
    const BrokerImage* known = active_ ? state_->head.broker(id) : nullptr;
    request.want_fence |= known && known->fenced && state_->sick_brokers.is_unaware(request);
    const bool was_leaving = known && known->in_controlled_shutdown;
    auto plan = [&](const ClusterImage& image) {
        auto outcome =
            controller::heartbeat(request, state_->sessions.others_know_of_shutdown(id, image),
                                  config_, image, state_->sick_brokers.is_suspended(id));
        if (request.reports_waits) {
            outcome.response.metadata_offset = publisher_->image()->offset();
            outcome.response.sick_brokers = state_->sick_brokers.list(ports_.clock.now());
        }
        if (options_.time && request.clock >= 0) options_.time->fill(&outcome.response);
        return outcome;
    };
    if (known && known->epoch == request.broker_epoch) {
        state_->sessions.spoke(id, request.broker_epoch, request.current_metadata_offset,
                               ports_.clock.now());
        if (request.reports_waits) state_->sessions.spoke_as_pabal(id);
        arm_tick();
        if (options_.time) options_.time->heard(request, state_->head);
        auto outcome = plan(state_->head);
        // Most heartbeats change nothing, and everything in their response is committed.
        const BrokerImage* published = image()->broker(id);
        if (!state_->stopping && outcome.records.empty() && published && *published == *known)
            co_return std::move(outcome.response);
    }
    auto response = co_await carry_out<wire::BrokerHeartbeatResponse>(plan, &context);
    if (request.reports_waits) response.metadata_offset = image()->offset();
    elect_by_logs(id);  // The broker may have been unfenced.
    // The records just committed may have begun the broker's controlled shutdown.
    const BrokerImage* now = active_ ? state_->head.broker(id) : nullptr;
    if (now && now->epoch == request.broker_epoch && now->in_controlled_shutdown && !was_leaving)
        state_->sessions.shutdown_began(id, image()->offset());
    if (now && now->epoch == request.broker_epoch && now->fenced && response.should_shut_down)
        state_->sessions.fenced(id);
    co_return response;
}

}  // namespace pabal::runtime
