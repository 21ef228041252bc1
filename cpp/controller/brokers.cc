#include "controller/brokers.h"

#include <algorithm>
#include <set>
#include <string>

#include "base/probe.h"
#include "controller/directories.h"
#include "controller/leadership.h"
#include "metadata/cordon.h"
#include "metadata/features.h"
#include "metadata/image_records.h"

namespace pabal::controller {
namespace {

using metadata::BrokerImage;
using metadata::ClusterImage;
using metadata::Record;

constexpr std::int32_t producer_id_block = 1000;

// Kafka reserves the first hundred directory ids.
bool is_reserved(DirectoryId directory) {
    const auto& bytes = directory.value().bytes;
    for (std::size_t i = 0; i < 15; ++i)
        if (bytes[i] != 0) return false;
    return bytes[15] < 100;
}

ErrorCode check_registration(const wire::BrokerRegistrationRequest& request,
                             Predecessor predecessor, std::string_view cluster_id,
                             const ClusterImage& image) {
    if (request.cluster_id != cluster_id) return ErrorCode::inconsistent_cluster_id;
    if (request.is_migrating_zk_broker) return ErrorCode::broker_id_not_registered;
    if (request.broker_id < BrokerId(0) || request.listeners.empty())
        return ErrorCode::invalid_registration;
    const BrokerImage* registered = image.broker(request.broker_id);
    if (registered && !registered->fenced && registered->incarnation != request.incarnation_id &&
        predecessor == Predecessor::may_live)
        return ErrorCode::duplicate_broker_registration;

    if (request.log_dirs.empty() && image.metadata_version() >= first_level_with_directories)
        return ErrorCode::invalid_registration;
    std::set<DirectoryId> own;
    for (DirectoryId directory : request.log_dirs)
        if (is_reserved(directory) || !own.insert(directory).second)
            return ErrorCode::invalid_registration;
    for (const auto& [id, broker] : image.brokers()) {
        if (id == request.broker_id) continue;
        for (DirectoryId directory : broker.directories)
            if (own.contains(directory)) return ErrorCode::invalid_registration;
    }

    for (const auto& [feature, level] : image.features()) {
        // No node of pabal claims a level that it does not know, and none uses it.
        if (level > metadata::highest_level_of(feature)) continue;
        bool supported = false;
        for (const auto& offered : request.features)
            if (offered.name == feature)
                supported = offered.min_supported_version <= level &&
                            level <= offered.max_supported_version;
        if (!supported) return ErrorCode::unsupported_version;
    }
    return ErrorCode::none;
}

// Removes failed log directories from a broker: its replicas there are no longer in sync. The
// broker continues with the others.
void lose_directories(const BrokerImage& broker, const std::vector<DirectoryId>& offline,
                      const metadata::BrokerConfig& config, const ClusterImage& image,
                      std::vector<Record>& records) {
    std::set<DirectoryId> lost;
    wire::BrokerRegistrationChangeRecord change;
    for (DirectoryId directory : broker.directories) {
        if (std::find(offline.begin(), offline.end(), directory) != offline.end())
            lost.insert(directory);
        else
            change.log_dirs.push_back(directory);
    }
    // A broker without any directory stops, and is then fenced.
    if (lost.empty() || change.log_dirs.empty()) return;
    directories_lost(image, config, broker.id, lost, records);
    change.broker_id = broker.id;
    change.broker_epoch = broker.epoch;
    records.emplace_back(std::move(change));
}

// Leaves a suspended broker only the partitions that rely on it.
void restrict_broker(const BrokerImage& broker, const metadata::BrokerConfig& config,
                     const ClusterImage& image, std::vector<Record>& records) {
    REACHED("suspended-broker-is-relied-on");
    if (broker.fenced || !broker.in_controlled_shutdown)
        records.push_back(registration_change(broker, broker.fenced ? -1 : 0, 1));
    broker_steps_back(image, config, broker.id, records);
    broker_came(image, config, broker.id, records);
}

// Kafka accepts no change that ends a controlled shutdown, so the registration is repeated.
void reinstate_broker(BrokerImage broker, const metadata::BrokerConfig& config,
                      const ClusterImage& image, std::vector<Record>& records) {
    broker.fenced = broker.in_controlled_shutdown = false;
    records.push_back(metadata::broker_record(broker));
    broker_came(image, config, broker.id, records);
}

}  // namespace

ErrorCode check_broker_epoch(const ClusterImage& image, BrokerId broker, BrokerEpoch epoch) {
    const BrokerImage* registered = image.broker(broker);
    if (!registered) return ErrorCode::broker_id_not_registered;
    return registered->epoch == epoch ? ErrorCode::none : ErrorCode::stale_broker_epoch;
}

Record registration_change(const BrokerImage& broker, std::int8_t fenced,
                           std::int8_t in_controlled_shutdown) {
    wire::BrokerRegistrationChangeRecord record;
    record.broker_id = broker.id;
    record.broker_epoch = broker.epoch;
    record.fenced = fenced;
    record.in_controlled_shutdown = in_controlled_shutdown;
    return record;
}

bool lost_its_end(const wire::BrokerRegistrationRequest& request, const ClusterImage& image) {
    if (SABOTAGED("unclean-restart-stays-eligible")) return false;
    const BrokerImage* registered = image.broker(request.broker_id);
    return !registered || registered->epoch != request.previous_broker_epoch;
}

Outcome<wire::BrokerRegistrationResponse> register_broker(
    const wire::BrokerRegistrationRequest& request, Predecessor predecessor,
    std::string_view cluster_id, Offset next_offset, const metadata::BrokerConfig& config,
    const ClusterImage& image) {
    Outcome<wire::BrokerRegistrationResponse> outcome;
    outcome.response.error_code = check_registration(request, predecessor, cluster_id, image);
    if (outcome.response.error_code != ErrorCode::none) return outcome;

    wire::RegisterBrokerRecord record;
    record.broker_id = request.broker_id;
    record.incarnation_id = request.incarnation_id;
    for (const auto& listener : request.listeners)
        record.end_points.push_back(
            {listener.name, listener.host, listener.port, listener.security_protocol});
    for (const auto& feature : request.features)
        record.features.push_back(
            {feature.name, feature.min_supported_version, feature.max_supported_version});
    record.rack = request.rack;
    if (image.metadata_version() >= first_level_with_directories)
        record.log_dirs = request.log_dirs;
    const BrokerImage* registered = image.broker(request.broker_id);
    if (registered && registered->incarnation == request.incarnation_id &&
        predecessor != Predecessor::is_replaced) {
        record.broker_epoch = registered->epoch;
        record.fenced = registered->fenced;
        record.in_controlled_shutdown = registered->in_controlled_shutdown;
    } else {
        record.broker_epoch = BrokerEpoch(next_offset.value());
        record.fenced = true;
        if (registered && predecessor != Predecessor::is_replaced)
            broker_left(image, config, request.broker_id, lost_its_end(request, image),
                        outcome.records);
    }
    outcome.response.broker_epoch = record.broker_epoch;
    outcome.records.emplace_back(std::move(record));
    return outcome;
}

Outcome<wire::BrokerHeartbeatResponse> heartbeat(const wire::BrokerHeartbeatRequest& request,
                                                 bool others_know_of_shutdown,
                                                 const metadata::BrokerConfig& config,
                                                 const ClusterImage& image, bool is_suspended) {
    Outcome<wire::BrokerHeartbeatResponse> outcome;
    auto& response = outcome.response;
    response.error_code = check_broker_epoch(image, request.broker_id, request.broker_epoch);
    if (response.error_code != ErrorCode::none) return outcome;
    const BrokerImage& broker = *image.broker(request.broker_id);
    response.is_caught_up = request.current_metadata_offset.value() >= broker.epoch.value();
    response.is_fenced = broker.fenced;
    auto fence = [&] {
        outcome.records = fence_broker(broker.id, config, image);
        response.is_fenced = true;
    };
    const bool goes_on = request.reports_waits && response.is_caught_up &&
                         !request.want_shut_down && !request.want_fence;
    if (goes_on && is_suspended && !is_relied_on(image, config, broker.id)) {
        fence();
    } else if (goes_on && is_suspended) {
        restrict_broker(broker, config, image, outcome.records);
        response.is_fenced = false;
    } else if (goes_on && broker.in_controlled_shutdown) {
        reinstate_broker(broker, config, image, outcome.records);
        response.is_fenced = false;
    } else if (broker.fenced) {
        if (request.want_shut_down) {
            response.should_shut_down = true;
        } else if (!request.want_fence && response.is_caught_up) {
            outcome.records.push_back(registration_change(broker, -1, 0));
            broker_came(image, config, broker.id, outcome.records);
            response.is_fenced = false;
        }
    } else if (request.want_shut_down || broker.in_controlled_shutdown) {
        const bool leads = leads_what_others_could(image, broker.id);
        if (leads) {
            if (!broker.in_controlled_shutdown)
                outcome.records.push_back(registration_change(broker, 0, 1));
            broker_leaves(image, config, broker.id, outcome.records);
        } else if (!broker.in_controlled_shutdown || others_know_of_shutdown) {
            fence();
            response.should_shut_down = true;
        }
    } else if (request.want_fence) {
        fence();
    }
    // If this heartbeat has already changed the broker, its directories are checked with the next
    // one.
    if (outcome.records.empty())
        lose_directories(broker, request.offline_log_dirs, config, image, outcome.records);
    const auto& cordoned = request.cordoned_log_dirs;
    if (cordoned && image.metadata_version() >= metadata::cordoned_directories_level &&
        *cordoned != broker.cordoned_directories.value_or(std::vector<DirectoryId>())) {
        wire::BrokerRegistrationChangeRecord change;
        change.broker_id = broker.id;
        change.broker_epoch = broker.epoch;
        change.cordoned_log_dirs = cordoned;
        outcome.records.emplace_back(std::move(change));
    }
    return outcome;
}

std::vector<Record> fence_broker(BrokerId id, const metadata::BrokerConfig& config,
                                 const ClusterImage& image) {
    std::vector<Record> records;
    const BrokerImage* broker = image.broker(id);
    if (!broker || broker->fenced) return records;
    broker_left(image, config, id, false, records);
    records.push_back(registration_change(*broker, 1, 0));
    return records;
}

Outcome<wire::ControllerRegistrationResponse> register_controller(
    const wire::ControllerRegistrationRequest& request, const ClusterImage& image) {
    Outcome<wire::ControllerRegistrationResponse> outcome;
    auto refuse = [&](ErrorCode code, std::string why) {
        outcome.response.error_code = code;
        outcome.response.error_message = std::move(why);
        return outcome;
    };
    if (image.metadata_version() < metadata::controller_registration_level)
        return refuse(
            ErrorCode::unsupported_version,
            "The metadata.version of the cluster is too low for controller registrations.");
    if (request.listeners.empty())
        return refuse(ErrorCode::invalid_registration, "The controller names no listener.");
    for (const auto& [feature, level] : image.features()) {
        // Another implementation may have finalized features that this version does not support.
        const auto offered =
            std::find_if(request.features.begin(), request.features.end(),
                         [&](const auto& candidate) { return candidate.name == feature; });
        if (offered == request.features.end()) continue;
        if (level > metadata::highest_level_of(feature)) continue;
        if (level < offered->min_supported_version || level > offered->max_supported_version)
            return refuse(ErrorCode::unsupported_version,
                          "The controller does not support " + feature + " at level " +
                              std::to_string(level) + ", which the cluster has finalized.");
    }
    // The controller sends the request until it sees its own registration, which is constant while
    // it runs.
    const metadata::ControllerImage* registered = image.controllers().find(request.controller_id);
    if (registered && registered->incarnation == request.incarnation_id) return outcome;
    wire::RegisterControllerRecord record;
    record.controller_id = request.controller_id;
    record.incarnation_id = request.incarnation_id;
    record.zk_migration_ready = request.zk_migration_ready;
    for (const auto& listener : request.listeners)
        record.end_points.push_back(
            {listener.name, listener.host, listener.port, listener.security_protocol});
    for (const auto& feature : request.features)
        record.features.push_back(
            {feature.name, feature.min_supported_version, feature.max_supported_version});
    outcome.records.emplace_back(std::move(record));
    return outcome;
}

Outcome<wire::UnregisterControllerResponse> unregister_controller(
    const wire::UnregisterControllerRequest& request, const metadata::BrokerConfig& config,
    const ClusterImage& image) {
    Outcome<wire::UnregisterControllerResponse> outcome;
    auto refuse = [&](ErrorCode code, const std::string& why) {
        outcome.response.error_code = code;
        outcome.response.error_message =
            "Controller " + std::to_string(request.controller_id.value()) + " " + why;
        return outcome;
    };
    if (request.controller_id == config.node_id())
        return refuse(ErrorCode::invalid_request, "is the active controller; stop it first.");
    constexpr std::int16_t first_level = 33;  // 4.4-IV2
    if (image.metadata_version() < first_level)
        return refuse(ErrorCode::unsupported_version,
                      "cannot be unregistered until metadata.version is raised to 33 (4.4-IV2).");
    if (!image.controllers().find(request.controller_id))
        return refuse(ErrorCode::controller_id_not_registered, "is not registered.");
    wire::UnregisterControllerRecord record;
    record.controller_id = request.controller_id;
    outcome.records.emplace_back(std::move(record));
    return outcome;
}

Outcome<wire::UnregisterBrokerResponse> unregister_broker(
    const wire::UnregisterBrokerRequest& request, const metadata::BrokerConfig& config,
    const ClusterImage& image) {
    Outcome<wire::UnregisterBrokerResponse> outcome;
    const BrokerImage* registered = image.broker(request.broker_id);
    if (!registered) {
        outcome.response.error_code = ErrorCode::broker_id_not_registered;
        outcome.response.error_message =
            "Broker " + std::to_string(request.broker_id.value()) + " is not registered.";
        return outcome;
    }
    // A broker that later uses this id may be a different one, without these logs.
    broker_left(image, config, request.broker_id, true, outcome.records);
    wire::UnregisterBrokerRecord record;
    record.broker_id = request.broker_id;
    record.broker_epoch = registered->epoch;
    outcome.records.emplace_back(std::move(record));
    return outcome;
}

Outcome<wire::AllocateProducerIdsResponse> allocate_producer_ids(
    const wire::AllocateProducerIdsRequest& request, const ClusterImage& image, WallTime now) {
    Outcome<wire::AllocateProducerIdsResponse> outcome;
    auto& response = outcome.response;
    response.error_code = check_broker_epoch(image, request.broker_id, request.broker_epoch);
    if (response.error_code != ErrorCode::none) return outcome;
    const ProducerId first =
        std::max(image.next_producer_id(), ProducerId(now.milliseconds * producer_id_block));
    if (first.value() > INT64_MAX - producer_id_block) {
        response.error_code = ErrorCode::unknown_server_error;
        return outcome;
    }
    response.producer_id_start = first;
    response.producer_id_len = producer_id_block;
    wire::ProducerIdsRecord record;
    record.broker_id = request.broker_id;
    record.broker_epoch = request.broker_epoch;
    record.next_producer_id = first + producer_id_block;
    outcome.records.emplace_back(std::move(record));
    return outcome;
}

}  // namespace pabal::controller
