"""Runs of consecutive batches, and the few batches that a restore has to write itself."""

import struct
from typing import NamedTuple

from pabal import _core
from pabal._base.arguments import INT64
from pabal._protocol.data_files.batches import Batch, encoded_records
from pabal._protocol.record_codec import Cursor

_HEAD = struct.Struct(">qiiBI")  # Base offset, length, leader epoch, format, checksum.
_CHECKED = struct.Struct(">hiqqqhii")
_AFTER_LENGTH_BYTES = 9
_MARKER, _TRANSACTIONAL = 0x30, 0x10
# A record whose key says "abort", and whose value names coordinator epoch 0.
_ABORT_RECORD = b"\x20\0\0\0" + b"\x08" + bytes(4) + b"\x0c" + bytes(6) + b"\0"


class Run(NamedTuple):
    """Whole batches with right checksums; see ``cpp/embedded/batch_runs.h``."""

    start: int
    content: bytes
    last_position: int
    end: int
    last_epoch: int
    record_count: int
    max_timestamp: int
    has_gaps: bool
    transactions: dict[int, int]

    @classmethod
    def of(cls, content: bytes, start: int, bound: int = INT64) -> Run:
        """Return the batches that end at ``bound`` or before. Damage raises a `ValueError`."""
        found = _core.scan_batches(content, start, bound)
        return cls(start, content[: found[0]], *found[1:])

    def split(self, offset: int) -> tuple[Run, Run]:
        """Return the batches that lie below an offset, and the others."""
        head = Run.of(self.content, self.start, offset)
        return head, Run.of(self.content[len(head.content) :], head.end)

    def last_batch(self) -> int:
        """Return a checksum by which the last batch can be recognized."""
        return _core.crc32c(self.content[self.last_position :])


def batches_from(content: bytes, start: int, offset: int) -> bytes:
    """Return what was fetched at ``start``, without the batches that lie below an offset."""
    return content[_core.scan_batches(content, start, offset)[0] :] if start < offset else content


def is_marker(batch: Batch) -> bool:
    """Return whether a batch ends a transaction."""
    return batch.control and batch.transactional and batch.count > 0


def commits(marker: Batch) -> bool:
    """Return whether a marker commits its transaction."""
    return marker.control_of(next(marker.records()))[0] == "COMMIT"


def abort_marker(offset: int, leader_epoch: int, producer: tuple[int, int], time: int) -> bytes:
    """Return the marker that aborts the transaction of a producer with this id and epoch."""
    header = _CHECKED.pack(_MARKER, 0, time, time, *producer, -1, 1)
    return _sealed(offset, leader_epoch, header + _ABORT_RECORD)


def head_of(batch: Batch, end: int) -> bytes:
    """Return a batch with only its records below ``end``, uncompressed."""
    times = [record.timestamp for record in batch.records() if record.offset < end]
    content = encoded_records(batch)
    cursor = Cursor(content)
    for _ in times:
        cursor.take(cursor.varint())
    header = _CHECKED.pack(
        _TRANSACTIONAL * batch.transactional,
        end - 1 - batch.base_offset,
        batch.base_timestamp,
        max(times, default=-1),
        batch.producer_id,
        batch.producer_epoch,
        batch.base_sequence,
        len(times),
    )
    return _sealed(batch.base_offset, batch.leader_epoch, header + content[: cursor.at])


def _sealed(offset: int, leader_epoch: int, checked: bytes) -> bytes:
    length = len(checked) + _AFTER_LENGTH_BYTES
    return _HEAD.pack(offset, length, leader_epoch, 2, _core.crc32c(checked)) + checked
