"""What faults need of their cluster, and the checks of their arguments."""

from collections.abc import Sequence
from typing import Protocol

from pabal._base.arguments import INT32, BrokerId, GroupName, TopicName, id_of, text, whole
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._client.requests import Client
lazy from pabal.cluster._faults.table import FaultBroker, FaultTable

__all__ = [
    "OWN_CLIENT_ID",
    "FaultTarget",
    "client_fields",
    "is_selected",
    "known_broker",
    "pattern",
]


def pattern(value: TopicName | GroupName | None, name: str) -> str | None:
    """Return a name that selects something, or a prefix that ends in ``*``, or None.

    Examples
    --------
    >>> pattern("", "group")
    Traceback (most recent call last):
      ...
    ValueError: group must not be empty; leave it out to select all
    """
    given = None if value is None else text(value, name)
    if given == "":
        raise ValueError(f"{name} must not be empty; leave it out to select all")
    return given


def is_selected(name: str | None, by: str | None) -> bool:
    """Whether a `pattern` selects a name.

    Examples
    --------
    >>> is_selected("orders-eu", by="orders-*"), is_selected("orders-eu", by="orders")
    (True, False)
    """
    if by is None or name is None:
        return by is None
    return name.startswith(by[:-1]) if by.endswith("*") else name == by


class FaultTarget(Protocol):
    """A cluster whose brokers accept faults, in this process or in the background."""

    fault_table: "FaultTable"
    has_chosen_id: bool  # Then its single broker is also broker 0, whatever its ``node.id``.

    @property
    def brokers(self) -> Sequence[FaultBroker]:
        """The brokers, in the order of their ids."""
        ...

    def admin(self) -> Client:
        """The cluster's own connection, which no fault hits."""
        ...

    def connect_to(self, broker_id: int) -> Client:
        """A new such connection, whose first request goes to this broker."""
        ...


def known_broker(target: FaultTarget, broker: BrokerId) -> int:
    """Return the id if the cluster has such a broker."""
    wanted = whole(id_of(broker), "a broker's id", -INT32, INT32)
    ids = [one.id for one in target.brokers]
    if wanted in ids:
        return wanted
    if wanted == 0 and target.has_chosen_id:
        return ids[0]
    has_gaps = len(ids) <= ids[-1] - ids[0]
    known = ", ".join(map(str, ids)) if has_gaps else f"{ids[0]} to {ids[-1]}"
    raise IndexError(f"the cluster has no broker {wanted}; its ids are {known}")


def client_fields(
    target: FaultTarget, client_id: str | None, broker: BrokerId | None
) -> dict[str, object]:
    """The fields of a fault that select connections."""
    return {
        "client_id": pattern(client_id, "client_id"),
        "broker": None if broker is None else known_broker(target, broker),
    }
