"""Writes the tables of docs/reference/kafka-users.md from the schema.

`python docs/make/kafka_users.py` updates the page; a test compares it with a running broker.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/reference/kafka-users.md"
SCHEMA = ROOT / "cpp" / "schema"

# Each feature, and the requests that clients send for it.
FEATURES = {
    "Producers with acks 0, 1 and all; idempotent producers": "Produce InitProducerId",
    "Fetch sessions and long polls; offsets by time": "Fetch ListOffsets OffsetForLeaderEpoch",
    "Consumer groups, classic protocol": "FindCoordinator JoinGroup SyncGroup Heartbeat LeaveGroup "
    "OffsetCommit OffsetFetch ListGroups DescribeGroups DeleteGroups OffsetDelete",
    "Consumer groups, new protocol (KIP-848)": "ConsumerGroupHeartbeat ConsumerGroupDescribe",
    "Transactions": "AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit WriteTxnMarkers "
    "DescribeTransactions ListTransactions DescribeProducers",
    "Topics and partitions": "CreateTopics DeleteTopics CreatePartitions Metadata "
    "DescribeTopicPartitions DeleteRecords",
    "Static and dynamic settings": "DescribeConfigs AlterConfigs IncrementalAlterConfigs "
    "ListConfigResources",
    "Reassigning partitions and electing leaders": "ElectLeaders "
    "AlterPartitionReassignments ListPartitionReassignments UnregisterBroker UpdateFeatures",
    "Changing the voters of the metadata quorum (KIP-853)": "AddRaftVoter RemoveRaftVoter",
    "Unregistering controllers": "UnregisterController",
    "SASL": "SaslHandshake SaslAuthenticate",
    "SCRAM users": "DescribeUserScramCredentials AlterUserScramCredentials",
    "Access control lists": "DescribeAcls CreateAcls DeleteAcls",
    "Delegation tokens": "CreateDelegationToken RenewDelegationToken ExpireDelegationToken "
    "DescribeDelegationToken",
    "Client quotas": "DescribeClientQuotas AlterClientQuotas",
    "Share groups (KIP-932)": "ShareGroupHeartbeat ShareGroupDescribe ShareFetch ShareAcknowledge "
    "DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets",
    "Streams groups (KIP-1071)": "StreamsGroupHeartbeat StreamsGroupDescribe "
    "StreamsGroupTopologyDescriptionUpdate",
    "Moving replicas between log directories": "AlterReplicaLogDirs",
    "[Client telemetry](metrics.md#kafka-clients) (KIP-714)": (
        "GetTelemetrySubscriptions PushTelemetry"
    ),
}


def api_keys() -> dict[str, int]:
    """The key of each API."""
    found = {}
    for path in sorted((SCHEMA / "messages").glob("[0-9]*_*.api")):
        head = re.search(r"^api (\d+) (\w+)", path.read_text(encoding="utf-8"), re.MULTILINE)
        if head:
            found[head[2]] = int(head[1])
    return found


def served() -> set[str]:
    """The APIs that a broker serves its clients."""
    found = set()
    for path in sorted((SCHEMA / "messages").glob("[0-9]*_*.api")):
        text = path.read_text(encoding="utf-8")
        head = re.search(r"^api \d+ (\w+) .*\bto (?:broker|both)\b", text, re.MULTILINE)
        if head:
            found.add(head[1])
    return found


def state_of(feature: str, apis: set[str]) -> str:
    """Whether a feature is supported: yes, in part or not yet."""
    names = FEATURES[feature].split()
    missing = [name for name in names if name not in apis]
    if not missing:
        return "yes"
    return "not yet" if len(missing) == len(names) else f"without {', '.join(missing)}"


def feature_table() -> str:
    rows = [f"| {feature} | {state_of(feature, served())} |" for feature in FEATURES]
    return "\n".join(["| feature | supported |", "| --- | --- |", *rows])


def defaults_table() -> str:
    rows = [
        f"| `{row.name}` | {row.ours} | {row.default} | {sentence(row.reason)} |"
        for row in rows_of_configs()
        if row.ours is not None and row.scope == "broker"
    ]
    head = ["| setting | pabal | Kafka | reason |", "| --- | --- | --- | --- |"]
    return "\n".join([*head, *sorted(rows)])


def refused_table() -> str:
    rows = [
        f"| `{row.name}={value}` | {sentence(reason)} |"
        for row in rows_of_configs()
        for value, reason in row.refused
    ]
    return "\n".join(["| setting | reason |", "| --- | --- |", *sorted(rows)])


def rows_of_configs() -> list[Any]:
    """The rows of configs.table, read by the schema's generator."""
    sys.path.insert(0, str(SCHEMA / "gen"))
    import configs

    rows, _ = configs.read(SCHEMA / "configs.table")
    return rows


def sentence(text: str) -> str:
    return text[:1].upper() + text[1:].rstrip(".") + "."


TABLES = {
    "features": feature_table,
    "defaults": defaults_table,
    "refused": refused_table,
}


def renewed(page: str) -> str:
    """Returns the page with its tables replaced."""
    for name, make in TABLES.items():
        pattern = rf"(<!-- {name} -->\n).*?(<!-- end of {name} -->)"
        page, count = re.subn(
            pattern,
            lambda found, make=make: found[1] + make() + "\n" + found[2],
            page,
            flags=re.DOTALL,
        )
        if count != 1:
            raise SystemExit(f"{PAGE} has no table {name}")
    return page


def table(page: str, name: str) -> list[list[str]]:
    """The cells of a table of the page, without its header."""
    found = re.search(rf"<!-- {name} -->\n(.*?)<!-- end of {name} -->", page, re.DOTALL)
    if found is None:
        raise ValueError(f"the page has no table {name}")
    lines = found[1].strip().splitlines()[2:]
    return [[cell.strip() for cell in line.strip("|").split(" | ")] for line in lines]


if __name__ == "__main__":
    PAGE.write_text(renewed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
