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
from pabal.errors import PabalError

__all__ = ["FailedRecordError", "Failure"]

OnError = Literal["skip", "stop"] | Callable[[Failure], object]

_log = logging.getLogger("pabal.streams")
_SECONDS_BETWEEN_LINES = 10


class FailedRecordError(PabalError):
    """A record failed in a test or in `Streams.apply`, and the program has no place for it.

    Attributes
    ----------
    failure : Failure
        The step, the record and the reason.
    """

    failure: Failure


class Policy(Protocol):
    """The part of a program that says what to do with such records."""

    id: str
    dead_letters: str | None
    on_error: OnError | None
    on_drop: OnError | None


class FailureHandler:
    """Logs failures and dropped rows, and asks the program about them. False stops it.

    The first of a step and reason is logged in full, and the following ones as a sum. The engine
    calls it on any thread.
    """

    def __init__(self, program: Policy, *, only_logs: bool = False) -> None:
        self._id = program.id
        self._on_error = None if only_logs else program.on_error
        self._on_drop = None if only_logs else program.on_drop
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
        if policy == "stop":
            return False
        self._log(failure)
        if not callable(policy):
            return True
        try:
            return policy(failure) is not False
        except Exception:  # noqa: BLE001 - no caller could handle it
            name = "on_error" if has_failed else "on_drop"
            _log.exception("%s: %s raised, so the program stops", self._id, name)
            return False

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

    def __init__(self, program: Policy) -> None:
        super().__init__(program)
        self._is_expected = program.dead_letters is not None or program.on_error is not None
        self.kept: list[Failure] = []

    def __call__(self, failure: Failure) -> bool:
        if failure.reason != "failed":
            return super().__call__(failure)
        self.kept.append(failure)
        return not self._is_expected or super().__call__(failure)

    def raise_overlooked(self) -> None:
        """Raise the first new failure, unless the program says what to do with it."""
        if self.kept and not self._is_expected:
            failure, self.kept = self.kept[0], []
            hint = "set dead_letters= or on_error= to go on without such records"
            error = FailedRecordError(f"{failure}; {hint}\n{failure.trace}".rstrip())
            error.failure = failure
            raise error
