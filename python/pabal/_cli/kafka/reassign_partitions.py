"""``pabal kafka-reassign-partitions``: plans, starts and cancels moves of replicas (KIP-455)."""

import argparse
import json
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import cycle
from typing import Any, NamedTuple

from pabal._base.arguments import INT32, INT64, text, whole
from pabal._cli import parser as types
from pabal._cli.kafka.directory_moves import (
    announce_directories,
    cancel_moves,
    check_directories,
    current_directories,
    start_moves,
    verify_moves,
)
from pabal._cli.kafka.partition_files import read_partitions, read_topics
from pabal._cli.kafka.replica_throttles import (
    clear_throttles,
    set_directory_throttle,
    set_throttles,
)
from pabal._cli.kafka.tool import connected, tool_parser
from pabal._cli.terminal import printable
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.replicas import Replica
from pabal._protocol.partitions import TopicPartition
from pabal.errors import PabalError, UnknownTopicOrPartitionError

__all__ = ["main"]

_Assignment = dict[TopicPartition, list[int]]
_EXAMPLE = '{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2]}]}'
_TOPICS_EXAMPLE = '{"topics": [{"topic": "orders"}]}'
_FILE = "reassignment-json-file"
_DIRECTORY_THROTTLE = "replica-alter-log-dirs-throttle"
# The options that only some actions take.
_ACTIONS = {
    "generate": ("topics-to-move-json-file", "broker-list", "disable-rack-aware"),
    "execute": (
        *(_FILE, "throttle", _DIRECTORY_THROTTLE),
        *("additional", "disallow-replication-factor-change"),
    ),
    "verify": (_FILE, "preserve-throttles"),
    "cancel": (_FILE, "preserve-throttles"),
    "list": ("bootstrap-controller",),
}


class _Plan(NamedTuple):
    replicas: _Assignment
    directories: dict[Replica, str]  # Without the replicas that may lie in any.


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    options = _options(arguments)
    if options.list:
        with connected(options) as admin:
            _list(admin)
    elif options.generate:
        topics = read_topics(options.topics_to_move_json_file, _TOPICS_EXAMPLE)
        with connected(options) as admin:
            _generate(admin, topics, options)
    else:
        plan = _read_plan(options.reassignment_json_file)
        action = _execute if options.execute else _verify if options.verify else _cancel
        with connected(options) as admin:
            action(admin, plan, options)
    return 0


def _options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = tool_parser("kafka-reassign-partitions", list(_ACTIONS))
    parser.add_argument("--bootstrap-controller", metavar="HOST:PORT", help="only with --list")
    parser.add_argument("--topics-to-move-json-file", metavar="FILE", help=_TOPICS_EXAMPLE)
    parser.add_argument("--broker-list", type=_broker_list, metavar="ID,...")
    parser.add_argument("--disable-rack-aware", action="store_true")
    parser.add_argument(f"--{_FILE}", metavar="FILE", help=_EXAMPLE)
    for throttle in ("throttle", _DIRECTORY_THROTTLE):
        parser.add_argument(
            f"--{throttle}", type=types.whole(-1, INT64), default=-1, metavar="BYTES_PER_SECOND"
        )
    parser.add_argument("--additional", action="store_true")
    parser.add_argument("--disallow-replication-factor-change", action="store_true")
    parser.add_argument("--preserve-throttles", action="store_true")
    options = parser.parse_args(arguments)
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


def _read_plan(path: str) -> _Plan:
    plan = _Plan({}, {})
    for partition, places in sorted(read_partitions(path, _EXAMPLE, _places_of).items()):
        plan.replicas[partition] = list(places)
        for broker, directory in places.items():
            if directory != "any":
                plan.directories[partition.topic, partition.partition, broker] = directory
    return plan


def _places_of(entry: dict[str, Any]) -> dict[int, str]:
    """The log directory of each replica, by broker."""
    if not isinstance(entry["replicas"], list) or not entry["replicas"]:
        raise ValueError('"replicas" must be a list of at least one broker')
    replicas = [whole(broker, "a broker's id", 0, INT32) for broker in entry["replicas"]]
    if len(set(replicas)) < len(replicas):
        raise ValueError('"replicas" repeats a broker')
    paths = entry.get("log_dirs", ["any"] * len(replicas))
    if not isinstance(paths, list) or len(paths) != len(replicas):
        raise ValueError('"log_dirs" must be a list with a directory or "any" for each replica')
    return {one: text(path, "a log directory") for one, path in zip(replicas, paths, strict=True)}


def _list(admin: Client) -> None:
    moves = requests.replicas.reassignments(admin)
    print("Current partition reassignments:" if moves else "No partition reassignments found.")
    for (topic, index), move in moves.items():
        titled = (("replicas", move.replicas), ("adding", move.adding), ("removing", move.removing))
        print(f"{topic}-{index}:", *(f"{title}: {_listed(ids)}." for title, ids in titled if ids))


def _generate(admin: Client, topics: list[str], options: argparse.Namespace) -> None:
    current = _assignment(admin, topics)
    if missing := set(topics) - {topic for topic, _ in current}:
        raise PabalError(f"there is no topic {min(missing)}")
    running = {one.id: one.rack for one in requests.cluster.describe(admin).brokers}
    racks = {}
    for broker in options.broker_list:
        if broker in running:
            racks[broker] = None if options.disable_rack_aware else running[broker]
        else:
            print(f"Warning: broker {broker} is down or unknown and was left out.", file=sys.stderr)
    if any(racks.values()) and not all(racks.values()):
        raise PabalError("Not all brokers have rack information: add --disable-rack-aware")
    proposed = _placed(_replication_factors(admin, current), racks)
    paths = current_directories(admin, running.keys() & set().union(*current.values()))
    print(f"Current partition replica assignment\n{_document(current, paths)}\n")
    print(f"Proposed partition reassignment configuration\n{_document(proposed, {})}")


