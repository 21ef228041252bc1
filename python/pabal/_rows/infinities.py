"""The dates and timestamps ``infinity`` and ``-infinity``, which Python lacks.

A function gets them as the last or first value of these classes, so they compare as they should,
and they are infinite again when it returns them. A plain `date.max` stays 9999-12-31.
"""

from datetime import date, datetime

__all__ = ["InfiniteDate", "InfiniteDatetime"]


class InfiniteDate(date):
    """Stands for ``infinity`` if it equals `date.max`, and for ``-infinity`` at `date.min`."""


class InfiniteDatetime(datetime):
    """Like `InfiniteDate`, at `datetime.max` and `datetime.min`."""
