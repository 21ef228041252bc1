"""The rights that Apache Kafka requires for each request, and its response while one is missing.

A case lists its rights in the order of the checks. After each right follows the struct of the
response that has the error (``.`` is the top), or what the response hides instead. The error is
that of the right's resource, unless ``as`` names another.
"""

from __future__ import annotations

from dataclasses import dataclass

from support.batches import record_batch
from support.wire import Plain

# Stands for the id of the topic `orders`.
ORDERS_ID = "id of orders"

# `Wire` ignores the fields that a message lacks, so most requests can share these.
PARTITION = {"partition_max_bytes": 1 << 20, "records": record_batch([b"order"], 1000)}
ORDERS: Plain = {
    "name": "orders",
    "topic": "orders",
    "topic_id": ORDERS_ID,
    "partitions": [PARTITION],
    "partition_data": [PARTITION],
    "partition_indexes": [0],
}
NUMBERED = [ORDERS | {"partitions": [0]}]
USUAL_FIELDS: Plain = {
    "topics": [ORDERS],
    "topic_data": [ORDERS],
    "acks": 1,
    "group_id": "billing",
    "transactional_id": "transfer",
    "producer_id": -1,
    "producer_epoch": -1,
    "validate_only": True,
}
JOIN: Plain = {
    "group_id": "shipping",
    "member_id": "packer",
    "rebalance_timeout": 60_000,
    "subscribed_topic_names": ["orders"],
    "topic_partitions": [],
}
SHARE_JOIN: Plain = JOIN | {"group_id": "mailers"}
STREAMS_JOIN: Plain = {
    "group_id": "totals",
    "member_id": "adder",
    "rebalance_timeout": 60_000,
    "topology": {"subtopologies": [{"source_topics": ["orders"]}]},
    "active_tasks": [],
    "standby_tasks": [],
    "warmup_tasks": [],
}


@dataclass
class Case:
    api: str
    steps: list[list[str]]
    versions: range
    fields: dict[str, Plain]

    def __str__(self) -> str:
        return f"{self.api}-{self.steps[-1][0]}".replace(" ", "-")


CASES: list[Case] = []


def needs(api: str, *steps: str, since: int = 0, until: int = 99, **fields: Plain) -> None:
    CASES.append(Case(api, [each.split(": ") for each in steps], range(since, until + 1), fields))


# Records
PRODUCED = "responses.partition_responses"
IN_TRANSACTION = record_batch(
    [b"x"], 1000, producer_id=77, producer_epoch=0, sequence=0, attributes=16
)
needs("produce", f"write topic orders: {PRODUCED}", since=3)
needs(
    "produce",
    f"write topic missing: {PRODUCED}",
    since=3,
    until=12,
    topic_data=[ORDERS | {"name": "missing"}],
)
needs(
    "produce",
    f"write transactional_id transfer: {PRODUCED}",
    f"write topic orders: {PRODUCED}",
    since=3,
    topic_data=[ORDERS | {"partition_data": [{"records": IN_TRANSACTION}]}],
)
needs("fetch", "read topic orders: responses.partitions")
needs(
    "fetch",
    "read topic missing: responses.partitions",
    until=12,
    topics=[ORDERS | {"topic": "missing"}],
)
needs(
    "fetch",
    "cluster_action cluster: responses.partitions as topic",
    replica_id=7,
    replica_state={"replica_id": 7},
)
needs("list_offsets", "describe topic orders: topics.partitions")
needs("delete_records", "delete topic orders: topics.partitions")
needs("describe_producers", "read topic orders: topics.partitions")
needs("offset_for_leader_epoch", "describe topic orders: topics.partitions")
needs("offset_for_leader_epoch", "cluster_action cluster: topics.partitions as topic")

