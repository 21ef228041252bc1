"""``pabal kafka-reassign-partitions``: plans, starts and cancels moves of replicas (KIP-455)."""

from __future__ import annotations

import argparse
import json
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import cycle
from typing import Any, NamedTuple

from pabal import _core
from pabal.arguments import INT32, INT64, text, whole
from pabal.command import parser as types
from pabal.command.kafka.directory_moves import (
    announce_directories,
    cancel_moves,
    check_directories,
    current_directories,
    start_moves,
    verify_moves,
)
from pabal.command.kafka.partition_files import read_partitions, read_topics
from pabal.command.kafka.replica_throttles import (
    clear_throttles,
    set_directory_throttle,
    set_throttles,
)
from pabal.command.kafka.tool import Partition, connected, tool_parser
from pabal.command.terminal import printable
from pabal.errors import PabalError, UnknownTopicOrPartitionError, error_class
from pabal.replica_directories import Replica

__all__ = ["main"]

_Assignment = dict[Partition, list[int]]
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
        with connected(options) as (admin, limit):
            _list(admin, limit)
    elif options.generate:
        topics = read_topics(options.topics_to_move_json_file, _TOPICS_EXAMPLE)
        with connected(options) as (admin, limit):
            _generate(admin, topics, options, limit)
    else:
        plan = _read_plan(options.reassignment_json_file)
        action = _execute if options.execute else _verify if options.verify else _cancel
        with connected(options) as (admin, limit):
            action(admin, plan, options, limit)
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
                plan.directories[(*partition, broker)] = directory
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
    paths = current_directories(admin, running.keys() & set().union(*current.values()), limit)
    print(f"Current partition replica assignment\n{_document(current, paths)}\n")
    print(f"Proposed partition reassignment configuration\n{_document(proposed, {})}")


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


def _execute(admin: _core.Admin, wanted: _Plan, options: argparse.Namespace, limit: float) -> None:
    plan, directories = wanted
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
    check_directories(admin, directories, limit)
    if options.disallow_replication_factor_change:
        for partition, factor in _replication_factors(admin, current, limit).items():
            if factor != len(plan[partition]):
                raise PabalError(
                    f"{_names([partition])}: The replication factor is changed from {factor} to "
                    f"{len(plan[partition])}, which --disallow-replication-factor-change forbids"
                )
    paths = current_directories(admin, running & set().union(*current.values()), limit)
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
        for topic, index, replicas, adding, _ in moves:
            sources[topic, index] = [broker for broker in replicas if broker not in adding]
            targets[topic, index] = adding
        set_throttles(admin, sources, targets | plan, options.throttle, limit)
    if directory_rate >= 0:
        set_directory_throttle(admin, {broker for *_, broker in directories}, directory_rate, limit)
    # A broker that knows the directory of a new replica need not copy it a second time.
    new = {one: path for one, path in directories.items() if one[2] not in current[one[:2]]}
    announce_directories(admin, new, limit)
    _alter(admin, [(*partition, replicas) for partition, replicas in plan.items()], limit)
    print(f"Successfully started partition {_reassignments(plan)} for {_names(plan)}")
    start_moves(admin, directories, limit)


def _verify(admin: _core.Admin, target: _Plan, options: argparse.Namespace, limit: float) -> None:
    plan, directories = target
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
    copying = verify_moves(admin, directories, limit)
    if not moving and not copying and not options.preserve_throttles:
        clear_throttles(admin, plan, limit)


def _cancel(admin: _core.Admin, target: _Plan, options: argparse.Namespace, limit: float) -> None:
    plan, directories = target
    if moving := sorted(plan.keys() & {move[:2] for move in admin.list_reassignments(None, limit)}):
        _alter(admin, [(*partition, None) for partition in moving], limit)
        print(f"Successfully cancelled partition {_reassignments(moving)} for: {_names(moving)}")
    else:
        print("None of the specified partition reassignments are active.")
    cancel_moves(admin, directories, limit)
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


def _reassignments(partitions: Collection[Partition]) -> str:
    return "reassignment" if len(partitions) == 1 else "reassignments"


def _names(partitions: Iterable[Partition]) -> str:
    return printable(",".join(f"{topic}-{index}" for topic, index in partitions))


def _listed(brokers: Iterable[int]) -> str:
    return ",".join(map(str, brokers))
