"""A fault that is set: how often it fired, and its end."""

import math
from collections.abc import Callable
from types import TracebackType
from typing import NamedTuple, Self

from pabal._base.arguments import Connected, id_of, named, whole
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._base.real_time import is_true_by, monotonic
from pabal._host import deferred_checks
from pabal.cluster._faults.background import Background
lazy from pabal import _core

__all__ = ["Fault", "NeverFiredError", "Row", "call_text"]

# The effects that hold back whatever passes, without counting it.
_UNCOUNTED = ("cut_clients", "delay_clients", "cut_brokers", "delay_brokers", "delay_disk")


class NeverFiredError(AssertionError):
    """No request has met a fault by the end of its block or test, which thus proves nothing."""

    __module__ = "pabal.cluster"


class Row(NamedTuple):
    """A fault as the brokers' table has it. ``times`` is negative if there is no limit."""

    id: int
    effect: str
    text: str
    skip: int
    times: int


def call_text(method: str, *arguments: object, **options: object) -> str:
    """A call as Python, without the options that are None.

    Examples
    --------
    >>> call_text("fail", "Produce", times=3, topic=None)
    "fail('Produce', times=3)"
    """
    given = {name: id_of(named(one)) for name, one in options.items() if one is not None}
    words = [repr(named(argument)) for argument in arguments]
    words += [f"{name}={value!r}" for name, value in given.items()]
    return f"{method}({', '.join(words)})"


class Fault(Connected):
    """A fault that is in effect until its ``with`` block ends, or until `end` or `Cluster.heal`.

    A block that ends without an exception raises `NeverFiredError` if no request has met the fault.
    Under pytest, so does the end of a test for a fault with ``times=``, also without a block,
    unless the test has seen that `fired` is 0.

    Examples
    --------
    >>> with cluster.fail("Produce", error="NotEnoughReplicas", times=2) as fault:
    ...     _ = producer.send("orders", b"tea").result()
    >>> fault.fired
    2
    """

    def __init__(
        self,
        file: _core.FaultFile,
        row: Row,
        remove: Callable[[Fault], None],
        explain: Callable[[], str] = str,
    ) -> None:
        self._file = file
        self._row = row
        self._remove = remove
        self._explain = explain  # Says what the application did instead.
        self._final: int | None = None  # Its count at its end, when the place is free for reuse.
        self._cuts: list[tuple[int, int]] = []
        self._slow_disks: list[int] = []
        self._action: Background | None = None  # Its end waits for this.

    @property
    def id(self) -> int:
        """Its number among the faults of the cluster."""
        return self._row.id

    @property
    def text(self) -> str:
        """The call that has set it, as Python."""
        return self._row.text

    @property
    def cuts(self) -> tuple[tuple[int, int], ...]:
        """The brokers that `Cluster.partition` has separated, as pairs of sender and receiver."""
        return tuple(self._cuts)

    @property
    def slow_disks(self) -> tuple[int, ...]:
        """The brokers that `Cluster.stall_disk` or `Cluster.delay_disk` has selected."""
        return tuple(self._slow_disks)

    @property
    def is_active(self) -> bool:
        """Whether it has not ended."""
        return self._final is None

    @property
    def fired(self) -> int | None:
        """How many requests it has hit, on all brokers. None for a cut, or a slow line or disk."""
        if (hits := self._hits) == 0:
            self._excuse()
        return hits

    @property
    def _hits(self) -> int | None:
        if self._row.effect in _UNCOUNTED:
            return None
        hits = max(0, self._selected() - self._row.skip)
        return hits if self._row.times < 0 else min(hits, self._row.times)

    def _selected(self) -> int:
        """The number of requests that it has selected."""
        return self._file.counted(self.id) if self._final is None else self._final

    def wait(self, times: int = 1, *, timeout: Duration = 30.0) -> None:
        """Return when the fault has hit this many requests.

        Raises
        ------
        TimeoutError
            If it has not in time.
        TypeError
            If it is a cut or a delay of a line, which counts nothing.

        Examples
        --------
        >>> with cluster.fail("Produce", error="NotEnoughReplicas") as fault:
        ...     sent = producer.send("orders", b"tea")
        ...     fault.wait()
        >>> sent.result().offset
        0
        """
        wanted, limit = whole(times, "times", 1), seconds(timeout, "timeout")
        self._excuse()  # This call reports it.
        if self.fired is None:
            raise TypeError(f"{self._row.text} counts no requests, so wait() cannot end")
        is_true_by(monotonic() + limit, lambda: (self.fired or 0) >= wanted or not self.is_active)
        if (self.fired or 0) < wanted:
            when = f"within {limit:g} s" if self.is_active else "before its end"
            raise TimeoutError(
                f"{self} {when}, not {wanted}{'' if self._selected() else self._explain()}"
            )

    def end(self) -> None:
        """End the fault. What it has held back goes on now. A second call does nothing.

        Raises
        ------
        Exception
            What the action of `Cluster.before` has raised.

        Examples
        --------
        >>> fault = cluster.cut_clients()
        >>> fault.end()
        >>> cluster.faults()
        []
        """
        self._deactivate()
        if self._action is not None:
            self._action.finish()

    def end_after(self, duration: Duration) -> Self:
        """Let the fault end this long after its first hit, and return it at once.

        For a cut, or a slow line or disk, the time begins now.

        Examples
        --------
        >>> with cluster.fail("Produce", error="NotEnoughReplicas").end_after(0.05):
        ...     producer.send("orders", b"tea").result().offset
        0
        """
        length = seconds(duration, "duration")

        def end_in_time() -> None:
            self._wait_for_hit()
            is_true_by(monotonic() + length, lambda: not self.is_active)
            self._deactivate()

        Background(end_in_time)
        return self

    def _wait_for_hit(self) -> None:
        is_true_by(math.inf, lambda: self._hits != 0 or not self.is_active)

    def _deactivate(self) -> None:
        if self._final is None:
            self._remove(self)
            self._final = self._selected()
            if self._hits:
                self._excuse()

    def _expect_hit(self) -> None:
        """Let the running test fail at its end if no request has met the fault."""
        deferred_checks.defer(self._check_fired)

    def _excuse(self) -> None:
        deferred_checks.cancel(self._check_fired)

    def _check_fired(self) -> None:
        __tracebackhide__ = True
        if self._hits == 0:
            skipped = self._selected()
            why = f"; it selected only {counted(skipped, 'request')}" if skipped else ""
            raise NeverFiredError(f"{self._row.text} never fired{why or self._explain()}")

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        __tracebackhide__ = True
        self._excuse()
        self.end()
        if kind is None:
            self._check_fired()

    def __str__(self) -> str:
        text, fired = self._row.text, self._hits
        return text if fired is None else f"{text} fired {counted(fired, 'time')}"

    def __repr__(self) -> str:
        return f"<pabal.Fault {self}{'' if self.is_active else ', ended'}>"