def _placed(factors: dict[TopicPartition, int], racks: dict[int, str | None]) -> _Assignment:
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


def _execute(admin: Client, wanted: _Plan, options: argparse.Namespace) -> None:
    plan, directories = wanted
    if not plan:
        raise PabalError(f"{options.reassignment_json_file} lists no partitions")
    moves = requests.replicas.reassignments(admin)
    if moves and not options.additional:
        raise PabalError(
            "Cannot execute because there is an existing partition assignment. "
            "Use --additional to start another one, or to change the throttle."
        )
    running = set(requests.cluster.running_brokers(admin))
    if unknown := set().union(*plan.values()) - running:
        raise PabalError(
            f"Unknown broker id {min(unknown)}: the running brokers are {_listed(sorted(running))}"
        )
    found = _assignment(admin, {topic for topic, _ in plan})
    if missing := plan.keys() - found.keys():
        raise PabalError(f"there is no partition {_names([min(missing)])}")
    current = {partition: found[partition] for partition in plan}
    check_directories(admin, directories)
    if options.disallow_replication_factor_change:
        for partition, factor in _replication_factors(admin, current).items():
            if factor != len(plan[partition]):
                raise PabalError(
                    f"{_names([partition])}: The replication factor is changed from {factor} to "
                    f"{len(plan[partition])}, which --disallow-replication-factor-change forbids"
                )
    paths = current_directories(admin, running & set().union(*current.values()))
    print(f"Current partition replica assignment\n\n{_document(current, paths)}\n")
    print(f"Save this to use as the --{_FILE} option during rollback")
    directory_rate = options.replica_alter_log_dirs_throttle
    if options.throttle >= 0 or directory_rate >= 0:
        print(
            "Warning: You must run --verify periodically, until the reassignment completes, "
            "to ensure the throttle is removed."
        )
    if options.throttle >= 0:
        # A topic has one list of throttled replicas, so it must include the moves in progress.
        sources, targets = dict(current), {}
        for partition, move in moves.items():
            sources[partition] = [broker for broker in move.replicas if broker not in move.adding]
            targets[partition] = list(move.adding)
        set_throttles(admin, sources, targets | plan, options.throttle)
    if directory_rate >= 0:
        set_directory_throttle(admin, {broker for *_, broker in directories}, directory_rate)
    # A broker that knows the directory of a new replica need not copy it a second time.
    held = {(*partition, broker) for partition, ids in current.items() for broker in ids}
    new = {one: path for one, path in directories.items() if one not in held}
    announce_directories(admin, new)
    _alter(admin, plan)
    print(f"Successfully started partition {_reassignments(plan)} for {_names(plan)}")
    start_moves(admin, directories)


def _verify(admin: Client, target: _Plan, options: argparse.Namespace) -> None:
    plan, directories = target
    moving = requests.replicas.reassignments(admin)
    current = _assignment(admin, {topic for topic, _ in plan})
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
    copying = verify_moves(admin, directories)
    if not moving and not copying and not options.preserve_throttles:
        clear_throttles(admin, plan)


def _cancel(admin: Client, target: _Plan, options: argparse.Namespace) -> None:
    plan, directories = target
    if moving := sorted(plan.keys() & requests.replicas.reassignments(admin)):
        _alter(admin, dict.fromkeys(moving))
        print(f"Successfully cancelled partition {_reassignments(moving)} for: {_names(moving)}")
    else:
        print("None of the specified partition reassignments are active.")
    cancel_moves(admin, directories)
    if not options.preserve_throttles:
        clear_throttles(admin, plan)


def _alter(admin: Client, changes: Mapping[TopicPartition, list[int] | None]) -> None:
    errors = requests.replicas.reassign(admin, changes)
    if failed := [f"{topic}-{index}: {error}" for (topic, index), error in sorted(errors.items())]:
        raise PabalError(f"{len(failed)} of {len(changes)} partitions failed: {'; '.join(failed)}")


def _assignment(admin: Client, topics: Iterable[str]) -> _Assignment:
    """The replicas of all partitions of those topics that exist, in sorted order."""
    found = requests.topics.describe_each(admin, topics).all(UnknownTopicOrPartitionError)
    return {
        TopicPartition(name, one.index): list(one.replicas)
        for name, topic in found.items()
        for one in topic.partitions
    }


def _replication_factors(admin: Client, current: _Assignment) -> dict[TopicPartition, int]:
    """How many replicas the partitions have when the moves in progress have ended."""
    moves = requests.replicas.reassignments(admin)
    after = {one: len(move.replicas) - len(move.removing) for one, move in moves.items()}
    return {partition: after.get(partition, len(ids)) for partition, ids in current.items()}


def _document(assignment: _Assignment, directories: Mapping[Replica, str]) -> str:
    entries = [
        {
            "topic": topic,
            "partition": index,
            "replicas": ids,
            "log_dirs": [directories.get((topic, index, broker), "any") for broker in ids],
        }
        for (topic, index), ids in assignment.items()
    ]
    return json.dumps({"version": 1, "partitions": entries}, separators=(",", ":"))


def _reassignments(partitions: Collection[TopicPartition]) -> str:
    return "reassignment" if len(partitions) == 1 else "reassignments"


def _names(partitions: Iterable[TopicPartition]) -> str:
    return printable(",".join(f"{topic}-{index}" for topic, index in partitions))


def _listed(brokers: Iterable[int]) -> str:
    return ",".join(map(str, brokers))
