"""``--reset-offsets`` of Kafka's tools for groups: plans new offsets, and commits them."""

from __future__ import annotations

import argparse
import csv
import sys
from collections.abc import Sequence
from datetime import datetime, timezone

from pabal._base.arguments import INT64, LOG_END, LOG_START, timestamp
from pabal._base.duration import parse_duration
from pabal._cli.groups import topic_partitions
from pabal._cli.kafka import java
from pabal._cli.kafka.group_tables import (
    CommandFailed,
    committed_offsets,
    print_columns,
    print_failure,
)
from pabal._cli.kafka.tool import ToolParser, leaders_of
from pabal._cli.parser import partition, whole
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.positions import parse_time
from pabal._protocol.properties import read_text
from pabal.errors import GroupIdNotFoundError, PabalError, UnknownTopicOrPartitionError

__all__ = [
    "POSITIONS",
    "Planner",
    "add_positions",
    "failed_altering",
    "print_csv",
    "read_plans",
    "reset_groups",
    "time_of",
]

POSITIONS = (
    "to-earliest",
    "to-latest",
    "to-current",
    "to-offset",
    "shift-by",
    "to-datetime",
    "by-duration",
    "from-file",
)
_Offsets = dict[TopicPartition, int]
_LONGEST_UNQUOTED = 24  # Kafka's CSV library quotes longer texts without looking at them.


def add_positions(parser: ToolParser, *, current: bool = True, relative: bool = True) -> None:
    """Add the options that name the new offsets.

    ``current`` stands for ``--to-current``, ``relative`` for ``--shift-by`` and ``--by-duration``.
    """
    place = parser.add_mutually_exclusive_group()
    for name in ("to-earliest", "to-latest", *["to-current"] * current):
        place.add_argument(f"--{name}", action="store_true")
    place.add_argument("--to-offset", type=whole(-INT64, INT64))
    place.add_argument("--to-datetime", metavar="2026-11-21T10:00:00.000")
    place.add_argument("--from-file", metavar="FILE")
    parser.set_defaults(shift_by=None)
    if relative:
        place.add_argument("--shift-by", type=whole(-INT64, INT64))
        place.add_argument("--by-duration", metavar="PT1H")


def reset_groups(admin: Client, names: Sequence[str], options: argparse.Namespace) -> None:
    """Print the new offsets of groups; with ``--execute``, commit them first."""
    if not options.execute and not options.dry_run:
        print(
            "WARN: No action will be performed as the --execute option is missing.", file=sys.stderr
        )
    of_file = None if options.from_file is None else read_plans(options.from_file, names)
    planner = Planner(admin, options)
    plans: dict[str, _Offsets] = {}
    for name in java.hash_order(names):
        if (state := _state_of(admin, name)) not in ("Empty", "Dead"):
            print_failure(
                f"Assignments can only be reset if the group '{name}' is inactive, but the "
                f"current state is {state}."
            )
        elif of_file is None:
            committed = committed_offsets(admin, name)
            chosen = list(committed) if options.all_topics else planner.named(options.topic)
            plans[name] = planner.of_options(chosen, committed)
        elif name in of_file:
            plans[name] = planner.of_file(of_file[name])
        else:
            print_failure(f"No reset plan for group {name} found.")
    if options.execute:
        for name, plan in plans.items():
            try:
                requests.group_offsets.commit(admin, name, plan)
            except GroupIdNotFoundError as error:  # It is a share group.
                raise CommandFailed(failed_altering(plan)) from error
    rows = [
        (name, *one, plan[one]) for name, plan in plans.items() for one in java.hash_order(plan)
    ]
    if options.export:
        print_csv(rows, options)
    else:
        print_columns(("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"), rows)


def failed_altering(plan: _Offsets) -> str:
    """The message of Kafka's tools when a coordinator refuses new offsets."""
    partitions = ", ".join(f"{topic}-{index}" for topic, index in java.hash_order(plan))
    return f"Failed altering group offsets for the following partitions: [{partitions}]"


def print_csv(rows: Sequence[Sequence[object]], options: argparse.Namespace) -> None:
    """Print group, topic, partition and offset for ``--export``; for one group, not its name."""
    for row in rows:
        print(",".join(map(_csv_cell, row[1:] if len(options.group) == 1 else row)))
    print()


def _state_of(admin: Client, name: str) -> str:
    try:
        group = requests.groups.describe(admin, name)
    except GroupIdNotFoundError:
        return "Dead"
    return "Dead" if group.type == "share" else group.state


