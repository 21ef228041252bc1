"""What ``pabal kafka-consumer-groups`` prints: its tables, and its errors."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterable, Mapping, Sequence

from pabal._base.arguments import LOG_END
from pabal._cli.kafka import java
from pabal._cli.kafka.tool import leaders_of
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.descriptions import GroupDescription, GroupMember
from pabal._protocol.partitions import TopicPartition
from pabal.errors import GroupIdNotFoundError, PabalError

__all__ = [
    "CommandFailed",
    "assignment_text",
    "committed_offsets",
    "coordinator_address",
    "describe_groups",
    "host_text",
    "known",
    "print_columns",
    "print_failure",
]

# Columns are at least 15 wide and grow with their cells, except for these.
_LEAST_WIDTHS = {"COORDINATOR (ID)": 25, "CURRENT-ASSIGNMENT": 20, "TARGET-ASSIGNMENT": 20}
_FIXED_WIDTHS = {
    "ASSIGNMENT-STRATEGY": 20,
    "PARTITION": 10,
    "STATE": 20,
    "STATUS": 15,
    "TARGET-ASSIGNMENT-EPOCH": 25,
}
_PADDED_AT_THE_END = ("STATUS", "TARGET-ASSIGNMENT")


class CommandFailed(PabalError):
    """A failure that Kafka's tool prints on the standard output, with exit status 0."""


def print_failure(message: str) -> None:
    """Print an error where Kafka's tool does, on the standard output."""
    print(f"\nError: {message}")


def print_columns(
    head: Sequence[str], rows: Iterable[Sequence[object]], fixed: Mapping[str, int] | None = None
) -> None:
    """Print an empty line and a table, with a dash for None. ``fixed`` has widths of columns.

    Examples
    --------
    >>> print_columns(("TOPIC", "PARTITION"), [("orders", 0), ("bills", None)])
    <BLANKLINE>
    TOPIC           PARTITION
    orders          0
    bills           -
    """
    lines = [["-" if cell is None else str(cell) for cell in row] for row in (head, *rows)]
    fixed = {**_FIXED_WIDTHS, **(fixed or {})}
    widths = [
        fixed.get(column[0]) or max(_LEAST_WIDTHS.get(column[0], 15), *map(len, column))
        for column in zip(*lines, strict=True)
    ]
    if head[-1] not in _PADDED_AT_THE_END:
        widths[-1] = 0
    print()
    for line in lines:
        print(" ".join(map(str.ljust, line, widths)))


def _print_named_columns(columns: dict[str, Sequence[object]]) -> None:
    print_columns(list(columns), zip(*columns.values(), strict=True))


def committed_offsets(admin: Client, group: str) -> dict[TopicPartition, int]:
    """The committed offsets of a group."""
    return {one: at.offset for one, at in requests.group_offsets.committed(admin, group).items()}


def describe_groups(admin: Client, names: Sequence[str], options: argparse.Namespace) -> None:
    """Print the table of ``--describe`` for each group."""
    groups = []
    for name in sorted(names):
        try:
            groups.append(requests.groups.describe(admin, name))
        except GroupIdNotFoundError as error:
            raise CommandFailed(java.exception_text(error, f"Group {name} not found.")) from error
        if groups[-1].type == "share":
            reason = f"Group {name} is not a consumer group."
            raise CommandFailed(java.exception_text(GroupIdNotFoundError(), reason))
    for group in groups:
        if group.state == "Empty":
            print(f"\nConsumer group '{group.id}' has no active members.", file=sys.stderr)
        elif group.state != "Stable":
            print(f"\nWarning: Consumer group '{group.id}' is rebalancing.", file=sys.stderr)
        if options.state is not None:
            _print_state(admin, group, options.verbose)
        elif options.members:
            _print_members(admin, group, options.verbose)
        else:
            _print_offsets(admin, group, options.verbose)


def coordinator_address(admin: Client, group: GroupDescription) -> str:
    """The address of a group's coordinator; empty if that is down."""
    brokers = requests.cluster.describe(admin).brokers
    return next((f"{one.host}:{one.port}" for one in brokers if one.id == group.coordinator), "")


