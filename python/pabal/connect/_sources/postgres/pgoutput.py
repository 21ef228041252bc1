"""The messages of PostgreSQL's replication protocol and of its plugin pgoutput, version 1.

Each function takes a whole message of the stream, including the header of the protocol.
"""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from pabal._base import real_time
from pabal._core import pgoutput_row
from pabal.connect._sources.rows import Row

KEEPALIVE = ord("k")  # The first byte of a message that is not the plugin's.
KIND = 25  # The index of the byte that tells the plugin's messages apart.
TABLE = slice(KIND + 1, KIND + 5)  # The bytes that `table_oid` reads.
BEGIN, COMMIT, RELATION, INSERT, UPDATE, DELETE, TRUNCATE, MESSAGE = b"BCRIUDTM"

_BODY = KIND + 1
_NEW, _FULL = b"Nf"
_EPOCH = 946_684_800_000_000  # PostgreSQL counts microseconds from the year 2000.
_uint32 = Struct("!I").unpack_from
_table_oid = Struct(f"!{_BODY}xI").unpack_from
_begin = Struct(f"!{_BODY}xQqI").unpack_from
_commit = Struct(f"!{_BODY}x9xQ").unpack_from
_column_type = Struct("!Ii").unpack_from
_keepalive = Struct("!xQ8x?").unpack_from
_status = Struct("!cQQQq?").pack


class Relation(NamedTuple):
    """The description of a table, which precedes its first change and follows each ALTER."""

    oid: int
    schema: str
    name: str
    columns: list[tuple[str, int, int]]  # Name, type and type modifier.
    identity: tuple[str, ...] | None  # None for REPLICA IDENTITY FULL.


def parse_lsn(text: str) -> int:
    """Return a position in the log as a number.

    Examples
    --------
    >>> format_lsn(parse_lsn("16/B374D848") + 1)
    '16/B374D849'
    """
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(lsn: int) -> str:
    """Return a position in the log as PostgreSQL prints it."""
    # Each transaction needs it, and this takes half the time of an f-string.
    return ("%x/%x" % (lsn >> 32, lsn & 0xFFFFFFFF)).upper()  # noqa: UP031


def status_update(lsn: int, wants_reply: bool) -> bytes:
    """Return the message that lets the server discard the log before ``lsn``."""
    return _status(b"r", lsn, lsn, lsn, int(real_time.since_1970() * 1e6) - _EPOCH, wants_reply)


def keepalive(message: bytes) -> tuple[int, bool]:
    """Return how far the server has read the log, and whether it wants a reply."""
    return _keepalive(message)


def begin(message: bytes) -> tuple[int, int, int]:
    """Return the LSN of a transaction's commit, its time in microseconds since 1970, and its id."""
    lsn, time, xid = _begin(message)
    return lsn, time + _EPOCH, xid


def commit(message: bytes) -> int:
    """Return the LSN after a transaction."""
    lsn: int = _commit(message)[0]
    return lsn


def relation(message: bytes) -> Relation:
    """Return the description of a table."""
    schema, at = _string(message, _BODY + 4)
    table, at = _string(message, at)
    is_full = message[at] == _FULL
    at += 3
    columns, identity = [], []
    while at < len(message):
        is_identity = message[at] & 1
        name, at = _string(message, at + 1)
        type_oid, modifier = _column_type(message, at)
        at += 8
        columns.append((name, type_oid, modifier))
        if is_identity:
            identity.append(name)
    return Relation(table_oid(message), schema, table, columns, None if is_full else (*identity,))


def table_oid(message: bytes) -> int:
    """Return the table of an insert, an update or a delete."""
    oid: int = _table_oid(message)[0]
    return oid


def change(message: bytes) -> tuple[Row | None, Row | None, list[int]]:
    """Return the old row, the new row and its missing columns, as `Encoder.change` takes them."""
    at = _BODY + 4
    if message[KIND] == INSERT:
        after, unchanged, _ = pgoutput_row(message, at + 1)
        return None, after, unchanged
    before: Row = []
    if message[at] != _NEW:
        before, _, at = pgoutput_row(message, at + 1)
        if at == len(message):
            return before, None, []
    after, unchanged, _ = pgoutput_row(message, at + 1)
    if before and unchanged:
        for index in unchanged:
            after[index] = before[index]
        unchanged = [index for index in unchanged if after[index] is None]
    return before, after, unchanged


def truncated(message: bytes) -> list[int]:
    """Return the tables of a TRUNCATE."""
    return [_uint32(message, at)[0] for at in range(_BODY + 5, len(message), 4)]


def logical_message(message: bytes) -> tuple[str, bytes]:
    """Return the prefix and the content of a call of pg_logical_emit_message."""
    prefix, at = _string(message, _BODY + 9)
    return prefix, message[at + 4 :]


def _string(message: bytes, at: int) -> tuple[str, int]:
    end = message.index(0, at)
    return message[at:end].decode(), end + 1
