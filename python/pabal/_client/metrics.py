"""The part of ``metrics()`` that all clients share: errors, reconnections and rates."""

from collections.abc import Mapping

from pabal import _core
from pabal._base.real_time import monotonic

__all__ = ["Meter"]

# A rate covers at least this time, once the client is that old, however often it is read.
_WINDOW_SECONDS = 10.0


class Meter:
    """Turns the counters of one client into totals and rates."""

    def __init__(self, outages: _core.Outages) -> None:
        self._outages = outages
        self._older: tuple[float, Mapping[str, int]] = (monotonic(), {})
        self._newer = self._older

    def read(self, **counters: int) -> dict[str, float]:
        """Return ``NAME_total`` and ``NAME_per_second`` of each counter, and the shared totals."""
        self._outages.warn()
        now = monotonic()
        if now - self._newer[0] >= _WINDOW_SECONDS:
            self._older, self._newer = self._newer, (now, counters)
        began, before = self._older
        metrics: dict[str, float] = {}
        for name, total in counters.items():
            metrics[f"{name}_total"] = total
            metrics[f"{name}_per_second"] = (total - before.get(name, 0)) / (now - began)
        metrics["errors_total"] = self._outages.error_count
        metrics["reconnections_total"] = self._outages.reconnection_count
        return metrics
