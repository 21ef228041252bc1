"""What the sources share that copy tables once and then follow the database's log.

The first snapshot is taken at the position where the log is then followed, so there is neither a
gap nor an overlap. `Copier` takes that one and all later ones.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from pabal._base import real_time
from pabal.connect._api import ConfigError, Offset, SourceItem, SourceRecord
from pabal.connect._source_items import Gathered
from pabal.connect._sources.copier import Copier
from pabal.connect._sources.database_source import DatabaseSource, Items, LogOffset
from pabal.connect._sources.rows import Message, TableId

WAIT = 0.1  # Seconds that a source waits for the database before it yields to the worker.
BATCH_BYTES = 128 << 10  # Of the rows in one batch of a snapshot.
RESNAPSHOT = "copy the tables again with --resnapshot, or by resetting the connector's offsets"
_LINGER = 0.02  # Seconds. Without it, each small transaction would get a commit of its own.
_IDLE_OFFSET_INTERVAL = 1.0  # Seconds between two offsets that have no records.
_GATHERED_ROWS = 50  # The objects of many more would keep the garbage collector busy.


class LogLost(ConfigError):
    """The log no longer has the changes after the offset."""

    def __init__(self, cause: str) -> None:
        super().__init__(f"{cause}; {RESNAPSHOT}")
        self.cause = cause


@dataclass
class LogSource(DatabaseSource):
    """The base of `PostgresSource` and `MysqlSource`, which describe the settings.

    Besides a position in the log and the fields of `Copier`, an offset has ``row``, how many rows
    of the last transaction are sent, and ``record``, how many records of the next row are.
    """

    poll_interval = 0.0  # `read` waits for the database itself.
    _is_of_database = True

    def __post_init__(self) -> None:
        super().__post_init__()
        self._reported: LogOffset = {}  # The last offset that was yielded without a record.
        self._next_report = 0.0
        self._awaited: Any = None  # The latest mark of `end`, until it is reached.
        self._copier = Copier(self)  # Each call of `read` makes a new one.
        # If set, `_records` keeps its result, and `_follow` has to `_flush` before each yield.
        self._gathers = False
        self._gathered: list[tuple[str, Sequence[Message]]] = []
        self._gathered_offset: LogOffset = {}  # After the last of these.

    @abstractmethod
    def _resume(self, offset: LogOffset) -> LogOffset:
        """Return a stored offset with all of its fields, after checking it against the database."""

    @abstractmethod
    def _follow(self) -> Items:
        """Yield the changes after the offset and advance it, for ever.

        Between transactions, and while there are none, the copier gets its turns.
        """

    def read(self, offset: LogOffset | None) -> Items:
        try:
            yield from self._read(offset)
        except LogLost as error:
            if not self.resnapshot:
                raise
            self.context._warn(f"{error.cause}; the tables are copied again")
            yield None  # Commits the changes so far, which the snapshots are compared with.
            yield from self._read(None)

    def _read(self, offset: LogOffset | None) -> Items:
        self._reported = {}
        self._offset = self._resume(offset) if offset else {}
        with closing(Copier(self)) as self._copier:
            yield from self._copier.start()
            with closing(self._follow()) as items:
                previous = None
                try:
                    for item in items:
                        yield item
                        if item is None and isinstance(previous, (SourceRecord, Gathered)):
                            self.context.stopping.wait(_LINGER)
                        previous = item
                except Exception:
                    yield from self._flush()  # The changes before the failure are still sent.
                    raise

    def end(self) -> str:
        self._copier.hurry()
        self._awaited = end = self._log_end()
        return end

    def has_reached(self, end: str) -> bool:
        is_read = bool(self._reported) and self._includes(self._reported, end)
        return is_read and self._copier.has_caught_up()

    def _is_turn_due(self) -> bool:
        return real_time.monotonic() >= self._copier.next_turn

    def _mark_stale(self, table: TableId, reason: str, *, keeps_rows: bool = False) -> None:
        """Have a table repaired. The reason follows its name, e.g. "was truncated"."""
        self._copier.mark_stale(table, reason, keeps_rows=keeps_rows)

    def _records(
        self, row: int, topic: str, messages: Sequence[Message]
    ) -> Iterable[SourceItem[LogOffset]]:
        """Return the unsent records of a transaction's row, counted from 0; advance the offset.

        While records are gathered, it returns nothing until their group is full.
        """
        offset = self._offset
        if row < offset["row"]:
            return []
        skipped, offset["row"], offset["record"] = offset["record"], row + 1, 0
        if self._gathers and messages and not skipped:
            self._gathered.append((topic, messages))
            self._gathered_offset = offset.copy()
            return () if len(self._gathered) < _GATHERED_ROWS else self._flush()
        if len(messages) == 1 and not skipped:  # The usual case, which is worth a shortcut.
            key, value, headers = messages[0]
            return [SourceRecord(topic, value, key, offset=offset.copy(), headers=headers)]
        records = []
        for count, (key, value, headers) in enumerate(messages, 1):
            if count > skipped:
                after = offset.copy()
                if count < len(messages):
                    after.update(row=row, record=count)
                records.append(SourceRecord(topic, value, key, offset=after, headers=headers))
        return records

    def _flush(self) -> Items:
        """Yield the records that `_records` has gathered."""
        if self._gathered:
            rows, self._gathered = self._gathered, []
            yield Gathered(self._gathered_offset, rows)

    def _is_report_due(self) -> bool:
        """Return whether to yield `_report`. Without it, changes of other tables hold the log."""
        if self._awaited is not None and self._includes(self._offset, self._awaited):
            self._awaited = None
            return True
        return real_time.monotonic() >= self._next_report and self._offset != self._reported

    def _report(self) -> Offset[LogOffset]:
        self._next_report = real_time.monotonic() + _IDLE_OFFSET_INTERVAL
        self._reported = self._offset.copy()
        return Offset(self._reported)

    def _status(self, facts: dict[str, object]) -> dict[str, object]:
        facts["tables"] = len(self._offset.get("tables", ()))
        own = self._copier.facts()
        return own | {"problems": own["problems"] | self._problems} | facts
