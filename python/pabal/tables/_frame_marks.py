"""The value of the header FRAME, which spares a query the parsing of large frames.

It is a checksum of the frame's columns and types; the records of a small frame have an empty value.
Older records may also have a colon and a count, which readers ignore.
"""

import base64
import zlib
from collections.abc import Iterable, Iterator

from pabal._rows.arrow_names import spelling_of
from pabal._rows.changes import Headers
from pabal._rows.column_types import Columns, structure_of
from pabal._rows.json_values import to_json
from pabal._rows.layout import FRAME
from pabal.tables._writing.chunks import Chunk

_FEW_ROWS = 256


def marked(chunks: Iterable[tuple[Chunk, Columns]]) -> Iterator[Chunk]:
    """Yield the chunks of one frame, which come with all their columns."""
    is_large = False
    for chunk, columns in chunks:
        is_large = is_large or len(chunk.values) >= _FEW_ROWS
        yield _with_mark(chunk, _checksum_of(columns)) if is_large else chunk


def checksum_in(headers: Headers) -> bytes:
    """Return what is equal in the records of frames with the same columns; empty if unknown."""
    return (dict(headers).get(FRAME) or b"").partition(b":")[0]


def _checksum_of(columns: Columns) -> bytes:
    checksum = zlib.crc32(to_json(spelling_of(structure_of(columns))).encode())
    return base64.b64encode(checksum.to_bytes(4, "big")[:3])


def _with_mark(chunk: Chunk, mark: bytes) -> Chunk:
    headers = [(name, mark if name == FRAME else value) for name, value in chunk.headers]
    return chunk._replace(headers=headers)
