"""A simulation of the batches that producers make of records without keys."""

import random
from collections.abc import Container, Iterator
from dataclasses import dataclass
from datetime import timedelta
from itertools import count, cycle, repeat

from pabal._base.arguments import whole
from pabal._base.display import html_table
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import checking_keywords
from pabal._base.plurals import counted
from pabal._client.producing.partitioners import MAX_COUNT, partition_for
from pabal._client.settings import PartitionerName

__all__ = ["BatchFill", "batch_fill"]

# Without keys, these choose a partition for each record or batch. The others stay for a time.
CHOOSING_EACH = ("kafka-python", "aiokafka", "sarama")
FILLING_BATCHES = ("sticky", "pabal", "java")
STICKY_BYTES = 16_384  # After these, pabal and Java choose another partition for the next batch.
# The default of librdkafka's sticky.partitioning.linger.ms.
STICKY_SECONDS = 0.01
# The limits of a plot: its length as a multiple of the linger time, and its number of bars.


@dataclass(frozen=True, repr=False)
class BatchFill:
    """The batches that a producer makes of records without keys.

    Attributes
    ----------
    partitioner : str
        Its name.
    batch_size : int
        The size in bytes at which a batch is full.
    batches : tuple of int
        The size of each batch in bytes, in the order in which they are sent.
    counts : tuple of int
        How many records each partition gets.
    mean_wait : timedelta
        How long a record waits in its batch, on average.
    """

    partitioner: PartitionerName
    batch_size: int
    batches: tuple[int, ...]
    counts: tuple[int, ...]
    mean_wait: timedelta

    @property
    def fill(self) -> float:
        """Mean share of a batch that is used; 1 is full."""
        return sum(self.batches) / (len(self.batches) * self.batch_size)

    @property
    def records_per_batch(self) -> float:
        """Mean number of records in a batch."""
        return sum(self.counts) / len(self.batches)

    def __str__(self) -> str:
        return (
            f"{self.partitioner}: {counted(sum(self.counts), 'record', commas=True)} in "
            f"{self._batch_count()}, {self.fill:.0%} full, "
            f"{self.records_per_batch:.1f} records each, "
            f"waiting {self.mean_wait / timedelta(milliseconds=1):.1f} ms"
        )

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return html_table(self._name(), ("", ""), self._rows())

    def _name(self) -> str:
        return "round robin" if self.partitioner == "round_robin" else self.partitioner

    def _batch_count(self) -> str:
        return counted(len(self.batches), "batch", "batches", commas=True)

    def _rows(self) -> list[tuple[str, ...]]:
        return [
            ("records", f"{sum(self.counts):,}"),
            ("batches", f"{len(self.batches):,}"),
            ("records in a batch", f"{self.records_per_batch:.1f}"),
            ("fill", f"{self.fill:.0%}"),
            ("a record waits", f"{self.mean_wait / timedelta(milliseconds=1):.1f} ms"),
        ]


@checking_keywords
def batch_fill(
    partitions: int,
    partitioner: PartitionerName = "sticky",
    *,
    records: int = 10_000,
    record_size: int = 100,
    rate: float = 10_000.0,
    batch_size: int = 16_384,
    linger: Duration = 0.005,
    seed: int = 0,
) -> BatchFill:
    """Simulate the batches of a producer that sends records without keys.

    Round robin sends each record to the next partition, so that every partition fills a batch at
    the same time. Sticky fills a batch for one partition and then chooses another one at random
    (KIP-480, KIP-794), as in pabal and Java. librdkafka stays with a partition for 10 ms, unless
    its partitioner hashes None. kafka-python and aiokafka choose at random for each record. A batch
    is sent when it is full, or ``linger`` after its first record.

    Parameters
    ----------
    partitions : int
        Number of partitions of the topic.
    partitioner : str
        ``"sticky"``, ``"round_robin"``, or another name from `pabal.explore`.
    records, record_size, rate : int, int, float
        Number of records, bytes of each in a batch, and records per second.
    batch_size, linger : int, timedelta or float
        The producer's ``batch.size`` in bytes, and its ``linger.ms`` as a duration.
    seed : int
        Equal seeds give equal results.

    Examples
    --------
    >>> batch_fill(12, "round_robin")
    round_robin: 10,000 records in 2,004 batches, 3% full, 5.0 records each, waiting 2.6 ms
    >>> batch_fill(12, "sticky")
    sticky: 10,000 records in 199 batches, 31% full, 50.3 records each, waiting 2.5 ms
    """
    partitions = whole(partitions, "partitions", 1, MAX_COUNT)
    records = whole(records, "records", 1, MAX_COUNT)
    record_size = whole(record_size, "record_size", 1, MAX_COUNT)
    batch_size = whole(batch_size, "batch_size", 1)
    if callable(partitioner):
        raise TypeError("batch_fill() needs the name of a partitioner, not a callable")
    if record_size > batch_size:
        raise ValueError(
            f"record_size {record_size} must not be larger than batch_size {batch_size}"
        )
    if not rate > 0:
        raise ValueError(f"rate must be positive, not {rate}")
    patience = seconds(linger, "linger")
    counts = [0] * partitions
    growing: dict[int, list[float]] = {}  # When the records of each open batch came.
    sent: list[int] = []
    waited = 0.0

    def leave(partition: int, now: float) -> None:
        nonlocal waited
        times = growing.pop(partition)
        sent.append(len(times) * record_size)
        waited += sum(now - time for time in times)

    turn_bytes = batch_size if partitioner == "java" else min(batch_size, STICKY_BYTES)
    per_batch = max(1, turn_bytes // record_size)
    chosen = _keyless_partitions(partitioner, partitions, per_batch, rate, seed, growing)
    for number in range(records):
        now = number / rate
        # The oldest batch stands first: each entered when its first record came.
        while growing:
            oldest = next(iter(growing))
            due = growing[oldest][0] + patience
            if due > now:
                break
            leave(oldest, due)
        partition = next(chosen)
        batch = growing.setdefault(partition, [])
        batch.append(now)
        counts[partition] += 1
        if (len(batch) + 1) * record_size > batch_size:
            leave(partition, now)
    for partition in list(growing):
        leave(partition, growing[partition][0] + patience)
    mean_wait = timedelta(seconds=waited / records)
    return BatchFill(partitioner, batch_size, tuple(sent), tuple(counts), mean_wait)


def _keyless_partitions(
    partitioner: PartitionerName,
    partitions: int,
    per_batch: int,
    rate: float,
    seed: int,
    growing: Container[int],
) -> Iterator[int]:
    """Yield the partition of each record without a key. ``growing`` has those with open batches."""
    chance = random.Random(seed)
    if (fixed := partition_for(None, partitions, partitioner=partitioner)) is not None:
        yield from repeat(fixed)
    elif partitioner == "round_robin":
        yield from cycle(range(partitions))
    elif partitioner in CHOOSING_EACH:
        while True:
            yield chance.randrange(partitions)
    elif partitioner in FILLING_BATCHES:
        while True:
            partition = chance.randrange(partitions)
            yield from repeat(partition, per_batch)
            while partition in growing:
                yield partition
    else:
        partition, due = 0, 0.0
        for number in count():
            if number / rate >= due:
                partition, due = chance.randrange(partitions), number / rate + STICKY_SECONDS
            yield partition
