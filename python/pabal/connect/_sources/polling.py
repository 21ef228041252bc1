"""The base of sources that look for new data again and again."""

from __future__ import annotations

from pabal._base import real_time
from pabal.connect._api import Source


class PollingSource[OffsetT](Source[OffsetT]):
    """A source that can catch up although its writers never rest."""

    _complete_at = 0.0  # All that was written before this time of `monotonic` has been yielded.

    def end(self) -> float:
        return real_time.monotonic()

    def has_reached(self, end: float) -> bool:
        return self._complete_at >= end
