"""Reads what the picture of a topic shows. The cost is bounded, whatever the topic's size."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from pabal._base import real_time
from pabal._base.arguments import LOG_END, items, named, text, whole
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.consuming.consumer import Consumer
from pabal._client.requests import Client
from pabal._client.requests.counting import Mark, Tally, count_thoroughly
from pabal._client.requests.offsets import Span
from pabal._client.requests.results import Results
from pabal._client.requests.sending import UNREACHABLE
from pabal._partitioning.drawn import with_fillings
from pabal._partitioning.filling import Bar, Filling
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_sample import KeySample
from pabal._partitioning.lanes import NEWEST_OFFSETS, Lane, fullest, is_crowded
from pabal._partitioning.picture import Picture
from pabal._partitioning.ranking import ranking_of_bars
from pabal._partitioning.replica_picture import ANSWER_SECONDS, Brokers, most_notable
from pabal._protocol.descriptions import GroupDescription, GroupMember, GroupPartition
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal.admin._group import Group
from pabal.errors import RetriableError

__all__ = ["assignments", "chosen_partitions", "picture_of"]

_SECONDS = 30.0


def picture_of(
    client: Client,
    connection: Mapping[str, Any],
    topic: str,
    group: str | Group | None = None,
    partitions: Iterable[int] | None = None,
    *,
    replicas: bool = False,
    cut_off: Collection[int] = (),
) -> Picture:
    """Return the picture of `pabal.Topic.plot`. ``connection`` has the arguments of a consumer."""
    if isinstance(group, list | tuple):
        raise TypeError('plot() draws one group; for two, write topic.live(groups=["a", "b"])')
    client = client.within(_SECONDS)
    group_id = None if group is None else text(named(group), "group")
    described = requests.topics.describe(client, topic)
    shown = chosen_partitions(described, partitions)
    is_chosen = shown is not None
    if replicas:
        picture = _of_replicas(client, described, shown, group_id, cut_off)
        return _with_keys(picture, client.without_retries(ANSWER_SECONDS), described, is_chosen)
    # The group is read first, so that it cannot be ahead of the logs.
    reading = None if group_id is None else _read_group(client, topic, group_id)
    spans = _spans(client, described)
    lanes = _counted_lanes(client, described, spans.all(), spans.brokers)
    shown = fullest([lane.records for lane in lanes]) if shown is None else shown
    _read_keys(client, connection, topic, [lanes[index] for index in shown])
    picture = _with_group(Picture(topic, tuple(lanes), shown), reading)
    return _with_keys(picture, client, described, is_chosen)


def chosen_partitions(
    topic: TopicDescription, partitions: Iterable[int] | None
) -> tuple[int, ...] | None:
    """Check the argument ``partitions``, and return its numbers in order."""
    if partitions is None:
        return None
    given, last = items(partitions, "partitions"), len(topic.partitions) - 1
    return tuple(sorted({whole(index, "a partition", 0, last) for index in given}))


def _of_replicas(
    client: Client,
    topic: TopicDescription,
    shown: tuple[int, ...] | None,
    group_id: str | None,
    cut_off: Collection[int],
) -> Picture:
    """Draws whatever the brokers report now, since the picture is meant for failures too."""
    monitor = client.without_retries(ANSWER_SECONDS)
    reading, group_notes = None, []
    try:
        reading = None if group_id is None else _read_group(monitor, topic.name, group_id)
    except (RetriableError, *UNREACHABLE) as error:
        group_notes.append(f"The group's position is unknown: {error}")
    results = _spans(monitor, topic)
    spans, leaders = results.found, results.brokers
    with Brokers() as brokers:
        brokers.find(monitor)
        topic = brokers.newest(topic)
        shown = most_notable(topic, spans) if shown is None else shown
        replicas = brokers.replicas(topic, shown)
    for index, own in replicas.items():
        partition = TopicPartition(topic.name, index)
        spans.pop(partition, None)  # It may be that of a former leader.
        for replica in own:
            if replica.start is not None and replica.high_watermark is not None:
                spans[partition] = Span(replica.start, replica.high_watermark)
                leaders[partition] = replica.broker
    lanes = _counted_lanes(monitor, topic, spans, leaders)
    lanes = [replace(lane, replicas=replicas.get(lane.partition, ())) for lane in lanes]
    notes = []
    online = {partition for _, partition in spans}
    if offline := tuple(lane.partition for lane in lanes if lane.partition not in online):
        partitions = counted(len(offline), "partition", commas=True)
        notes.append(f"Not counted: the records of {partitions} without a working leader.")
    hosts = {broker for state in topic.partitions for broker in state.replicas}
    if empty := [f"broker {broker}" for broker in brokers.nodes if broker not in hosts]:
        notes.append(f"Without a replica of this topic: {', '.join(empty)}.")
    racks = {broker: node.rack for broker, node in brokers.nodes.items() if node.rack}
    picture = Picture(topic.name, tuple(lanes), shown, notes=(*notes, *group_notes), racks=racks)
    return _with_group(replace(picture, offline=offline, cut_off=tuple(cut_off)), reading)


def _with_keys(
    picture: Picture, client: Client, topic: TopicDescription, is_chosen: bool
) -> Picture:
    """Adds which keys fill the partitions, if the picture cannot show all records."""
    if picture.offline or not is_crowded(picture.counts):
        return picture
    # The other partitions have a sample of their own, so that they take nothing from the bars.
    sample, others = KeySample(), sorted(set(range(len(picture.lanes))) - set(picture.shown))
    bars = _bars(sample, client, topic, [picture.lanes[index] for index in picture.shown])
    undrawn = _bars(KeySample(), client, topic, [picture.lanes[index] for index in others])
    counts = dict(enumerate(picture.counts)) | {bar.partition: bar.records for bar in bars}
    filling = Filling(
        tuple(counts.values()),
        bars,
        sample_count=sample.size(bars),
        is_chosen=is_chosen,
        ranking=ranking_of_bars(bars + undrawn, picture.counts),
    )
    return with_fillings(picture, filling)


def _bars(
    sample: KeySample, client: Client, topic: TopicDescription, lanes: list[Lane]
) -> tuple[Bar, ...]:
    """Reads the keys of these lanes, and returns their bars, the fullest first."""
    spans = {lane.partition: range(lane.start, lane.end) for lane in lanes}
    sample.read(client, topic, spans)
    found = (
        sample.bar(lane.partition, spans[lane.partition], lane.records, is_counted=lane.is_exact)
        for lane in lanes
    )
    return tuple(sorted(found, key=lambda bar: -bar.records))


def _spans(client: Client, topic: TopicDescription) -> Results[TopicPartition, Span]:
    partitions = [TopicPartition(topic.name, state.index) for state in topic.partitions]
    return requests.offsets.spans(client, partitions)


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
    stable = requests.offsets.at(client, filled, LOG_END, committed=True).all()
    ranges = {
        one: range(max(lane.start, lane.end - NEWEST_OFFSETS), min(lane.end, stable[one]))
        for one, lane in filled.items()
    }
    with Consumer(**connection, isolation_level="read_committed") as consumer:
        for record in consumer.read({one: offsets for one, offsets in ranges.items() if offsets}):
            lane = filled[TopicPartition(topic, record.partition)]
            lane.keys[record.offset] = key_text(record.key)
            if record.value is None:
                lane.marks[record.offset] = "tombstone"


class _GroupReading(NamedTuple):
    id: str
    assignments: dict[str, set[int]]  # By the members' names.
    positions: list[GroupPartition]


def _read_group(client: Client, topic: str, group_id: str) -> _GroupReading:
    group = requests.groups.describe(client, group_id)
    leaderless: set[TopicPartition] | None = None if client.silent is None else set()
    positions = requests.lag.of_group(client, group, with_work=False, leaderless=leaderless)
    own = [position for position in positions if position.topic == topic]
    return _GroupReading(group_id, assignments(group, topic), own)


def _with_group(picture: Picture, group: _GroupReading | None) -> Picture:
    if group is None:
        return picture
    lanes, read = list(picture.lanes), group.assignments
    for position in group.positions:
        if position.partition < len(lanes):
            lane = lanes[position.partition]
            appended = max(0, lane.end - position.end)  # Since the group was read.
            lanes[lane.partition] = replace(
                lane,
                readers=tuple(name for name in read if lane.partition in read[name]),
                position=position.committed,
                lag=None if position.lag is None else position.lag + appended,
                is_lag_exact=position.is_exact and not appended,
            )
    idle = tuple(name for name in read if not read[name])
    return replace(picture, lanes=tuple(lanes), group=group.id, idle_members=idle)


def assignments(group: GroupDescription, topic: str) -> dict[str, set[int]]:
    """Return the partitions of a topic that each member of a group has, by the member's name."""
    members = sorted(group.members, key=lambda member: (member.client_id, member.id))
    return {
        name: {index for its_topic, index in member.assignment if its_topic == topic}
        for name, member in zip(_names(members), members, strict=True)
    }


def _names(members: list[GroupMember]) -> list[str]:
    """Returns the client ids, with numbers where several members have the same."""
    ids = [member.client_id for member in members]
    return [
        one if ids.count(one) == 1 else f"{one} #{ids[: index + 1].count(one)}"
        for index, one in enumerate(ids)
    ]