class Planner:
    """Finds new offsets by the rules of Kafka's tool, which are stricter than `Group.reset`."""

    def __init__(self, admin: Client, options: argparse.Namespace) -> None:
        self._admin = admin
        self._options = options
        self._leaders = leaders_of(admin)

    def of_file(self, wanted: _Offsets) -> _Offsets:
        """The offsets of a file, moved into the logs."""
        self._check(list(wanted))
        return self._within_logs(wanted)

    def of_options(self, chosen: list[TopicPartition], committed: _Offsets) -> _Offsets:
        """The offsets that the options name."""
        options = self._options
        self._check(chosen)
        if options.to_earliest or options.to_latest:
            return self._at(chosen, LOG_START if options.to_earliest else LOG_END)
        if options.to_current:
            return {one: committed.get(one, end) for one, end in self._at(chosen, LOG_END).items()}
        if options.to_offset is not None:
            return self._within_logs(dict.fromkeys(chosen, int(options.to_offset)))
        if options.shift_by is not None:
            if missing := [one for one in chosen if one not in committed]:
                raise PabalError(f"cannot shift {_listed(missing)}: there is no committed offset")
            return self._within_logs({one: committed[one] + options.shift_by for one in chosen})
        offsets = self._at(chosen, timestamp(time_of(options), "the time"))
        too_old = java.hash_order(one for one in chosen if offsets[one] < 0)
        for topic, index in too_old:
            print(
                f"\nWarn: Partition {index} from topic {topic} is empty. Falling back to latest "
                "known offset."
            )
        return offsets | self._at(too_old, LOG_END)

    def named(self, words: Sequence[str]) -> list[TopicPartition]:
        """The partitions of ``TOPIC`` and ``TOPIC:0,1``."""
        chosen = []
        for topic, named in map(topic_partitions, words):
            indexes = named or [index for name, index in self._leaders if name == topic]
            if not indexes:
                raise CommandFailed(java.message_of(UnknownTopicOrPartitionError()))
            chosen += [TopicPartition(topic, index) for index in indexes]
        return chosen

    def _check(self, chosen: list[TopicPartition]) -> None:
        if missing := [one for one in chosen if one not in self._leaders]:
            raise CommandFailed(f'The partitions "{_listed(missing)}" do not exist')
        if offline := [one for one in chosen if self._leaders[one] < 0]:
            raise CommandFailed(f'The partitions "{_listed(offline)}" have no leader')

    def _within_logs(self, wanted: _Offsets) -> _Offsets:
        starts, ends = self._at(list(wanted), LOG_START), self._at(list(wanted), LOG_END)
        return {one: min(max(offset, starts[one]), ends[one]) for one, offset in wanted.items()}

    def _at(self, chosen: list[TopicPartition], time: int) -> _Offsets:
        found = requests.offsets.at(self._admin, chosen, time).all()
        return {one: found[one] for one in chosen}  # The order decides ties in Java's hash order.


def time_of(options: argparse.Namespace) -> datetime:
    """The time of ``--to-datetime`` or ``--by-duration``."""
    if options.to_datetime is not None:
        return parse_time(options.to_datetime, timezone.utc)
    try:
        return datetime.now(timezone.utc) - parse_duration(options.by_duration)
    except OverflowError:
        raise PabalError(f"--by-duration {options.by_duration} is too long") from None


def _listed(partitions: list[TopicPartition]) -> str:
    return ",".join(f"{topic}-{index}" for topic, index in partitions)


def _csv_cell(cell: object) -> str:
    text = str(cell)
    if len(text) > _LONGEST_UNQUOTED or any(letter <= "," for letter in text):
        return '"' + text.replace('"', '""') + '"'
    return text


def read_plans(file: str, groups: Sequence[str]) -> dict[str, _Offsets]:
    """The offsets of each group in a file that ``--export`` printed, or a spreadsheet saved."""
    plans: dict[str, _Offsets] = {}
    for number, line in enumerate(read_text(file).split("\n"), 1):
        if not (line := line.rstrip(",;\t ")):
            continue
        try:
            # The last separator stands between two numbers, so it is not part of a name.
            separator = max(",;\t", key=line.rfind)
            row = next(csv.reader([line], delimiter=separator, skipinitialspace=True))
            cells = [cell.strip() for cell in row]
            if not plans and cells[-2:-1] in (["partition"], ["Partition"], ["PARTITION"]):
                continue
            group, topic, index, offset = cells if len(cells) != 3 else (*groups, *cells)
            place, wanted = TopicPartition(topic, partition(index)), whole(-INT64, INT64)(offset)
        except (ValueError, csv.Error, argparse.ArgumentTypeError) as error:
            form = f"{'GROUP,' if len(groups) > 1 else ''}TOPIC,PARTITION,OFFSET"
            raise PabalError(f"{file}, line {number} is not {form}: {line[:200]}") from error
        if plans.setdefault(group, {}).setdefault(place, wanted) != wanted:
            raise PabalError(f"{file}, line {number} has a second offset for {_listed([place])}")
    return plans
