"""Which brokers of a cluster can reach each other."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from pabal.cluster.broker import Broker
from pabal.faults.table import FaultTable

__all__ = ["BrokerNetwork"]


class BrokerNetwork:
    """The network between brokers, as the faults of the cluster leave it."""

    def __init__(self, faults: FaultTable, brokers: Callable[[], Sequence[Broker]]) -> None:
        self._faults = faults
        self._brokers = brokers

    @property
    def is_cut(self) -> bool:
        """Whether some brokers cannot reach each other."""
        return bool(self._cuts())

    def place(self, broker: Broker) -> None:
        """Attribute the connections to a broker's ports to that broker."""
        for port in broker._listeners.ports():
            self._faults.file.set_listener(port.number, broker.id)

    def best_connected(self) -> list[Broker]:
        """All brokers, starting with those that run and are cut off from the fewest others."""
        cuts = Counter(broker_id for pair in self._cuts() for broker_id in pair)
        return sorted(
            self._brokers(), key=lambda one: (one.is_paused or not one.is_running, cuts[one.id])
        )

    def _cuts(self) -> set[tuple[int, int]]:
        return {pair for fault in self._faults.active() for pair in fault.cuts}
