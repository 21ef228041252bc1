"""How often a record whose function has failed is tried, and how its error is shown."""

import traceback
from typing import NamedTuple

from pabal._base.arguments import INT32, whole
from pabal._base.duration import Duration, seconds

_FIRST_DELAY, _LONGEST_DELAY = 1.0, 60.0


class Retries(NamedTuple):
    """How often a record is tried, and the seconds between two tries."""

    tries: int
    first_delay: float
    longest_delay: float

    @classmethod
    def of(cls, tries: int, delay: Duration | None, longest: Duration | None) -> Retries:
        """Check the arguments of ``run``, which mean what those of a queue do."""
        if whole(tries, "tries", 1, INT32) == 1 and (delay or longest):
            raise ValueError("retry_delay has no effect with tries=1: pass tries too")
        most = None if longest is None else seconds(longest, "max_retry_delay")
        if delay is None:
            return cls(tries, _FIRST_DELAY, _LONGEST_DELAY if most is None else most)
        first = seconds(delay, "retry_delay")
        if most is not None and most < first:
            raise ValueError("max_retry_delay must not be less than retry_delay")
        return cls(tries, first, first if most is None else most)

    def delay_after(self, tries: int) -> float:
        """Return the seconds to wait after this many failed tries."""
        return min(self.first_delay * 2.0 ** min(tries - 1, 64), self.longest_delay)


def reason_of(error: BaseException) -> str:
    """Return an exception as a log line or a dead letter shows it."""
    return "".join(traceback.format_exception_only(error)).strip()
