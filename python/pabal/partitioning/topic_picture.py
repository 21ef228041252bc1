"""Reads what the picture of a topic shows. The cost is bounded, whatever the topic's size."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from pabal import _requests
from pabal._base import real_time
from pabal._base.arguments import LOG_END, items, text, whole
from pabal._requests import Client
from pabal._requests.counting import Mark, Tally, count_thoroughly
from pabal.consumer import Consumer
from pabal.descriptions import GroupMember, TopicPartition
from pabal.group import Group
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.lanes import NEWEST_OFFSETS, Lane, fullest
from pabal.partitioning.picture import Picture

__all__ = ["picture_of"]

_SECONDS = 30.0


def picture_of(
    client: Client,
    connection: Mapping[str, Any],
    topic: str,
    group: str | Group | None = None,
    partitions: Iterable[int] | None = None,
) -> Picture:
    """Return the picture of `pabal.Topic.plot`. ``connection`` has the arguments of a consumer."""
    client = client.within(_SECONDS)
    lanes = _counted_lanes(client, topic)
    if partitions is None:
        shown = fullest([lane.records for lane in lanes])
    else:
        given = items(partitions, "partitions")
        shown = tuple(sorted({whole(one, "a partition", 0, len(lanes) - 1) for one in given}))
    _read_keys(client, connection, topic, [lanes[one] for one in shown])
    picture = Picture(topic, tuple(lanes), shown)
    if group is None:
        return picture
    group_id = group.id if isinstance(group, Group) else text(group, "group")
    return _with_group(client, picture, topic, group_id)


def _counted_lanes(client: Client, topic: str) -> list[Lane]:
    described = _requests.topics.describe(client, topic)
    places = [TopicPartition(topic, one.index) for one in described.partitions]
    spans = _requests.offsets.spans(client, places)
    ends = {Mark(*one, span.start, described.id): span.end for one, span in spans.all().items()}
    now = real_time.since_1970()
    tallies = count_thoroughly(client, spans.brokers, ends, now)
    lanes = []
    for mark, end in sorted(ends.items()):
        tally = tallies.get(mark) or Tally(mark.offset, now)
        records, is_exact = tally.records + end - tally.until, tally.is_exact and tally.until == end
        lanes.append(Lane(mark.partition, mark.offset, end, records, {}, is_exact=is_exact))
    return lanes


def _read_keys(
    client: Client, connection: Mapping[str, Any], topic: str, lanes: list[Lane]
) -> None:
    filled = {TopicPartition(topic, lane.partition): lane for lane in lanes if lane.records}
    # Reading beyond the last stable offset would wait for the open transaction.
    stable = _requests.offsets.at(client, filled, LOG_END, committed=True).all()
    ranges = {
        one: range(max(lane.start, lane.end - NEWEST_OFFSETS), min(lane.end, stable[one]))
        for one, lane in filled.items()
    }
    with Consumer(**connection, isolation_level="read_committed") as consumer:
        for record in consumer.read({one: offsets for one, offsets in ranges.items() if offsets}):
            lane = filled[TopicPartition(topic, record.partition)]
            lane.keys[record.offset] = key_text(record.key)


def _with_group(client: Client, picture: Picture, topic: str, group_id: str) -> Picture:
    group = _requests.groups.describe(client, group_id)
    members = sorted(group.members, key=lambda one: (one.client_id, one.id))
    read = {
        name: {index for its_topic, index in member.assignment if its_topic == topic}
        for name, member in zip(_names(members), members, strict=True)
    }
    lanes = list(picture.lanes)
    for one in _requests.lag.of_group(client, group, with_work=False):
        if one.topic == topic and one.partition < len(lanes):
            lanes[one.partition] = replace(
                lanes[one.partition],
                readers=tuple(name for name in read if one.partition in read[name]),
                position=one.committed,
                lag=one.lag,
                is_lag_exact=one.is_exact,
            )
    idle = tuple(name for name in read if not read[name])
    return replace(picture, lanes=tuple(lanes), group=group_id, idle_members=idle)


def _names(members: list[GroupMember]) -> list[str]:
    """Returns the client ids, with numbers where several members have the same."""
    ids = [member.client_id for member in members]
    return [
        one if ids.count(one) == 1 else f"{one} #{ids[: index + 1].count(one)}"
        for index, one in enumerate(ids)
    ]
