"""Finds the moments at which the source can write without being in the application's way.

A transaction that reads and then writes fails at once, whatever its time-out, if another connection
has written in between. Applications that expect to be the only writer have such transactions.
"""

import math
import sqlite3

from pabal._base import real_time

QUIET_SECONDS = 1.0  # Without a commit, after which the application counts as idle.
_PATIENCE_SECONDS = 30.0  # After which the source writes although it has found no lull.


class Lulls:
    """Watches the commits of other connections."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database
        self._version: int | None = None
        self._quiet_at = 0.0
        self._overdue_at = math.inf

    def may_write(self) -> bool:
        """Return whether a write should be done now. Ask again and again until it should."""
        now = real_time.monotonic()
        ((version,),) = self._database.execute("pragma data_version").fetchall()
        if version != self._version:
            self._version, self._quiet_at = version, now + QUIET_SECONDS
        is_due = now >= min(self._quiet_at, self._overdue_at)
        self._overdue_at = math.inf if is_due else min(self._overdue_at, now + _PATIENCE_SECONDS)
        return is_due
