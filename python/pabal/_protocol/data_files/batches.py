"""Record batches, read from log segments and metadata snapshots."""

from __future__ import annotations

import io
import os
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import IO, Any, NamedTuple

from pabal import _core
from pabal._base.display import readable
from pabal._base.plurals import counted
from pabal._protocol.data_files.legacy_messages import (
    Message,
    read_header,
    read_message,
    wrapped_messages,
)
from pabal._protocol.record_codec import Cursor, Malformed, decode
from pabal._protocol.record_layouts import DATA
from pabal.errors import PabalError
lazy from pabal._host.watchdog import make_directory

__all__ = ["Batch", "CorruptFileError", "StoredRecord", "TruncatedFileError", "read_batches"]

FilePath = str | os.PathLike[str]

_CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
_HEAD = struct.Struct(">qi")  # Base offset, and the length of the rest.
_BATCH = struct.Struct(">iBIhiqqqhii")
_BEFORE_MAGIC = 17
_LEAST = 14  # The shortest rest of any format.
_CHECKED_FROM = 21
_LIMIT = 1 << 30  # Bytes that a batch may decompress to.
_CONTROLS = (
    "ABORT",
    "COMMIT",
    "LEADER_CHANGE",
    "SNAPSHOT_HEADER",
    "SNAPSHOT_FOOTER",
    "KRAFT_VERSION",
    "KRAFT_VOTERS",
    "MIRROR_PID_RESET",
)
_CONTROL_LAYOUTS = {
    "LEADER_CHANGE": "LeaderChangeMessage",
    "SNAPSHOT_HEADER": "SnapshotHeaderRecord",
    "SNAPSHOT_FOOTER": "SnapshotFooterRecord",
    "KRAFT_VERSION": "KRaftVersionRecord",
    "KRAFT_VOTERS": "VotersRecord",
}


class CorruptFileError(PabalError):
    """The contents of a file are not what its format requires.

    Attributes
    ----------
    path : str
        The file.
    position : int
        The offset of the error in the file, in bytes.
    reason : str
        What is wrong there.

    Examples
    --------
    >>> print(CorruptFileError("orders-0/00000000000000000000.log", 412, "batch is truncated"))
    orders-0/00000000000000000000.log: at byte 412: batch is truncated
    """

    __module__ = "pabal.data_files"

    def __init__(self, path: FilePath, position: int, reason: str) -> None:
        super().__init__(f"{os.fspath(path)}: at byte {position}: {reason}")
        self.path = os.fspath(path)
        self.position = position
        self.reason = reason


class TruncatedFileError(CorruptFileError):
    """The file ends within a batch, e.g. because a broker is writing it."""


class StoredRecord(NamedTuple):
    """A record in a log.

    Attributes
    ----------
    offset, timestamp : int
        The timestamp is in milliseconds since 1970, or -1 in format version 0, which has none.
    key, value : bytes or None
    headers : tuple of (str, bytes or None)
    """

    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[str, bytes | None], ...]

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        fields = (f"{name}={readable(value)}" for name, value in self._asdict().items())
        printer.text(f"StoredRecord({', '.join(fields)})")


