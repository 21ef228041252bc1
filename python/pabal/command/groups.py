"""``pabal group``: lists, describes, resets and deletes consumer groups and share groups."""

from __future__ import annotations

from argparse import Namespace
from typing import Any

from pabal import _core
from pabal.command.connection import connected, nearest_group, nearest_topic
from pabal.command.parser import CommandParser, topic_partitions
from pabal.command.terminal import (
    coloured,
    print_descriptions,
    print_json,
    print_table,
    printable,
)
from pabal.descriptions import GroupPartition, SharePartition
from pabal.errors import PabalError
from pabal.group import Group, describe_group
from pabal.reset import parse_place
from pabal.share_progress import SHARE_COLUMNS

__all__ = ["add_options", "topic_partitions"]


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal group``."""
    listing = parser.add_request("list", "print all groups and their states", _list)
    listing.add_argument("--names", action="store_true", help="print only their names")

    describe = parser.add_request(
        "describe", "print the committed offsets, lag and members of groups", _describe
    )
    describe.add_argument("names", nargs="+", metavar="GROUP")

    reset = parser.add_request(
        "reset", "change the committed offsets of a group without members", _reset
    )
    reset.add_argument("name", metavar="GROUP")
    reset.add_argument(
        "topics",
        nargs="*",
        metavar="TOPIC[:PARTITION,...]",
        help="default: every partition with a committed offset",
    )
    reset.add_argument(
        "--to",
        required=True,
        metavar="POSITION",
        help="earliest, latest, an offset, +N or -N to move by N records, a time like "
        "2026-11-21T10:00:00Z, or a duration before now like PT1H",
    )
    reset.add_argument("--dry-run", action="store_true", help="only print the new offsets")
    reset.add_argument(
        "--share", action="store_true", help="create a share group if the group does not exist"
    )

    delete = parser.add_request("delete", "delete groups and their committed offsets", _delete)
    delete.add_argument("names", nargs="+", metavar="GROUP")


def _list(options: Namespace) -> int:
    with connected(options) as admin:
        groups = admin.list_groups(options.timeout)
    if options.json:
        return print_json(
            [
                {"id": name, "type": kind, "protocol_type": protocol, "state": state}
                for name, kind, protocol, state in groups
            ]
        )
    if options.names:
        for name, *_ in groups:
            print(printable(name))
    elif groups:
        print_table(
            ("GROUP", "TYPE", "STATE"),
            [(name, kind or "–", state) for name, kind, _, state in groups],
        )
    return 0


def _describe(options: Namespace) -> int:
    with connected(options) as admin:
        described = [_description(admin, name, options.timeout) for name in options.names]
    return print_descriptions(described, _print_description, as_json=options.json)


def _description(admin: _core.Admin, name: str, timeout: float) -> dict[str, Any]:
    """A group as ``--json`` prints it."""
    group = Group(lambda: admin, name)
    with nearest_group(admin, name, timeout):
        described = describe_group(admin, name, timeout)
    return {
        "id": name,
        "type": described.type,
        "state": described.state,
        "epoch": described.epoch,
        "assignor": described.assignor,
        "coordinator": described.coordinator,
        "members": [
            {"id": member.id, "client_id": member.client_id, "host": member.host}
            for member in described.members
        ],
        "partitions": [_partition(one) for one in group.partitions(timeout=timeout)],
    }


def _partition(one: GroupPartition) -> dict[str, Any]:
    position = {
        "topic": one.topic,
        "partition": one.partition,
        "committed": one.committed,
        "log_end_offset": one.end,
        "lag": one.lag,
    }
    if not isinstance(one, SharePartition):
        return position | {"member": one.member.id if one.member else None}
    return position | {
        "in_flight": one.in_flight,
        "retrying": one.retrying,
        "tries": one.tries,
        "members": [member.id for member in one.members],
        "note": one.note or None,
    }


def _print_description(group: dict[str, Any]) -> None:
    assignor = f", {group['assignor']}" if group["assignor"] else ""
    title = f"{group['id']}  {group['state']}{assignor}, coordinator {group['coordinator']}"
    print(coloured(printable(title), "bold"))
    partitions = group["partitions"]
    if partitions and group["type"] == "share":
        _print_share_partitions(partitions)
    elif partitions:
        print_table(
            ("TOPIC", "PARTITION", "COMMITTED", "LOG END", "LAG", "MEMBER"),
            [
                tuple("–" if cell is None else str(cell) for cell in row.values())
                for row in partitions
            ],
            [("", "", "", "", "yellow" if row["lag"] else "", "") for row in partitions],
        )


def _print_share_partitions(partitions: list[dict[str, Any]]) -> None:
    rows = [(*figures, len(members)) for *figures, members, _ in map(dict.values, partitions)]
    print_table(
        [name.upper() for name in SHARE_COLUMNS],
        [["–" if cell is None else str(cell) for cell in row] for row in rows],
        [
            ["yellow" if cell and name in {"lag", "retrying"} else "" for name, cell in named]
            for named in (zip(SHARE_COLUMNS, row, strict=True) for row in rows)
        ],
    )
    for note in dict.fromkeys(row["note"] for row in partitions if row["note"]):
        print(printable(f"note: {note}"))


def _reset(options: Namespace) -> int:
    offsets: dict[tuple[str, int], int] = {}
    try:
        to = parse_place(options.to)
        topics = [topic_partitions(word) for word in options.topics]
        with connected(options) as admin:
            group = Group(lambda: admin, options.name)
            for topic, partitions in topics:
                with nearest_topic(admin, topic, options.timeout):
                    new = group.reset(
                        topic,
                        to=to,
                        partitions=partitions,
                        dry_run=options.dry_run,
                        share=options.share,
                        timeout=options.timeout,
                    )
                offsets.update(new)
            if not topics:
                offsets = group.reset(
                    to=to, dry_run=options.dry_run, share=options.share, timeout=options.timeout
                )
                if not offsets:
                    with nearest_group(admin, options.name, options.timeout):
                        admin.describe_group(options.name, options.timeout)
                    raise PabalError(
                        f"group {options.name} has no committed offsets: name the topics to reset"
                    )
    except ValueError as error:
        raise PabalError(str(error)) from error
    if options.json:
        return print_json(
            [
                {"topic": topic, "partition": partition, "offset": offset}
                for (topic, partition), offset in offsets.items()
            ]
        )
    print_table(
        ("TOPIC", "PARTITION", "OFFSET"),
        [(topic, str(partition), str(offset)) for (topic, partition), offset in offsets.items()],
    )
    return 0


def _delete(options: Namespace) -> int:
    with connected(options) as admin:
        for name in options.names:
            with nearest_group(admin, name, options.timeout):
                admin.delete_group(name, options.timeout)
            if not options.json:
                print(f"deleted {printable(name)}")
    return print_json({"deleted": options.names}) if options.json else 0
