"""How far a consumer's run has come, for ``metrics()``."""

import math
from contextlib import suppress

from pabal import _core, errors
from pabal._base.arguments import LOG_END
from pabal._base.real_time import monotonic
from pabal._client.consuming.poller import Partition, Poller
from pabal._client.consuming.read_positions import finished, states

_STALL_SECONDS = 1.0


class Progress:
    """The run writes it, and any thread reads it."""

    def __init__(self, poller: Poller) -> None:
        self.failed_count = 0  # Of all runs of the consumer.
        self.size_bytes = 0
        self._poller = poller
        self._oldest_taken_at = math.inf
        self._ends: dict[Partition, int] = {}
        self._lookup: tuple[list[Partition], _core.PendingCall[list[int]]] | None = None
        self._looked_up_at = 0.0

    def note(self, oldest_taken_at: float, size_bytes: int) -> None:
        """Note the unfinished records."""
        self._oldest_taken_at, self.size_bytes = oldest_taken_at, size_bytes
        if self.age() < _STALL_SECONDS:
            self._ends, self._lookup = {}, None
        else:
            self._follow_ends()

    def age(self) -> float:
        """Return the seconds since the oldest unfinished record was taken."""
        return max(0.0, monotonic() - self._oldest_taken_at)

    def lags(self) -> dict[Partition, int | None]:
        """Return the consumer's lags; during a run, from the first unfinished records."""
        poller, committed = self._poller, self._poller.reads_committed
        current = states(poller.core)
        if poller.taker is None:
            return {partition: state.lag(committed) for partition, state in current.items()}
        lags: dict[Partition, int | None] = dict.fromkeys(current)
        with poller.unless_closed():
            for row in finished(poller.core):
                if (state := current.get(partition := row.partition)) is not None:
                    fetched = state._replace(position=row.offset).lag(committed)
                    lags[partition] = max(fetched or 0, self._ends.get(partition, 0) - row.offset)
        return lags

    def _follow_ends(self) -> None:
        """A stalled run fetches nothing, so it would not learn that the logs grow."""
        core = self._poller.core
        if self._lookup is not None:
            partitions, call = self._lookup
            if call.done():
                self._lookup = None
                with suppress(errors.KafkaError, TimeoutError):  # The core reports outages.
                    self._ends = dict(zip(partitions, call.result(), strict=True))
        elif monotonic() > self._looked_up_at + _STALL_SECONDS:
            self._looked_up_at, partitions = monotonic(), core.assignment()
            queries = [(*partition, LOG_END) for partition in partitions]
            self._lookup = partitions, core.list_offsets(queries, self._poller.call_seconds)
