"""Holds the rows of a transaction back until it is known which of them were committed.

The log also has rows that were undone: when the transaction did something that cannot be undone,
such as creating a temporary table; when an XA transaction was prepared and then rolled back; and
when MariaDB crashed while it wrote them. Rows of tables without transactions are not among them,
because the server logs those as a transaction of their own.
"""

import itertools
import pickle
import tempfile
import unicodedata
from collections.abc import Generator, Iterable, Iterator
from typing import IO

from pabal.connect._sources.mysql.binlog import End, Event, Gap, Rows, Statement
from pabal.connect._sources.mysql.gtids import Position
from pabal.connect._sources.rows import Transaction

HELD_BYTES = 8 << 20  # How much of a transaction waits in memory. The rest waits in a file.
_EVENT_BYTES = 200  # What a held event takes besides its contents.


def committed(
    events: Iterable[Event | None], *, ignores_accents: bool = True
) -> Generator[Event | None]:
    """Yield the events without the rows that were undone. None is passed on.

    The rows of an XA transaction come in the transaction that commits it. ``ignores_accents`` says
    how the server compares the names of savepoints.
    """
    transaction, held = None, _Held(ignores_accents)
    prepared: dict[str, _Held] = {}
    try:
        for event in events:
            match event:
                case Rows() | Statement():
                    if held.add(event):
                        yield None  # A large transaction must not keep the worker waiting.
                case Transaction():
                    transaction = event
                    held.clear()
                case End():
                    yield transaction
                    if event.prepares:
                        prepared[event.prepares], held = held, _Held(ignores_accents)
                    elif event.decides in prepared:
                        held = prepared.pop(event.decides)
                    elif event.decides and not event.is_rollback:
                        yield Gap(f"XA transaction {event.decides} was prepared before the start")
                    yield from held.release(event.is_rollback)
                    yield event
                case _:
                    yield event
    finally:
        for each in (held, *prepared.values()):
            each.clear()


def unsent(
    events: Iterable[Event | None], read: Position, sent: Position
) -> Iterator[Event | None]:
    """Leave out the transactions up to ``sent``. The events begin at ``read``, which advances."""
    is_sent, gtid, is_behind = True, "", True
    for event in events:
        if isinstance(event, Transaction):
            gtid = event.position
            is_behind = is_behind and not read.includes(str(sent))
            is_sent = is_behind and sent.includes(gtid)
        elif isinstance(event, End) and is_sent:
            read.add(gtid)
        yield None if is_sent else event


class _Held:
    """The contents of one transaction so far."""

    def __init__(self, ignores_accents: bool) -> None:
        self._ignores_accents = ignores_accents
        self._file: IO[bytes] | None = None
        self.clear()

    def clear(self) -> None:
        """Forget the contents."""
        if self._file:
            self._file.close()
        self._file = None
        self._written_count = 0  # Of the events in the file.
        self._events: list[Rows | Statement] = []  # Those that follow.
        self._size_bytes = 0
        self._savepoints: dict[str, int] = {}  # The number of events before each.
        self._undone: list[range] = []  # Numbers of events; ascending and apart.

    def add(self, event: Rows | Statement) -> bool:
        """Add an event, and return whether memory was full, so that the file was written."""
        count = self._written_count + len(self._events)
        if isinstance(event, Rows):
            self._size_bytes += _EVENT_BYTES + len(event.data)
        elif event.text.startswith("SAVEPOINT "):
            self._savepoints[self._name(event.text.removeprefix("SAVEPOINT "))] = count
            return False
        elif event.text.startswith("ROLLBACK TO "):
            # A savepoint before the first change is not always logged.
            start = self._savepoints.get(self._name(event.text.removeprefix("ROLLBACK TO ")), 0)
            while self._undone and self._undone[-1].start >= start:
                self._undone.pop()
            self._undone.append(range(start, count))
            return False
        else:
            self._size_bytes += _EVENT_BYTES + len(event.text)
        self._events.append(event)
        if self._size_bytes <= HELD_BYTES:
            return False
        self._file = self._file or tempfile.TemporaryFile()  # noqa: SIM115 - `clear` closes it
        pickle.dump(self._events, self._file)
        self._written_count, self._events, self._size_bytes = count + 1, [], 0
        return True

    def release(self, is_rollback: bool) -> Iterator[Rows | Statement]:
        """Yield the rows that were committed, and all statements, whose effects may remain."""
        undone = itertools.chain.from_iterable(self._undone)
        next_undone = next(undone, None)
        for number, event in enumerate(self._all()):
            if isinstance(event, Statement) or not (is_rollback or number == next_undone):
                yield event
            if number == next_undone:
                next_undone = next(undone, None)

    def _all(self) -> Iterator[Rows | Statement]:
        if self._file:
            size = self._file.tell()
            self._file.seek(0)
            while self._file.tell() < size:
                yield from pickle.load(self._file)
        yield from self._events

    def _name(self, savepoint: str) -> str:
        """Return the name of a savepoint as the server compares it: without quotes and case."""
        name = savepoint.upper().replace("`", "").replace('"', "")
        if not self._ignores_accents:
            return name
        letters = unicodedata.normalize("NFD", name)
        return "".join(each for each in letters if not unicodedata.combining(each))
