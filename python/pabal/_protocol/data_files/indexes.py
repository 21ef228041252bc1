"""The small files beside a log segment: its indexes, and the snapshot of its producers."""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from pabal import _core
from pabal._protocol.data_files.batches import (
    CorruptFileError,
    FilePath,
    example_file,  # noqa: F401
)
from pabal._protocol.record_codec import Cursor, Malformed, decode
from pabal._protocol.record_layouts import DATA

__all__ = [
    "AbortedTransaction",
    "offset_index",
    "producer_snapshot",
    "time_index",
    "transaction_index",
]


class AbortedTransaction(NamedTuple):
    """An aborted transaction in a transaction index.

    Attributes
    ----------
    version, producer_id, first_offset, last_offset, last_stable_offset : int
    """

    version: int
    producer_id: int
    first_offset: int
    last_offset: int
    last_stable_offset: int


def offset_index(path: FilePath) -> Iterator[tuple[int, int]]:
    """The entries of an ``.index``: offsets, and the positions of their batches in the segment.

    Raises
    ------
    CorruptFileError
        If the last entry is truncated, after the entries before it were yielded.

    Examples
    --------
    >>> list(offset_index(example_file("00000000000000000000.index", bytes(4 * [0, 0, 0, 9]))))
    [(9, 9), (9, 9)]
    """
    base = _base_offset(path)
    for relative, position in _written_entries(path, ">ii", 0):
        yield base + relative, position


def time_index(path: FilePath) -> Iterator[tuple[int, int]]:
    """The entries of a ``.timeindex``: timestamps and their offsets.

    Raises
    ------
    CorruptFileError
        If the last entry is truncated, after the entries before it were yielded.

    Examples
    --------
    >>> list(time_index(example_file("00000000000000000003.timeindex", bytes(11 * [0]) + b"\\x05")))
    [(0, 8)]
    """
    base = _base_offset(path)
    for timestamp, relative in _written_entries(path, ">qi", 1):
        yield timestamp, base + relative


def transaction_index(path: FilePath) -> Iterator[AbortedTransaction]:
    """The entries of a ``.txnindex``: aborted transactions.

    Raises
    ------
    CorruptFileError
        If the last entry is truncated, after the entries before it were yielded.

    Examples
    --------
    >>> list(transaction_index(example_file("00000000000000000000.txnindex", b"")))
    []
    """
    for entry in _entries(path, ">hqqqq"):
        yield AbortedTransaction(*entry)


def producer_snapshot(path: FilePath) -> Sequence[dict[str, Any]]:
    """The producers in a partition's ``.snapshot``, each with its last batch.

    Raises
    ------
    CorruptFileError
        If the file is corrupt.

    Examples
    --------
    >>> producer_snapshot(example_file("00000000000000000005.snapshot", b"\\0\\1"))
    Traceback (most recent call last):
      ...
    pabal.data_files.CorruptFileError: ...snapshot: at byte 2: ...
    """
    with open(os.fspath(path), "rb") as file:
        content = file.read()
    cursor = Cursor(content)
    try:
        version = cursor.number(">h")
        if version != 1:
            raise Malformed(f"snapshot version {version} is not supported, only version 1")
        snapshot = decode(DATA["ProducerSnapshot"], version, cursor)
        if cursor.remaining():
            raise Malformed(f"{cursor.remaining()} unexpected bytes after the last producer")
        found = _core.crc32c(content[6:])
        if found != snapshot["crc"]:
            raise Malformed(f"wrong checksum: stored {snapshot['crc']}, computed {found}")
    except Malformed as error:
        raise CorruptFileError(path, cursor.at, str(error)) from error
    entries: list[dict[str, Any]] = snapshot["producerEntries"]
    return entries


def _base_offset(path: FilePath) -> int:
    stem = os.path.basename(os.fspath(path)).split(".")[0]
    if not stem.isdigit():
        raise CorruptFileError(path, 0, "the file name does not begin with an offset")
    return int(stem)


def _written_entries(path: FilePath, form: str, relative_at: int) -> Iterator[tuple[int, ...]]:
    """The entries before the unused rest: brokers allocate whole indexes, filled with zeros."""
    for number, entry in enumerate(_entries(path, form)):
        if entry[relative_at] == 0 and number > 0:
            return
        yield entry


def _entries(path: FilePath, form: str) -> Iterator[tuple[int, ...]]:
    entry = struct.Struct(form)
    with open(os.fspath(path), "rb") as file:
        at = 0
        while len(words := file.read(entry.size)) == entry.size:
            yield entry.unpack(words)
            at += entry.size
    if words:
        raise CorruptFileError(
            path, at, f"entry is truncated: expected {entry.size} bytes, got {len(words)}"
        )
