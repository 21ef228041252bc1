"""Commands for PostgreSQL that yield to the worker while they wait.

psycopg has no interface for replication, so the commands use its binding of libpq. Functions
import psycopg themselves, so that the connector's class can be imported without it.
"""

from __future__ import annotations

import ctypes
import functools
import inspect
from collections.abc import Generator, Iterator
from typing import Any

from pabal._base import real_time
from pabal._core import take_copy_data
from pabal.connect._drivers.postgres import Connection
from pabal.connect._sources.log_source import BATCH_BYTES, WAIT
from pabal.connect._sources.rows import CopyLines


def receive(connection: Connection) -> bool:
    """Wait for data from the server, and return whether there was any."""
    if not real_time.is_readable_by(real_time.monotonic() + WAIT, connection.pgconn.socket):
        return False
    connection.pgconn.consume_input()
    return True


def copy_data(connection: Connection) -> tuple[list[bytes], bool]:
    """Return a batch of the messages that have arrived, and whether the COPY has ended."""
    messages: list[bytes] = []
    total, has_ended = _take(connection.pgconn, messages)
    while not has_ended and total < BATCH_BYTES:
        connection.pgconn.consume_input()
        size, has_ended = _take(connection.pgconn, messages)
        if size == 0:
            break
        total += size
    return messages, has_ended


def _take(pgconn: Any, messages: list[bytes]) -> tuple[int, bool]:
    """Append the messages in libpq's buffer; return their size, and whether the COPY has ended."""
    if functions := _libpq_functions():
        total, result = take_copy_data(*functions, pgconn.pgconn_ptr or 0, messages)
        if result < -1:
            import psycopg

            raise psycopg.OperationalError(pgconn.error_message.decode(errors="replace"))
        return total, result < 0
    total = 0
    while True:
        size, message = pgconn.get_copy_data(1)
        if size <= 0:
            return total, size < 0
        messages.append(bytes(message))
        total += size


@functools.cache
def _libpq_functions() -> tuple[int, int] | None:
    """Return the addresses for `take_copy_data`; None if psycopg's extension does not offer them.

    psycopg's own method takes longer to return a row than it takes to write the row as JSON.
    """
    from psycopg.pq import PGconn

    try:
        library = ctypes.CDLL(inspect.getfile(PGconn))
        functions = library.PQgetCopyData, library.PQfreemem
    except (OSError, AttributeError, TypeError):
        return None
    get, free = (ctypes.cast(function, ctypes.c_void_p).value for function in functions)
    return (get, free) if get and free else None


def run(connection: Connection, command: str) -> Generator[None, None, list[str]]:
    """Run a command until it ends or starts to copy, and return its first row."""
    connection.pgconn.send_query(command.encode())
    while connection.pgconn.flush():
        yield None
    return (yield from finish(connection))


def finish(connection: Connection) -> Generator[None, None, list[str]]:
    """Wait for the result of the current command, and return its first row or raise its error."""
    from psycopg.errors import error_from_result
    from psycopg.pq import ExecStatus

    row: list[str] = []
    while True:
        while connection.pgconn.is_busy():
            if not receive(connection):
                yield None
        result = connection.pgconn.get_result()
        if result is None or result.status in (ExecStatus.COPY_OUT, ExecStatus.COPY_BOTH):
            return row
        if result.status == ExecStatus.FATAL_ERROR:
            raise error_from_result(result)
        if result.ntuples:
            row = [(result.get_value(0, i) or b"").decode() for i in range(result.nfields)]


def copy_out(connection: Connection, query: str) -> Iterator[CopyLines | None]:
    """Yield the rows of a query in batches, and None while the server is silent."""
    yield from run(connection, f"copy ({query}) to stdout")
    has_ended = False
    while not has_ended:
        lines, has_ended = copy_data(connection)
        if lines:
            yield CopyLines(tuple(lines))
        elif not has_ended and not receive(connection):
            yield None
    yield from finish(connection)
