"""``pabal kafka-streams-application-reset``: lets a Kafka Streams application start over.

It resets the offsets of the input topics, and deletes the repartition and changelog topics.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence

from pabal._base.arguments import LOG_END, LOG_START, timestamp
from pabal._cli.kafka import java
from pabal._cli.kafka.group_reset import add_positions, read_plans, time_of
from pabal._cli.kafka.group_tables import committed_offsets
from pabal._cli.kafka.streams_application import is_internal
from pabal._cli.kafka.tool import ToolParser, add_command_config, connected, leaders_of, tool_parser
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.partitions import TopicPartition
from pabal.errors import GroupIdNotFoundError, PabalError

__all__ = ["main"]

_Offsets = dict[TopicPartition, int]


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    options = _parser().parse_args(arguments)
    with connected(options) as admin:
        partitions = list(leaders_of(admin, internal=False))
        internal = _internal_topics(options, java.hash_order(topic for topic, _ in partitions))
        _remove_members(admin, options)
        if options.dry_run:
            print(
                "----Dry run displays the actions which will be performed when running Streams "
                "Reset Tool----"
            )
        found_all = _reset_offsets(admin, options, partitions)
        kind = "specified" if options.internal_topics else "inferred"
        print(f"Deleting {kind} internal topics [{', '.join(internal)}]")
        for topic in [] if options.dry_run else internal:
            requests.topics.delete(admin, topic)
        print("Done.")
    return 0 if found_all else 1


def _parser() -> ToolParser:
    parser = tool_parser("kafka-streams-application-reset")
    add_command_config(parser)
    parser.add_argument("--config-file", dest="command_config", metavar="FILE")
    parser.add_argument("--application-id", required=True, metavar="ID")
    for kind in ("input", "intermediate", "internal"):
        parser.add_argument(
            f"--{kind}-topics",
            action="extend",
            type=lambda text: text.split(","),
            default=[],
            metavar="TOPIC,...",
        )
    parser.add_argument("--force", action="store_true")
    parser.add_argument("--dry-run", action="store_true")
    add_positions(parser, current=False)
    return parser


def _internal_topics(options: argparse.Namespace, existing: Sequence[str]) -> list[str]:
    kept = {*options.input_topics, *options.intermediate_topics}
    inferred = [
        one for one in existing if one not in kept and is_internal(one, options.application_id)
    ]
    if others := [one for one in options.internal_topics if one not in inferred]:
        raise PabalError(
            f"{others[0]} is not an internal topic of {options.application_id}; --dry-run without "
            "--internal-topics lists them"
        )
    return list(dict.fromkeys(options.internal_topics)) or inferred


def _remove_members(admin: Client, options: argparse.Namespace) -> None:
    name = options.application_id
    try:
        group = requests.groups.describe(admin, name)
    except GroupIdNotFoundError:
        return
    if not group.members:
        return
    can_force = group.type not in ("share", "streams")  # LeaveGroup does not apply to these.
    if not (options.force and can_force):
        way_out = "use --force" if can_force else "wait until their sessions have ended"
        raise PabalError(
            f"application {name} still has members: stop all instances, then {way_out}"
        )
    print(f"Force deleting all active members in the group: {name}")
    if not options.dry_run:
        requests.groups.remove_members(admin, group, group.members)


def _reset_offsets(
    admin: Client, options: argparse.Namespace, partitions: Sequence[TopicPartition]
) -> bool:
    """Returns whether all topics exist."""
    name, inputs, intermediates = (
        options.application_id,
        options.input_topics,
        options.intermediate_topics,
    )
    if not inputs and not intermediates:
        print("No input or intermediate topics specified. Skipping seek.")
        return True
    if inputs:
        print(f"Reset-offsets for input topics [{', '.join(inputs)}]")
    if intermediates:
        print(f"Seek-to-end for intermediate topics [{', '.join(intermediates)}]")
    existing = {topic for topic, _ in partitions}
    for kind, topics in (("input", inputs), ("intermediate", intermediates)):
        if missing := [topic for topic in topics if topic not in existing]:
            print(f"Following {kind} topics are not found, skipping them")
            print("\n".join(f"Topic: {topic}" for topic in missing))

    plan: _Offsets = {}
    if chosen := java.hash_order(one for one in partitions if one[0] in inputs):
        print(f"Following input topics offsets will be reset to (for consumer group {name})")
        plan = _new_offsets(admin, options, chosen)
        for one in chosen:
            print(f"Topic: {one.topic} Partition: {one.partition} Offset: {plan[one]}")
    if skipped := [one for one in partitions if one[0] in intermediates and one not in plan]:
        print(
            "Following intermediate topics offsets will be reset to end "
            f"(for consumer group {name})"
        )
        print("\n".join(f"Topic: {topic}" for topic, _ in java.hash_order(skipped)))
        plan |= requests.offsets.at(admin, skipped, LOG_END).all()
    if plan:
        if not options.dry_run:
            requests.group_offsets.commit(admin, name, plan)
        print("Done.")
    return existing >= {*inputs, *intermediates}


def _new_offsets(
    admin: Client, options: argparse.Namespace, chosen: Sequence[TopicPartition]
) -> _Offsets:
    name = options.application_id
    starts, ends = (requests.offsets.at(admin, chosen, time).all() for time in (LOG_START, LOG_END))
    if options.to_datetime is not None or options.by_duration is not None:
        found = requests.offsets.at(admin, chosen, timestamp(time_of(options), "the time")).all()
        for topic, index in (one for one in chosen if found[one] < 0):
            print(
                f"Partition {index} from topic {topic} is empty, without a committed record. "
                "Falling back to latest known offset."
            )
        return {one: ends[one] if found[one] < 0 else found[one] for one in chosen}
    if options.to_offset is not None:
        wanted = dict.fromkeys(chosen, int(options.to_offset))
    elif options.shift_by is not None:
        current = ends | committed_offsets(admin, name)
        wanted = {one: current[one] + options.shift_by for one in chosen}
    elif options.from_file is not None:
        wanted = read_plans(options.from_file, [name]).get(name, {})
        if missing := [
            f"{topic}-{index}" for topic, index in chosen if (topic, index) not in wanted
        ]:
            raise PabalError(f"{options.from_file} has no offset for {', '.join(missing)}")
    else:
        return ends if options.to_latest else starts
    for one in chosen:
        said = f"New offset ({wanted[one]}) is"
        if wanted[one] >= ends[one]:
            print(f"{said} higher than latest offset. Value will be set to {ends[one]}")
        elif wanted[one] <= starts[one]:
            print(f"{said} lower than earliest offset. Value will be set to {starts[one]}")
    return {one: min(max(wanted[one], starts[one]), ends[one]) for one in chosen}
