"""What the raw client sends and reads: a topic, its producers and readers, and their batch."""

from __future__ import annotations

import functools
import random
import time
from dataclasses import dataclass

import pyarrow

from support import batches

CODECS = {"none": 0, "lz4": 3, "zstd": 4}
RECORDS = 61  # Their position in a record batch.


@dataclass(frozen=True)
class Workload:
    """A load on one topic. Batch size and requests in flight default to the Java producer's."""

    record_bytes: int = 1024
    batch_bytes: int = 16_384  # The limit after compression; a batch has at least one record.
    codec: str = "none"
    producers: int = 10
    in_flight: int = 5  # Requests of each connection.
    partitions: int = 100
    sticky: bool = False  # Whether each producer keeps to one partition, or uses all in turn.
    batches_per_request: int = 1  # For consecutive partitions, which must have one leader.
    acks: int = -1
    replicas: int = 1
    tailing: int = 0  # Readers at the log end.
    catching_up: int = 0  # Readers that read the whole log again and again.
    groups: int = 0  # Tailing readers that commit their offsets every second; one broker only.
    retention_bytes: int = 0  # Of each partition; 0 keeps everything.
    segment_bytes: int = 0  # 0 stands for `retention_bytes`, or else the broker's default.
    flush_messages: int = 0  # 0 leaves it to the broker's default.

    @property
    def batch(self) -> bytes:
        """The batch that all requests contain."""
        return _batch(self.record_bytes, self.batch_bytes, self.codec)

    @property
    def batch_records(self) -> int:
        """The number of records in the batch."""
        return int.from_bytes(self.batch[RECORDS - 4 : RECORDS], "big")

    @property
    def group_ids(self) -> list[str]:
        """The groups that commit offsets."""
        return [f"group-{number}" for number in range(self.groups)]


def event_text(generator: random.Random, size: int) -> bytes:
    """Text that resembles JSON events, and compresses about as well."""
    text = ""
    while len(text) < size:
        action = generator.choice(("view", "click", "search", "order"))
        text += f'{{"user":"{generator.getrandbits(64):x}","action":"{action}",'
        text += f'"amount":{generator.randrange(100_000)}}}'
    return text[:size].encode()


def _encode(record_bytes: int, count: int, codec: str) -> bytes:
    generator = random.Random(0)
    values = [event_text(generator, record_bytes) for _ in range(count)]

    def compress(records: bytes) -> bytes:
        return records if codec == "none" else bytes(pyarrow.compress(records, codec))

    now = int(time.time() * 1000)
    return batches.record_batch(values, now, attributes=CODECS[codec], compress=compress)


@functools.cache
def _batch(record_bytes: int, limit_bytes: int, codec: str) -> bytes:
    """A batch that nearly fills the limit. A sample gives the first estimate of its count."""
    count = 32
    batch = _encode(record_bytes, count, codec)
    while True:
        count = max(1, count * limit_bytes // len(batch))
        batch = _encode(record_bytes, count, codec)
        if len(batch) <= limit_bytes or count == 1:
            return batch
