"""Whether the members of a group keep up: the model that `spread` and `advise` share.

A member is one queue for all its partitions, and works on one record at a time. `spread` gives the
averages of these queues, and `advise` also runs them record by record for the waits.
"""

import math
from typing import NamedTuple

__all__ = ["Pace"]


class Pace(NamedTuple):
    """The mean seconds that a member needs for a record, and the topic's records per second.

    A ``share`` is a member's part of all the work.

    Examples
    --------
    >>> pace = Pace(work=0.01, rate=400)
    >>> pace.usage(0.5), pace.lag_growth(0.5, 0.5), pace.highest_rate(0.5)
    (2.0, 100.0, 200.0)
    """

    work: float
    rate: float = 0

    def usage(self, share: float) -> float:
        """Return the seconds of work that a member gets in a second."""
        return self.rate * self.work * share

    def lag_growth(self, share: float, record_share: float) -> float:
        """Return the records by which a member falls behind in a second; 0 if it keeps up."""
        usage = self.usage(share)
        is_behind = usage > 1 and not math.isclose(usage, 1)
        return self.rate * record_share * (1 - 1 / usage) if is_behind else 0.0

    def highest_rate(self, share: float) -> float:
        """Return the topic's records per second that take all the time of a member."""
        return 1 / (self.work * share) if share else math.inf
