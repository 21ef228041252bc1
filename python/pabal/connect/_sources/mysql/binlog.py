"""The events of a binary log, reduced to transactions, their rows and their statements.

An event that could hold changes and cannot be read is an error; it is never skipped.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from compression import zstd
from dataclasses import dataclass
from enum import IntEnum
from uuid import UUID

from pabal.connect._sources.log_source import LogLost
from pabal.connect._sources.mysql.table_map import TableMap
from pabal.connect._sources.mysql.values import Reader, Unreadable, decompressed
from pabal.connect._sources.rows import Row, Transaction

_HEADER = struct.Struct("<IBIII2x")
_STANDALONE = 1  # The flag of MariaDB's GTIDs for a single statement that no commit follows.
_PARTIAL_UPDATE = 39
_INSERTS, _UPDATES, _DELETES = {23, 30, 166}, {24, 31, 167, _PARTIAL_UPDATE}, {25, 32, 168}
_ROWS = _INSERTS | _UPDATES | _DELETES
_WITH_EXTRA_DATA = {30, 31, 32, _PARTIAL_UPDATE}
_COMPRESSED = {165, 166, 167, 168}


class _Kind(IntEnum):
    QUERY = 2
    ROTATE = 4
    FORMAT = 15
    XID = 16
    LOAD_DATA = 18
    TABLE_MAP = 19
    INCIDENT = 26
    GTID = 33
    ANONYMOUS_GTID = 34
    XA_PREPARE = 38
    COMPRESSED_TRANSACTION = 40
    TAGGED_GTID = 42
    MARIADB_GTID = 162
    COMPRESSED_QUERY = 165


_GTIDS = {_Kind.GTID, _Kind.TAGGED_GTID, _Kind.MARIADB_GTID}
_QUERIES = {_Kind.QUERY, _Kind.COMPRESSED_QUERY, _Kind.LOAD_DATA}


@dataclass
class End:
    """The end of a transaction in the log."""

    prepares: str = ""  # The id of an XA transaction whose outcome is logged later.
    decides: str = ""  # The id of the prepared transaction whose outcome this is.
    is_rollback: bool = False


@dataclass
class Statement:
    """A statement that is logged as text."""

    text: str
    database: str  # The default of its session.


@dataclass
class Gap:
    """Changes of unknown tables that the log lacks."""

    reason: str


@dataclass
class Rows:
    """Rows that one statement has changed in one table."""

    table_map: bytes  # From the table's name on.
    kind: int
    data: bytes

    @property
    def are_inserted(self) -> bool:
        """Whether the rows are new."""
        return self.kind in _INSERTS

    @property
    def are_deleted(self) -> bool:
        """Whether the rows are gone."""
        return self.kind in _DELETES

    def changes(self, table_map: TableMap) -> Iterator[tuple[Row | None, Row | None]]:
        """Yield each row before and after the change."""
        reader = Reader(self.data)
        if self.kind in _WITH_EXTRA_DATA:
            reader.read(reader.integer(2) - 2)
        count = reader.packed()
        for _ in range(2 if self.kind in _UPDATES else 1):
            if ~reader.integer((count + 7) // 8) % (1 << count):
                raise Unreadable("a change was logged without binlog_row_image=FULL")
        if self.kind in _COMPRESSED:
            reader = Reader(decompressed(reader.read()))
        while reader.has_more():
            if self.kind == _PARTIAL_UPDATE:
                yield table_map.read_partial_update(reader)
            else:
                before = None if self.kind in _INSERTS else table_map.read_row(reader)
                yield before, None if self.kind in _DELETES else table_map.read_row(reader)


Event = Transaction | Rows | Statement | Gap | End


def parse(events: Iterable[bytes | None]) -> Iterator[Event | None]:
    """Yield each transaction, followed by its contents and an `End`. None is passed on."""
    table_maps: dict[int, bytes] = {}
    file, xid, is_standalone = "", "", False
    for event in _unpacked(events):
        if event is None:
            yield None
            continue
        seconds, kind, server, size, end = _HEADER.unpack_from(event)
        reader = Reader(event[_HEADER.size :])
        if kind in _ROWS or kind == _Kind.TABLE_MAP:
            table_id, _flags = reader.integer(6), reader.read(2)
            if kind == _Kind.TABLE_MAP:
                table_maps[table_id] = reader.read()
            else:
                yield Rows(table_maps[table_id], kind, reader.read())
        elif kind in _GTIDS:
            gtid, is_standalone = _gtid(kind, server, reader)
            table_maps.clear()
            details = {"server_id": server, "gtid": gtid, "file": file, "pos": end - size, "row": 0}
            yield Transaction(gtid, seconds * 1_000_000, details)
        elif kind == _Kind.XID:
            yield End()
        elif kind == _Kind.XA_PREPARE:
            is_one_phase = reader.integer(1)
            yield End(prepares="" if is_one_phase else xid)
        elif kind in _QUERIES:
            statement = _statement(kind, reader)
            match statement.text.split(" ", 2):
                case ["BEGIN"] | ["XA", "START", _]:
                    is_standalone = False
                case ["XA", "END", ended]:
                    xid = ended
                case ["XA", "COMMIT" | "ROLLBACK" as outcome, decided]:
                    yield End(decides=decided, is_rollback=outcome == "ROLLBACK")
                case ["COMMIT" | "ROLLBACK" as outcome]:
                    yield End(is_rollback=outcome == "ROLLBACK")
                case _:
                    yield statement
                    if is_standalone:
                        is_standalone = False
                        yield End()
        elif kind == _Kind.INCIDENT:
            yield Gap(f"the server could not log some changes (incident at {file}:{end - size})")
            if is_standalone:
                yield End()
        elif kind == _Kind.ROTATE:
            file = reader.read()[8:].decode(errors="replace")
        elif kind == _Kind.ANONYMOUS_GTID:
            raise LogLost(
                f"the binary log {file} has a transaction without a GTID: set gtid_mode=ON"
            )


def _unpacked(events: Iterable[bytes | None]) -> Iterator[bytes | None]:
    """Yield events without their checksums, and those within compressed transactions."""
    checksum_size = 0
    for event in events:
        if event is None:
            yield None
        elif event[4] == _Kind.FORMAT:
            checksum_size = 4 if event[-5] else 0
        elif event[4] == _Kind.COMPRESSED_TRANSACTION:
            yield from _payload(Reader(event[_HEADER.size : len(event) - checksum_size]))
        else:
            yield event[: len(event) - checksum_size]


def _payload(reader: Reader) -> Iterator[bytes]:
    while reader.packed():  # Fields with the sizes and the algorithm, which is always zstd.
        reader.counted()
    stream = zstd.ZstdFile(reader)
    while header := stream.read(_HEADER.size):
        yield header + stream.read(_HEADER.unpack(header)[3] - _HEADER.size)


def _gtid(kind: int, server: int, reader: Reader) -> tuple[str, bool]:
    """Return a GTID, and whether a single statement ends its transaction unless that is BEGIN."""
    if kind == _Kind.GTID:
        uuid, number = struct.unpack_from("<x16sQ", reader.read())
        return f"{UUID(bytes=uuid)}:{number}", True
    if kind == _Kind.TAGGED_GTID:
        # A header of three numbers; then flags, UUID, signed number and tag, each after its id.
        *numbers, _, number, _, size = [_variable_integer(reader) for _ in range(26)]
        uuid, tag = bytes(numbers[-16:]), reader.read(size).decode()
        return f"{UUID(bytes=uuid)}:{tag}:{number >> 1}", True
    number, domain, flags = struct.unpack_from("<QIB", reader.read())
    return f"{domain}-{server}-{number}", bool(flags & _STANDALONE)


def _variable_integer(reader: Reader) -> int:
    """Read a number that has as many further bytes as its first byte ends in bits of one."""
    first = reader.integer(1)
    size = (first ^ first + 1).bit_length()
    return reader.integer(8) if size > 8 else (first | reader.integer(size - 1) << 8) >> size


def _statement(kind: int, reader: Reader) -> Statement:
    database_size, variables_size = struct.unpack("<8xB2xH", reader.read(13))
    reader.read(variables_size + (13 if kind == _Kind.LOAD_DATA else 0))
    database = reader.read(database_size + 1)[:-1].decode()
    text = decompressed(reader.read()) if kind in _COMPRESSED else reader.read()
    return Statement(text.decode(errors="surrogateescape"), database)
