"""The tables that need a snapshot, and when each gets its next attempt."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from pabal._base.real_time import backoff
from pabal.connect._api import ConfigError
from pabal.connect._repair.table_topics import SnapshotRequest
from pabal.connect._sources.rows import TableId

_FIRST_PAUSE_SECONDS = 0.1
_LONGEST_PAUSE_SECONDS = 30.0
_REST = 4  # A table that needs snapshots all the time gets at most a fifth of the time.
PATIENCE = 4  # The failures of a snapshot after which the status tells of them.
ALTERED = "the end of the changes to its schema"  # The usual reason for `Postponed`.


class Postponed(Exception):
    """A snapshot has to wait, e.g. for a lock. The message completes "waiting for"."""


@dataclass
class Need:
    """The reason for a snapshot."""

    reason: str
    serial: int  # Needs are numbered as they arise.
    request: SnapshotRequest | None = None
    keeps_rows: bool = False  # Nothing suggests that the copies need deletes.
    failures: int = 0
    error: str = ""
    is_problem: bool = False
    is_awaited: bool = True  # By `wait_until_caught_up`, which gives up on a problem.

    def joined(self, later: Need) -> Need:
        """Return the need that one snapshot meets for both."""
        first, second = self.request, later.request
        request = first or second
        if first and second and first.keys is not None and second.keys is not None:
            is_verified = first.is_verified and second.is_verified
            request = replace(first, keys=[*first.keys, *second.keys], is_verified=is_verified)
        elif request:
            request = replace(request, keys=None)
        return replace(self, request=request, keeps_rows=self.keeps_rows and later.keeps_rows)


class Agenda:
    """The needs that wait, and those of the snapshot that is under way."""

    def __init__(self) -> None:
        self.serial = 0
        self.running: dict[TableId, Need] = {}
        self._waiting: dict[TableId, Need] = {}
        self._not_before: dict[TableId, float] = {}

    def __iter__(self) -> Iterator[tuple[TableId, Need]]:
        yield from self.running.items()
        yield from self._waiting.items()

    def __contains__(self, table: TableId) -> bool:
        return table in self.running or table in self._waiting

    def add(
        self,
        table: TableId,
        reason: str,
        request: SnapshotRequest | None = None,
        *,
        keeps_rows: bool = False,
    ) -> None:
        """Ask for a snapshot that begins after this moment. It may join one that waits."""
        self.serial += 1
        self._wait(table, Need(reason, self.serial, request, keeps_rows))

    def _wait(self, table: TableId, need: Need) -> None:
        other = self._waiting.get(table)
        if other:
            need = other.joined(need) if other.serial < need.serial else need.joined(other)
        self._waiting[table] = need

    def due(self, now: float) -> list[TableId]:
        """Return the tables whose snapshot may begin, those that have failed last."""
        due = [table for table in self._waiting if self._not_before.get(table, 0) <= now]
        return sorted(due, key=lambda table: self._waiting[table].failures)

    def begin(self, table: TableId) -> Need:
        """Return a table's need, which is now being met."""
        self.running[table] = self._waiting.pop(table)
        return self.running[table]

    def finish(self, table: TableId, began: float, now: float) -> None:
        """Note that a need is met."""
        del self.running[table]
        self._not_before[table] = now + _REST * (now - began)

    def fail(self, table: TableId, error: Exception, began: float, now: float) -> None:
        """Put a need back, with a pause."""
        need = self.running.pop(table)
        need.failures += 1
        need.error = str(error).strip() or type(error).__name__
        need.is_problem = isinstance(error, ConfigError) or (
            need.failures > PATIENCE and not isinstance(error, Postponed)
        )
        need.is_awaited = not need.is_problem
        pause = backoff(need.failures, _FIRST_PAUSE_SECONDS, _LONGEST_PAUSE_SECONDS)
        if need.is_problem:
            pause = max(pause, _REST * (now - began))
        self._not_before[table] = now + pause
        self._wait(table, need)

    def give_back(self) -> None:
        """Put back the needs that a snapshot has not come to."""
        while self.running:
            self._wait(*self.running.popitem())

    def hurry(self) -> None:
        """End all pauses, because somebody waits for the tables."""
        self._not_before.clear()
        for _, need in self:
            need.is_awaited = True

    def is_done_up_to(self, serial: int) -> bool:
        """Return whether each need up to this number is met, or has become a problem."""
        return not any(need.serial <= serial and need.is_awaited for _, need in self)
