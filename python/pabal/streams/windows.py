"""The kinds of windows, and lengths of time as the engine takes them."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

from pabal.duration import Duration
from pabal.duration import seconds as seconds_of

__all__ = ["Window", "hopping", "session", "tumbling"]

_CENTURY = timedelta(days=36_525)
_MILLISECOND = timedelta(milliseconds=1)
_SECONDS = {"days": 86_400, "hours": 3_600, "minutes": 60, "seconds": 1}


@dataclass(frozen=True)
class Window:
    """The way in which `Grouped.window` cuts time. See `tumbling`, `hopping` and `session`.

    Examples
    --------
    >>> tumbling(minutes=90)
    tumbling(90m)
    """

    kind: Literal["tumbling", "hopping", "session"]
    size: timedelta  # The gap of a session.
    every: timedelta

    def __repr__(self) -> str:
        every = f", every={_brief(self.every)}" if self.kind == "hopping" else ""
        return f"{self.kind}({_brief(self.size)}{every})"


def tumbling(
    size: Duration | None = None,
    *,
    days: float | None = None,
    hours: float | None = None,
    minutes: float | None = None,
    seconds: float | None = None,
) -> Window:
    """Return windows of one size that follow each other, so that each row is in exactly one.

    They are counted from 1970 in UTC. A window includes its start, but not its end.

    Examples
    --------
    >>> tumbling(minutes=5) == tumbling(300)
    True
    """
    length = total("tumbling", size, days=days, hours=hours, minutes=minutes, seconds=seconds)
    return Window("tumbling", _whole(length, "the size of a window"), length)


def hopping(
    size: Duration | None = None,
    every: Duration | None = None,
    *,
    days: float | None = None,
    hours: float | None = None,
    minutes: float | None = None,
    seconds: float | None = None,
) -> Window:
    """Return windows of one size that overlap: a new one starts after each ``every``.

    Examples
    --------
    >>> hopping(hours=1, every=timedelta(minutes=10))
    hopping(1h, every=10m)
    """
    length = total("hopping", size, days=days, hours=hours, minutes=minutes, seconds=seconds)
    if every is None:
        raise TypeError("hopping() needs every=, the time between the starts of two windows")
    step = _whole(_span(seconds_of(every, "every"), "every"), "every")
    if step > _whole(length, "the size of a window"):
        raise ValueError(
            f"every must not be longer than the window, {_brief(length)}, but is {_brief(step)}"
        )
    return Window("hopping", length, step)


def session(
    gap: Duration | None = None,
    *,
    days: float | None = None,
    hours: float | None = None,
    minutes: float | None = None,
    seconds: float | None = None,
) -> Window:
    """Return windows that last while the rows of a key are at most ``gap`` apart.

    A session starts at the time of its first row, and ends at that of its last.

    Examples
    --------
    >>> session(timedelta(minutes=30))
    session(30m)
    """
    length = total("session", gap, days=days, hours=hours, minutes=minutes, seconds=seconds)
    return Window("session", _whole(length, "the gap of a session"), timedelta())


def total(function: str, duration: Duration | None, **units: float | None) -> timedelta:
    """Return the sum of the duration and the days, hours and so on that ``function`` was given."""
    parts = [] if duration is None else [seconds_of(duration, f"the duration of {function}()")]
    for unit, count in units.items():
        if isinstance(count, timedelta):
            raise TypeError(f"{unit} must be a number, not a timedelta")
        if count is not None:
            parts.append(seconds_of(count, unit) * _SECONDS[unit])
    if not parts:
        raise TypeError(f"{function}() needs a duration, or days, hours, minutes or seconds")
    return _span(sum(parts), f"the duration of {function}()")


def microseconds(duration: Duration, name: str) -> int:
    """Return the argument ``name`` as the engine takes it."""
    return _span(seconds_of(duration, name), name) // timedelta.resolution


def _span(seconds: float, name: str) -> timedelta:
    if seconds > _CENTURY.total_seconds():
        raise ValueError(f"{name} must be at most a hundred years, not {seconds:g} s")
    return timedelta(seconds=seconds)


def _whole(length: timedelta, name: str) -> timedelta:
    """Return ``length`` if the timestamps of records can tell it."""
    if not length or length % _MILLISECOND:
        raise ValueError(
            f"{name} must be a whole number of milliseconds above 0, "
            f"not {length.total_seconds():g} s"
        )
    return length


def _brief(length: timedelta) -> str:
    for unit, size in _SECONDS.items():
        count, rest = divmod(length, timedelta(seconds=size))
        if not rest:
            return f"{count}{unit[0]}"
    return f"{length // _MILLISECOND}ms"
