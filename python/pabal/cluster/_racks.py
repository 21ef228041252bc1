"""The racks of a cluster: which broker is in which, and a rack as an object."""

from collections.abc import Iterable, Sequence
from typing import Protocol

from pabal._base.arguments import Connected, items, text
from pabal._base.duration import Duration, seconds
from pabal.cluster._broker import Broker, start_brokers
lazy from pabal.cluster._faults import Fault

__all__ = ["Rack", "rack_name", "rack_names"]


class _Cluster(Protocol):
    @property
    def brokers(self) -> Sequence[Broker]: ...
    def partition(self, one: list[int], other: list[int]) -> Fault: ...


def rack_name(name: object) -> str:
    """Return the name of a rack, checked.

    Examples
    --------
    >>> rack_name("eu-west-1a")
    'eu-west-1a'
    """
    checked = text(name, "a rack")
    if not checked or checked != checked.strip():
        raise ValueError(f"invalid rack {checked!r}: it is empty, or has blanks around it")
    return checked


def rack_names(racks: Iterable[str], brokers: int) -> list[str]:
    """The rack of each broker, which take the given ones in turn.

    Examples
    --------
    >>> rack_names(["a", "b"], 3)
    ['a', 'b', 'a']
    """
    names = [rack_name(name) for name in items(racks, "racks")]
    if not 0 < len(names) <= brokers:
        raise ValueError(f"racks must have 1 to {brokers} names, at most one for each broker")
    return [names[index % len(names)] for index in range(brokers)]


class Rack(Connected):
    """The brokers with one ``broker.rack``, which fail together like a data centre.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster(brokers=3, racks=["a", "b", "c"]) as cluster:
    ...     orders = cluster.create_topic("orders")
    ...     cluster.rack("a").kill()
    ...     with cluster.producer() as producer:
    ...         producer.send("orders", b"tea").result().offset
    0
    """

    def __init__(self, cluster: _Cluster, name: str) -> None:
        self._cluster = cluster
        self._name = name

    @property
    def name(self) -> str:
        """Its brokers' ``broker.rack``."""
        return self._name

    @property
    def brokers(self) -> tuple[Broker, ...]:
        """Its brokers, in the order of their ids."""
        return tuple(broker for broker in self._cluster.brokers if broker.rack == self._name)

    def kill(self) -> None:
        """Kill its brokers."""
        for broker in self.brokers:
            broker.kill()

    def stop(self, *, timeout: Duration = 30.0) -> None:
        """Shut its brokers down cleanly, one after the other."""
        for broker in self.brokers:
            broker.stop(timeout=timeout)

    def start(self, *, timeout: Duration = 30.0) -> None:
        """Start those of its brokers that are not running, and return when they serve clients."""
        start_brokers(self.brokers, seconds(timeout, "timeout"))

    def isolate(self) -> Fault:
        """Cut the network between its brokers and all others. Clients still reach them."""
        others = [broker.id for broker in self._cluster.brokers if broker.rack != self._name]
        return self._cluster.partition([broker.id for broker in self.brokers], others)

    def __repr__(self) -> str:
        ids = ", ".join(str(broker.id) for broker in self.brokers)
        return f"<pabal.Rack {self._name!r}: brokers {ids}>"
