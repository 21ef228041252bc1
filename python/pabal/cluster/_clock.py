"""The clock of a cluster, which tests and notebooks can move forward."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from pabal import _core
from pabal._base.arguments import Connected
from pabal._base.duration import Duration
from pabal._base.duration import seconds as seconds_of
from pabal._base.local_clusters import clock_advances, open_queues
from pabal._base.real_time import since_1970
from pabal.cluster._broker import Broker
lazy from pabal._client.producing.producer import add_watch, remove_watch, visit_producers

__all__ = ["Clock"]

_SECONDS = {"days": 86_400, "hours": 3_600, "minutes": 60, "seconds": 1}
_CENTURY = 100 * 365.25 * 86_400
_LAST_TIME = 2**63 / 1e9 - 86_400  # The core counts nanoseconds since 1970 in 64 bits.
_SETTLING_SECONDS = 5.0


class _Advance(NamedTuple):
    """One call of `Clock.advance`: when it ran in real time, and by how many seconds it moved."""

    begin: float
    end: float
    by: float


class Clock(Connected):
    """The clock of a cluster whose brokers run in this process. It can be moved forward.

    It drives timestamps, retention, the locks and retry delays of queues, and the expiry of
    sessions, offsets and producer ids. Elections, heartbeats between brokers and request timeouts
    keep real time, so a jump never makes a broker look dead.

    Every `pabal.Producer` of this process that is connected to the cluster stamps its records with
    this clock. Other clients use the real time, so that after a jump their new records look old and
    retention may delete them. Pass them `timestamp`, or give the topic
    ``message.timestamp.type=LogAppendTime``.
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
        self._is_followed = False  # By the producers of this process.
        self._was_set_back = False
        self._skips_checks = True  # Tests turn this off, to compare the results.
        self._before_advance: Callable[[], None] = lambda: None  # For the pytest plugin.

    def timestamp(self) -> int:
        """The brokers' time in milliseconds since 1970, as in the timestamp of a record.

        Examples
        --------
        >>> before = cluster.clock.timestamp()
        >>> cluster.clock.advance(minutes=90)
        >>> (cluster.clock.timestamp() - before) // 3_600_000
        1
        """
        return int(self._now() * 1000)

    def advance(
        self,
        duration: Duration | None = None,
        *,
        days: float | None = None,
        hours: float | None = None,
        minutes: float | None = None,
        seconds: float | None = None,
    ) -> None:
        """Move the brokers' clock forward, and return when everything that fell due is done.

        Things expire in the same order as in real time. The call takes as long as that work,
        however far the clock moves. Clients keep real time, so let them catch up first.

        Raises
        ------
        RuntimeError
            If the brokers run in processes of their own, or one of them is paused.
        TypeError, ValueError
            If no time is given, or more than a hundred years, or the clock would pass April 2262.

        Examples
        --------
        >>> cluster.clock.advance(hours=24)
        """
        given = {"days": days, "hours": hours, "minutes": minutes, "seconds": seconds}
        if duration is None and all(count is None for count in given.values()):
            raise TypeError("advance() needs a duration, or days, hours, minutes or seconds")
        by = 0.0 if duration is None else seconds_of(duration, "duration")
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
        if self._now() + by > _LAST_TIME:
            raise ValueError("cannot advance the clock beyond April 2262: start a new cluster")
        self._check_movable()
        for broker in self._brokers():
            if broker.is_paused:
                raise RuntimeError(f"broker {broker.id} is paused: resume it before advancing")
        if by > 0:
            self._before_advance()
            self._settle_queues()
            self._move(by)
            clock_advances.add(by)  # Consumers renew their offsets by this time.

    def _settle_queues(self) -> None:
        """Delays begin, and the locks of running jobs are renewed, before the clock moves."""
        for queue in list(open_queues):
            if any(broker._is_among(queue.bootstrap) for broker in self._brokers()):
                queue.settle(_SETTLING_SECONDS, renews=True)

    def _move(self, by: float) -> None:
        if not self._is_followed:
            self._is_followed = True
            add_watch(self._lead)
        begin = since_1970()
        self._advances.append(_Advance(begin, begin, by))  # It counts even if Ctrl-C ends it.
        self._world.advance(by, self._skips_checks)
        self._advances[-1] = _Advance(begin, since_1970(), by)

    def _lead(self, bootstrap: str, producer: _core.Producer) -> None:
        if any(broker._is_among(bootstrap) for broker in self._brokers()):
            producer.follow(self._world.time if self._is_followed else None)

    def _release_producers(self) -> None:
        """Return the producers to the real time."""
        if self._is_followed:
            self._is_followed = False
            remove_watch(self._lead)
            visit_producers(self._lead)

    def _set_back(self, world: _core.World, advanced: float) -> None:
        """Start again in a new world, in which no broker runs yet, ``advanced`` seconds ahead."""
        self._release_producers()
        self._world, self._advances, self._was_set_back = world, [], True
        if advanced > 0:
            self._move(advanced)

    def _advanced(self) -> float:
        """The sum of all advances, in seconds."""
        return sum(advance.by for advance in self._advances)

    def _now(self) -> float:
        """The brokers' time, in seconds since 1970."""
        return since_1970() + (self._world.time.ahead if self._advances else 0.0)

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
