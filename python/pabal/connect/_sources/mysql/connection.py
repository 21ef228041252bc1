"""Connections to MySQL and MariaDB: for queries, and for the stream of the binary log."""

from __future__ import annotations

import re
import ssl
import struct
from collections.abc import Iterator
from typing import Any

from pabal._base import real_time
from pabal.connect._api import ConfigError
from pabal.connect._drivers.mysql import DENIED, connect, parse_dsn, pymysql
from pabal.connect._sources.log_source import WAIT, LogLost
from pabal.connect._sources.mysql.gtids import MysqlPosition, Position

_SILENCE_LIMIT = 60  # Seconds after which a server counts as gone.
_HEARTBEAT_NANOSECONDS = 5 * 10**9
_LARGEST_PACKET = 0xFFFFFF  # A packet of this size is continued in the next one.
_FIRST_EVENT = 4  # Its position in a file of the log.
_THROUGH_GTID = 4
_OK, _ERROR = 0x00, 0xFF
_CANNOT_READ_LOG = 1236
_BINLOG_DUMP, _BINLOG_DUMP_GTID = 0x12, 0x1E  # Commands of the protocol.
_SESSION = """
    set time_zone = '+00:00', sql_mode = 'ANSI_QUOTES', lock_wait_timeout = 5,
    net_write_timeout = 3600, sql_quote_show_create = on, sql_big_selects = on,
    sql_select_limit = 18446744073709551615
    /*!80030 , show_gipk_in_create_table_and_information_schema = on */
"""


class Denied(ConfigError):
    """The user lacks a privilege."""


def error_code(error: BaseException) -> int | None:
    """Return the server's number of an error."""
    return error.args[0] if isinstance(error, pymysql().MySQLError) and error.args else None


class Connection:
    """A connection whose queries return text, bytes and None."""

    def __init__(self, dsn: str) -> None:
        settings = parse_dsn(dsn)
        self.database: str = settings["database"] or ""
        self._driver = connect(
            **settings, conv={}, read_timeout=_SILENCE_LIMIT, init_command=_SESSION
        )
        server = self._driver.get_server_info().removeprefix("5.5.5-")  # A disguise of MariaDB.
        self.is_mariadb = "MariaDB" in server
        self.id: int = self._driver.thread_id()
        self.version = tuple(map(int, re.findall(r"\d+", server)[:3]))

    def close(self) -> None:
        """Close the connection, also in the middle of a result."""
        if self._driver._result is not None:  # PyMySQL would read the rest, however large.
            self._driver._result.unbuffered_active = False
        if self._driver.open:
            self._driver.close()

    def rows(self, query: str) -> Iterator[tuple[Any, ...]]:
        """Run a query, and return its rows as they arrive."""
        cursor = self._driver.cursor(pymysql().cursors.SSCursor)
        try:
            cursor.execute(query)
        except pymysql().OperationalError as error:
            if error.args[0] in DENIED:
                raise Denied(error.args[1]) from None
            raise
        return iter(cursor.fetchone, None)

    def query(self, query: str) -> list[tuple[Any, ...]]:
        """Run a statement, and return all of its rows as text."""
        return [
            tuple(value.decode() if isinstance(value, bytes) else value for value in row)
            for row in self.rows(query)
        ]

    def records(self, query: str) -> list[dict[str, str]]:
        """Run a statement, and return its rows by the names of their columns."""
        rows = self.query(query)
        names = [column[0] for column in self._driver._result.description]
        return [dict(zip(names, row, strict=True)) for row in rows]

    def variables(self, *names: str) -> dict[str, str]:
        """Return those of some global variables that the server has."""
        listed = ", ".join(map(self.literal, names))
        return dict(self.query(f"show global variables where variable_name in ({listed})"))

    def literal(self, text: str) -> str:
        """Return a string for use in SQL."""
        return f"'{pymysql().converters.escape_string(text)}'"

    def log_end(self) -> str:
        """Return the position after the last committed transaction."""
        variable = "gtid_binlog_pos" if self.is_mariadb else "gtid_executed"
        return str(self.query(f"select @@global.{variable}")[0][0]).replace("\n", "")

    def events(self, position: Position, server_id: int) -> Iterator[bytes | None]:
        """Yield the events of the log after a position, and None before each wait."""
        self.query(
            "set @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', "
            f"@master_heartbeat_period = {_HEARTBEAT_NANOSECONDS}, "
            f"@source_heartbeat_period = {_HEARTBEAT_NANOSECONDS}, "
            "@mariadb_slave_capability = 4, @slave_gtid_strict_mode = 1, "
            f"@slave_connect_state = {self.literal(str(position))}"
        )
        if isinstance(position, MysqlPosition):
            gtids = position.encoded()
            fields = (_THROUGH_GTID, server_id, 0, _FIRST_EVENT, len(gtids))
            command = struct.pack("<BHIIQI", _BINLOG_DUMP_GTID, *fields) + gtids
        else:
            command = struct.pack("<BIHI", _BINLOG_DUMP, _FIRST_EVENT, 0, server_id)
        self._driver._sock.sendall(struct.pack("<I", len(command)) + command)
        for packet in self._packets():
            if packet is None or packet[0] == _OK:
                yield packet and packet[1:]
            else:
                raise _stream_error(packet, position)

    def _packets(self) -> Iterator[bytes | None]:
        """Read from the socket itself, because PyMySQL closes it after a time-out."""
        buffer, packet = bytearray(), b""
        while True:
            size = int.from_bytes(buffer[:3], "little")
            if len(buffer) >= 4 + size:
                packet += buffer[4 : 4 + size]
                del buffer[: 4 + size]
                if size < _LARGEST_PACKET:
                    yield packet
                    packet = b""
                continue
            deadline = real_time.monotonic() + _SILENCE_LIMIT
            data = self._receive(0)
            while not data:
                yield None
                data = self._receive(WAIT)
                if not data and real_time.monotonic() > deadline:
                    raise TimeoutError(f"the database was silent for {_SILENCE_LIMIT} seconds")
            buffer += data

    def _receive(self, timeout: float) -> bytes:
        self._driver._sock.settimeout(timeout)
        try:
            data: bytes = self._driver._sock.recv(1 << 16)
        except (TimeoutError, BlockingIOError, ssl.SSLWantReadError):
            return b""
        if not data:
            raise ConnectionError("the database closed the connection")
        return data


def _stream_error(packet: bytes, position: Position) -> Exception:
    if packet[0] != _ERROR:
        return ConnectionError("the database ended the stream of its binary log")
    code, text = int.from_bytes(packet[1:3], "little"), packet[9:].decode(errors="replace")
    if code in DENIED:
        return ConfigError(f"cannot read the binary log ({text}): GRANT REPLICATION SLAVE")
    if code == _CANNOT_READ_LOG and any(word in text for word in ("GTID", "truncated", "purged")):
        return LogLost(f"the binary log does not continue at {position} ({text})")
    return ConnectionError(f"cannot read the binary log: {text}")
