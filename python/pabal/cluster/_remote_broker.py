"""`RemoteBroker`: a broker that this process can see, but not control."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from pabal._base.arguments import BrokerHandle, address_text
from pabal._client import requests
from pabal.cluster._broker import Broker
lazy from pabal._protocol.descriptions import BrokerNode

__all__ = ["RemoteBroker", "refuse_member_of"]


class RemoteBroker(BrokerHandle):
    """A broker of a cluster that runs elsewhere.

    Attributes
    ----------
    address : str
        The ``host:port`` that it advertises.
    rack : str or None
        Its ``broker.rack``.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster.connect(cluster.bootstrap_servers) as connected:
    ...     connected.create_topic("orders").leader(0)
    <pabal.cluster.RemoteBroker 0 at 127.0.0.1:...>
    """

    def __init__(self, node: BrokerNode, admin: Callable[[], requests.Client]) -> None:
        self._id = node.id
        self._admin = admin
        self.address = address_text(node.host, node.port)
        self.rack = node.rack

    @property
    def id(self) -> int:
        """The broker's id (``node.id``)."""
        return self._id

    @property
    def is_running(self) -> bool:
        """Whether the cluster lists the broker as one that serves clients."""
        return self._id in requests.cluster.running_brokers(self._admin())

    def __repr__(self) -> str:
        return f"<pabal.cluster.RemoteBroker {self._id} at {self.address}>"

    if not TYPE_CHECKING:  # Type checkers would accept every name.

        def __getattr__(self, name: str) -> object:
            refuse_member_of(Broker, name)
            return object.__getattribute__(self, name)


def refuse_member_of(owned: type, name: str) -> None:
    """Raise an `AttributeError` if this class, which controls its brokers, has such a member."""
    __tracebackhide__ = True
    if not name.startswith("_") and hasattr(owned, name):
        raise AttributeError(
            f"{owned.__name__}.{name} needs brokers that pabal.Cluster() has started; "
            "this cluster is only connected",
            name=name,
        )
