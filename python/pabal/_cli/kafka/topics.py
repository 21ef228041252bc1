"""``pabal kafka-topics``: creates, lists, describes, alters and deletes topics."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Sequence

from pabal._base.arguments import INT32
from pabal._cli.kafka import java
from pabal._cli.kafka.tool import connected, tool_parser, topic_pattern
from pabal._cli.parser import partition_count, whole
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.topics import NO_ID, EligibleLeaders
from pabal._protocol.descriptions import Reassignment
from pabal._protocol.partitions import PartitionState
from pabal.errors import PabalError, TopicAlreadyExistsError

__all__ = ["main"]

_REPORTS = (
    "under-replicated-partitions",
    "unavailable-partitions",
    "under-min-isr-partitions",
    "at-min-isr-partitions",
)
_FLAGS = ("if-exists", "if-not-exists", "exclude-internal", "topics-with-overrides", *_REPORTS)
# The actions that each option may be given with.
_ONLY_FOR = {
    "config": ("create",),
    "partitions": ("create", "alter"),
    "replication-factor": ("create",),
    "replica-assignment": ("create", "alter"),
    "if-not-exists": ("create",),
    "if-exists": ("alter", "delete", "describe"),
    "exclude-internal": ("list", "describe"),
    **dict.fromkeys(("topic-id", "topics-with-overrides", *_REPORTS), ("describe",)),
}
_MOST_REPLICAS = 32767
_ACTIONS = ("create", "list", "describe", "alter", "delete")
_METRIC_NAMES_COLLIDE = (
    "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') "
    "could collide. To avoid issues it is best to use either, but not both."
)


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    try:
        _run(_options(arguments))
    except PabalError as error:
        # Kafka's tool prints an error on both streams.
        print(f"Error while executing topic command : {error}")
        if not sys.stdout.isatty():
            raise
        return 1
    return 0


def _options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = tool_parser("kafka-topics", _ACTIONS)
    parser.add_argument("--topic")
    parser.add_argument("--topic-id", default=NO_ID)
    parser.add_argument("--partitions")
    parser.add_argument("--replication-factor")
    parser.add_argument("--replica-assignment", metavar="0:1,1:2")
    parser.add_argument("--config", action="append", default=[], metavar="NAME=VALUE")
    parser.add_argument("--delete-config", action="append", help="ignored, as in Kafka")
    parser.add_argument("--partition-size-limit-per-response", type=partition_count, help="ignored")
    for name in _FLAGS:
        parser.add_argument(f"--{name}", action="store_true")
    options = parser.parse_args(arguments)
    for name, actions in _ONLY_FOR.items():
        parser.require(name, *actions)
    for action in ("create", "alter", "delete"):
        parser.require(action, "topic")
    parser.require("alter", "partitions")
    parser.require("if-exists", "topic", "topic-id")
    parser.forbid("topics-with-overrides", *_REPORTS)
    if options.create:
        parser.forbid("replica-assignment", "partitions", "replication-factor")
    if options.delete_config:
        print("WARNING: --delete-config is ignored: use kafka-configs", file=sys.stderr)
    return options


def _run(options: argparse.Namespace) -> None:
    with connected(options) as admin:
        if options.create:
            _create(admin, options)
            return
        names = _names(admin, options)
        if options.list:
            print("\n".join(names))
        elif options.describe:
            for name in java.hash_order(java.copy_order(names), len(names)):
                _describe(admin, name, options)
        elif options.alter:
            for name in names:
                _alter(admin, name, options)
        else:
            for name in names:
                requests.topics.delete(admin, name)


def _names(admin: Client, options: argparse.Namespace) -> list[str]:
    topics = admin.topic_ids(internal=not options.exclude_internal).items()
    if options.topic_id != NO_ID:
        names = [name for name, topic_id in topics if topic_id == options.topic_id]
        if not names and not options.if_exists:
            raise PabalError(f"TopicId '{options.topic_id}' does not exist as expected")
        return names
    pattern = topic_pattern(".*" if options.topic is None else options.topic)
    names = [name for name, _ in topics if pattern.fullmatch(name)]
    if options.topic and not names and not options.if_exists and not options.list:
        raise PabalError(f"Topic '{options.topic}' does not exist as expected")
    return names


def _integer(text: str, error_message: str) -> int:
    try:
        return whole(-INT32, INT32)(text)
    except argparse.ArgumentTypeError:
        raise PabalError(error_message) from None


def _count(text: str | None, option: str) -> int:
    """The value of an option; -1, the brokers' default, without it."""
    if text is None:
        return -1
    return _integer(text, f"Cannot parse argument '{text}' of option {option}")


