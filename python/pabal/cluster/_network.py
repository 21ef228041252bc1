"""Which brokers of a cluster can reach each other, and follow the metadata log."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from itertools import chain

from pabal.cluster._broker import Broker
from pabal.cluster._faults.table import FaultTable

__all__ = ["BrokerNetwork"]


class BrokerNetwork:
    """The network between brokers, as the faults of the cluster leave it."""

    def __init__(self, faults: FaultTable, brokers: Callable[[], Sequence[Broker]]) -> None:
        self._faults = faults
        self._brokers = brokers

    @property
    def may_lag(self) -> bool:
        """Whether a cut or a slow disk may keep some brokers from following the metadata log."""
        return bool(self._obstacles())

    def place(self, broker: Broker) -> None:
        """Attribute the connections to a broker's ports to that broker."""
        for port in broker._listeners.ports():
            self._faults.file.set_listener(port.number, broker.id)

    def best_connected(self) -> list[Broker]:
        """All brokers, starting with those that run and have the fewest cuts and slow disks."""
        counts = self._obstacles()
        return sorted(
            self._brokers(), key=lambda one: (one.is_paused or not one.is_running, counts[one.id])
        )

    def _obstacles(self) -> Counter[int]:
        faults = self._faults.active()
        cuts = {pair for fault in faults for pair in fault.cuts}
        return Counter(chain(*cuts, *(fault.slow_disks for fault in faults)))
