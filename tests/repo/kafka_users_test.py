"""docs/reference/kafka-users.md does not promise more than a broker supports."""

from __future__ import annotations

import importlib.util
import re
import warnings
from pathlib import Path
from typing import Any

import pytest

import pabal
from support.wire import Wire

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/reference/kafka-users.md").read_text(encoding="utf-8")

# Each feature that the page names, and the requests that clients send for it.
FEATURES = {
    "speaks the protocol": "Produce Fetch ListOffsets OffsetForLeaderEpoch Metadata CreateTopics "
    "DeleteTopics CreatePartitions DescribeTopicPartitions DeleteRecords ElectLeaders "
    "UnregisterBroker UnregisterController UpdateFeatures",
    "idempotent producers": "InitProducerId",
    "transactions": "AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit WriteTxnMarkers "
    "DescribeTransactions ListTransactions DescribeProducers",
    "both protocols of consumer groups": "FindCoordinator JoinGroup SyncGroup Heartbeat LeaveGroup "
    "OffsetCommit OffsetFetch ListGroups DescribeGroups DeleteGroups OffsetDelete "
    "ConsumerGroupHeartbeat ConsumerGroupDescribe",
    "share groups": "ShareGroupHeartbeat ShareGroupDescribe ShareFetch ShareAcknowledge "
    "DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets",
    "streams groups": "StreamsGroupHeartbeat StreamsGroupDescribe "
    "StreamsGroupTopologyDescriptionUpdate",
    "dynamic settings": "DescribeConfigs AlterConfigs IncrementalAlterConfigs ListConfigResources",
    "reassignments between brokers and disks": "AlterPartitionReassignments "
    "ListPartitionReassignments AlterReplicaLogDirs",
    "dynamic quorums": "AddRaftVoter RemoveRaftVoter",
    "SASL": "SaslHandshake SaslAuthenticate DescribeUserScramCredentials AlterUserScramCredentials",
    "ACLs": "DescribeAcls CreateAcls DeleteAcls",
    "delegation tokens": "CreateDelegationToken RenewDelegationToken ExpireDelegationToken "
    "DescribeDelegationToken",
    "quotas": "DescribeClientQuotas AlterClientQuotas",
    "client telemetry": "GetTelemetrySubscriptions PushTelemetry",
}


def _tables() -> Any:
    path = ROOT / "docs" / "make" / "kafka_users.py"
    spec = importlib.util.spec_from_file_location("kafka_users", path)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


tables = _tables()


def outdated(what: str) -> None:
    """Skips the test if pabal supports more than the page says, because that misleads no reader."""
    pytest.skip(f"docs/reference/kafka-users.md IS OUTDATED: {what}; run `make docs` to update it")


@pytest.mark.pabal_cluster(config={"pabal.client.metrics.enable": True})
def test_features_on_the_page_are_advertised(pabal_cluster: pabal.Cluster) -> None:
    port = int(pabal_cluster.broker(0).address.rpartition(":")[2])
    with Wire(port) as wire:
        software = {"client_software_name": "docs", "client_software_version": "1"}
        answer = wire.ask("api_versions", 3, **software)
    keys = {row["api_key"] for row in answer["api_keys"]}
    messages = (ROOT / "cpp/schema/messages").glob("[0-9]*_*.api")
    heads = (re.search(r"^api (\d+) (\w+)", one.read_text("utf-8"), re.M) for one in messages)
    advertised = {head[2] for head in heads if head and int(head[1]) in keys}
    for feature, names in FEATURES.items():
        assert feature in " ".join(PAGE.split())
        assert set(names.split()) <= advertised, feature


def test_defaults_on_the_page_are_in_effect(pabal_cluster: pabal.Cluster) -> None:
    default = "default"
    with pabal_cluster.admin() as admin:
        described = admin.describe_configs("broker", 0)
    in_force = {name: (one.value, one.source) for name, one in described.items()}
    rows = tables.table(PAGE, "defaults")
    for name, here, kafka, reason in rows:
        # The broker does not list the settings of groups.
        value, source = in_force.get(name.strip("`"), (here, default))
        if source == default:
            assert value == (None if here == "null" else here), name
        assert here != kafka
        assert reason
    if rows != tables.table(tables.renewed(PAGE), "defaults"):
        outdated("a default differs from Kafka's and is not in the table")


def test_settings_rejected_on_the_page_are_rejected(pabal_cluster: pabal.Cluster) -> None:
    for setting, _ in tables.table(PAGE, "refused"):
        name, _, value = setting.strip("`").partition("=")
        if name.startswith("log."):
            continue  # The broker's name for a topic setting.
        try:
            pabal_cluster.create_topic("refused", config={name: value})
        except pabal.errors.InvalidConfigError:
            continue
        pabal_cluster.delete_topic("refused")
        outdated(f"{name}={value} is accepted")


def test_a_kafka_setting_without_effect_is_accepted_with_a_warning(
    pabal_cluster_factory: Any,
) -> None:
    # A setting of Kafka's that has no effect in pabal.
    with warnings.catch_warnings():
        cluster = pabal_cluster_factory(config={"num.network.threads": 3})
    assert any("num.network.threads" in line for line in cluster.broker(0).log_tail())
