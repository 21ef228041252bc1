"""Finds out how far a share group is in each partition, and which records it is working on."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from pabal.arguments import LOG_END
from pabal.descriptions import GroupDescription, GroupMember, SharePartition
from pabal.errors import KafkaError, UnknownTopicOrPartitionError

if TYPE_CHECKING:
    from pabal import _core

__all__ = ["SHARE_COLUMNS", "share_partitions", "share_row", "share_text", "with_deliveries"]

SHARE_COLUMNS = (
    *("topic", "partition", "start", "log end", "lag"),
    *("in flight", "retrying", "tries", "members"),
)

_AVAILABLE, _ACQUIRED = 0, 1
_UNKNOWN = "\N{EN DASH}"
_NOT_LIVE = (
    "records in flight are reported only by pabal's brokers, to users with DESCRIBE_CONFIGS on "
    "the cluster; those in a later try count as retrying"
)


def share_partitions(
    admin: _core.Admin, group: GroupDescription, timeout: float
) -> tuple[SharePartition, ...]:
    """Return the partitions that are assigned to a member or have a start offset."""
    readers: dict[tuple[str, int], list[GroupMember]] = {}
    for member in sorted(group.members, key=lambda one: one.id):
        for place in member.assignment:
            readers.setdefault(place, []).append(member)
    offsets = admin.share_offsets(group.id, timeout)
    positions = {(topic, index): (start, lag) for topic, index, start, _, lag in offsets}
    places = readers.keys() | positions.keys()
    ends: dict[tuple[str, int], int] = {}
    for topic in {topic for topic, _ in places}:
        with suppress(UnknownTopicOrPartitionError):  # Assignments outlast a topic for a while.
            ends |= {(topic, one): end for one, end in admin.list_offsets(topic, LOG_END, timeout)}
    partitions = {}
    for topic, index in sorted(places & ends.keys()):
        start, lag = positions.get((topic, index), (-1, -1))
        members = tuple(readers.get((topic, index), ()))
        partitions[topic, index] = SharePartition(
            topic,
            index,
            committed=None if start < 0 else start,
            end=ends[topic, index],
            member=members[0] if members else None,
            members=members,
            unfinished=None if lag < 0 else lag,
        )
    started = [one for one in offsets if one[2] >= 0 and one[:2] in partitions]
    try:
        deliveries = admin.share_deliveries(group.id, started, timeout) if started else []
    except KafkaError as error:
        deliveries = [(str(error), False, [])] * len(started)
    for (topic, index, *_), found in zip(started, deliveries, strict=True):
        partitions[topic, index] = with_deliveries(partitions[topic, index], *found)
    return tuple(partitions.values())


def share_row(one: SharePartition) -> list[str]:
    """Return the cells of a partition under `SHARE_COLUMNS`."""
    position = (one.topic, one.partition, one.committed, one.end, one.lag)
    work = (one.in_flight, one.retrying, one.tries, len(one.members))
    return [_UNKNOWN if cell is None else str(cell) for cell in (*position, *work)]


def share_text(partition: SharePartition) -> str:
    """Return the figures of a partition that are known, each with its name."""
    figures = list(zip(SHARE_COLUMNS, share_row(partition), strict=True))[2:]
    return ", ".join(f"{name} {cell}" for name, cell in figures if cell != _UNKNOWN)


def with_deliveries(
    partition: SharePartition,
    failure: str | None,
    is_live: bool,
    runs: list[tuple[int, int, int, int]],
) -> SharePartition:
    """Return the partition with the figures from a result of ``share_deliveries``."""
    if failure is not None:
        return replace(partition, note=f"records in flight and tries are unknown: {failure}")
    sizes = {_AVAILABLE: 0, _ACQUIRED: 0}
    tries = 0
    for first, last, state, count in runs:
        if state in sizes and count > 0:
            sizes[state] += last - first + 1
            tries = max(tries, count)
    return replace(
        partition,
        in_flight=sizes[_ACQUIRED] if is_live else None,
        retrying=sizes[_AVAILABLE],
        tries=tries,
        note="" if is_live else _NOT_LIVE,
    )
