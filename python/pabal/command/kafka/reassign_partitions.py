"""``pabal kafka-reassign-partitions``: plans, starts and cancels moves of replicas (KIP-455)."""

from __future__ import annotations

import argparse
import json
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from itertools import cycle
from typing import Any

from pabal import _core
from pabal.arguments import INT32, INT64, whole
from pabal.command import parser as types
from pabal.command.kafka.partition_files import read_partitions, read_topics
from pabal.command.kafka.replica_throttles import clear_throttles, set_throttles
from pabal.command.kafka.tool import Partition, connected, tool_parser
from pabal.command.terminal import printable
from pabal.errors import PabalError, UnknownTopicOrPartitionError, error_class

__all__ = ["main"]

_Assignment = dict[Partition, list[int]]
_EXAMPLE = '{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2]}]}'
_TOPICS_EXAMPLE = '{"topics": [{"topic": "orders"}]}'
_FILE = "reassignment-json-file"
_DIRECTORY_THROTTLE = "replica-alter-log-dirs-throttle"
_NO_DIRECTORIES = "pabal cannot move replicas between log directories"
# The options that only some actions take.
_ACTIONS = {
    "generate": ("topics-to-move-json-file", "broker-list", "disable-rack-aware"),
    "execute": (_FILE, "throttle", "additional", "disallow-replication-factor-change"),
    "verify": (_FILE, "preserve-throttles"),
    "cancel": (_FILE, "preserve-throttles"),
    "list": ("bootstrap-controller",),
}


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    options = _options(arguments)
    if options.list:
        with connected(options) as (admin, limit):
            _list(admin, limit)
    elif options.generate:
        topics = read_topics(options.topics_to_move_json_file, _TOPICS_EXAMPLE)
        with connected(options) as (admin, limit):
            _generate(admin, topics, options, limit)
    else:
        plan = read_partitions(options.reassignment_json_file, _EXAMPLE, _replicas_of)
        action = _execute if options.execute else _verify if options.verify else _cancel
        with connected(options) as (admin, limit):
            action(admin, dict(sorted(plan.items())), options, limit)
    return 0


