"""The kinds of windows, and lengths of time as the engine takes them."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, NamedTuple

from pabal._base.arguments import text, whole
from pabal._base.duration import Duration
from pabal._base.duration import seconds as seconds_of

__all__ = ["Window", "hopping", "session", "sliding", "tumbling"]

_CENTURY = timedelta(days=36_525)
_MILLISECOND = timedelta(milliseconds=1)
_SECONDS = {"days": 86_400, "hours": 3_600, "minutes": 60, "seconds": 1}
_UNITS = {
    "us": timedelta(microseconds=1),
    "ms": _MILLISECOND,
    **{unit[0]: timedelta(seconds=size) for unit, size in _SECONDS.items()},
}
_MONTHS = {"mo": 1, "q": 3, "y": 12}
_FIRST_MONDAY = timedelta(days=4)  # After the first day of 1970.


@dataclass(frozen=True)
class Window:
    """The way in which `Grouped.window` cuts time. See `tumbling` and the functions beside it.

    Examples
    --------
    >>> tumbling(minutes=90)
    tumbling(90m)
    """

    kind: Literal["tumbling", "hopping", "sliding", "session"]
    size: timedelta  # The gap of a session.
    every: timedelta
    # By the calendar: these take the place of the two above.
    months: int = 0
    every_months: int = 0
    time_zone: str = ""
    offset: timedelta = timedelta()

    @property
    def fits_each_row(self) -> bool:
        """Whether a row has one window of its own, as `Expr.over` needs."""
        return self.kind in ("tumbling", "sliding")

    def options(self) -> dict[str, Any]:
        """Return the window as the options of a step."""
        return {
            "window": self.kind,
            "size": self.size // timedelta.resolution,
            "step": self.every // timedelta.resolution,
            "months": self.months,
            "step_months": self.every_months,
            "offset": self.offset // timedelta.resolution,
            "zone": self.time_zone,
        }

    def __repr__(self) -> str:
        parts = [f"{self.months}mo" if self.months else _brief(self.size)]
        if self.kind == "hopping":
            parts.append(f"every={f'{self.every_months}mo' if self.months else _brief(self.every)}")
        parts += [f"offset={_brief(self.offset)}"] if self.offset else []
        parts += [self.time_zone] if self.time_zone else []
        return f"{self.kind}({', '.join(parts)})"


class _Length(NamedTuple):
    """A fixed length of time, or a number of months."""

    span: timedelta = timedelta()
    months: int = 0
    is_weeks: bool = False


def tumbling(
    size: Duration | str | None = None,
    *,
    months: int | None = None,
    weeks: int | None = None,
    days: float | None = None,
    hours: float | None = None,
    minutes: float | None = None,
    seconds: float | None = None,
    time_zone: str | None = None,
    offset: Duration | str | None = None,
) -> Window:
    """Return windows of one size that follow each other, so that each row is in exactly one.

    They are counted from 1970, and weeks from a Monday. A window includes its start, but not its
    end.

    Parameters
    ----------
    size : timedelta, float or str, optional
        A text is as in Polars: ``"15m"``, ``"1d"``, ``"1w"``, ``"1mo"``, ``"1q"``, ``"1y"``.
    time_zone : str, optional
        Windows follow the clocks of this zone instead of UTC, so a day may have 23 or 25 hours.
    offset : timedelta, float or str, optional
        Windows start this much later, as a working day does that begins at 06:00, or earlier if
        it is negative.

    Examples
    --------
    >>> tumbling(minutes=5) == tumbling(300) == tumbling("5m")
    True
    >>> tumbling(months=1, time_zone="Europe/Berlin")
    tumbling(1mo, Europe/Berlin)
    """
    units = {"days": days, "hours": hours, "minutes": minutes, "seconds": seconds}
    length = _length("tumbling", size, months, weeks, units)
    return _fixed("tumbling", length, length, time_zone, offset)


def hopping(
    size: Duration | str | None = None,
    every: Duration | str | None = None,
    *,
    months: int | None = None,
    weeks: int | None = None,
    days: float | None = None,
    hours: float | None = None,
    minutes: float | None = None,
    seconds: float | None = None,
    time_zone: str | None = None,
    offset: Duration | str | None = None,
) -> Window:
    """Return windows of one size that overlap: a new one starts after each ``every``.

    The other parameters are those of `tumbling`.

    Examples
    --------
    >>> hopping(hours=1, every=timedelta(minutes=10))
    hopping(1h, every=10m)
    """
    units = {"days": days, "hours": hours, "minutes": minutes, "seconds": seconds}
    length = _length("hopping", size, months, weeks, units)
    if every is None:
        raise TypeError("hopping() needs every=, the time between the starts of two windows")
    step = _parsed(every, "every")
    if bool(step.months) != bool(length.months):
        raise ValueError("the size of a window and every must both be months, or neither")
    if not step.months and _whole(step.span, "every") > length.span:
        raise ValueError(
            f"every must not be longer than the window, {_brief(length.span)}, "
            f"but is {_brief(step.span)}"
        )
    return _fixed("hopping", length, step, time_zone, offset)


def sliding(
    size: Duration | str | None = None,
    *,
    days: float | None = None,
    hours: float | None = None,
    minutes: float | None = None,
    seconds: float | None = None,
) -> Window:
    """Return a window for each time at which a key has a row, as ``rolling`` does in Polars.

    It ends at that time, which it includes, and starts ``size`` before, which it does not.

    Examples
    --------
    >>> sliding("5m")
    sliding(5m)
    """
    units = {"days": days, "hours": hours, "minutes": minutes, "seconds": seconds}
    length = _length("sliding", size, None, None, units)
    if length.months:
        raise ValueError(f"a sliding window has a fixed length, such as '30d', not {size!r}")
    return Window("sliding", length.span, timedelta())


def session(
    gap: Duration | str | None = None,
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
    if isinstance(gap, str):
        if (length := _parsed(gap, "the gap of a session")).months:
            raise ValueError(f"the gap of a session has a fixed length, such as '30d', not {gap!r}")
        gap = length.span
    span = total("session", gap, days=days, hours=hours, minutes=minutes, seconds=seconds)
    return Window("session", _whole(span, "the gap of a session"), timedelta())


def total(function: str, duration: Duration | None, **units: float | None) -> timedelta:
    """Return the sum of the duration and the days, hours and so on that ``function`` was given."""
    parts = [] if duration is None else [seconds_of(duration, f"the duration of {function}()")]
    for unit, count in units.items():
        if isinstance(count, timedelta | str):
            raise TypeError(f"{unit} must be a number, not a {type(count).__name__}")
        if count is not None:
            parts.append(seconds_of(count, unit) * _SECONDS[unit])
    if not parts:
        raise TypeError(f"{function}() needs a duration, or days, hours, minutes or seconds")
    return _span(sum(parts), f"the duration of {function}()")


def microseconds(duration: Duration, name: str) -> int:
    """Return the argument ``name`` as the engine takes it."""
    return _span(seconds_of(duration, name), name) // timedelta.resolution


def interval(written: str) -> timedelta:
    """Return a fixed length of time as Polars writes it.

    Examples
    --------
    >>> interval("1h30m")
    datetime.timedelta(seconds=5400)
    """
    if not re.fullmatch(r"([0-9]{1,18}(us|ms|s|m|h|d))+", written):
        raise ValueError(f"invalid interval {written!r}: expected e.g. 15m, 1h30m, 1d, 1w or 1mo")
    parts = re.findall(r"([0-9]+)([a-z]+)", written)
    try:
        return sum((int(count) * _UNITS[unit] for count, unit in parts), timedelta())
    except OverflowError:
        raise ValueError(f"the interval {written!r} is too long") from None


def _parsed(length: Duration | str, name: str) -> _Length:
    if not isinstance(length, str):
        return _Length(_span(seconds_of(length, name), name))
    match = re.fullmatch(r"([0-9]+)(w|mo|q|y)", length)
    if match is None:
        return _parsed(interval(length), name)
    if match[2] == "w":
        return _Length(_span(int(match[1]) * 7 * _SECONDS["days"], name), is_weeks=True)
    months = int(match[1]) * _MONTHS[match[2]]
    return _Length(months=whole(months, f"the months of {name}", 1, 1200))


def _length(
    function: str,
    size: Duration | str | None,
    months: int | None,
    weeks: int | None,
    units: dict[str, float | None],
) -> _Length:
    """Return the size of a window, which is given in one way: as a text, months, weeks or a sum."""
    texts = [size] if isinstance(size, str) else []
    texts += [] if months is None else [f"{whole(months, 'months', 1)}mo"]
    texts += [] if weeks is None else [f"{whole(weeks, 'weeks', 1)}w"]
    fixed = None if isinstance(size, str) else size
    if not texts:
        return _Length(_whole(total(function, fixed, **units), "the size of a window"))
    if len(texts) > 1 or any(one is not None for one in (fixed, *units.values())):
        raise TypeError(f"{function}() cannot add a text, months or weeks to another length")
    length = _parsed(texts[0], "the size of a window")
    if not length.months:
        _whole(length.span, "the size of a window")
    return length


def _fixed(
    kind: Literal["tumbling", "hopping"],
    size: _Length,
    step: _Length,
    time_zone: str | None,
    offset: Duration | str | None,
) -> Window:
    zone = "" if time_zone in (None, "UTC") else text(time_zone, "time_zone")
    start = _offset(offset or 0) + (_FIRST_MONDAY if step.is_weeks else timedelta())
    return Window(kind, size.span, step.span, size.months, step.months, zone, start)


def _offset(offset: Duration | str) -> timedelta:
    if isinstance(offset, str) and offset.startswith("-"):
        return -_offset(offset[1:])
    if isinstance(offset, timedelta) and offset < timedelta():
        return -_offset(-offset)
    if isinstance(offset, int | float) and offset < 0:
        return -_offset(-offset)
    length = _parsed(offset, "offset")
    if length.months or length.span % _MILLISECOND:
        raise ValueError(f"offset must be a fixed number of milliseconds, not {offset!r}")
    return length.span


def optional_microseconds(duration: Duration | None, name: str) -> int | None:
    """Like `microseconds`, but None stays None."""
    return None if duration is None else microseconds(duration, name)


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
