"""Reads the cluster in the background, so that no page waits for a broker.

Each subject has a thread for as long as a page shows it. A console without a viewer is idle.
"""

import logging
import math
import threading
import time
import traceback
from collections.abc import Callable, Generator, Hashable
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Concatenate, cast
from weakref import WeakSet

from pabal import errors
from pabal._base import real_time
from pabal._console.source import TIMEOUT, Source
from pabal._health.layout import monitor
from pabal.admin._admin import Admin

__all__ = ["EXPECTED", "Reading", "Seen", "Subject", "Watch", "progressive", "subject"]


# Errors that say what is wrong with the cluster or the input. Any other is a bug.
EXPECTED = (errors.PabalError, OSError, ValueError, ImportError)

_UNWATCHED_SECONDS = 4.0
_CLOSING_SECONDS = 1.0
_HURRY_SECONDS = 2.0
_HURRIED_INTERVAL = 0.1
_REST_PER_WORK = 20  # A subject takes at most a twentieth of a core.
_MOST_SUBJECTS = 64
_BYTES_PER_SECOND = 1 << 20  # Of the records that a subject reads again and again.
_KEPT_SECONDS = 60.0
_OUTAGES = (
    errors.BrokerNotAvailableError,
    errors.NetworkError,
    errors.RequestTimedOutError,
    OSError,
)

_log = logging.getLogger("pabal.console")


@dataclass(frozen=True)
class Subject[**P, T]:
    """Something that pages show, and how often it is read; only once if ``every`` is None."""

    read: Callable[..., Generator[T]]
    every: float | None


def subject[**P, T](
    *, every: float | None
) -> Callable[[Callable[Concatenate[Reading, P], T]], Subject[P, T]]:
    """Make a subject of a function that returns an immutable value."""

    def decorate(read: Callable[Concatenate[Reading, P], T]) -> Subject[P, T]:
        def once(reading: Reading, /, *args: P.args, **kwargs: P.kwargs) -> Generator[T]:
            yield read(reading, *args, **kwargs)

        return Subject(once, every)

    return decorate


def progressive[**P, T](
    *, every: float
) -> Callable[[Callable[Concatenate[Reading, P], Generator[T]]], Subject[P, T]]:
    """Make a subject of a generator of results so far, which is closed when its page is."""
    return lambda read: Subject(read, every)


@dataclass(frozen=True)
class Seen[T]:
    """The last reading of a subject. A value outlasts an outage, but no other error."""

    value: T | None = None
    read_at: float | None = None  # By `real_time.monotonic`; None without a value.
    error: Exception | None = None
    is_overdue: bool = False  # The next reading should have ended by now.

    @property
    def is_pending(self) -> bool:
        """Whether the first reading has not ended."""
        return self.read_at is None and self.error is None

    @property
    def present(self) -> T | None:
        """The value, unless it is out of date."""
        return None if self.error or self.is_overdue else self.value

    def value_or(self, pending: Exception) -> T:
        """Return the value. Without one, raise the error, or else ``pending``."""
        if self.read_at is None:
            raise (self.error or pending).with_traceback(None)  # It would grow with each raise.
        return cast("T", self.value)


class Reading:
    """What the function of a subject works with, for as long as the subject is watched."""

    def __init__(self, source: Source, watch: Watch, clients: ExitStack) -> None:
        self.source = source
        self.last: Seen[Any] = Seen()
        self.fetched_bytes = 0  # Of records, in this reading. The next one waits accordingly.
        self._watch, self._clients = watch, clients
        self._basis: object = None
        self._kept_until = 0.0

    @cached_property
    def admin(self) -> Admin:
        """The subject's own client: one carries out a call at a time."""
        return self._clients.enter_context(self.source.new_admin())

    def answering_admin(self) -> Admin:
        """Return `admin` once it is connected to a broker that answers, not to a paused one."""
        monitor(self.admin, TIMEOUT)
        return self.admin

    def is_stale(self, basis: object) -> bool:
        """Return whether the last value was read on another basis; this reading then replaces it.

        A minute or a `Watch.hurry` also ends a value, because no offset tells of a compaction.
        """
        basis, now = (basis, self._watch._outdated_at), real_time.monotonic()
        if self.last.error is None and basis == self._basis and now < self._kept_until:
            return False
        self._basis, self._kept_until = basis, now + _KEPT_SECONDS
        return True

    def renewed[U](self, basis: object, read: Callable[[], U]) -> U:
        """Return the last value, or ``read()`` if that `is_stale`."""
        return read() if self.is_stale(basis) else cast("U", self.last.value)

    def need[**Q, U](self, other: Subject[Q, U], /, *args: Q.args, **_: Q.kwargs) -> U:
        """Return the last value of another subject, or wait for its first; or raise its error."""
        seen = self._watch.look(other, args, TIMEOUT + 1)
        return seen.value_or(errors.RequestTimedOutError("the cluster does not answer"))


class _Entry:
    def __init__(self, what: Subject[..., Any], args: tuple[object, ...]) -> None:
        self.key = what, args
        self.waiting_count = 0
        self.seen: Seen[Any] = Seen()
        self.wanted_at = self.due_at = real_time.monotonic()
        self.wake = threading.Event()
        self._began_at = -math.inf  # Of the reading in `seen`.
        self._changed = threading.Condition()

    def publish(self, seen: Seen[Any], began_at: float) -> None:
        with self._changed:
            self.seen, self._began_at = seen, began_at
            self._changed.notify_all()

    def wait_for_reading(self, since: float, patience: float) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._began_at >= since, patience)