def _options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = tool_parser("kafka-reassign-partitions", list(_ACTIONS))
    parser.add_argument("--bootstrap-controller", metavar="HOST:PORT", help="only with --list")
    parser.add_argument("--topics-to-move-json-file", metavar="FILE", help=_TOPICS_EXAMPLE)
    parser.add_argument("--broker-list", type=_broker_list, metavar="ID,...")
    parser.add_argument("--disable-rack-aware", action="store_true")
    parser.add_argument(f"--{_FILE}", metavar="FILE", help=_EXAMPLE)
    parser.add_argument(
        "--throttle", type=types.whole(-1, INT64), default=-1, metavar="BYTES_PER_SECOND"
    )
    parser.add_argument("--additional", action="store_true")
    parser.add_argument("--disallow-replication-factor-change", action="store_true")
    parser.add_argument("--preserve-throttles", action="store_true")
    parser.add_argument(f"--{_DIRECTORY_THROTTLE}", help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    if parser.given(_DIRECTORY_THROTTLE):
        raise PabalError(f"--{_DIRECTORY_THROTTLE} is not supported: {_NO_DIRECTORIES}")
    (action,) = parser.given(*_ACTIONS)
    own = _ACTIONS[action]
    parser.forbid(action, *(one for names in _ACTIONS.values() for one in names if one not in own))
    for name in own:
        if name in (_FILE, "topics-to-move-json-file", "broker-list"):
            parser.require(action, name)
    return options


def _broker_list(text: str) -> list[int]:
    brokers = [types.node_id(word) for word in text.split(",")]
    if len(set(brokers)) < len(brokers):
        raise argparse.ArgumentTypeError(f"{text} repeats a broker")
    return brokers


def _replicas_of(entry: dict[str, Any]) -> list[int]:
    if not isinstance(entry["replicas"], list) or not entry["replicas"]:
        raise ValueError('"replicas" must be a list of at least one broker')
    replicas = [whole(broker, "a broker's id", 0, INT32) for broker in entry["replicas"]]
    if len(set(replicas)) < len(replicas):
        raise ValueError('"replicas" repeats a broker')
    anywhere = ["any"] * len(replicas)
    if entry.get("log_dirs", anywhere) != anywhere:
        raise ValueError(f'{_NO_DIRECTORIES}: omit "log_dirs", or write "any" for each replica')
    return replicas


def _list(admin: _core.Admin, limit: float) -> None:
    moves = sorted(admin.list_reassignments(None, limit))
    print("Current partition reassignments:" if moves else "No partition reassignments found.")
    for topic, index, *lists in moves:
        titled = zip(("replicas", "adding", "removing"), lists, strict=True)
        print(f"{topic}-{index}:", *(f"{title}: {_listed(ids)}." for title, ids in titled if ids))


def _generate(
    admin: _core.Admin, topics: list[str], options: argparse.Namespace, limit: float
) -> None:
    current = _assignment(admin, topics, limit)
    if missing := set(topics) - {topic for topic, _ in current}:
        raise PabalError(f"there is no topic {min(missing)}")
    running = {broker: rack for broker, _, _, rack, _ in admin.describe_cluster(timeout=limit)[2]}
    racks = {}
    for broker in options.broker_list:
        if broker in running:
            racks[broker] = None if options.disable_rack_aware else running[broker]
        else:
            print(f"Warning: broker {broker} is down or unknown and was left out.", file=sys.stderr)
    if any(racks.values()) and not all(racks.values()):
        raise PabalError("Not all brokers have rack information: add --disable-rack-aware")
    proposed = _placed(_replication_factors(admin, current, limit), racks)
    print(f"Current partition replica assignment\n{_document(current)}\n")
    print(f"Proposed partition reassignment configuration\n{_document(proposed)}")


def _placed(factors: dict[Partition, int], racks: dict[int, str | None]) -> _Assignment:
    """Spreads each partition over the racks, and leaders and replicas over the brokers."""
    brokers = sorted(racks)
    leaders = dict(zip(factors, cycle(brokers)))
    load = Counter(leaders.values())
    pairs: Counter[tuple[int, int]] = Counter()  # By leader and follower.
    placed = {}
    for partition, factor in factors.items():
        if factor > len(brokers):
            raise PabalError(
                f"{_names([partition])} has {factor} replica(s), but --broker-list has only "
                f"{len(brokers)} running broker(s)"
            )
        leader = leaders[partition]
        replicas = placed[partition] = [leader]
        while len(replicas) < factor:
            used = Counter(racks[broker] for broker in replicas)
            *_, follower = min(
                (used[racks[one]], load[one], pairs[leader, one], one < leader, one)
                for one in brokers
                if one not in replicas
            )
            replicas.append(follower)
            load[follower] += 1
            pairs[leader, follower] += 1
    return placed


def _execute(
    admin: _core.Admin, plan: _Assignment, options: argparse.Namespace, limit: float
) -> None:
    if not plan:
        raise PabalError(f"{options.reassignment_json_file} lists no partitions")
    moves = admin.list_reassignments(None, limit)
    if moves and not options.additional:
        raise PabalError(
            "Cannot execute because there is an existing partition assignment. "
            "Use --additional to start another one, or to change the throttle."
        )
    running = {broker for broker, *_ in admin.describe_cluster(timeout=limit)[2]}
    if unknown := set().union(*plan.values()) - running:
        raise PabalError(
            f"Unknown broker id {min(unknown)}: the running brokers are {_listed(sorted(running))}"
        )
    found = _assignment(admin, {topic for topic, _ in plan}, limit)
    if missing := plan.keys() - found.keys():
        raise PabalError(f"there is no partition {_names([min(missing)])}")
    current = {partition: found[partition] for partition in plan}
    if options.disallow_replication_factor_change:
        for partition, factor in _replication_factors(admin, current, limit).items():
            if factor != len(plan[partition]):
                raise PabalError(
                    f"{_names([partition])}: The replication factor is changed from {factor} to "
                    f"{len(plan[partition])}, which --disallow-replication-factor-change forbids"
                )
    print(f"Current partition replica assignment\n\n{_document(current)}\n")
    print(f"Save this to use as the --{_FILE} option during rollback")
    if options.throttle >= 0:
        # A topic has one list of throttled replicas, so it must include the moves in progress.
        sources, targets = dict(current), {}
        for topic, index, replicas, adding, _ in moves:
            sources[topic, index] = [broker for broker in replicas if broker not in adding]
            targets[topic, index] = adding
        set_throttles(admin, sources, targets | plan, options.throttle, limit)
    _alter(admin, [(*partition, replicas) for partition, replicas in plan.items()], limit)
    print(f"Successfully started partition {_reassignments(plan)} for {_names(plan)}")


def _verify(
    admin: _core.Admin, plan: _Assignment, options: argparse.Namespace, limit: float
) -> None:
    moving = {move[:2] for move in admin.list_reassignments(None, limit)}
    current = _assignment(admin, {topic for topic, _ in plan}, limit)
    print("Status of partition reassignment:")
    for partition, wanted in plan.items():
        name, replicas = _names([partition]), current.get(partition, [])
        if partition in moving:
            print(f"Reassignment of partition {name} is still in progress.")
        elif replicas == wanted:
            print(f"Reassignment of partition {name} is completed.")
        else:
            print(
                f"There is no active reassignment of partition {name}, "
                f"but replica set is {_listed(replicas)} rather than {_listed(wanted)}."
            )
    print()
    if not moving and not options.preserve_throttles:
        clear_throttles(admin, plan, limit)


def _cancel(
    admin: _core.Admin, plan: _Assignment, options: argparse.Namespace, limit: float
) -> None:
    if moving := sorted(plan.keys() & {move[:2] for move in admin.list_reassignments(None, limit)}):
        _alter(admin, [(*partition, None) for partition in moving], limit)
        print(f"Successfully cancelled partition {_reassignments(moving)} for: {_names(moving)}")
    else:
        print("None of the specified partition reassignments are active.")
    # This is about log directories. Kafka's tool does not end the line either.
    print("None of the specified partition moves are active.", end="")
    if not options.preserve_throttles:
        clear_throttles(admin, plan, limit)


def _alter(
    admin: _core.Admin, changes: Sequence[tuple[str, int, list[int] | None]], limit: float
) -> None:
    outcomes = sorted(admin.alter_reassignments(changes, limit))
    failed = [f"{name}-{at}: {error_class(code)(why)}" for name, at, code, why in outcomes if code]
    if failed:
        raise PabalError(f"{len(failed)} of {len(changes)} partitions failed: {'; '.join(failed)}")


def _assignment(admin: _core.Admin, topics: Iterable[str], limit: float) -> _Assignment:
    """The replicas of all partitions of those topics that exist, in sorted order."""
    found = {}
    for topic in sorted(topics):
        with suppress(UnknownTopicOrPartitionError):
            for index, _, _, replicas, _ in sorted(admin.describe_topic(topic, limit).partitions):
                found[topic, index] = replicas
    return found


def _replication_factors(
    admin: _core.Admin, current: _Assignment, limit: float
) -> dict[Partition, int]:
    """How many replicas the partitions have when the moves in progress have ended."""
    moves = admin.list_reassignments(None, limit)
    after = {(topic, at): len(replicas) - len(gone) for topic, at, replicas, _, gone in moves}
    return {partition: after.get(partition, len(ids)) for partition, ids in current.items()}


def _document(assignment: _Assignment) -> str:
    # Kafka's tool prints the current directories, which --execute would refuse in a rollback.
    entries = [
        {"topic": topic, "partition": index, "replicas": ids, "log_dirs": ["any"] * len(ids)}
        for (topic, index), ids in assignment.items()
    ]
    return json.dumps({"version": 1, "partitions": entries}, separators=(",", ":"))


def _reassignments(partitions: Collection[Partition]) -> str:
    return "reassignment" if len(partitions) == 1 else "reassignments"


def _names(partitions: Iterable[Partition]) -> str:
    return printable(",".join(f"{topic}-{index}" for topic, index in partitions))


def _listed(brokers: Iterable[int]) -> str:
    return ",".join(map(str, brokers))