def _print_state(admin: Client, group: GroupDescription, verbose: bool) -> None:
    cells: dict[str, object] = {
        "GROUP": group.id,
        "COORDINATOR (ID)": f"{coordinator_address(admin, group)}  ({group.coordinator})",
        "ASSIGNMENT-STRATEGY": group.assignor or None,
        "STATE": group.state,
    }
    if verbose:
        cells["GROUP-EPOCH"] = known(group.epoch)
        target_epoch, _ = requests.groups.target_assignment(admin, group.id)
        cells["TARGET-ASSIGNMENT-EPOCH"] = known(target_epoch)
    cells["#MEMBERS"] = len(group.members)
    print_columns(list(cells), [list(cells.values())])


def _print_members(admin: Client, group: GroupDescription, verbose: bool) -> None:
    members = group.members
    columns: dict[str, Sequence[object]] = {
        "GROUP": [group.id] * len(members),
        "CONSUMER-ID": [one.id for one in members],
        "GROUP-INSTANCE-ID": [one.instance_id or "" for one in members],
        "HOST": [host_text(one) for one in members],
        "CLIENT-ID": [one.client_id for one in members],
        "#PARTITIONS": [len(one.assignment) for one in members],
    }
    if not any(columns["GROUP-INSTANCE-ID"]):
        del columns["GROUP-INSTANCE-ID"]
    if verbose:
        target_epoch, by_id = requests.groups.target_assignment(admin, group.id)
        targets = [by_id.get(one.id, requests.groups.MemberTarget()) for one in members]
        columns["CURRENT-EPOCH"] = [known(one.epoch) for one in targets]
        columns["CURRENT-ASSIGNMENT"] = [assignment_text(one.assignment) for one in members]
        columns["TARGET-EPOCH"] = [known(target_epoch)] * len(members)
        columns["TARGET-ASSIGNMENT"] = [assignment_text(one.assignment) for one in targets]
        upgraded = ["false" if one.uses_classic_protocol else "true" for one in targets]
        if len(set(upgraded)) > 1:
            columns["UPGRADED"] = upgraded
    else:
        columns[""] = [""] * len(members)  # Kafka's lines end with a separator.
    _print_named_columns(columns)


def _print_offsets(admin: Client, group: GroupDescription, verbose: bool) -> None:
    stored = requests.group_offsets.committed(admin, group.id)
    committed = {one: at.offset for one, at in stored.items() if at.offset >= 0}
    readers: dict[TopicPartition, GroupMember | None] = {
        TopicPartition(*partition): member
        for member in sorted(group.members, key=lambda one: -len(one.assignment))
        for partition in sorted(member.assignment)
    }
    for partition in committed:
        readers.setdefault(partition, None)
    if not readers:
        return
    leaders = leaders_of(admin)
    led = [one for one in readers if leaders.get(one, -1) >= 0]
    ends = requests.offsets.at(admin, led, LOG_END).all()
    lags = {one: ends[one] - committed[one] for one in ends.keys() & committed.keys()}
    columns: dict[str, Sequence[object]] = {
        "GROUP": [group.id] * len(readers),
        "TOPIC": [topic for topic, _ in readers],
        "PARTITION": [index for _, index in readers],
    }
    if verbose:
        epochs = {one: at.leader_epoch for one, at in stored.items()}
        columns["LEADER-EPOCH"] = [known(epochs.get(one, -1)) for one in readers]
    columns["CURRENT-OFFSET"] = [committed.get(one) for one in readers]
    columns["LOG-END-OFFSET"] = [ends.get(one) for one in readers]
    columns["LAG"] = [lags.get(one) for one in readers]
    columns["CONSUMER-ID"] = [member and member.id for member in readers.values()]
    columns["HOST"] = [member and host_text(member) for member in readers.values()]
    columns["CLIENT-ID"] = [member and member.client_id for member in readers.values()]
    _print_named_columns(columns)


def known(number: int) -> int | None:
    """An epoch or an offset; None for the -1 that stands for an unknown one."""
    return None if number < 0 else number


def host_text(member: GroupMember) -> str:
    """A member's address as Java prints it."""
    return member.host if "/" in member.host else f"/{member.host}"


def assignment_text(partitions: Sequence[tuple[str, int]]) -> str | None:
    """Partitions as ``bills:0;orders:0,1``; None if there are none."""
    topics: dict[str, list[str]] = {}
    for topic, index in sorted(partitions):
        topics.setdefault(topic, []).append(str(index))
    texts = sorted(f"{topic}:{','.join(indexes)}" for topic, indexes in topics.items())
    return ";".join(texts) or None