@dataclass(frozen=True)
class Batch:
    """A batch of records in a log.

    Attributes
    ----------
    path : str
        The file that it was read from.
    position, size : int
        Its position in the file, and its size, in bytes.
    base_offset, last_offset : int
        The range of its offsets. Compaction may have removed records in it.
    count : int
        The number of records.
    leader_epoch : int
        The epoch of the leader that appended it.
    codec : str
        ``"none"``, ``"gzip"``, ``"snappy"``, ``"lz4"`` or ``"zstd"``.
    log_append_time : bool
        Whether the broker set the timestamps, not the producer.
    transactional, control : bool
        Brokers write control records: the ends of transactions, and records of the quorum.
    delete_horizon : int or None
        The time from which compaction may remove the batch's tombstones.
    base_timestamp, max_timestamp : int
        In milliseconds since 1970.
    producer_id, producer_epoch, base_sequence : int
        -1 for a producer without idempotence.
    magic : int
        The version of the format. Kafka writes version 2 since release 0.11. In versions 0 and 1 a
        batch is one message, which contains several others if it is compressed.
    crc : int
        The stored checksum.
    valid : bool
        Whether the stored checksum matches the content.
    """

    path: str
    position: int
    size: int
    base_offset: int
    last_offset: int
    count: int
    leader_epoch: int
    codec: str
    log_append_time: bool
    transactional: bool
    control: bool
    delete_horizon: int | None
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    magic: int
    crc: int
    valid: bool
    content: bytes = field(repr=False)

    def sequence_of(self, offset: int) -> int:
        """The sequence number of a record, or -1 for a producer without idempotence.

        Examples
        --------
        >>> batch = next(read_batches(example_log()))
        >>> batch.sequence_of(batch.last_offset)
        -1
        """
        if self.base_sequence < 0:
            return -1
        # Sequence numbers wrap around to 0.
        return (self.base_sequence + offset - self.base_offset) & 0x7FFF_FFFF

    def records(self) -> Iterator[StoredRecord]:
        """The records, decompressed if necessary.

        Raises
        ------
        CorruptFileError
            If they cannot be read.

        Examples
        --------
        >>> batch = next(read_batches(example_log()))
        >>> [record.value for record in batch.records()]
        [b'hello', b'world']
        """
        if self.magic < 2:
            for message in messages_of(self):
                timestamp = self.max_timestamp if self.log_append_time else message.header.timestamp
                yield StoredRecord(message.offset, timestamp, message.key, message.value, ())
            return
        cursor = Cursor(self._inflated(self.content))
        try:
            for _ in range(self.count):
                yield self._record(cursor)
            if cursor.remaining():
                raise Malformed(f"{cursor.remaining()} unexpected bytes after the last record")
        except Malformed as error:
            form = "" if self.codec == "none" else "decompressed "
            where = f"byte {cursor.at} of the {form}records"
            raise self._broken(f"{where}: {error}") from error

    def _inflated(self, content: bytes) -> bytes:
        if self.codec not in _CODECS:
            raise self._broken(f"unknown compression: {self.codec}")
        if self.codec == "none":
            return content
        try:
            return _core.inflate(_CODECS.index(self.codec), content, _LIMIT)
        except ValueError as error:
            raise self._broken(f"cannot decompress the records: {error}") from error

    def _record(self, cursor: Cursor) -> StoredRecord:
        length = cursor.varint()
        end = cursor.at + length
        if length < 0 or length > cursor.remaining():
            raise Malformed(
                f"record is truncated: expected {counted(length, 'byte')}, got {cursor.remaining()}"
            )
        cursor.take(1)
        timestamp = self.base_timestamp + cursor.varint()
        offset = self.base_offset + cursor.varint()
        key = cursor.optional_bytes(cursor.varint())
        value = cursor.optional_bytes(cursor.varint())
        headers = []
        for _ in range(cursor.count(cursor.varint(), 2)):
            name = cursor.take(cursor.varint()).decode(errors="replace")
            headers.append((name, cursor.optional_bytes(cursor.varint())))
        if cursor.at != end:
            raise Malformed(
                f"record has {counted(cursor.at - end + length, 'byte')}, expected {length}"
            )
        if self.log_append_time:
            timestamp = self.max_timestamp
        return StoredRecord(offset, timestamp, key, value, tuple(headers))

    def control_of(self, record: StoredRecord) -> tuple[str, dict[str, Any]]:
        """The type and the fields of a control record.

        Raises
        ------
        CorruptFileError
            If it cannot be read.

        Examples
        --------
        >>> marker = StoredRecord(2, 0, bytes([0, 0, 0, 1]), bytes([0, 0, 0, 0, 0, 7]), ())
        >>> next(read_batches(example_log())).control_of(marker)
        ('COMMIT', {'coordinatorEpoch': 7})
        """
        try:
            version, kind = struct.unpack(">hh", (record.key or b"")[:4])
            if not 0 <= kind < len(_CONTROLS):
                return f"UNKNOWN({kind})", {}
            value = record.value or b""
            (version,) = struct.unpack(">h", value[:2])
            if kind < 2:
                return _CONTROLS[kind], decode(DATA["EndTxnMarker"], 0, Cursor(value, 2))
            if _CONTROLS[kind] not in _CONTROL_LAYOUTS:
                return _CONTROLS[kind], {}
            layout = DATA[_CONTROL_LAYOUTS[_CONTROLS[kind]]]
            return _CONTROLS[kind], decode(layout, min(max(version, 0), layout.high), Cursor(value))
        except (Malformed, struct.error) as error:
            raise self._broken(
                f"cannot read the control record at offset {record.offset}: {error}"
            ) from error

    def _broken(self, reason: str) -> CorruptFileError:
        offsets = f"{self.base_offset} to {self.last_offset}"
        return CorruptFileError(self.path, self.position, f"batch of offsets {offsets}: {reason}")


