"""``pabal kafka-consumer-groups``: lists, describes, resets and deletes consumer groups."""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence

from pabal import _core
from pabal._cli.groups import topic_partitions
from pabal._cli.kafka import java
from pabal._cli.kafka.group_reset import POSITIONS, add_positions, reset_groups
from pabal._cli.kafka.group_tables import (
    CommandFailed,
    describe_groups,
    print_columns,
    print_failure,
)
from pabal._cli.kafka.tool import UNREACHABLE, ToolParser, connected, leaders_of, tool_parser
from pabal._client import requests
from pabal._client.requests import Client
from pabal.errors import (
    GroupIdNotFoundError,
    InvalidRegularExpressionError,
    KafkaError,
    NonEmptyGroupError,
    UnknownTopicOrPartitionError,
    UnsupportedVersionError,
)

__all__ = ["chosen_names", "delete_offsets", "main", "print_deletions"]

_STATES = (
    "Stable",
    "Empty",
    "Assigning",
    "Reconciling",
    "PreparingRebalance",
    "CompletingRebalance",
    "Dead",
)
_TYPES = ("Classic", "Consumer")
_ACTIONS = ("list", "describe", "delete", "reset-offsets", "delete-offsets", "validate-regex REGEX")
# RE2's errors that its port to Java words differently.
_REGEX_ERRORS = {
    "bad repetition operator": "invalid nested repetition operator",
    "invalid named capture group": "invalid named capture",
    "invalid perl operator": "invalid or unsupported Perl syntax",
    "invalid repetition size": "invalid repeat count",
    "missing )": "missing closing )",
    "missing ]": "missing closing ]",
    "no argument for repetition operator": "missing argument to repetition operator",
    "trailing \\": "trailing backslash at end of expression",
}


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = _parser()
    options = parser.parse_args(arguments)
    _check(options, parser)
    if options.validate_regex is not None:
        _validate(options.validate_regex)
        return 0
    with connected(options) as admin:
        if options.list:
            _list_groups(admin, options, parser)
            return 0
        groups = list(
            _consumer_groups(admin) if options.all_groups else dict.fromkeys(options.group)
        )
        try:
            if options.describe:
                describe_groups(admin, groups, options)
            elif options.reset_offsets:
                reset_groups(admin, groups, options)
            elif options.delete:
                _delete_groups(admin, groups)
            else:
                for group in groups:
                    delete_offsets(admin, group, options.topic)
        except CommandFailed as error:
            print_failure(f"Executing consumer group command failed due to {error}")
    return 0


def _parser() -> ToolParser:
    parser = tool_parser("kafka-consumer-groups", _ACTIONS)
    parser.add_argument("--group", action="append", default=[])
    parser.add_argument("--all-groups", action="store_true")
    parser.add_argument("--topic", action="append", default=[], metavar="TOPIC[:0,1]")
    parser.add_argument("--all-topics", action="store_true")
    parser.add_argument("--state", nargs="?", const="", metavar="STATE,...")
    parser.add_argument("--type", nargs="?", const="", metavar="TYPE,...")
    parser.add_argument("--members", action="store_true")
    parser.add_argument("--verbose", action="store_true")
    parser.add_argument("--offsets", action="store_true")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--execute", action="store_true")
    mode.add_argument("--dry-run", action="store_true")
    parser.add_argument("--export", action="store_true")
    add_positions(parser)
    return parser


def _check(options: argparse.Namespace, parser: ToolParser) -> None:
    for action in ("describe", "delete", "reset-offsets"):
        parser.require(action, "group", "all-groups")
    for option in ("members", "offsets", "verbose"):
        parser.require(option, "describe")
    parser.forbid("group", "all-groups", "list")
    parser.require("topic", "reset-offsets", "delete-offsets")
    parser.require("state", "list", "describe")
    parser.require("type", "list")
    parser.forbid("members", "offsets", "state")
    parser.forbid("offsets", "state")
    parser.require("delete-offsets", "group")
    parser.require("delete-offsets", "topic")
    parser.require("reset-offsets", *POSITIONS)
    parser.require("reset-offsets", "topic", "all-topics", "from-file")
    if options.describe and options.state:
        parser.error("Option [describe] does not take a value for [state]")


def _validate(pattern: str) -> None:
    try:
        _core.check_topic_pattern(pattern)
        verdict = "valid"
    except InvalidRegularExpressionError as error:
        # The message has the pattern, the reason and the offending part, with colons between them.
        reason = str(error).partition(f"`{pattern}`")[2].split(": ")[1].removesuffix(".")
        verdict = f"invalid: {_REGEX_ERRORS.get(reason, reason)}"
    print(f"The regular expression `{pattern}` is {verdict}.")


