"""Refuses the timestamps that would destroy their records, or that plainly have another unit."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from datetime import UTC, datetime

from pabal._base.notices import warn
from pabal._protocol.positions import OTHER_UNITS
from pabal.errors import PabalError, TopicAuthorizationFailedError
from pabal.tables._source import Source

_ALL = range(2**63 - 1)
_SMALL = 10**8  # Times that begin below this are a test's, and may run on through any unit.


class TimeCheck:
    """Checks the timestamps that a caller gives to the records of one topic.

    Parameters
    ----------
    topic : str
        The topic's name.
    config : mapping
        Its settings. They are read at the first timestamp.
    now : int
        The brokers' time, in milliseconds since 1970.
    way_out : str
        The argument that turns the check off.
    sources : collection of Source
        The topics from which the records so far were copied. Brokers delete whole segments, so a
        topic has records that are older than its retention. A copy that retains as long gets them.

    Examples
    --------
    >>> check = TimeCheck("orders", {}, 1_800_000_000_000, "check_times=False")
    >>> check.allowed_around(1_800_000_000, is_number=True)
    Traceback (most recent call last):
    ValueError: the time 1800000000 looks like seconds since 1970, ...
    """

    def __init__(
        self,
        topic: str,
        config: Mapping[str, str],
        now: int,
        way_out: str,
        sources: Collection[Source] = (),
    ) -> None:
        self._sources = sources
        self._topic = topic
        self._config = config
        self._now = now
        self._way_out = way_out
        self._earliest: int | None = None  # The first timestamp that the topic keeps.
        self._units = dict(OTHER_UNITS)

    def allowed_around(self, time: int, *, is_number: bool) -> range:
        """Return a range of allowed timestamps that has this one, or raise a `ValueError`.

        ``is_number`` says that the caller gave a number, which may have another unit.
        """
        if self._earliest is None:
            self._earliest = self._earliest_kept()
            if time < _SMALL:
                del self._units["seconds"]
        if time < self._earliest and self._retains_like_sources(self._now - self._earliest):
            self._earliest = 0
        start, stop = self._earliest, _ALL.stop
        for unit, span in self._units.items() if is_number else ():
            if time in span:
                raise ValueError(
                    f"the time {time} looks like {unit} since 1970, but a record's timestamp "
                    f"counts milliseconds{self._fate(time)}; convert it, or pass {self._way_out}"
                )
            if time < span.start:
                stop = min(stop, span.start)
            else:
                start = max(start, span.stop)
        if time < self._earliest:
            shown = datetime.fromtimestamp(time / 1000, UTC)
            raise ValueError(
                f"the time {shown:%Y-%m-%d %H:%M:%S} UTC is too old{self._fate(time)}; give the "
                f"topic a longer retention (retention.ms=-1 keeps all), or pass {self._way_out}"
            )
        return range(start, stop)

    def _fate(self, time: int) -> str:
        if time >= (self._earliest or 0):
            return ""
        return f": the retention of {self._topic} would delete the record at once"

    def _earliest_kept(self) -> int:
        try:
            settings = dict(self._config.items())
        except TopicAuthorizationFailedError:  # A writer need not be allowed to see settings.
            return 0
        if settings.get("message.timestamp.type") == "LogAppendTime":
            name = self._topic
            warn(f"{name} replaces the timestamps, since message.timestamp.type is LogAppendTime")
            return 0
        retention = _retention(settings)
        return 0 if retention is None else max(0, self._now - retention)

    def _retains_like_sources(self, retention: int) -> bool:
        # A source may be deleted, hide its settings, or be in a cluster that is closed.
        with suppress(PabalError, TimeoutError, RuntimeError):
            theirs = [_retention(dict(source.config.items())) for source in self._sources]
            return bool(theirs) and all(one is not None and one <= retention for one in theirs)
        return False


def _retention(settings: Mapping[str, str]) -> int | None:
    """Return after how many milliseconds a topic deletes records; None if it never does."""
    retention = int(settings.get("retention.ms", -1))
    return retention if retention >= 0 and "delete" in settings.get("cleanup.policy", "") else None
