"""Finds out which marker in a partition belongs to which transaction. Pure.

A marker does not name its transaction. But a producer's transactions end one after another, and
each leaves one marker in each of its partitions, between its two last records in the coordinator's
log. So it is enough to know how many of them had left their markers before the first sample. Each
sample of the logs' ends bounds that number from both sides, until the bounds meet.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from operator import attrgetter
from typing import NamedTuple

from pabal._base.arguments import INT64
from pabal._protocol.partitions import TopicPartition

_Offsets = Mapping[TopicPartition, int]
Writer = tuple[int, TopicPartition]  # A producer id, and a partition that it writes.


@dataclass
class Ending:
    """A transaction's PrepareCommit or PrepareAbort in ``log``, and the record that follows it."""

    producer_id: int
    partitions: list[TopicPartition]
    log: TopicPartition
    prepared: int
    completed: int = INT64


class Sample(NamedTuple):
    """The ends of some partitions, and those of the coordinators' logs before and after."""

    before: _Offsets
    ends: _Offsets
    after: _Offsets


class MiscountError(Exception):
    """A marker was repeated, or belongs to no known transaction."""


def count_included(
    endings: Iterable[Ending], markers: Mapping[Writer, list[int]], samples: list[Sample]
) -> dict[Writer, int] | None:
    """Return how many of each writer's markers end transactions that were decided at the cut.

    The cut is ``samples[0].after``, and ``markers`` has the offsets from ``samples[0].ends`` on.
    None means that more samples are needed.
    """
    by_writer = defaultdict[Writer, list[Ending]](list)
    for ending in endings:
        for partition in ending.partitions:
            by_writer[ending.producer_id, partition].append(ending)
    if markers.keys() - by_writer.keys():
        raise MiscountError
    counts = {}
    for writer, own in by_writer.items():
        partition, log, offsets = writer[1], own[0].log, markers.get(writer, [])
        least, most = 0, len(own)
        for before, ends, after in samples:
            if partition in ends:
                written = bisect_left(offsets, ends[partition])
                completed = bisect_left(own, before[log], key=attrgetter("completed"))
                prepared = bisect_left(own, after[log], key=attrgetter("prepared"))
                least, most = max(least, completed - written), min(most, prepared - written)
        if least > most:
            raise MiscountError
        counts[writer] = bisect_left(own, samples[0].after[log], key=attrgetter("prepared")) - least
        if least < most or counts[writer] > len(offsets):
            return None
    return counts
