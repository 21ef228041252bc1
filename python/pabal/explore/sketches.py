"""Predicts the picture of a topic from its keys, without a broker."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import date
from itertools import cycle, repeat
from numbers import Number
from random import Random
from uuid import UUID

from pabal import _core
from pabal._base.arguments import TopicName, text, whole
from pabal._base.guesses import checking_keywords
from pabal._base.plurals import counted
from pabal.partitioning.drawn import with_fillings
from pabal.partitioning.filling import Bar, Filling, bar_of
from pabal.partitioning.key_counts import key_list, key_text, tally
from pabal.partitioning.keys import encoded_keys, partitions_for
from pabal.partitioning.lanes import NEWEST_OFFSETS, Lane, fullest, is_crowded
from pabal.partitioning.picture import Picture
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

__all__ = ["partitioner_name", "sketch"]

_MOST = 100_000  # Partitions or consumers.
_RECORDS_PER_BATCH = 1200  # Of about 100 bytes each, with the default batch_size.


@checking_keywords
def sketch(
    keys: Iterable[object],
    partitions: int,
    *,
    partitioner: PartitionerName | Partitioner = "java",
    consumers: int = 0,
    read: int = 0,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
) -> Picture:
    """Draw where records with these keys would lie, and which consumer would read them.

    The picture is that of `pabal.Producer` with this partitioner. Where the producer chooses a
    partition at random, the picture shows one possible outcome.

    Parameters
    ----------
    keys, partitions, partitioner, key_serializer, topic
        As for `spread`.
    consumers : int
        The members of a group. They share the partitions as with the assignor ``range``. Other
        assignors give each member as many partitions, but not always the same ones.
    read : int
        How many records each consumer has had time to read, from its partitions in turn.

    Examples
    --------
    >>> sketch(["AA", "DL", "AA", "UA"], partitions=2, consumers=2, read=1)
    java: 4 records in 2 partitions, skew 1.50
    PARTITION  RECORDS                OFFSET:KEY      MEMBER      POSITION
    0          1        ████          0:UA            consumer 1  at 1, lag 0
    1          3        ████████████  0:AA 1:DL 2:AA  consumer 2  at 1, lag 2
    """
    count = whole(partitions, "partitions", 1, _MOST)
    names = [f"consumer {one + 1}" for one in range(whole(consumers, "consumers", 0, _MOST))]
    if whole(read, "read") and not names:
        raise ValueError("read needs a consumer: pass consumers=1 or more")
    given = key_list(keys, key_serializer)
    # A serializer is called once for each record, since it may be slow or count its calls.
    data = (
        given
        if key_serializer is None
        else encoded_keys(given, key_serializer, text(topic, "topic"))
    )
    places = partitions_for(data, count, partitioner=partitioner, topic=topic)
    logs: list[list[int]] = [[] for _ in range(count)]  # Indexes of the keys.
    choices = cycle(range(count)) if partitioner == "round_robin" else _sticky(count)
    for record, partition in enumerate(places):
        logs[next(choices) if partition is None else partition].append(record)
    shown = fullest([len(log) for log in logs])
    lanes = [
        Lane(index, 0, len(log), len(log), _newest(log, given) if index in shown else {})
        for index, log in enumerate(logs)
    ]
    picture = Picture(
        partitioner_name(partitioner),
        tuple(_shared(lanes, names, read) if names else lanes),
        shown,
        group="group" if names else None,
        idle_members=tuple(names[count:]),
        notes=tuple(_notes(partitioner, places.count(None))),
    )
    if not is_crowded(picture.counts):
        return picture
    drawn = sorted(shown, key=lambda index: -len(logs[index]))
    # A serializer's bytes say less than the simple value that it was given.
    pairs = () if data is given else zip(data, given, strict=True)
    originals = {
        _core.bytes_of(sent, "key"): str(key)
        for sent, key in pairs
        if isinstance(key, str | Number | date | UUID)
    }
    bars = tuple(_bar(index, [data[at] for at in logs[index]], originals) for index in drawn)
    return with_fillings(picture, Filling(picture.counts, bars))


def partitioner_name(partitioner: PartitionerName | Partitioner) -> str:
    """Return the label of a partitioner."""
    return getattr(partitioner, "__name__", str(partitioner))


def _bar(partition: int, log: list[object], names: dict[bytes | None, str]) -> Bar:
    """Counts the keys of a log. ``names`` has what a serializer was given for some of them."""
    own = tally(log, None, "topic")
    keys = [names.get(sent, key) for key, sent in zip(own.keys, own.serialized, strict=True)]
    return bar_of(partition, list(zip(keys, own.serialized, own.counts, strict=True)))


def _sticky(partition_count: int) -> Iterator[int]:
    """Yields partitions as the sticky partitioner chooses them, but alike in every call."""
    dice = Random(0)
    while True:
        yield from repeat(dice.randrange(partition_count), _RECORDS_PER_BATCH)


def _notes(partitioner: PartitionerName | Partitioner, undecided_count: int) -> Iterator[str]:
    if not undecided_count:
        return
    if partitioner == "round_robin":
        yield "Round robin ignores keys: the partitions take turns."
        return
    yield (
        f"The key does not decide for {counted(undecided_count, 'record', commas=True)}. pabal's "
        "producer sends such records to one random partition until a batch is full."
    )
    if undecided_count > _RECORDS_PER_BATCH:
        yield f"This picture assumes {_RECORDS_PER_BATCH:,} records in a batch."
    if partitioner in ("kafka-python", "aiokafka", "random"):
        client = "librdkafka" if partitioner == "random" else partitioner
        yield f"{client} itself chooses a random partition for each record."


def _newest(log: list[int], keys: list[object]) -> dict[int, str]:
    return {offset: key_text(keys[log[offset]]) for offset in range(len(log))[-NEWEST_OFFSETS:]}


def _shared(lanes: list[Lane], names: list[str], read: int) -> list[Lane]:
    each, extra = divmod(len(lanes), len(names))
    shared: list[Lane] = []
    for index, name in enumerate(names):
        own = lanes[len(shared) : len(shared) + each + (index < extra)]
        left = read
        # A consumer reads equally from its partitions. If one has too few records, the rest is read
        # from the longer ones.
        for done, lane in enumerate(sorted(own, key=lambda one: one.end)):
            position = min(lane.end, left // (len(own) - done))
            left -= position
            lag = lane.end - position
            shared.append(replace(lane, readers=(name,), position=position, lag=lag))
    return sorted(shared, key=lambda one: one.partition)