def _replicas(text: str | None) -> list[list[int]]:
    """The brokers of each partition.

    Examples
    --------
    >>> _replicas("0:1,1:2")
    [[0, 1], [1, 2]]
    """
    replicas: list[list[int]] = []
    for index, listed in enumerate(java.split(",", text) if text else ()):
        brokers = [_integer(one, f'For input string: "{one.strip()}"') for one in listed.split(":")]
        if twice := sorted({one for one in brokers if brokers.count(one) > 1}):
            raise PabalError(
                f"Partition replica lists may not contain duplicate entries: {_ids(twice)}"
            )
        if replicas and len(brokers) != len(replicas[0]):
            raise PabalError(f"Partition {index} has different replication factor: {brokers}")
        replicas.append(brokers)
    return replicas


def _config(text: str) -> tuple[str, str]:
    if not (match := re.fullmatch(r"([^=]+)=([^=]+)", text)):
        raise PabalError(
            "requirement failed: Invalid topic config: all configs to be added must be in the "
            'format "key=val".'
        )
    return match[1].strip(), match[2].strip()


def _create(admin: Client, options: argparse.Namespace) -> None:
    partitions = _count(options.partitions, "partitions")
    factor = _count(options.replication_factor, "replication-factor")
    replicas = _replicas(options.replica_assignment)
    configs = dict(map(_config, options.config))
    if set("._") & set(options.topic):
        print(_METRIC_NAMES_COLLIDE)
    if options.replication_factor and not 1 <= factor <= _MOST_REPLICAS:
        raise PabalError(f"The replication factor must be between 1 and {_MOST_REPLICAS} inclusive")
    if options.partitions and partitions < 1:
        raise PabalError("The partitions must be greater than 0")
    try:
        requests.topics.create(admin, options.topic, partitions, factor, configs, replicas=replicas)
        print(f"Created topic {options.topic}.")
    except TopicAlreadyExistsError:
        if not options.if_not_exists:
            raise


def _alter(admin: Client, name: str, options: argparse.Namespace) -> None:
    if replicas := _replicas(options.replica_assignment):
        # The assignment lists the existing partitions first.
        del replicas[: len(requests.topics.describe(admin, name).partitions)]
    requests.topics.add_partitions(admin, name, _count(options.partitions, "partitions"), replicas)


def _ids(brokers: Sequence[int]) -> str:
    return ",".join(map(str, brokers))


def _line(
    topic: str, one: PartitionState, move: Reassignment | None, leaders: EligibleLeaders | None
) -> str:
    """A partition as ``--describe`` prints it."""
    moves = ""
    if move and (move.adding or move.removing):
        moves = f"\tAdding Replicas: {_ids(move.adding)}\tRemoving Replicas: {_ids(move.removing)}"
    eligible, last_known = map(_ids, leaders) if leaders else ("N/A", "N/A")
    return (
        f"\tTopic: {topic}\tPartition: {one.index}"
        f"\tLeader: {'none' if one.leader < 0 else one.leader}"
        f"\tReplicas: {_ids(one.replicas)}\tIsr: {_ids(one.isr)}{moves}"
        f"\tElr: {eligible}\tLastKnownElr: {last_known}"
    )


def _describe(admin: Client, name: str, options: argparse.Namespace) -> None:
    topic = requests.topics.describe(admin, name)
    configs = requests.configs.describe(admin, "topic", name)
    changed = [
        f"{key}={configs[key].value}"
        for key in java.hash_order(configs)
        if configs[key].source != "default"
    ]
    # Kafka's tool does not show eligible leaders of a topic that is given by its id.
    leaders = requests.topics.eligible_leaders(admin, name) if options.topic_id == NO_ID else {}
    moving = requests.replicas.reassignments(admin, [(name, one.index) for one in topic.partitions])
    moves = {index: move for (_, index), move in moving.items()}
    factors = [
        len(one.replicas) - (len(moves[one.index].adding) if one.index in moves else 0)
        for one in topic.partitions
    ]
    wanted = [getattr(options, report.replace("-", "_")) for report in _REPORTS]
    if not any(wanted) and (changed or not options.topics_with_overrides):
        topic_id = "" if topic.id == NO_ID else f"\tTopicId: {topic.id}"
        print(
            f"Topic: {name}{topic_id}\tPartitionCount: {len(topic.partitions)}\t"
            f"ReplicationFactor: {factors[0]}\tConfigs: {','.join(changed)}"
        )
    if options.topics_with_overrides:
        return
    least = configs.get("min.insync.replicas")
    min_isr = int((least and least.value) or 1)
    for one, factor in zip(topic.partitions, factors, strict=True):
        reports = (
            len(one.isr) < factor,
            one.leader < 0,
            one.leader < 0 or len(one.isr) < min_isr,
            len(one.isr) == min_isr,
        )
        if not any(wanted) or any(a and b for a, b in zip(wanted, reports, strict=True)):
            print(_line(name, one, moves.get(one.index), leaders.get(one.index)))