def encoded_records(batch: Batch) -> bytes:
    """The bytes of a batch's records, decompressed."""
    return batch._inflated(batch.content)


def messages_of(batch: Batch) -> list[Message]:
    """The messages in a batch of format version 0 or 1, each with its own checksum."""
    try:
        outer = read_message(batch.last_offset, batch.content)
        if batch.codec == "none":
            return [outer]
        return wrapped_messages(outer, batch._inflated(outer.value or b""))
    except Malformed as error:
        raise batch._broken(str(error)) from error


def read_batches(path: FilePath, *, start: int = 0, limit: int | None = None) -> Iterator[Batch]:
    """The batches of a segment (``.log``) or a metadata snapshot (``.checkpoint``).

    Parameters
    ----------
    path : str or path-like
        The file.
    start : int
        The position to read from, in bytes; a batch must begin there.
    limit : int, optional
        The maximum number of bytes to read.

    Yields
    ------
    Batch
        A batch with a wrong checksum is yielded, too: see `Batch.valid`.

    Raises
    ------
    CorruptFileError
        If a batch is truncated, after the batches before it were yielded.

    Examples
    --------
    >>> for batch in read_batches(example_log()):
    ...     print(batch.base_offset, batch.count, batch.codec, batch.valid)
    0 2 none True
    """
    name = os.fspath(path)
    with open(name, "rb") as file:
        end = os.fstat(file.fileno()).st_size
        if limit is not None:
            end = min(end, start + limit)
        at = start
        file.seek(at)
        while end - at >= _BEFORE_MAGIC + 1:
            batch = _batch(name, file, at, end)
            if batch is None:
                break
            yield batch
            at += batch.size
        if at < end and limit is None:
            raise TruncatedFileError(
                name,
                at,
                f"batch is truncated: the file ends after {counted(end - at, 'byte')} of it",
            )


def batch_in(content: bytes) -> Batch:
    """The batch with which these bytes begin, as in the response to a fetch.

    Raises
    ------
    CorruptFileError
        If the batch is truncated.

    Examples
    --------
    >>> with open(example_log(), "rb") as file:
    ...     batch_in(file.read()).count
    2
    """
    is_long_enough = len(content) > _BEFORE_MAGIC
    if is_long_enough and (batch := _batch("batch", io.BytesIO(content), 0, len(content))):
        return batch
    raise TruncatedFileError("batch", 0, "batch is truncated")


def batches_in(content: bytes) -> Iterator[Batch]:
    """The batches in the response to a fetch, without a truncated one at its end.

    Examples
    --------
    >>> with open(example_log(), "rb") as file:
    ...     [batch.count for batch in batches_in(file.read())]
    [2]
    """
    file, end = io.BytesIO(content), len(content)
    while end - file.tell() > _BEFORE_MAGIC and (batch := _batch("batch", file, file.tell(), end)):
        yield batch


