"""``pabal kafka-streams-groups``: lists, describes, resets and deletes streams groups."""

from __future__ import annotations

import argparse
from collections.abc import Sequence

from pabal._cli.kafka import java, streams_tables
from pabal._cli.kafka.consumer_groups import chosen_names, delete_offsets
from pabal._cli.kafka.group_reset import POSITIONS, Planner, add_positions, print_csv, read_plans
from pabal._cli.kafka.group_tables import (
    CommandFailed,
    committed_offsets,
    coordinator_address,
    print_failure,
)
from pabal._cli.kafka.streams_application import is_internal
from pabal._cli.kafka.tool import UNREACHABLE, ToolParser, connected, tool_parser
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.descriptions import GroupDescription
from pabal._protocol.partitions import TopicPartition
from pabal.errors import GroupIdNotFoundError, KafkaError, NonEmptyGroupError

__all__ = ["main"]

_ACTIONS = ("list", "describe", "delete", "reset-offsets", "delete-offsets")
_STATES = ("Stable", "Empty", "NotReady", "Assigning", "Reconciling", "Dead")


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
                shown = [command.describe(name) for name in command.names()]
                return 0 if all(shown) else 1
            elif options.reset_offsets:
                command.reset_offsets()
            elif options.delete:
                command.delete_groups()
            else:
                command.delete_offsets()
        except CommandFailed as error:
            print_failure(f"Executing streams group command failed due to {error}")
            return 1
    return 0


def _parser() -> ToolParser:
    parser = tool_parser("kafka-streams-groups", _ACTIONS)
    parser.add_argument("--group", action="append", default=[])
    parser.add_argument("--input-topic", action="append", default=[], metavar="TOPIC[:0,1]")
    parser.add_argument("--delete-internal-topic", action="append", default=[], metavar="TOPIC")
    for name in (
        "all-groups",
        "all-input-topics",
        "delete-all-internal-topics",
        "verbose",
        "export",
    ):
        parser.add_argument(f"--{name}", action="store_true")
    view = parser.add_mutually_exclusive_group()
    view.add_argument("--state", nargs="?", const="", metavar="STATE,...")
    for name in ("members", "offsets", "topology"):
        view.add_argument(f"--{name}", action="store_true")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--execute", action="store_true")
    mode.add_argument("--dry-run", action="store_true")
    add_positions(parser)
    return parser


def _check(options: argparse.Namespace, parser: ToolParser) -> None:
    for action in ("describe", "delete", "reset-offsets"):
        parser.require(action, "group", "all-groups")
    parser.forbid("group", "all-groups", "list")
    parser.forbid("list", "members", "offsets", "topology")
    for option in ("input-topic", "all-input-topics"):
        parser.require(option, "reset-offsets", "delete-offsets")
    for option in ("execute", "dry-run"):
        parser.require(option, "reset-offsets")
    parser.require("reset-offsets", "execute", "dry-run")
    parser.require("reset-offsets", *POSITIONS)
    parser.require("reset-offsets", "input-topic", "all-input-topics", "from-file")
    parser.require("delete-offsets", "input-topic", "all-input-topics")
    parser.require("delete-internal-topic", "execute")
    parser.require("delete-all-internal-topics", "execute", "delete")
    if options.delete_offsets and len(options.group) != 1:
        parser.error("--delete-offsets needs exactly one --group")
    if options.describe and options.state:
        parser.error("Option [describe] does not take a value for [state]")