def _consumer_groups(admin: Client) -> dict[str, tuple[str, str]]:
    """The type and state of each group of consumers, without those of Connect or Streams."""
    groups = {
        one.id: (one.type.capitalize(), one.state)
        for one in requests.groups.list_all(admin)
        if one.protocol_type in ("", "consumer")
    }
    return {name: groups[name] for name in java.hash_order(groups)}


def _list_groups(admin: Client, options: argparse.Namespace, parser: ToolParser) -> None:
    states = chosen_names(options.state, _STATES, "state", parser)
    types = chosen_names(options.type, _TYPES, "types", parser)
    groups = _consumer_groups(admin)
    if states and not all(state for _, state in groups.values()):
        raise UnsupportedVersionError("listing groups by state needs at least Kafka 2.6")
    rows = [
        (name, kind or "Unknown", state or "Unknown")
        for name, (kind, state) in groups.items()
        if (not states or state in states) and (not types or (kind or "Classic") in types)
    ]
    shown = [True, types is not None, states is not None]
    if not any(shown[1:]):
        for name, *_ in rows:
            print(name)
        return
    width = 10 + max(15, 0, *(len(name) for name, *_ in rows))
    for row in (("GROUP", "TYPE", "STATE"), *rows):
        cells = [row[0].ljust(width), *(cell.ljust(20) for cell in row[1:])]
        print(" ".join(cell for cell, is_shown in zip(cells, shown, strict=True) if is_shown))


def chosen_names(
    given: str | None, known: Sequence[str], what: str, parser: ToolParser
) -> set[str] | None:
    """The names that an option lists, in any case; empty for all, None without the option."""
    if given is None:
        return None
    names = {name.lower(): name for name in known}
    words = [word.strip() for word in given.split(",") if word.strip()]
    if any(word.lower() not in names for word in words):
        parser.error(f"Invalid {what} list '{given}'. Valid are: {', '.join(known)}")
    return {names[word.lower()] for word in words}


def _delete_groups(admin: Client, groups: Sequence[str]) -> None:
    failures: dict[str, str | None] = dict.fromkeys(groups)
    for name in groups:
        try:
            requests.groups.delete(admin, name)
        except UNREACHABLE:
            raise
        except KafkaError as error:
            failures[name] = java.exception_text(error)
    print_deletions("consumer", failures)


def print_deletions(kind: str, failures: Mapping[str, str | None]) -> None:
    """Print the outcome of ``--delete``, from the reason of each group; None if it was deleted."""
    names = java.hash_order(failures)
    deleted = [f"'{name}'" for name in names if failures[name] is None]
    failed = [
        f"* Group '{name}' could not be deleted due to: {failures[name]}"
        for name in names
        if failures[name] is not None
    ]
    if not failed:
        print(f"Deletion of requested {kind} groups ({', '.join(deleted)}) was successful.")
        return
    print_failure("\n".join([f"Deletion of some {kind} groups failed:", *failed]))
    if deleted:
        print(f"\nThese {kind} groups were deleted successfully: {', '.join(deleted)}")


def delete_offsets(admin: Client, group: str, topics: Sequence[str]) -> None:
    """Delete the offsets of ``TOPIC`` and ``TOPIC:0,1``, and print the outcome of each."""
    existing = leaders_of(admin)
    outcomes: dict[tuple[str, int | None], KafkaError | None] = {}
    failure = None
    for topic, named in [topic_partitions(word) for word in topics]:
        indexes = named or [index for name, index in existing if name == topic]
        if not indexes:
            outcomes[topic, None] = UnknownTopicOrPartitionError()
        for index in indexes:
            try:
                requests.group_offsets.delete_committed(admin, group, topic, [index])
                outcomes[topic, index] = None
            except UNREACHABLE:
                raise
            except KafkaError as error:
                outcomes[topic, index] = failure = error
    if failure is None:
        print(f"Request succeeded for deleting offsets from group {group}.")
    elif isinstance(failure, GroupIdNotFoundError | NonEmptyGroupError):
        print_failure(java.message_of(failure))
    else:
        print_failure("Encountered some partition-level error, see the follow-up details.")
    rows = [
        (*partition, f"Error: {java.exception_text(outcome)}" if outcome else "Successful")
        for partition, outcome in outcomes.items()
    ]
    rows.sort(key=lambda row: f"{row[0]}{row[1]}")
    print_columns(("TOPIC", "PARTITION", "STATUS"), rows)