class Watch:
    """The subjects that are being watched, with their last readings."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._lock = threading.Lock()  # Guards the next three, and who wants an entry.
        self._entries: dict[Hashable, _Entry] = {}
        self._threads: WeakSet[threading.Thread] = WeakSet()
        self._is_closed = False
        self._outdated_at = -_HURRY_SECONDS
        self._logged: set[Hashable] = set()

    @property
    def is_hurried(self) -> bool:
        """Whether an action was so recent that its effects may still be spreading."""
        return real_time.monotonic() < self._outdated_at + _HURRY_SECONDS

    def look[T](self, what: Subject[..., T], args: tuple[object, ...], patience: float) -> Seen[T]:
        """Return the last reading. Only the first after a `hurry` or at all is waited for."""
        with self._lock:
            entry = self._entries.get((what, args))
            if self._is_closed:
                return Seen(error=errors.PabalError("the console is closed"))
            if entry is None:
                if len(self._entries) >= _MOST_SUBJECTS:
                    return Seen(error=errors.PabalError("too many pages are open; close some"))
                entry = _Entry(what, args)
                thread = threading.Thread(
                    target=self._follow, args=[entry], name="pabal-console", daemon=True
                )
                thread.start()
                self._threads.add(thread)
                self._entries[entry.key] = entry
            entry.waiting_count += 1
        try:
            entry.wait_for_reading(0 if what.every is None else self._outdated_at, patience)
        finally:
            with self._lock:
                entry.waiting_count -= 1
                entry.wanted_at = now = real_time.monotonic()
        is_overdue = what.every is not None and now > entry.due_at + _UNWATCHED_SECONDS
        return replace(entry.seen, is_overdue=is_overdue)

    def hurry(self) -> None:
        """Read everything again now, and the quick subjects often for a moment."""
        self._outdated_at = real_time.monotonic()
        with self._lock:
            for entry in self._entries.values():
                entry.wake.set()

    def explain(self, error: Exception) -> str:
        """Return an error as a page shows it. A bug is logged, once for each place."""
        if isinstance(error, EXPECTED):
            return str(error) or type(error).__name__
        place = tuple(
            (one.filename, one.lineno) for one in traceback.extract_tb(error.__traceback__)
        )
        if place not in self._logged and not self._is_closed:
            self._logged.add(place)
            _log.error("the console has a bug", exc_info=error)
        return f"This failed because of a bug in pabal, which its log describes: {error!r}"

    def close(self) -> None:
        """Close the source, and end the threads. One with another client ends at its time-out."""
        with self._lock:
            self._is_closed = True
            threads = list(self._threads)
        self.hurry()
        self._source.close()
        deadline = real_time.monotonic() + _CLOSING_SECONDS
        for thread in threads:
            thread.join(real_time.time_until(deadline))

    def _is_wanted(self, entry: _Entry) -> bool:
        """Once this is false it stays so, and the next look begins a new entry."""
        with self._lock:
            if self._entries.get(entry.key) is not entry:
                return False
            is_recent = real_time.monotonic() - entry.wanted_at < _UNWATCHED_SECONDS
            if self._is_closed or not (is_recent or entry.waiting_count):
                del self._entries[entry.key]
            return entry.key in self._entries

    def _follow(self, entry: _Entry) -> None:
        what, args = entry.key
        with ExitStack() as clients:
            # When this ends, no further reading is worth waiting for.
            clients.callback(lambda: entry.publish(entry.seen, math.inf))
            reading = Reading(self._source, self, clients)
            while self._is_wanted(entry):
                entry.wake.clear()
                began = time.thread_time()
                reading.last, reading.fetched_bytes = entry.seen, 0
                self._read(what, what.read(reading, *args), entry)
                work = time.thread_time() - began
                least = max(work * _REST_PER_WORK, reading.fetched_bytes / _BYTES_PER_SECOND)
                self._rest(what.every, least, entry)

    def _read(self, what: Subject[..., Any], values: Generator[Any], entry: _Entry) -> None:
        began_at = real_time.monotonic()
        try:
            with closing(values):
                for value in values:
                    entry.publish(Seen(value, real_time.monotonic()), began_at)
                    if not self._is_wanted(entry):
                        return
                    began_at = real_time.monotonic()  # Each value is a reading of its own.
                    entry.due_at = began_at + (what.every or 0)
        except Exception as error:
            shown = error if isinstance(error, EXPECTED) else errors.PabalError(self.explain(error))
            kept = entry.seen if isinstance(error, _OUTAGES) else Seen()
            entry.publish(replace(kept, error=shown), began_at)

    def _rest(self, every: float | None, least: float, entry: _Entry) -> None:
        """Return when the next reading is due, or when nobody looks any more."""
        if every is None:
            every = math.inf
        elif self.is_hurried and every <= 1:
            every = _HURRIED_INTERVAL
        entry.due_at = real_time.monotonic() + max(every, least)
        while self._is_wanted(entry) and (left := real_time.time_until(entry.due_at)):
            if entry.wake.wait(min(left, _UNWATCHED_SECONDS)):
                entry.wake.clear()
                if every < math.inf:
                    return