class _Command:
    """The actions of the tool."""

    def __init__(self, admin: Client, options: argparse.Namespace) -> None:
        self._admin = admin
        self._options = options

    def names(self) -> list[str]:
        return list(
            self._states() if self._options.all_groups else dict.fromkeys(self._options.group)
        )

    def list_groups(self, states: set[str] | None) -> None:
        rows = [row for row in self._states().items() if not states or row[1] in states]
        if states is None:
            for name, _ in rows:
                print(name)
        else:
            streams_tables.print_table(("GROUP", "STATE"), rows)

    def describe(self, name: str) -> bool:
        options, group = self._options, self._group(name)
        details = requests.groups.streams_details(self._admin, name, with_topology=options.topology)
        if options.topology:
            return streams_tables.print_topology(details)
        if options.members:
            streams_tables.print_members(details, verbose=options.verbose)
        elif options.state is not None:
            coordinator = f"{coordinator_address(self._admin, group)} ({group.coordinator})"
            streams_tables.print_state(details, coordinator, verbose=options.verbose)
        elif group.members:
            streams_tables.print_offsets(self._admin, group, verbose=options.verbose)
        return True

    def reset_offsets(self) -> None:
        options, rows = self._options, []
        for name in java.hash_order(self.names()):
            group = self._group(name)
            if group.state != "Empty":
                print_failure(
                    f"Assignments can only be reset if the group '{name}' is inactive, but the "
                    f"current state is {group.state}."
                )
                continue
            plan = self._plan(group)
            rows += [(name, *one, plan[one]) for one in java.hash_order(plan)]
            if options.execute:
                requests.group_offsets.commit(self._admin, name, plan)
                self._delete_topics(self._internal_topics(group) or options.delete_internal_topic)
        if options.export:
            print_csv(rows, options)
            return
        print()
        for row in (("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"), *rows):
            print("{:<30} {:<30} {:<10} {:<15}".format(*row))

    def delete_offsets(self) -> None:
        (name,), topics = self._options.group, self._options.input_topic
        if self._options.all_input_topics:
            topics = [f"{topic}:{index}" for topic, index in self._read_inputs(self._group(name))]
        delete_offsets(self._admin, name, topics)

    def delete_groups(self) -> None:
        states = self._states()
        deleted: dict[str, list[str]] = {}  # With their internal topics.
        failed: dict[str, str] = {}
        for name in java.hash_order(self.names()):
            if name not in states:
                failed[name] = (
                    f"java.lang.IllegalArgumentException: Group '{name}' does not exist or is not "
                    "a streams group."
                )
                continue
            try:
                topics = self._internal_topics(self._group(name)) if states[name] == "Empty" else []
                requests.groups.delete(self._admin, name)
                deleted[name] = topics
            except UNREACHABLE:
                raise
            except NonEmptyGroupError as error:
                failed[name] = java.exception_text(error, f"Streams group '{name}' is not EMPTY.")
            except KafkaError as error:
                failed[name] = java.exception_text(error)
        if failed:
            print_failure("Deletion of some streams groups failed:")
            for name, reason in failed.items():
                print(f"* Group '{name}' could not be deleted due to: {reason}")
            if deleted:
                print(
                    f"\nThese streams groups were deleted successfully: {_quoted(list(deleted))}."
                )
        else:
            print(
                f"Deletion of requested streams groups ({_quoted(list(deleted))}) was successful."
            )
        if owners := [name for name, topics in deleted.items() if topics]:
            self._delete_topics([topic for topics in deleted.values() for topic in topics])
            print(
                f"Deletion of associated internal topics of the streams groups ({_quoted(owners)}) "
                "was successful."
            )

    def _states(self) -> dict[str, str]:
        listed = requests.groups.list_all(self._admin)
        states = {one.id: one.state for one in listed if one.type == "streams"}
        return {name: states[name] for name in java.hash_order(states)}

    def _group(self, name: str) -> GroupDescription:
        try:
            group = requests.groups.describe(self._admin, name)
        except GroupIdNotFoundError as error:
            raise CommandFailed(java.exception_text(error, f"Group {name} not found.")) from error
        if group.type != "streams":
            reason = f"Group {name} is not a streams group."
            raise CommandFailed(java.exception_text(GroupIdNotFoundError(), reason))
        return group

    def _topics(self, group: GroupDescription) -> tuple[set[str], set[str]]:
        """The source topics of the group's topology, and its other topics."""
        details = requests.groups.streams_details(self._admin, group.id)
        parts = details["topology"]["subtopologies"] or []
        sources = {topic for part in parts for topic in part["sourceTopics"]}
        lists = [
            part[key]
            for part in parts
            for key in ("repartitionSourceTopics", "stateChangelogTopics")
        ]
        return sources, {topic["name"] for topics in lists for topic in topics} - sources

    def _read_inputs(self, group: GroupDescription) -> list[TopicPartition]:
        """The partitions of source topics that have a committed offset."""
        sources, _ = self._topics(group)
        return [one for one in committed_offsets(self._admin, group.id) if one[0] in sources]

    def _plan(self, group: GroupDescription) -> dict[TopicPartition, int]:
        options = self._options
        planner = Planner(self._admin, options)
        if options.from_file is not None:
            plans = read_plans(options.from_file, self.names())
            if group.id not in plans:
                print_failure(f"No reset plan for group {group.id} found.")
            return planner.of_file(plans.get(group.id, {}))
        committed = committed_offsets(self._admin, group.id)
        chosen = (
            self._read_inputs(group)
            if options.all_input_topics
            else planner.named(options.input_topic)
        )
        if not committed.keys() >= set(chosen):
            print_failure(f"One or more topics are not part of the group '{group.id}'.")
            return {}
        return planner.of_options(chosen, committed)

    def _internal_topics(self, group: GroupDescription) -> list[str]:
        """The existing topics that ``--delete-all-internal-topics`` selects."""
        if not self._options.delete_all_internal_topics:
            return []
        topics = sorted(self._topics(group)[1] & self._admin.topic_ids().keys())
        for topic in topics:
            if not is_internal(topic, group.id):
                print_failure(
                    f"The internal topic '{topic}' is not inferred as internal and thus will not "
                    f"be deleted with the group '{group.id}'."
                )
        return [topic for topic in topics if is_internal(topic, group.id)]

    def _delete_topics(self, topics: Sequence[str]) -> None:
        for topic in topics:
            requests.topics.delete(self._admin, topic)


def _quoted(names: Sequence[str]) -> str:
    return "'" + "', '".join(names) + "'"
