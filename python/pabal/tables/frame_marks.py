"""The value of the header FRAME, which spares a query the reading of a large frame's values.

It is a checksum of the frame's columns and types. In the last records, a colon and the number of
all rows follow. The records of a small frame have an empty value.
"""

from __future__ import annotations

import base64
import zlib
from collections.abc import Iterator, Sequence
from itertools import chain

from pabal.records import Record
from pabal.rows.column_types import Columns, structure_of
from pabal.rows.layout import FRAME
from pabal.tables.chunks import Chunk

_FEW_ROWS = 256


def marked(chunks: Iterator[tuple[Chunk, Columns]]) -> Iterator[Chunk]:
    """Yield the chunks of one frame, which come with all their columns."""
    if (first := next(chunks, None)) is None:
        return
    if len(first[0].values) < _FEW_ROWS:
        yield from (chunk for chunk, _ in chain([first], chunks))
        return
    (held, columns), count = first, len(first[0].values)
    for chunk, next_columns in chunks:
        yield _with_mark(held, columns, b"")
        count = len(chunk.values) + (count if next_columns == columns else 0)
        held, columns = chunk, next_columns
    yield _with_mark(held, columns, b":%d" % count if count > len(held.values) else b"")


def _with_mark(chunk: Chunk, columns: Columns, ending: bytes) -> Chunk:
    checksum = zlib.crc32(str(structure_of(columns)).encode()).to_bytes(4, "big")
    mark = base64.b64encode(checksum[:3]) + ending
    headers = [(name, mark if name == FRAME else value) for name, value in chunk.headers]
    return chunk._replace(headers=headers)


def checksum_in(record: Record) -> bytes:
    """Return what is equal in the records of frames with the same columns; empty if unknown."""
    return (dict(record.headers).get(FRAME) or b"").partition(b":")[0]


def is_one_frame(ends: Sequence[Record], offset_count: int) -> bool:
    """Return whether the records at the ends of some ranges show that one frame fills these."""
    checksums = set(map(checksum_in, ends))
    last = FRAME, b"%s:%d" % (min(checksums, default=b""), offset_count)
    return len(checksums) == 1 and any(last in record.headers for record in ends)
