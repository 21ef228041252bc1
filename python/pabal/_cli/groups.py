"""``pabal group``: lists, describes, resets and deletes groups, and resends their dead letters."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

from pabal._base.plurals import counted
from pabal._cli.connection import (
    connected,
    connection_settings,
    nearest_group,
    nearest_topic,
    servers_of,
    user_errors,
)
from pabal._cli.parser import CommandParser, topic_partitions
from pabal._cli.terminal import coloured, print_json, print_table, printable
from pabal._client import requests
from pabal._protocol.descriptions import GroupDescription, GroupPartition, SharePartition
from pabal._protocol.partitions import TopicPartition
from pabal.admin._group import SHARE_COLUMNS, Group, group_of, lag_text, share_row, share_warnings
from pabal.admin._reset import parse_place
from pabal.errors import InvalidConfigError, LeaderNotAvailableError, PabalError

__all__ = ["add_options", "add_redrive", "topic_partitions"]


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
        help="the topics to reset; default: every partition with a committed offset",
    )
    reset.add_argument(
        "--to",
        required=True,
        metavar="POSITION",
        help="earliest, latest, an offset, +N or -N to move by N records, a time like "
        "2026-11-21T10:00:00Z, or a duration before now like 1h",
    )
    reset.add_argument("--dry-run", action="store_true", help="only print the new offsets")
    reset.add_argument(
        "--share", action="store_true", help="create a share group if the group does not exist"
    )

    add_redrive(parser)

    delete = parser.add_request("delete", "delete groups and their committed offsets", _delete)
    delete.add_argument("names", nargs="+", metavar="GROUP")


def add_redrive(parser: CommandParser) -> None:
    """Add the subcommand that sends dead letters back."""
    redrive = parser.add_request(
        "redrive", "send a group's dead letters back to their topics", _redrive
    )
    redrive.add_argument(
        "name",
        metavar="GROUP",
        help="the group of a service or a queue, a stream program's id, or connect-NAME for a sink",
    )
    redrive.add_argument(
        "--dead-letters", metavar="TOPIC", help="their topic, if their writer has named one"
    )
    redrive.add_argument(
        "--all-groups",
        action="store_true",
        help="send them even if other groups will get them a second time",
    )
    redrive.add_argument(
        "--all-steps",
        action="store_true",
        help="send them even if other steps of a stream program may get them a second time",
    )


def _group(admin: requests.Client, options: Namespace) -> Group:
    login = {"bootstrap_servers": servers_of(options), **connection_settings(options)}
    return group_of(lambda: admin, lambda more: {**login, **more}, options.name)


def _redrive(options: Namespace) -> int:
    with connected(options) as admin, user_errors():
        try:
            count = _group(admin, options).redrive(
                dead_letters=options.dead_letters,
                all_groups=options.all_groups,
                all_steps=options.all_steps,
            )
        except InvalidConfigError:
            with nearest_group(admin, options.name):
                requests.groups.describe(admin, options.name)
            raise
    if options.json:
        return print_json({"sent": count})
    print(f"Sent {counted(count, 'dead letter')} back.")
    return 0


def _list(options: Namespace) -> int:
    with connected(options) as admin:
        groups = requests.groups.list_all(admin)
    if options.json:
        return print_json([asdict(group) for group in groups])
    if options.names:
        for group in groups:
            print(printable(group.id))
    elif groups:
        rows = [(group.id, group.type or "–", group.state) for group in groups]
        print_table(("GROUP", "TYPE", "STATE"), rows)
    return 0


def _describe(options: Namespace) -> int:
    described = []
    # A program would take the JSON of some partitions for the whole lag.
    leaderless: set[TopicPartition] | None = None if options.json else set()
    with connected(options) as admin:
        for name in options.names:
            with nearest_group(admin, name):
                group = requests.groups.describe(admin, name)
            described.append((group, requests.lag.of_group(admin, group, leaderless=leaderless)))
    if options.json:
        return print_json([_document(*one) for one in described])
    for number, one in enumerate(described):
        if number:
            print()
        _print_description(*one)
    if leaderless:
        topic, index = min(leaderless)
        others = f" (and {len(leaderless) - 1} more)" if len(leaderless) > 1 else ""
        raise LeaderNotAvailableError(f"{topic}-{index} has no leader{others}: its lag is missing")
    return 0


def _document(group: GroupDescription, partitions: Sequence[GroupPartition]) -> dict[str, Any]:
    """A group as ``--json`` prints it."""
    return {
        "id": group.id,
        "type": group.type,
        "state": group.state,
        "epoch": group.epoch,
        "assignor": group.assignor,
        "coordinator": group.coordinator,
        "members": [
            {"id": one.id, "client_id": one.client_id, "host": one.host} for one in group.members
        ],
        "partitions": [_partition(one) for one in partitions],
    }


def _partition(one: GroupPartition) -> dict[str, Any]:
    position = {
        "topic": one.topic,
        "partition": one.partition,
        "committed": one.committed,
        "log_end_offset": one.end,
        "lag": one.lag,
    }
    if not one.is_exact:
        position["lag_is_upper_bound"] = True
    if not isinstance(one, SharePartition):
        return position | {"member": one.member.id if one.member else None}
    return position | {
        "in_flight": one.in_flight,
        "retrying": one.retrying,
        "tries": one.tries,
        "deleted": one.deleted,
        "is_full": one.is_full,
        "members": [member.id for member in one.members],
        "note": one.note or None,
    }


def _print_description(group: GroupDescription, partitions: Sequence[GroupPartition]) -> None:
    assignor = f", {group.assignor}" if group.assignor else ""
    title = f"{group.id}  {group.state}{assignor}, coordinator {group.coordinator}"
    print(coloured(printable(title), "bold"))
    if shared := [one for one in partitions if isinstance(one, SharePartition)]:
        _print_share_partitions(shared)
    elif partitions:
        print_table(
            ("TOPIC", "PARTITION", "COMMITTED", "LOG END", "LAG", "MEMBER"),
            [_row(one) for one in partitions],
            [("", "", "", "", "yellow" if one.lag else "", "") for one in partitions],
        )
    if idle := [member.id for member in group.members if not member.assignment]:
        print(printable(f"without a partition: {', '.join(idle)}"))


def _row(one: GroupPartition) -> list[str]:
    member = one.member and one.member.id
    cells = (one.topic, one.partition, one.committed, one.end, lag_text(one), member)
    return ["–" if cell is None else str(cell) for cell in cells]


def _print_share_partitions(partitions: Sequence[SharePartition]) -> None:
    backlogs = [{"lag": one.lag, "retrying": one.retrying} for one in partitions]
    print_table(
        [name.upper() for name in SHARE_COLUMNS],
        [share_row(one) for one in partitions],
        [["yellow" if one.get(name) else "" for name in SHARE_COLUMNS] for one in backlogs],
    )
    for note in dict.fromkeys(one.note for one in partitions if one.note):
        print(printable(f"note: {note}"))
    for one in partitions:
        for text in share_warnings(one):
            print(coloured(printable(f"warning: {text}"), "yellow"))


def _reset(options: Namespace) -> int:
    offsets: dict[TopicPartition, int] = {}
    try:
        to = parse_place(options.to)
        topics = [topic_partitions(word) for word in options.topics]
        with connected(options) as admin:
            group = _group(admin, options)
            for topic, partitions in topics:
                with nearest_topic(admin, topic):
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
                if not requests.group_offsets.read(admin, options.name):
                    with nearest_group(admin, options.name):
                        requests.groups.describe(admin, options.name)
                    raise PabalError(
                        f"group {options.name} has no committed offsets: name the topics to reset"
                    )
                offsets = group.reset(
                    to=to, dry_run=options.dry_run, share=options.share, timeout=options.timeout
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
            with nearest_group(admin, name):
                requests.groups.delete(admin, name)
            if not options.json:
                print(f"deleted {printable(name)}")
    return print_json({"deleted": options.names}) if options.json else 0
