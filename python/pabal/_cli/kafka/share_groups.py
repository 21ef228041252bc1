"""``pabal kafka-share-groups``: lists, describes, resets and deletes share groups."""

import argparse
from collections.abc import Sequence
from contextlib import suppress

from pabal._cli.kafka import java, share_tables, streams_tables
from pabal._cli.kafka.consumer_groups import chosen_names, print_deletions
from pabal._cli.kafka.group_reset import (
    POSITIONS,
    Planner,
    add_positions,
    failed_altering,
    print_csv,
    read_plans,
)
from pabal._cli.kafka.group_tables import CommandFailed, print_failure
from pabal._cli.kafka.tool import UNREACHABLE, ToolParser, connected, tool_parser
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.descriptions import GroupDescription
from pabal._protocol.partitions import TopicPartition
from pabal.errors import (
    GroupIdNotFoundError,
    KafkaError,
    NonEmptyGroupError,
    PabalError,
)

__all__ = ["main"]

_ACTIONS = ("list", "describe", "delete", "reset-offsets", "delete-offsets")
_STATES = ("Stable", "Empty", "Dead")
_RELATIVE_POSITIONS = ("shift-by", "by-duration")  # Kafka's tool lacks these.


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = _parser()
    options = parser.parse_args(arguments)
    _check(options, parser)
    states = chosen_names(options.state, _STATES, "state", parser)
    with connected(options) as admin:
        command = _Command(admin, options)
        try:
            if options.list:
                command.list_groups(states)
            elif options.describe:
                command.describe()
            elif options.reset_offsets:
                command.reset_offsets()
            elif options.delete:
                command.delete_groups()
            else:
                command.delete_offsets()
        except CommandFailed as error:
            print_failure(f"Executing share group command failed due to {error}")
    return 0


def _parser() -> ToolParser:
    parser = tool_parser("kafka-share-groups", _ACTIONS)
    parser.add_argument("--group", action="append", default=[])
    parser.add_argument("--topic", action="append", default=[], metavar="TOPIC[:0,1]")
    for name in ("all-groups", "all-topics", "verbose", "export"):
        parser.add_argument(f"--{name}", action="store_true")
    view = parser.add_mutually_exclusive_group()
    view.add_argument("--state", nargs="?", const="", metavar="STATE,...")
    for name in ("members", "offsets"):
        view.add_argument(f"--{name}", action="store_true")
    mode = parser.add_mutually_exclusive_group()
    for name in ("execute", "dry-run"):
        mode.add_argument(f"--{name}", action="store_true")
    add_positions(parser, relative=False)
    return parser


def _check(options: argparse.Namespace, parser: ToolParser) -> None:
    for action in ("describe", "delete"):
        parser.require(action, "group", "all-groups")
    for action in ("reset-offsets", "delete-offsets"):
        parser.require(action, "group")
    for option in ("members", "offsets", "verbose"):
        parser.require(option, "describe")
    for option in ("execute", "dry-run", "all-topics"):
        parser.require(option, "reset-offsets")
    parser.forbid("group", "all-groups", "list")
    parser.forbid("topic", "all-topics")
    parser.require("topic", "reset-offsets", "delete-offsets")
    parser.require("state", "list", "describe")
    parser.require("delete-offsets", "topic")
    parser.require("reset-offsets", "execute", "dry-run")
    parser.require("reset-offsets", *(one for one in POSITIONS if one not in _RELATIVE_POSITIONS))
    parser.require("reset-offsets", "topic", "all-topics", "from-file")
    if options.describe and options.state:
        parser.error("Option [describe] does not take a value for [state]")