# Topics and settings
needs("metadata", "describe topic orders: topics", topics=[{"name": "orders"}])
needs("metadata", "describe topic orders: topics", since=12, topics=[{"topic_id": ORDERS_ID}])
needs("metadata", "describe topic orders: hides orders", since=1, topics=None)
needs(
    "metadata",
    "describe topic fresh: topics",
    "create topic fresh: topics",
    topics=[{"name": "fresh"}],
)
needs("describe_topic_partitions", "describe topic orders: topics")
needs("describe_topic_partitions", "describe topic orders: hides orders", topics=[])
MISSING = [{"name": "missing", "num_partitions": 1, "replication_factor": 1}]
SETTINGS = "describe_configs topic missing: topics.topic_config_error_code"
needs("create_topics", "create topic missing: topics", until=4, topics=MISSING)
needs("create_topics", "create topic missing: topics", SETTINGS, since=5, topics=MISSING)
needs("create_topics", "create cluster: topics as topic", SETTINGS, since=5, topics=MISSING)
OLD: Plain = {"topics": [{"name": "old"}], "topic_names": ["old"]}
needs("delete_topics", "describe topic old: responses", "delete topic old: responses", **OLD)
needs("delete_topics", "delete cluster: responses as topic", **OLD)
needs("delete_topics", "describe topic missing: responses", topics=MISSING, topic_names=["missing"])
needs("create_partitions", "alter topic orders: results")
for number, name, resource in [
    (2, "orders", "topic orders"),
    (4, "0", "cluster"),
    (8, "0", "cluster"),
    (16, "metrics", "cluster"),
    (32, "billing", "group billing"),
]:
    one = [{"resource_type": number, "resource_name": name}]
    needs("describe_configs", f"describe_configs {resource}: results", resources=one)
    needs("alter_configs", f"alter_configs {resource}: responses", resources=one)
    needs("incremental_alter_configs", f"alter_configs {resource}: responses", resources=one)

# Groups
for number, right in enumerate(
    ["describe group k", "describe transactional_id k", "cluster_action cluster"]
):
    needs(
        "find_coordinator",
        f"{right}: coordinators",
        since=4,
        key_type=number,
        coordinator_keys=["k"],
    )
needs("find_coordinator", "describe group k: .", until=3, key="k")
for api in ("join_group", "sync_group", "heartbeat", "leave_group"):
    needs(api, "read group billing: .")
READS_ORDERS = "read topic orders: topics.partitions"
needs("offset_commit", "read group billing: topics.partitions", READS_ORDERS)
needs(
    "offset_delete",
    "delete group billing: .",
    READS_ORDERS,
    topics=[ORDERS | {"partitions": [{"partition_index": 1}]}],
)
SEES_BILLING = "describe group billing: groups"
needs(
    "offset_fetch",
    SEES_BILLING,
    "describe topic orders: groups.topics.partitions",
    groups=[USUAL_FIELDS],
)
needs(
    "offset_fetch",
    SEES_BILLING,
    "describe topic orders: hides orders",
    since=2,
    topics=None,
    groups=[{"group_id": "billing"}],
)
needs("describe_groups", SEES_BILLING, groups=["billing"])
needs("list_groups", "describe group billing: hides billing")
needs("list_groups", "describe cluster: hides billing")
needs("delete_groups", "delete group missing: results", groups_names=["missing"])
needs("consumer_group_heartbeat", "read group shipping: .", "describe topic orders: .", **JOIN)
needs(
    "consumer_group_describe",
    "describe group shipping: groups",
    "describe topic orders: groups",
    group_ids=["shipping"],
)
needs("streams_group_heartbeat", "read group totals: .", "describe topic orders: .", **STREAMS_JOIN)
needs(
    "streams_group_describe",
    "describe group totals: groups",
    "describe topic orders: groups",
    group_ids=["totals"],
)
needs("streams_group_topology_description_update", "read group billing: .")

# Share groups
READS_MAILERS = "read group mailers: ."
SEES_MAILERS = "describe group mailers: groups"
NAMED = [ORDERS | {"topic_name": "orders"}]
needs("share_group_heartbeat", READS_MAILERS, "describe topic orders: .", **SHARE_JOIN)
needs("share_group_describe", SEES_MAILERS, "describe topic orders: groups", group_ids=["mailers"])
needs(
    "share_fetch",
    READS_MAILERS,
    "read topic orders: responses.partitions",
    max_records=1,
    **SHARE_JOIN,
)
needs("share_acknowledge", READS_MAILERS, **SHARE_JOIN)
needs(
    "describe_share_group_offsets",
    SEES_MAILERS,
    "describe topic orders: groups.topics.partitions",
    groups=[{"group_id": "mailers", "topics": [{"topic_name": "orders", "partitions": [0]}]}],
)
needs(
    "describe_share_group_offsets",
    SEES_MAILERS,
    "describe topic orders: hides orders",
    groups=[{"group_id": "mailers", "topics": None}],
)
IDLE: Plain = {"group_id": "idle", "topics": NAMED}
needs(
    "alter_share_group_offsets",
    "read group idle: .",
    "read topic orders: responses.partitions",
    **IDLE,
)
needs("delete_share_group_offsets", "delete group idle: .", "read topic orders: responses", **IDLE)
for verb in ("initialize", "read", "write", "delete"):
    needs(f"{verb}_share_group_state", "cluster_action cluster: results.partitions")