def _batch(name: str, file: IO[bytes], at: int, end: int) -> Batch | None:
    """The batch at `at`, or None if the file ends within it."""
    head = file.read(_HEAD.size)
    base_offset, length = _HEAD.unpack(head)
    if length < _LEAST:
        raise CorruptFileError(name, at, f"invalid batch length {length}")
    if length > end - at - _HEAD.size:
        return None
    body = file.read(length)
    magic = body[4]
    if magic < 2:
        return _legacy_batch(name, at, base_offset, body)
    if magic > 2:
        raise CorruptFileError(name, at, f"unknown format version {magic}")
    if length < _BATCH.size:
        raise CorruptFileError(
            name, at, f"invalid batch length {length}: its header needs {_BATCH.size} bytes"
        )
    epoch, _, crc, attributes, delta, base, most, producer, producer_epoch, sequence, count = (
        _BATCH.unpack_from(body)
    )
    return Batch(
        path=name,
        position=at,
        size=_HEAD.size + length,
        base_offset=base_offset,
        last_offset=base_offset + delta,
        count=count,
        leader_epoch=epoch,
        codec=_codec(attributes),
        log_append_time=bool(attributes & 8),
        transactional=bool(attributes & 16),
        control=bool(attributes & 32),
        delete_horizon=base if attributes & 64 else None,
        base_timestamp=base,
        max_timestamp=most,
        producer_id=producer,
        producer_epoch=producer_epoch,
        base_sequence=sequence,
        magic=magic,
        crc=crc,
        valid=_core.crc32c(body[_CHECKED_FROM - _HEAD.size :]) == crc,
        content=body[_BATCH.size :],
    )


def _legacy_batch(name: str, at: int, offset: int, body: bytes) -> Batch:
    header = read_header(body)
    batch = Batch(
        path=name,
        position=at,
        size=_HEAD.size + len(body),
        base_offset=offset,
        last_offset=offset,
        count=1,
        leader_epoch=-1,
        codec=_codec(header.attributes),
        log_append_time=header.magic > 0 and bool(header.attributes & 8),
        transactional=False,
        control=False,
        delete_horizon=None,
        base_timestamp=header.timestamp,
        max_timestamp=header.timestamp,
        producer_id=-1,
        producer_epoch=-1,
        base_sequence=-1,
        magic=header.magic,
        crc=header.crc,
        valid=header.valid,
        content=body,
    )
    if batch.codec == "none":
        return batch
    # Only the compressed messages tell how many they are.
    try:
        first, *others = batch.records()
    except CorruptFileError:
        return batch  # The error is raised again when the caller reads the records.
    return replace(
        batch, base_offset=first.offset, base_timestamp=first.timestamp, count=1 + len(others)
    )


def _codec(attributes: int) -> str:
    number = attributes & 7
    return _CODECS[number] if number < len(_CODECS) else f"codec {number}"


def timestamp_type(batch: Batch) -> str:
    """Kafka's name for the kind of a batch's timestamps."""
    if batch.magic == 0:
        return "NoTimestampType"
    return "LogAppendTime" if batch.log_append_time else "CreateTime"


def example_file(name: str, content: bytes) -> str:
    """A file for the examples in docstrings."""
    path = os.path.join(make_directory(), name)
    with open(path, "wb") as file:
        file.write(content)
    return path


def example_log() -> str:
    """A log segment with two records, for the examples in docstrings."""
    body = struct.pack(">hiqqqhii", 0, 1, 1000, 1001, -1, -1, -1, 2)
    body += b"\x16\0\0\0\x01\x0ahello\0" + b"\x16\0\x02\x02\x01\x0aworld\0"
    head = struct.pack(">qiiBI", 0, len(body) + 9, 0, 2, _core.crc32c(body))
    return example_file("00000000000000000000.log", head + body)
