"""How long one attempt of a request may take, so that a frozen broker leaves time for another.

A frozen broker neither answers nor closes its connections, and the others take over within seconds.
So where there are others, an attempt that can be repeated is brief, and the next one looks its
broker up again.
"""

from collections.abc import Callable
from typing import Any

from pabal import errors
from pabal._base.real_time import monotonic

__all__ = ["BRIEF_SECONDS", "Attempt", "with_frozen_last"]

BRIEF_SECONDS = 2.0
_SHORTEST_REST_SECONDS = 0.5  # With less time, the next attempt would blame a healthy broker.


class Attempt:
    """One wait for a response, of at most ``longest`` seconds.

    With ``since``, the time at which its call began, it is brief: it takes as long as the call has
    so far. A broker that is merely slow thus gets ever more time.
    """

    def __init__(self, longest: float, since: float | None = None) -> None:
        self._began = monotonic()
        brief = longest if since is None else max(BRIEF_SECONDS, self._began - since)
        self._is_brief = brief + _SHORTEST_REST_SECONDS < longest
        self.seconds = brief if self._is_brief else longest

    def was_cut_short(self, error: Exception) -> bool:
        """Return whether an attempt that has just failed might have succeeded with more time."""
        is_silence = isinstance(error, errors.RequestTimedOutError | errors.BrokerNotAvailableError)
        # Among several addresses, a silent one gets only half of the time.
        return self._is_brief and is_silence and monotonic() - self._began > self.seconds / 3


def with_frozen_last(arguments: dict[str, Any], is_frozen: Callable[[str], bool]) -> dict[str, Any]:
    """Reorder a new client's bootstrap servers, since it would wait two seconds for a frozen one.

    Examples
    --------
    >>> with_frozen_last({"bootstrap_servers": "a:1,b:2"}, "a:1".__eq__)
    {'bootstrap_servers': 'b:2,a:1'}
    """
    if not isinstance(servers := arguments["bootstrap_servers"], str) or "://" in servers:
        return arguments
    return arguments | {"bootstrap_servers": ",".join(sorted(servers.split(","), key=is_frozen))}
