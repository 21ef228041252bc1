"""Keeps a snapshot from making the application wait.

Whoever waits for a table's lock makes everyone after them wait too. So a snapshot waits for a lock
only briefly, and ends when someone else waits for the one that it holds.
"""

import threading
from collections.abc import Sequence
from contextlib import closing, suppress

from pabal.connect._drivers.mysql import pymysql
from pabal.connect._sources.mysql.connection import Connection, Denied, error_code

_BEGIN = "start transaction with consistent snapshot, read only"
_TRIES_WITHOUT_LOCK = 50
GAVE_UP = {1205, 1213, 1317, 3024}  # Errors: lock time-out, deadlock, killed, statement time-out.


def begin(dsn: str, connection: Connection, names: Sequence[str], patience: float) -> str | None:
    """Begin a consistent snapshot of some tables, and return its position in the log.

    The result is None if that would make writers wait for longer than ``patience`` seconds.
    """
    position = _begin_in_mariadb(connection) if connection.is_mariadb else _begin_idly(connection)
    if position is not None:
        return position
    with closing(Connection(dsn)) as locker:
        timer = threading.Timer(patience, _interrupt, (connection, locker))
        timer.start()
        try:
            _lock(locker, names)
        except pymysql().MySQLError as error:
            if error_code(error) in GAVE_UP:
                return None
            raise
        finally:
            timer.cancel()
            timer.join()
        connection.query(_BEGIN)
        return locker.log_end()  # Writers wait, so no change of these tables comes in between.


def _begin_in_mariadb(connection: Connection) -> str | None:
    """Return the position; None if XA never pauses, or an event is above max_allowed_packet."""
    query, literal = connection.query, connection.literal
    if not _begin_between_xa_commits(connection):
        return None
    (_, file), (_, place) = sorted(query("show status like 'binlog_snapshot_%'"))
    position: str | None = query(f"select binlog_gtid_pos({literal(file)}, {place})")[0][0]
    return position


def _begin_between_xa_commits(connection: Connection) -> bool:
    """MariaDB's position has an XA transaction a moment before a snapshot has its rows."""
    queries = ("show global status like 'Com_xa_commit'", "xa recover format = 'SQL'")
    first = before = list(map(connection.query, queries))
    for _ in range(_TRIES_WITHOUT_LOCK):
        connection.query(_BEGIN)
        after = _, prepared = list(map(connection.query, queries))
        if after == before and not prepared:
            return True
        before = after
    return before == first  # What has stayed prepared for so long is not being committed.


def _begin_idly(connection: Connection) -> str | None:
    """Return the position if a moment is found in which no transaction commits."""
    for _ in range(_TRIES_WITHOUT_LOCK):
        position = connection.log_end()
        connection.query(_BEGIN)
        # A transaction owns its GTID from before it becomes visible until the position has it.
        ((owned,),) = connection.query("select @@global.gtid_owned")
        if not owned and connection.log_end() == position:
            return position
    return None


def _lock(locker: Connection, names: Sequence[str]) -> None:
    try:
        if names:
            locker.query("lock tables " + ", ".join(f"{name} read" for name in names))
    except Denied:  # The user may have the privilege RELOAD instead.
        locker.query("flush tables with read lock")


def _interrupt(connection: Connection, other: Connection) -> None:
    with suppress(pymysql().MySQLError):  # The next statement of the connection fails too.
        connection.query(f"kill query {other.id}")


def is_awaited(prober: Connection, name: str) -> bool:
    """Return whether DDL waits for a table, which shows in that a new reader has to wait too.

    Seeing the other sessions would take a privilege.
    """
    query = f"select /*+ max_execution_time(300) */ 1 from {name} limit 0"
    try:
        prober.query(
            f"set statement lock_wait_timeout = 0 for {query}" if prober.is_mariadb else query
        )
    except pymysql().MySQLError as error:
        if error_code(error) in GAVE_UP:
            return True
        raise
    return False
