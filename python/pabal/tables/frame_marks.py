"""The value of the header FRAME, which spares a query the reading of large frames.

It is a checksum of the frame's columns and types; the records of a small frame have an empty value.
While a topic has only records with one checksum, the last record of each write adds a colon and
their number. If that is the number of offsets, no record in the middle can have other columns.
"""

from __future__ import annotations

import base64
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from pabal import _requests
from pabal._base.arguments import LOG_END
from pabal._requests import Client
from pabal.errors import PabalError
from pabal.records import Record
from pabal.rows.arrow_names import spelling_of
from pabal.rows.changes import Headers
from pabal.rows.column_types import Columns, structure_of
from pabal.rows.json_values import to_json
from pabal.rows.layout import FRAME
from pabal.search import Search
from pabal.tables.chunks import Chunk
from pabal.tables.decoding import text_or_bytes

FEW_ROWS = 256
_SECONDS = 2.0


def marked(chunks: Iterable[tuple[Chunk, Columns]]) -> Iterator[Chunk]:
    """Yield the chunks of one frame, which come with all their columns."""
    is_large = False
    for chunk, columns in chunks:
        is_large = is_large or len(chunk.values) >= FEW_ROWS
        yield _with_mark(chunk, _checksum_of(columns)) if is_large else chunk


def with_count(
    chunks: Iterable[Chunk], earlier_count: Callable[[bytes], int | None]
) -> Iterator[Chunk]:
    """Yield the chunks of a write, with the number in its last record if that is known."""
    if (chunk := next(chunks := iter(chunks), None)) is None:
        return
    checksum = checksum_in(chunk.headers)
    count = earlier_count(checksum) if checksum else None
    while count is not None and checksum_in(chunk.headers) == checksum and _has_text_keys(chunk):
        count += len(chunk.values)
        if (following := next(chunks, None)) is None:
            yield _part(chunk, slice(-1))
            yield _with_mark(_part(chunk, slice(-1, None)), _mark(checksum, count))
            return
        yield chunk
        chunk = following
    yield chunk
    yield from chunks


def count_before(
    client: Client, login: Mapping[str, Any], topic: str, written: Headers, checksum: bytes
) -> int | None:
    """Return the number of a topic's offsets, if all its records are known to have a checksum.

    ``written`` has the headers of the handle's last write, which spare a loop the reading.
    """
    try:
        ends = _requests.offsets.of_topic(client.within(_SECONDS), topic, LOG_END)
        proof = FRAME, _mark(checksum, count := sum(ends.values()))
        if count == 0 or proof in written:
            return count
        if (FRAME, checksum) in written:
            return None
        lasts = {partition: max(end - 1, 0) for partition, end in ends.items()}
        options: dict[str, Any] = {**login, "start": lasts, "timeout": _SECONDS}
        records = list(Search(topic=topic, order="oldest", limit=len(lasts), **options))
        return count if any(proof in record.headers for record in records) else None
    except (PabalError, TimeoutError):  # A writer need not be allowed to read.
        return None


def checksum_in(headers: Headers) -> bytes:
    """Return what is equal in the records of frames with the same columns; empty if unknown."""
    return (dict(headers).get(FRAME) or b"").partition(b":")[0]


def are_others_alike(records: Sequence[Record], offset_count: int) -> bool:
    """Return whether some records of a topic show that all its others have their checksum."""
    checksums = [checksum_in(record.headers) for record in records]
    proof = FRAME, _mark(max(checksums, default=b""), offset_count - checksums.count(b""))
    return len({*checksums} - {b""}) == 1 and any(proof in record.headers for record in records)


def _checksum_of(columns: Columns) -> bytes:
    checksum = zlib.crc32(to_json(spelling_of(structure_of(columns))).encode())
    return base64.b64encode(checksum.to_bytes(4, "big")[:3])


def _mark(checksum: bytes, count: int) -> bytes:
    return b"%s:%d" % (checksum, count)


def _with_mark(chunk: Chunk, mark: bytes) -> Chunk:
    headers = [(name, mark if name == FRAME else value) for name, value in chunk.headers]
    return chunk._replace(headers=headers)


def _has_text_keys(chunk: Chunk) -> bool:
    """Any other key changes the type of the column ``key``."""
    return isinstance(text_or_bytes(b" ".join(filter(None, chunk.keys or ()))), str)


def _part(chunk: Chunk, rows: slice) -> Chunk:
    values, keys, times, headers = chunk
    return Chunk(values[rows], keys and keys[rows], times and times[rows], headers)
