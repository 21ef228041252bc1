"""A thread that sends records at a rate, or at their recorded pace."""

import logging
import math
import threading
from collections.abc import Callable, Iterator
from numbers import Real
from types import TracebackType
from typing import Self

from pabal._base.arguments import Connected
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._host import ending
from pabal.errors import PabalError
from pabal.tables._playing.outlets import Outlet
from pabal.tables._playing.records import Outgoing

__all__ = ["Player", "checked_pace"]

_NOTABLY_LATE = 1.0  # Seconds.
_SHORTEST_WAIT = 0.001  # At a high rate, the records of one millisecond are sent together.
_DELIVERY_SECONDS = 30.0

_log = logging.getLogger("pabal")


@guiding()
class Player(Connected):
    """Rows that are being sent in the background; see `pabal.Topic.play`.

    It stops at the end of its ``with`` block, or when its cluster is closed.

    Attributes
    ----------
    sent : int
        The number of records that were passed to the producer.
    """

    __module__ = "pabal.tables"

    def __init__(
        self,
        records: Iterator[Outgoing],
        outlet: Outlet,
        *,
        rate: float | None = None,
        speed: float = 1.0,
        is_endless: bool = False,
        on_change: Callable[[str], None] = lambda _: None,
        on_stop: Callable[[], None] = lambda: None,
        name: str = "pabal-player",
    ) -> None:
        self.sent = 0
        self._records, self._outlet = records, outlet
        self._speed, self._is_endless = speed, is_endless
        self._on_change, self._on_stop = on_change, on_stop
        self._error: Exception | None = None
        self._late = 0.0  # The seconds by which the last record has missed its time.
        self._stopping = threading.RLock()  # A second `stop` waits for the first.
        self._changed = threading.Condition()  # Guards the next three.
        self._rate, self._due, self._is_stopped = rate, monotonic(), False
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    @property
    def rate(self) -> float | None:
        """The records per second; None at the recorded pace. Assign another rate, or 0 to pause.

        Examples
        --------
        >>> with cluster.create_topic("orders").play(["tea"], rate=10) as player:
        ...     player.rate *= 2
        >>> player.rate
        20.0
        """
        return self._rate

    @rate.setter
    def rate(self, rate: float) -> None:
        if self._rate is None:
            raise ValueError("this player keeps the recorded pace: start another one with rate=")
        with self._changed:
            self._rate, self._due, self._late = checked_pace(rate, "rate"), monotonic(), 0.0
            self._changed.notify()
        self._on_change(f"rate {rate:g}")

    @property
    def failed(self) -> int:
        """The number of records that the producer has given up on."""
        return self._outlet.failed

    def wait(self, timeout: Duration | None = None) -> None:
        """Wait until all rows are delivered, and then `stop`.

        Raises
        ------
        pabal.errors.PabalError
            If the producer has given up on a record.
        TimeoutError
            If that takes longer than ``timeout``. The player goes on.

        Examples
        --------
        >>> player = cluster.create_topic("orders").play(range(5), rate=1000, repeat=False)
        >>> player.wait()
        >>> player.sent, player.failed
        (5, 0)
        """
        if self._is_endless and not self._is_stopped:
            raise ValueError("the rows repeat until stop(): pass repeat=False to play them once")
        limit = None if timeout is None else seconds(timeout, "timeout")
        self._thread.join(limit)
        if self._thread.is_alive():
            raise TimeoutError(f"the player still has rows after {limit:g} s: {self!r}")
        self._end(_DELIVERY_SECONDS)
        if self.failed:
            raise PabalError(self._failures())

    def stop(self, timeout: Duration = 30.0) -> None:
        """Send no more rows, and wait for the deliveries. Those that take longer count as `failed`.

        Failed records are a result of an experiment with faults, so they are only logged.

        Raises
        ------
        Exception
            The error that has ended the player early, such as that of a row without the key.
        """
        if self._end(seconds(timeout, "timeout")) and self.failed:
            _log.warning("%s", self._failures())

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if error is None:
            self.stop()
            return
        with ending.noted_in(error, "stopping the player"):
            self.stop(ending.limit_after(error))

    def __repr__(self) -> str:
        state = "playing" if self._thread.is_alive() and not self._is_stopped else "ended"
        return f"<pabal.tables.Player {state}: {self.sent:,} sent, {self.failed:,} failed>"

    def _end(self, limit: float) -> bool:
        """Return False if the player was stopped before."""
        with self._stopping:
            with self._changed:
                was_stopped, self._is_stopped = self._is_stopped, True
                self._changed.notify()
            if was_stopped:
                return False
            self._thread.join(min(limit, ending.LONGEST))  # An iterator of rows may block.
            self._outlet.finish(limit)
            self._on_stop()
        if self._error is not None:
            raise self._error
        if self._late > _NOTABLY_LATE:
            _log.warning(
                "the player was %.1f s behind its pace at the end, so the load was lower than "
                "you asked for",
                self._late,
            )
        return True

    def _run(self) -> None:
        try:
            for record in self._as_recorded() if self._rate is None else self._at_rate():
                self._outlet.send(record)
                self.sent += 1
        except Exception as error:
            if not self._is_stopped:
                self._error = error
                self._on_change("player failed")
                _log.error("the player has stopped: %s", error)

    def _at_rate(self) -> Iterator[Outgoing]:
        # The times are planned ahead, so that a slow send does not lower the rate.
        while self._wait_until_due() and (record := next(self._records, None)) is not None:
            with self._changed:
                self._due += 1 / (self._rate or math.inf)
            yield record

    def _as_recorded(self) -> Iterator[Outgoing]:
        began, first = self._due, None
        for record in self._records:
            if record.time is None:
                raise ValueError("a row has no time: pass time= with its field, or rate=")
            first = record.time if first is None else first
            self._due = max(self._due, began + (record.time - first) / 1000 / self._speed)
            if not self._wait_until_due():
                return
            yield record

    def _wait_until_due(self) -> bool:
        """Return False if the player was stopped."""
        with self._changed:
            while not self._is_stopped:
                early = self._due - monotonic()
                if self._rate != 0 and early <= 0:
                    self._late = -early
                    return True
                self._changed.wait(None if self._rate == 0 else max(early, _SHORTEST_WAIT))
        return False

    def _failures(self) -> str:
        failed, reason = counted(self.failed, "record", commas=True), self._outlet.first_failure
        return f"the player could not deliver {failed}; the first reason: {reason}"


def checked_pace(value: object, name: str) -> float:
    """Return a rate or a speed."""
    if isinstance(value, bool) or not isinstance(value, Real):
        raise TypeError(f"{name} must be a number, not {value!r}")
    if not 0 <= (pace := float(value)) < math.inf:
        raise ValueError(f"{name} must be a finite number that is not negative, not {pace:g}")
    return pace