class _Command:
    """The actions of the tool."""

    def __init__(self, admin: Client, options: argparse.Namespace) -> None:
        self._admin = admin
        self._options = options

    def list_groups(self, states: set[str] | None) -> None:
        rows = [row for row in self._states().items() if not states or row[1] in states]
        if states is None:
            for name, _ in rows:
                print(name)
        else:
            streams_tables.print_table(("GROUP", "STATE"), rows)

    def describe(self) -> None:
        options = self._options
        try:
            groups = [self._group(name) for name in sorted(self._names())]
        except GroupIdNotFoundError as error:
            raise CommandFailed(java.exception_text(error, str(error))) from error
        print_group = share_tables.print_offsets
        if options.members:
            print_group = share_tables.print_members
        elif options.state is not None:
            print_group = share_tables.print_state
        for group in groups:
            print_group(self._admin, group, verbose=options.verbose)

    def reset_offsets(self) -> None:
        name = self._only_name()
        with suppress(GroupIdNotFoundError):
            if self._group(name).members:
                raise PabalError(f"Share group '{name}' is not empty.")
        plan = self._plan(name)
        if self._options.execute:
            try:
                requests.group_offsets.set_starts(self._admin, name, plan)
            except GroupIdNotFoundError as error:
                reason = f"Group {name} is not a share group. {failed_altering(plan)}"
                raise CommandFailed(reason) from error
        rows = [(name, *one, plan[one]) for one in java.hash_order(plan)]
        if self._options.export:
            print_csv(rows, self._options)
        elif rows:
            share_tables.print_table(("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"), rows)
        else:
            print()

    def delete_offsets(self) -> None:
        name, topics = self._only_name(), sorted(set(self._options.topic))
        try:
            outcomes = [self._delete_offsets_of(name, topic) for topic in topics]
        except (GroupIdNotFoundError, NonEmptyGroupError) as error:
            print_failure(str(error))
            outcomes = [f"Error: {error}"] * len(topics)
        share_tables.print_table(("TOPIC", "STATUS"), zip(topics, outcomes, strict=True))

    def delete_groups(self) -> None:
        states = self._states()
        failures: dict[str, str | None] = {}
        for name in self._names():
            if name not in states:
                reason = f"Group '{name}' is not a share group."
                failures[name] = java.exception_text(GroupIdNotFoundError(), reason)
                continue
            try:
                requests.groups.delete(self._admin, name)
                failures[name] = None
            except UNREACHABLE:
                raise
            except NonEmptyGroupError as error:
                failures[name] = java.exception_text(error, f"Share group '{name}' is not EMPTY.")
            except KafkaError as error:
                failures[name] = java.exception_text(error)
        print_deletions("share", failures)

    def _plan(self, name: str) -> dict[TopicPartition, int]:
        options = self._options
        planner = Planner(self._admin, options)
        if options.from_file is not None:
            return planner.of_file(read_plans(options.from_file, [name]).get(name, {}))
        stored = requests.group_offsets.starts(self._admin, name)
        starts = {one: at.offset for one, at in stored.items()}
        chosen = list(starts) if options.all_topics else planner.named(options.topic)
        return planner.of_options(chosen, {one: at for one, at in starts.items() if at >= 0})

    def _delete_offsets_of(self, name: str, topic: str) -> str:
        try:
            requests.group_offsets.delete_starts(self._admin, name, topic)
        except (*UNREACHABLE, GroupIdNotFoundError, NonEmptyGroupError):
            raise
        except KafkaError as error:
            return f"Error: {error}"
        return "Successful"

    def _names(self) -> list[str]:
        options = self._options
        return list(self._states() if options.all_groups else dict.fromkeys(options.group))

    def _only_name(self) -> str:
        if len(self._options.group) > 1:
            raise CommandFailed(
                "Found multiple arguments for option group, but you asked for only one"
            )
        return str(self._options.group[0])

    def _states(self) -> dict[str, str]:
        listed = requests.groups.list_all(self._admin)
        states = {one.id: one.state for one in listed if one.type == "share"}
        return {name: states[name] for name in java.hash_order(states)}

    def _group(self, name: str) -> GroupDescription:
        """Describe a share group; the errors have the messages of Kafka's coordinator."""
        try:
            group = requests.groups.describe(self._admin, name)
        except GroupIdNotFoundError:
            raise GroupIdNotFoundError(f"Group {name} not found.") from None
        if group.type != "share":
            raise GroupIdNotFoundError(f"Group {name} is not a share group.")
        return group
