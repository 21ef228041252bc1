"""Reads what the picture of a topic shows. The cost is bounded, whatever the topic's size."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from pabal import _requests
from pabal._base import real_time
from pabal._base.arguments import LOG_END, items, named, text, whole
from pabal._base.plurals import counted
from pabal._requests import Client
from pabal._requests.counting import Mark, Tally, count_thoroughly
from pabal._requests.offsets import Span
from pabal._requests.results import Results
from pabal._requests.sending import UNREACHABLE
from pabal.consumer import Consumer
from pabal.descriptions import GroupMember, TopicDescription, TopicPartition
from pabal.errors import RetriableError
from pabal.group import Group
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.lanes import NEWEST_OFFSETS, Lane, fullest
from pabal.partitioning.picture import Picture
from pabal.partitioning.replica_picture import ANSWER_SECONDS, Brokers, most_notable

__all__ = ["picture_of"]

_SECONDS = 30.0


def picture_of(
    client: Client,
    connection: Mapping[str, Any],
    topic: str,
    group: str | Group | None = None,
    partitions: Iterable[int] | None = None,
    *,
    replicas: bool = False,
) -> Picture:
    """Return the picture of `pabal.Topic.plot`. ``connection`` has the arguments of a consumer."""
    client = client.within(_SECONDS)
    group_id = None if group is None else text(named(group), "group")
    described = _requests.topics.describe(client, topic)
    shown = None
    if partitions is not None:
        given, last = items(partitions, "partitions"), len(described.partitions) - 1
        shown = tuple(sorted({whole(one, "a partition", 0, last) for one in given}))
    if replicas:
        return _of_replicas(client, described, shown, group_id)
    spans = _spans(client, described)
    lanes = _counted_lanes(client, described, spans.all(), spans.brokers)
    shown = fullest([lane.records for lane in lanes]) if shown is None else shown
    _read_keys(client, connection, topic, [lanes[one] for one in shown])
    picture = Picture(topic, tuple(lanes), shown)
    return picture if group_id is None else _with_group(client, picture, group_id)


def _of_replicas(
    client: Client, topic: TopicDescription, shown: tuple[int, ...] | None, group_id: str | None
) -> Picture:
    """Draws whatever the brokers report now, since the picture is meant for failures too."""
    monitor = client.without_retries(ANSWER_SECONDS)
    results = _spans(monitor, topic)
    spans, leaders = results.found, results.brokers
    shown = most_notable(topic, spans) if shown is None else shown
    with Brokers(monitor, topic) as brokers:
        replicas = {index: brokers.replicas_of(index) for index in shown}
    for index, own in replicas.items():
        for replica in own:
            if replica.start is not None and replica.high_watermark is not None:
                spans[TopicPartition(topic.name, index)] = Span(
                    replica.start, replica.high_watermark
                )
                leaders[TopicPartition(topic.name, index)] = replica.broker
    lanes = _counted_lanes(monitor, topic, spans, leaders)
    lanes = [replace(lane, replicas=replicas.get(lane.partition, ())) for lane in lanes]
    notes = []
    if missing := len(lanes) - len(spans):
        partitions = counted(missing, "partition", commas=True)
        notes.append(f"Not counted: the records of {partitions} without a working leader.")
    hosts = {broker for state in topic.partitions for broker in state.replicas}
    if empty := [f"broker {broker}" for broker in brokers.nodes if broker not in hosts]:
        notes.append(f"Without a replica of this topic: {', '.join(empty)}.")
    picture = Picture(topic.name, tuple(lanes), shown, notes=tuple(notes))
    try:
        return picture if group_id is None else _with_group(monitor, picture, group_id)
    except (RetriableError, *UNREACHABLE) as error:
        return replace(picture, notes=(*notes, f"The group's position is unknown: {error}"))


def _spans(client: Client, topic: TopicDescription) -> Results[TopicPartition, Span]:
    partitions = [TopicPartition(topic.name, state.index) for state in topic.partitions]
    return _requests.offsets.spans(client, partitions)


def _counted_lanes(
    client: Client,
    topic: TopicDescription,
    spans: Mapping[TopicPartition, Span],
    leaders: Mapping[TopicPartition, int],
) -> list[Lane]:
    """Returns a lane for each partition. Those without a span are empty."""
    ends = {Mark(*partition, span.start, topic.id): span.end for partition, span in spans.items()}
    now = real_time.since_1970()
    tallies = count_thoroughly(client, leaders, ends, now)
    lanes = [Lane(state.index, 0, 0, 0, {}) for state in topic.partitions]
    for mark, end in ends.items():
        tally = tallies.get(mark) or Tally(mark.offset, now)
        records, is_exact = tally.records + end - tally.until, tally.is_exact and tally.until == end
        lanes[mark.partition] = Lane(
            mark.partition, mark.offset, end, records, {}, is_exact=is_exact
        )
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


def _with_group(client: Client, picture: Picture, group_id: str) -> Picture:
    topic, group = picture.title, _requests.groups.describe(client, group_id)
    members = sorted(group.members, key=lambda one: (one.client_id, one.id))
    read = {
        name: {index for its_topic, index in member.assignment if its_topic == topic}
        for name, member in zip(_names(members), members, strict=True)
    }
    lanes = list(picture.lanes)
    leaderless: set[TopicPartition] | None = None if client.silent is None else set()
    for one in _requests.lag.of_group(client, group, with_work=False, leaderless=leaderless):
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
