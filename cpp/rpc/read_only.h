// The requests that a read-only client may send. Any other is refused before it is encoded, so a
// new API counts as a change until it is listed here.
#pragma once

#include "wire/api_table.h"

namespace pabal::rpc {

// Invariant: read-only-changes-nothing.
constexpr bool only_reads(wire::ApiKey api) {
    using enum wire::ApiKey;
    switch (api) {
        case api_versions:
        case consumer_group_describe:
        case describe_acls:
        case describe_client_quotas:
        case describe_cluster:
        case describe_configs:
        case describe_delegation_token:
        case describe_groups:
        case describe_log_dirs:
        case describe_producers:
        case describe_quorum:
        case describe_share_group_offsets:
        case describe_topic_partitions:
        case describe_transactions:
        case describe_user_scram_credentials:
        case fetch:
        case list_config_resources:
        case list_groups:
        case list_offsets:
        case list_partition_reassignments:
        case list_transactions:
        case offset_fetch:
        case offset_for_leader_epoch:
        case sasl_authenticate:
        case sasl_handshake:
        case share_group_describe:
        case streams_group_describe:
        // These three have side effects that their senders avoid; see decision 0073.
        case find_coordinator:
        case metadata:
        case read_share_group_state: return true;
        default: return false;
    }
}

}  // namespace pabal::rpc