needs("read_share_group_state_summary", "cluster_action cluster: results.partitions")

# Transactions
TRANSFERS = "write transactional_id transfer"
ADDED = "results_by_topic_v3_and_below.results_by_partition.partition_error_code"
needs("init_producer_id", "write topic missing: . as cluster", transactional_id=None)
needs("init_producer_id", "idempotent_write cluster: .", transactional_id=None)
needs("init_producer_id", "write transactional_id missing: .", transactional_id="missing")
needs(
    "add_partitions_to_txn",
    f"{TRANSFERS}: {ADDED}",
    f"write topic orders: {ADDED}",
    until=3,
    v3_and_below_transactional_id="transfer",
    v3_and_below_topics=NUMBERED,
)
needs("add_partitions_to_txn", "cluster_action cluster: .", since=4)
needs("add_offsets_to_txn", f"{TRANSFERS}: .", "read group billing: .")
needs("end_txn", f"{TRANSFERS}: .")
needs(
    "txn_offset_commit",
    f"{TRANSFERS}: topics.partitions",
    "read group billing: topics.partitions",
    READS_ORDERS,
)
MARKERS = [{"producer_id": 78, "topics": [ORDERS]}]
needs("write_txn_markers", "cluster_action cluster: markers.topics.partitions", markers=MARKERS)
needs("write_txn_markers", "alter cluster: markers.topics.partitions", markers=MARKERS)
needs(
    "describe_transactions",
    "describe transactional_id transfer: transaction_states",
    "describe topic orders: hides orders",
    transactional_ids=["transfer"],
)
needs("list_transactions", "describe transactional_id transfer: hides transfer")

# Administration
needs("describe_acls", "describe cluster: .")
NO_ACL = {
    "resource_type": 2,
    "resource_type_filter": 2,
    "resource_name_filter": "",
    "operation": 3,
    "permission_type": 3,
}
needs("create_acls", "alter cluster: results", creations=[NO_ACL])
needs("delete_acls", "alter cluster: filter_results", filters=[NO_ACL])
needs("describe_client_quotas", "describe_configs cluster: .")
needs("alter_client_quotas", "alter_configs cluster: entries", entries=[{}])
needs("describe_user_scram_credentials", "describe cluster: . results", users=[{"name": "bob"}])
needs("describe_user_scram_credentials", "describe cluster: .")  # Kafka closes the connection.
needs("alter_user_scram_credentials", "alter cluster: results", deletions=[{"name": "bob"}])
needs(
    "create_delegation_token",
    "create_tokens user User:eve: . as delegation_token",
    since=3,
    owner_principal_type="User",
    owner_principal_name="eve",
)
needs("describe_delegation_token", "describe_tokens user User:bob: hides bob")
needs("list_config_resources", "describe_configs cluster: .")
needs(
    "elect_leaders",
    "alter cluster: . replica_election_results.partition_result",
    topic_partitions=NUMBERED,
)
needs("alter_partition_reassignments", "alter cluster: . responses.partitions")
needs(
    "alter_replica_log_dirs",
    "alter cluster: results.partitions",
    dirs=[{"path": "/absent", "topics": NUMBERED}],
)
needs("describe_log_dirs", "describe cluster: hides log_dir", until=2, topics=None)
needs("describe_log_dirs", "describe cluster: .", since=3, topics=None)
for api in ("list_partition_reassignments", "describe_quorum"):
    needs(api, "describe cluster: .", topics=[])
for api in (
    "update_features",
    "unregister_broker",
    "unregister_controller",
    "add_raft_voter",
    "remove_raft_voter",
):
    needs(api, "alter cluster: .", broker_id=7, controller_id=7, voter_id=7)

# Brokers serve these to every user who has logged in.
UNRESTRICTED = {
    "api_versions",
    "sasl_handshake",
    "sasl_authenticate",
    "describe_cluster",
    "renew_delegation_token",
    "expire_delegation_token",
}
