// The rights that each API needs, as in Kafka. Dispatch does not compile for an API without a row.
#pragma once

#include <array>

#include "metadata/acls.h"
#include "wire/api_key.h"

namespace pabal::broker {

using metadata::AclOperation;
using metadata::AclResource;

enum class NeededFor : std::uint8_t {
    nothing,
    request,      // Dispatch refuses the whole request, in the order of the row.
    controllers,  // The same, but only on controller listeners.
    each,         // The handler refuses or hides each resource of this type.
    instead,      // A right on the cluster that replaces the others of the row.
};

struct Need {
    NeededFor scope = NeededFor::nothing;
    AclOperation operation = AclOperation::unknown;
    AclResource resource = AclResource::cluster;
};

struct ApiRights {
    std::array<Need, 3> needs{};
    bool forwarded = false;  // Brokers send it to the active controller in an Envelope (KIP-590).
    bool listed = true;

    // Returns `unknown` if the row has no such need.
    constexpr AclOperation operation(NeededFor scope, AclResource resource) const {
        for (const Need& need : needs)
            if (need.scope == scope && need.resource == resource) return need.operation;
        return AclOperation::unknown;
    }
    constexpr bool dispatch_checks(AclResource resource) const {
        return operation(NeededFor::request, resource) != AclOperation::unknown ||
               operation(NeededFor::controllers, resource) != AclOperation::unknown;
    }
};

constexpr ApiRights rights_of(wire::ApiKey api) {
    using Api = wire::ApiKey;
    using enum AclOperation;
    using enum NeededFor;
    constexpr AclResource topic = AclResource::topic, group = AclResource::group,
                          cluster = AclResource::cluster, user = AclResource::user,
                          transaction = AclResource::transactional_id;
    const auto needs = [](Need a = {}, Need b = {}, Need c = {}) { return ApiRights{{a, b, c}}; };
    const auto forwarded = [](Need a = {}, Need b = {}, Need c = {}) {
        return ApiRights{{a, b, c}, true};
    };

    switch (api) {
        case Api::api_versions:
        case Api::get_telemetry_subscriptions:
        case Api::push_telemetry:
        case Api::sasl_handshake:
        case Api::sasl_authenticate: return needs();

        // Records
        case Api::produce: return needs({each, write, transaction}, {each, write, topic});
        case Api::fetch:  // Consumers need the right on topics, followers that on the cluster.
            return needs({each, read, topic}, {each, cluster_action, cluster},
                         {controllers, cluster_action, cluster});
        case Api::list_offsets: return needs({each, describe, topic});
        case Api::offset_for_leader_epoch:
            return needs({each, describe, topic}, {instead, cluster_action, cluster});
        case Api::delete_records: return needs({each, delete_, topic});
        case Api::describe_producers: return needs({each, read, topic});

        // Topics and settings
        case Api::metadata:  // Creating a missing topic needs the same right as CreateTopics.
        case Api::describe_topic_partitions: return needs({each, describe, topic});
        case Api::create_topics:  // The settings in the response need DESCRIBE_CONFIGS.
            return forwarded({each, create, topic}, {instead, create, cluster});
        case Api::delete_topics:  // A topic given by name needs DESCRIBE first.
            return forwarded({each, delete_, topic}, {instead, delete_, cluster});
        case Api::create_partitions: return forwarded({each, alter, topic});
        case Api::describe_configs:
            return needs({each, describe_configs, topic}, {each, describe_configs, group},
                         {each, describe_configs, cluster});
        case Api::alter_configs:
        case Api::incremental_alter_configs:
            return forwarded({each, alter_configs, topic}, {each, alter_configs, group},
                             {each, alter_configs, cluster});

        // Groups
        case Api::find_coordinator:
            return needs({each, describe, group}, {each, describe, transaction},
                         {each, cluster_action, cluster});
        case Api::join_group:
        case Api::sync_group:
        case Api::heartbeat:
        case Api::leave_group:
        case Api::streams_group_topology_description_update: return needs({request, read, group});
        case Api::consumer_group_heartbeat:
        case Api::share_group_heartbeat:
        case Api::streams_group_heartbeat:  // Internal topics need the right of CreateTopics.
            return needs({request, read, group}, {each, describe, topic});
        case Api::share_fetch:
        case Api::share_acknowledge:
        case Api::alter_share_group_offsets:
        case Api::offset_commit: return needs({request, read, group}, {each, read, topic});
        case Api::delete_share_group_offsets:
        case Api::offset_delete: return needs({request, delete_, group}, {each, read, topic});
        case Api::offset_fetch:
        case Api::consumer_group_describe:
        case Api::share_group_describe:
        case Api::describe_share_group_offsets:
        case Api::streams_group_describe:
            return needs({each, describe, group}, {each, describe, topic});
        case Api::describe_groups: return needs({each, describe, group});
        case Api::list_groups: return needs({each, describe, group}, {instead, describe, cluster});
        case Api::delete_groups: return needs({each, delete_, group});

        // Transactions
        case Api::init_producer_id:  // WRITE on any topic replaces the right on the cluster.
            return needs({each, write, transaction}, {each, idempotent_write, cluster});
        case Api::add_partitions_to_txn:  // The versions for brokers need only the last right.
            return needs({each, write, transaction}, {each, write, topic},
                         {each, cluster_action, cluster});
        case Api::add_offsets_to_txn:
            return needs({request, write, transaction}, {request, read, group});
        case Api::txn_offset_commit:
            return needs({request, write, transaction}, {request, read, group},
                         {each, read, topic});
        case Api::end_txn: return needs({request, write, transaction});
        case Api::write_txn_markers:
            return needs({request, cluster_action, cluster}, {instead, alter, cluster});
        case Api::describe_transactions:
            return needs({each, describe, transaction}, {each, describe, topic});
        case Api::list_transactions: return needs({each, describe, transaction});

        // Delegation tokens: their owners need no rights.
        case Api::create_delegation_token: return forwarded({each, create_tokens, user});
        case Api::renew_delegation_token:
        case Api::expire_delegation_token: return forwarded();
        case Api::describe_delegation_token:  // One of the two suffices.
            return needs({each, describe_tokens, user},
                         {each, describe, AclResource::delegation_token});

        // Administration
        case Api::describe_cluster: return needs({controllers, alter, cluster});
        case Api::alter_replica_log_dirs: return needs({request, alter, cluster});
        case Api::describe_acls:
        case Api::describe_log_dirs:
        case Api::describe_user_scram_credentials: return needs({request, describe, cluster});
        case Api::describe_quorum:
        case Api::list_partition_reassignments: return forwarded({request, describe, cluster});
        case Api::describe_client_quotas:
        case Api::list_config_resources: return needs({request, describe_configs, cluster});
        case Api::alter_client_quotas: return forwarded({request, alter_configs, cluster});
        case Api::create_acls:
        case Api::delete_acls:
        case Api::alter_user_scram_credentials:
        case Api::elect_leaders:
        case Api::alter_partition_reassignments:
        case Api::update_features:
        case Api::unregister_broker:
        case Api::unregister_controller:
        case Api::add_raft_voter:
        case Api::remove_raft_voter: return forwarded({request, alter, cluster});

        // Between nodes
        case Api::vote:
        case Api::begin_quorum_epoch:
        case Api::end_quorum_epoch:
        case Api::fetch_snapshot:
        case Api::update_raft_voter:
        case Api::envelope:
        case Api::broker_registration:
        case Api::broker_heartbeat:
        case Api::controller_registration:
        case Api::alter_partition:
        case Api::allocate_producer_ids:
        case Api::initialize_share_group_state:
        case Api::read_share_group_state:
        case Api::write_share_group_state:
        case Api::delete_share_group_state:
        case Api::read_share_group_state_summary:
        case Api::assign_replicas_to_dirs: return needs({request, cluster_action, cluster});

        default: return {.listed = false};
    }
}

}  // namespace pabal::broker
