"""The tables of ``pabal kafka-share-groups``."""

import sys
from collections.abc import Iterable, Sequence

from pabal._cli.kafka.group_tables import (
    assignment_text,
    coordinator_address,
    host_text,
    known,
    print_columns,
)
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.descriptions import GroupDescription

__all__ = ["print_members", "print_offsets", "print_state", "print_table"]

_WIDTHS = {
    "#PARTITIONS": 12,
    "ASSIGNMENT-EPOCH": 17,
    "GROUP-EPOCH": 12,
    "LEADER-EPOCH": 13,
    "MEMBER-EPOCH": 13,
    "START-OFFSET": 13,
    "STATE": 15,
    "STATUS": 1,
}


def print_table(head: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    """Print an empty line and a table, with the column widths of this tool."""
    print_columns(head, rows, _WIDTHS)


def print_offsets(admin: Client, group: GroupDescription, *, verbose: bool) -> None:
    """Print the start offset and the lag of each partition."""
    starts = requests.group_offsets.starts(admin, group.id)
    rows: list[dict[str, object]] = [
        {
            "TOPIC": topic,
            "PARTITION": index,
            "LEADER-EPOCH": None if start < 0 else known(epoch),
            "START-OFFSET": known(start),
            "LAG": known(lag),
        }
        for (topic, index), (start, epoch, lag, *_) in starts.items()
    ]
    if not rows:
        print(f"\nShare group '{group.id}' has no offset information.")
    _print_rows(group, rows, verbose=verbose)


def print_members(admin: Client, group: GroupDescription, *, verbose: bool) -> None:
    """Print the members with their partitions."""
    _, details = requests.groups.target_assignment(admin, group.id)
    rows: list[dict[str, object]] = [
        {
            "CONSUMER-ID": member.id,
            "HOST": host_text(member),
            "CLIENT-ID": member.client_id,
            "#PARTITIONS": len(member.assignment),
            "MEMBER-EPOCH": details[member.id].epoch if member.id in details else None,
            "ASSIGNMENT": assignment_text(member.assignment),
        }
        for member in sorted(group.members, key=lambda one: one.id)
    ]
    if not rows:
        print(f"\nShare group '{group.id}' has no active members.", file=sys.stderr)
    _print_rows(group, rows, verbose=verbose)


def print_state(admin: Client, group: GroupDescription, *, verbose: bool) -> None:
    """Print the group's coordinator and state."""
    row = {
        "COORDINATOR (ID)": f"{coordinator_address(admin, group)}  ({group.coordinator})",
        "STATE": group.state,
        "GROUP-EPOCH": group.epoch,
        "ASSIGNMENT-EPOCH": requests.groups.target_assignment(admin, group.id)[0],
        "#MEMBERS": len(group.members),
    }
    _print_rows(group, [row], verbose=verbose)


def _print_rows(
    group: GroupDescription, rows: Sequence[dict[str, object]], *, verbose: bool
) -> None:
    if rows:
        head = [name for name in rows[0] if verbose or not name.endswith("-EPOCH")]
        print_table(("GROUP", *head), [(group.id, *map(row.get, head)) for row in rows])
