"""The clock of a cluster, which tests and notebooks can move forward."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from pabal import _core
from pabal.arguments import Connected
from pabal.cluster.broker import Broker
from pabal.duration import Duration, seconds
from pabal.real_time import since_1970

__all__ = ["Clock"]

_SECONDS = {"days": 86_400, "hours": 3_600, "minutes": 60}
_CENTURY = 100 * 365.25 * 86_400


class _Advance(NamedTuple):
    """One call of `Clock.advance`: when it ran in real time, and by how many seconds it moved."""

    begin: float
    end: float
    by: float


class Clock(Connected):
    """The clock of a cluster whose brokers run in this process. It can be moved forward.

    It drives timestamps, retention, and the expiry of sessions, offsets and producer ids.
    Elections, heartbeats between brokers and request timeouts keep real time, so a jump never makes
    a broker look dead.
    """

    def __init__(
        self,
        world: _core.World,
        brokers: Callable[[], Sequence[Broker]],
        check_movable: Callable[[], None],
    ) -> None:
        self._world = world
        self._brokers = brokers
        self._check_movable = check_movable
        self._advances: list[_Advance] = []

    def advance(
        self,
        duration: Duration | None = None,
        *,
        days: float | None = None,
        hours: float | None = None,
        minutes: float | None = None,
    ) -> None:
        """Move the brokers' clock forward, and return when everything that fell due is done.

        The brokers work through each day, so a long jump takes a moment.

        Raises
        ------
        RuntimeError
            If the brokers run in processes of their own, or one of them is paused.
        TypeError, ValueError
            If no time is given, or more than a hundred years.

        Examples
        --------
        >>> cluster.clock.advance(hours=24)
        """
        given = {"days": days, "hours": hours, "minutes": minutes}
        if duration is None and all(count is None for count in given.values()):
            raise TypeError("advance() needs a duration, or days, hours or minutes")
        by = 0.0 if duration is None else seconds(duration, "duration")
        for unit, count in given.items():
            if count is None:
                continue
            if isinstance(count, bool) or not isinstance(count, int | float):
                raise TypeError(f"{unit} must be a number, got {type(count).__name__}")
            if not count >= 0:
                raise ValueError(f"{unit} must be 0 or more, got {count}")
            by += min(count, _CENTURY) * _SECONDS[unit]
        if by > _CENTURY:
            raise ValueError(f"cannot advance by more than a hundred years, got {by:g} s")
        self._check_movable()
        for broker in self._brokers():
            if broker.is_paused:
                raise RuntimeError(f"broker {broker.id} is paused: resume it before advancing")
        begin = since_1970()
        self._world.advance(by)
        if by > 0:
            self._advances.append(_Advance(begin, since_1970(), by))

    def _now(self) -> float:
        """The brokers' time, in seconds since 1970."""
        return since_1970() + sum(advance.by for advance in self._advances)

    def _real_time(self, timestamp: float) -> float:
        """When the brokers' clock showed ``timestamp``; both in seconds since 1970."""
        ahead = 0.0
        for begin, end, by in self._advances:
            since = timestamp - ahead - begin
            if since <= 0:
                break
            if since < by:  # The brokers wrote it while their clock was moving.
                return begin + since * (end - begin) / by
            ahead += by - (end - begin)
        return timestamp - ahead
