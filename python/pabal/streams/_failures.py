"""What a program does with a record that one of its steps cannot handle, or drops."""

from __future__ import annotations

import logging
import threading
from collections import Counter
from collections.abc import Callable
from typing import Literal, Protocol

from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._core import Failure
from pabal.streams._reports import StreamsError

__all__ = ["FailedRecordError", "Failure"]

OnError = Literal["skip", "stop"] | Callable[[Failure], object]

_log = logging.getLogger("pabal.streams")
_SECONDS_BETWEEN_LINES = 10


class FailedRecordError(StreamsError):
    """The results of a test, of `Streams.apply` or of a run with ``until="end"`` lack a row.

    Attributes
    ----------
    failure : Failure
        The step, the record and the reason.
    """

    __module__ = "pabal.streams"

    failure: Failure


class Policy(Protocol):
    """The part of a program that says what to do with such records."""

    id: str
    dead_letters: str | None
    on_error: OnError | None
    on_drop: OnError | None
    _letters_on_cluster: str | None


class FailureHandler:
    """Logs failures and dropped rows, and asks the program about them. False stops it.

    The first of a step and reason is logged in full, and the following ones as a sum. The engine
    calls it on any thread.
    """

    def __init__(self, program: Policy, *, only_logs: bool = False) -> None:
        self._id = program.id
        self._on_error = None if only_logs else program.on_error
        self._on_drop = None if only_logs else program.on_drop
        self._letters = program._letters_on_cluster
        self._stops_without_letters = self._letters is None and not only_logs
        self._first_letter: Failure | None = None
        self._lock = threading.Lock()
        self._quiet_until: dict[tuple[str, str], float] = {}  # By step and reason.
        self._unlogged: Counter[tuple[str, str]] = Counter()
        self._warned: set[tuple[str, str | None]] = set()  # Steps and fields.

    def __call__(self, failure: Failure) -> bool:
        if failure.count == 0 and failure.reason != "lost":  # About a record that is not dropped.
            if (failure.step, failure.field) not in self._warned:
                self._warned.add((failure.step, failure.field))
                _log.warning("%s: %s", self._id, failure)
            return True
        has_failed = failure.reason == "failed"
        policy = self._on_error if has_failed else self._on_drop
        has_no_place = failure._needs_letter and self._stops_without_letters
        if policy == "stop" or (has_no_place and not policy):
            return False
        if failure._needs_letter and self._letters and policy != "skip":
            self._first_letter = self._first_letter or failure
        self._log(failure)
        if not callable(policy):
            return True
        try:
            return policy(failure) is not False
        except Exception:  # noqa: BLE001 - no caller could handle it
            name = "on_error" if has_failed else "on_drop"
            _log.exception("%s: %s raised, so the program stops", self._id, name)
            return False

    def raise_for_letters(self) -> None:
        """Raise if rows have become dead letters, unless the program says to skip them."""
        if self._first_letter:
            place = f"{self._id} has reached the end, but has written rows to {self._letters}"
            raise _error(self._first_letter, f"{place}. The first: {self._first_letter}")

    def sum_up(self, *, is_final: bool = False) -> None:
        """Log the sums that are due, or all."""
        with self._lock:
            for kind in list(self._unlogged):
                if is_final or monotonic() >= self._quiet_until[kind]:
                    self._quiet_until[kind] = monotonic() + _SECONDS_BETWEEN_LINES
                    step, reason = kind
                    rows = counted(self._unlogged.pop(kind), "more row", commas=True)
                    _log.warning("%s: %s: %s: %s", self._id, step, reason.replace("_", " "), rows)

    def _log(self, failure: Failure) -> None:
        if not failure.count:  # A log was truncated, which drops no row.
            _log.warning("%s: %s", self._id, failure)
            return
        kind = failure.step, failure.reason
        with self._lock:
            if kind in self._unlogged or monotonic() < self._quiet_until.get(kind, 0):
                self._unlogged[kind] += failure.count
                return
            self._quiet_until[kind] = monotonic() + _SECONDS_BETWEEN_LINES
        _log.warning(
            "%s: %s (more of this kind are summed up every %d s)%s",
            self._id,
            failure,
            _SECONDS_BETWEEN_LINES,
            f"\n{failure.trace}".rstrip(),
        )


class Failures(FailureHandler):
    """Keeps the failures of a run in memory, where a line in a log is easily overlooked."""

    def __init__(self, program: Policy, *, keeps_late: bool = False) -> None:
        super().__init__(program)
        self._has_letters = program.dead_letters is not None
        self._keeps_late = keeps_late
        self._overlooked: Failure | None = None
        self.kept: list[Failure] = []

    def __call__(self, failure: Failure) -> bool:
        has_failed = failure.reason == "failed"
        if has_failed or (self._keeps_late and failure._needs_letter):
            self.kept.append(failure)
            policy = self._on_error if has_failed else self._on_drop
            if policy is None and not self._has_letters:
                self._overlooked = self._overlooked or failure
                return True
        return super().__call__(failure)

    def raise_overlooked(self) -> None:
        """Raise the first new failure, unless the program says what to do with it."""
        failure, self._overlooked = self._overlooked, None
        if failure:
            name = "on_error" if failure.reason == "failed" else "on_drop"
            hint = f"set dead_letters= or {name}= to go on without such records"
            raise _error(failure, f"{failure}; {hint}")


def _error(failure: Failure, message: str) -> FailedRecordError:
    error = FailedRecordError(f"{message}\n{failure.trace}".rstrip())
    error.failure = failure
    return error
