"""``pabal kafka-log-dirs``: prints the log directories of brokers and their replicas as JSON."""

import json
from collections.abc import Collection, Sequence
from typing import Any

from pabal._cli.kafka import java
from pabal._cli.kafka.tool import administrator, tool_parser
from pabal._cli.parser import node_id
from pabal._protocol.descriptions import LogDir
from pabal.errors import KafkaError, PabalError

__all__ = ["main"]


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-log-dirs", ["describe"])
    parser.add_argument("--broker-list", type=_broker_ids, default=set(), metavar="ID,...")
    parser.add_argument("--topic-list", type=_names, default=set(), metavar="TOPIC,...")
    options = parser.parse_args(arguments)
    with administrator(options) as admin:
        active = {broker.id for broker in admin.describe_cluster().brokers}
        if missing := options.broker_list - active:
            raise PabalError(
                f"The given brokers do not exist from --broker-list: {_listed(missing)}. "
                f"Current existent brokers: {_listed(active)}"
            )
        print("Querying brokers for log directories information")
        found = admin.describe_log_dirs(sorted(options.broker_list or active))
    print(f"Received log directory information from brokers {_listed(found)}")
    brokers = [
        {"broker": broker, "logDirs": [_document(one, options.topic_list) for one in directories]}
        for broker, directories in sorted(found.items())
    ]
    print(json.dumps({"brokers": brokers, "version": 1}, separators=(",", ":"), ensure_ascii=False))
    return 0


def _names(text: str) -> set[str]:
    return {part.strip() for part in text.split(",")} - {""}


def _broker_ids(text: str) -> set[int]:
    return set(map(node_id, _names(text)))


def _listed(brokers: Collection[int]) -> str:
    return ",".join(map(str, sorted(brokers)))


def _document(directory: LogDir, topics: Collection[str]) -> dict[str, Any]:
    partitions = [
        {
            "partition": f"{topic}-{index}",
            "size": replica.size,
            "offsetLag": replica.offset_lag,
            "isFuture": replica.is_future,
        }
        for (topic, index), replica in sorted(directory.replicas.items())
        if not topics or topic in topics
    ]
    error = java.class_of(directory.error) if isinstance(directory.error, KafkaError) else None
    return {"partitions": partitions, "error": error, "logDir": directory.path}
