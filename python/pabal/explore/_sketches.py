"""Predicts the picture of a topic from its keys, without a broker."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date
from itertools import cycle, repeat
from numbers import Number
from random import Random
from typing import Unpack
from uuid import UUID

from pabal._base.arguments import TopicName, whole
from pabal._base.plurals import counted
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.drawn import with_fillings
from pabal._partitioning.filling import filling_of
from pabal._partitioning.key_counts import Sends, Tally, key_text
from pabal._partitioning.key_sources import Key, Weight, tally_of
from pabal._partitioning.lanes import NEWEST_OFFSETS, Lane, fullest, is_crowded
from pabal._partitioning.members import AssignorName, assigned, member_name
from pabal._partitioning.picture import Picture
from pabal._partitioning.placing import Choice, Placed, by_row, called, count_of, regrouped
from pabal._partitioning.ranking import ranking_of
from pabal._partitioning.subjects import subject_of
from pabal.explore._live_topics import check_file_options, readable
from pabal.tables._options import FileOptions

__all__ = ["sketch", "sketch_of"]

_MOST_PARTITIONS = 100_000
_RECORDS_PER_BATCH = 1200  # Of about 100 bytes each, with the default batch_size.


def sketch(
    keys: object,
    partitions: int | None = None,
    *,
    key: Key = None,
    weight: Weight = None,
    partitioner: PartitionerName | Partitioner | None = None,
    consumers: int = 0,
    assignor: AssignorName = "range",
    read: int = 0,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
    **options: Unpack[FileOptions],
) -> Picture:
    """Draw where records with these keys would lie, and which consumer would read them.

    The picture is that of `pabal.Producer` with this partitioner. Where the producer chooses a
    partition at random, the picture shows one possible outcome.

    Parameters
    ----------
    keys, partitions, key, weight, partitioner, consumers, assignor, key_serializer, topic
        As for `spread`, which also adds up the load of each consumer.
    read : int
        How many records each consumer has had time to read, from its partitions in turn.
    **options
        `pabal.tables.FileOptions` for a file.

    Examples
    --------
    >>> sketch(["AA", "DL", "AA", "UA"], partitions=2, consumers=2, read=1)
    java: 4 records in 2 partitions, skew 1.50
    PARTITION  RECORDS                OFFSET:KEY      MEMBER      POSITION
    0          1        ████          0:UA            consumer 1  at 1, lag 0
    1          3        ████████████  0:AA 1:DL 2:AA  consumer 2  at 1, lag 2
    """
    check_file_options(sketch, options)
    tallied = tally_of(readable(keys), key, weight, key_serializer, topic, options=options)
    return sketch_of(tallied, count_of(tallied, partitions), partitioner, consumers, assignor, read)


def sketch_of(
    tallied: Tally, partitions: int, partitioner: Choice, consumers: int, assignor: str, read: int
) -> Picture:
    """Return the `sketch` of counted keys."""
    count = whole(partitions, "partitions", 1, _MOST_PARTITIONS)
    group = assigned(assignor, {"": count}, consumers)
    owned = {member_name(member): sorted(at for _, at in own) for member, own in group.items()}
    if whole(read, "read") and not group:
        raise ValueError("read needs a consumer: pass consumers=1 or more")
    sends, rows = tallied.sends(), by_row(tallied, count, partitioner)
    if callable(partitioner):
        decided = called(tallied, sends, count, partitioner)
    else:
        decided = list(map(rows.partitions.__getitem__, sends.rows))
    choices = cycle(range(count)) if partitioner == "round_robin" else _sticky(count)
    places = [next(choices) if index is None else index for index in decided]
    is_by_key = places == decided and not callable(partitioner) and not rows.is_read
    placed = rows if is_by_key else regrouped(rows, sends, places)
    counts, _ = placed.totals(placed.counts)
    shown = fullest(counts)
    newest = _newest(tallied, sends, places, {index: counts[index] for index in shown})
    lanes = [Lane(at, 0, size, size, newest.get(at, {})) for at, size in enumerate(counts)]
    pairs = zip(decided, sends.counts or repeat(1), strict=False)
    picture = Picture(
        placed.partitioner or tallied.topic,
        tuple(_shared(lanes, owned, read) if owned else lanes),
        shown,
        group="group" if owned else None,
        idle_members=tuple(name for name, own in owned.items() if not own),
        notes=tuple(_notes(placed.partitioner, sum(n for at, n in pairs if at is None))),
    )
    if not is_crowded(counts) and not placed.unit:
        return picture
    columns = (_labels(placed), placed.identities, placed.loads)
    loads, _ = placed.totals(placed.loads)
    filling = filling_of(columns, placed.partitions, loads, most_bars=len(shown))
    ranking = ranking_of(columns, placed.partitions, may_split=placed.may_split)
    filling = filling._replace(unit=placed.unit, ranking=ranking, subject=subject_of(placed))
    return with_fillings(picture, filling)


def _labels(placed: Placed) -> list[object]:
    """A serializer's bytes say less than the simple value that it was given."""
    if placed.originals is None:
        return placed.keys
    return [
        str(given) if isinstance(given, str | Number | date | UUID) else key
        for key, given in zip(placed.keys, placed.originals, strict=True)
    ]


def _sticky(partition_count: int) -> Iterator[int]:
    """Yields partitions as the sticky partitioner chooses them, but alike in every call."""
    dice = Random(0)
    while True:
        yield from repeat(dice.randrange(partition_count), _RECORDS_PER_BATCH)


def _notes(partitioner: str, undecided_count: int) -> Iterator[str]:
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
    if partitioner in ("kafka-python", "aiokafka", "sarama", "random"):
        client = "librdkafka" if partitioner == "random" else partitioner
        yield f"{client} itself chooses a random partition for each record."


def _newest(
    tallied: Tally, sends: Sends, places: Sequence[int], ends: Mapping[int, int]
) -> dict[int, dict[int, str]]:
    """Returns the keys at the last offsets of the partitions that have these ends."""
    keys: dict[int, list[str]] = {index: [] for index in ends}
    room = {index: min(end, NEWEST_OFFSETS) for index, end in ends.items() if end}
    given = tallied.originals or tallied.keys
    for record in reversed(range(len(places))):
        if not room:
            break
        if (index := places[record]) in room:
            copies = min(sends.counts[record] if sends.counts else 1, room[index])
            keys[index] += [key_text(given[sends.rows[record]])] * copies
            room[index] -= copies
            if not room[index]:
                del room[index]
    return {at: dict(enumerate(own[::-1], ends[at] - len(own))) for at, own in keys.items()}


def _shared(lanes: list[Lane], owned: Mapping[str, list[int]], read: int) -> list[Lane]:
    shared: list[Lane] = []
    for name, partitions in owned.items():
        own = [lanes[index] for index in partitions]
        left = read
        # A consumer reads equally from its partitions. If one has too few records, the rest is read
        # from the longer ones.
        for done, lane in enumerate(sorted(own, key=lambda one: one.end)):
            position = min(lane.end, left // (len(own) - done))
            left -= position
            lag = lane.end - position
            shared.append(replace(lane, readers=(name,), position=position, lag=lag))
    return sorted(shared, key=lambda one: one.partition)
