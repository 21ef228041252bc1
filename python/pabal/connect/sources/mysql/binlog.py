"""The events of a binary log, reduced to transactions and their rows.

An event that could hold changes and cannot be read is an error; it is never skipped.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import IntEnum
from uuid import UUID

from pabal.connect.api import ConfigError
from pabal.connect.sources.log_source import RESNAPSHOT
from pabal.connect.sources.mysql.table_map import TableMap
from pabal.connect.sources.mysql.values import Reader
from pabal.connect.sources.rows import Row, Transaction

_HEADER = struct.Struct("<IBIII2x")
HELD_BYTES = 8 << 20  # How much of a transaction waits for its commit.
_STANDALONE = 1  # The flag of MariaDB's GTIDs for a single statement that no commit follows.
_INSERTS, _UPDATES, _DELETES = {23, 30, 166}, {24, 31, 167}, {25, 32, 168}
_ROWS = _INSERTS | _UPDATES | _DELETES
_WITH_EXTRA_DATA = {30, 31, 32}
_COMPRESSED = {165, 166, 167, 168}
_UNREADABLE = {
    26: "an incident, which stands for changes that were not logged",
    34: "a transaction without a GTID: set gtid_mode=ON",
    39: "a partial update of JSON: set binlog_row_value_options=''",
    40: "a compressed transaction: set binlog_transaction_compression=OFF",
    42: "a GTID with a tag, which is not supported",
}


class _Kind(IntEnum):
    QUERY = 2
    ROTATE = 4
    FORMAT = 15
    XID = 16
    TABLE_MAP = 19
    GTID = 33
    XA_PREPARE = 38
    MARIADB_GTID = 162
    COMPRESSED_QUERY = 165


@dataclass
class Commit:
    """The end of a transaction."""


@dataclass
class Statement:
    """A statement that is logged as text."""

    text: str


@dataclass
class Rows:
    """Rows that one statement has changed in one table."""

    table_map: bytes  # From the table's name on.
    kind: int
    reader: Reader

    def changes(self, table_map: TableMap) -> Iterator[tuple[Row | None, Row | None]]:
        """Yield each row before and after the change."""
        reader = self.reader
        if self.kind in _WITH_EXTRA_DATA:
            reader.read(reader.integer(2) - 2)
        count = reader.packed()
        for _ in range(2 if self.kind in _UPDATES else 1):
            if ~reader.integer((count + 7) // 8) % (1 << count):
                raise ConfigError(
                    f"a change of {table_map.table} was logged without binlog_row_image=FULL; "
                    f"{RESNAPSHOT}"
                )
        if self.kind in _COMPRESSED:
            reader = _decompressed(reader)
        while reader.has_more():
            before = None if self.kind in _INSERTS else table_map.read_row(reader)
            yield before, None if self.kind in _DELETES else table_map.read_row(reader)


Event = Transaction | Rows | Statement | Commit


def parse(events: Iterable[bytes | None]) -> Iterator[Event | None]:
    """Yield each transaction, followed by its contents and a `Commit`. None is passed on.

    A crash of MariaDB can leave the first part of a transaction in the log, which is dropped.
    """
    held: list[Event] = []
    size = 0
    for event in _decode(events):
        if event is None:
            yield None
            continue
        if isinstance(event, Transaction):
            if size > HELD_BYTES:
                raise ConfigError(
                    f"the transaction before {event.position} was sent in part, but a crash of "
                    f"the database has rolled it back; {RESNAPSHOT}"
                )
            held, size = [], 0
        held.append(event)
        if isinstance(event, Rows):
            size += len(event.reader.getvalue())
        if isinstance(event, Commit):
            size = 0
        if isinstance(event, Commit) or size > HELD_BYTES:
            yield from held
            held = []


def _decode(events: Iterable[bytes | None]) -> Iterator[Event | None]:
    table_maps: dict[int, bytes] = {}
    file, checksum_size, is_standalone = "", 0, False
    for event in events:
        if event is None:
            yield None
            continue
        seconds, kind, server, size, end = _HEADER.unpack_from(event)
        reader = Reader(event[_HEADER.size : len(event) - checksum_size])
        if kind in _ROWS or kind == _Kind.TABLE_MAP:
            table_id, _flags = reader.integer(6), reader.read(2)
            if kind == _Kind.TABLE_MAP:
                table_maps[table_id] = reader.read()
            else:
                yield Rows(table_maps[table_id], kind, reader)
        elif kind in (_Kind.GTID, _Kind.MARIADB_GTID):
            gtid, is_standalone = _gtid(kind, server, reader)
            table_maps.clear()
            details = {"server_id": server, "gtid": gtid, "file": file, "pos": end - size, "row": 0}
            yield Transaction(gtid, seconds * 1_000_000, details)
        elif kind in (_Kind.XID, _Kind.XA_PREPARE):
            yield Commit()
        elif kind in (_Kind.QUERY, _Kind.COMPRESSED_QUERY):
            text = _query(kind, reader)
            if text == "BEGIN" or text.startswith("XA START"):
                is_standalone = False
                continue
            yield Statement(text)
            if is_standalone or text in ("COMMIT", "ROLLBACK"):
                yield Commit()
        elif kind == _Kind.FORMAT:
            checksum_size = 4 if event[-5] else 0
        elif kind == _Kind.ROTATE:
            file = reader.read()[8:].decode(errors="replace")
        elif kind in _UNREADABLE:
            raise ConfigError(f"the binary log {file} has {_UNREADABLE[kind]}; {RESNAPSHOT}")


def _gtid(kind: int, server: int, reader: Reader) -> tuple[str, bool]:
    """Return a GTID, and whether a single statement ends its transaction unless that is BEGIN."""
    if kind == _Kind.GTID:
        uuid, number = struct.unpack_from("<x16sQ", reader.read())
        return f"{UUID(bytes=uuid)}:{number}", True
    number, domain, flags = struct.unpack_from("<QIB", reader.read())
    return f"{domain}-{server}-{number}", bool(flags & _STANDALONE)


def _query(kind: int, reader: Reader) -> str:
    database_size, variables_size = struct.unpack("<8xB2xH", reader.read(13))
    reader.read(variables_size + database_size + 1)
    return (
        (_decompressed(reader) if kind in _COMPRESSED else reader).read().decode(errors="replace")
    )


def _decompressed(reader: Reader) -> Reader:
    reader.read(reader.integer(1) & 7)  # The original size.
    return Reader(zlib.decompress(reader.read()))
