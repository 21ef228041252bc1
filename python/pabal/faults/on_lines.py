"""The methods of `pabal.Cluster` that cut and slow connections, of clients and between brokers."""

from __future__ import annotations

from collections.abc import Collection
from itertools import product

from pabal.arguments import items
from pabal.duration import Duration, seconds
from pabal.faults.fault import Fault, call_text
from pabal.faults.target import FaultTarget

__all__ = ["LineFaults"]


class LineFaults(FaultTarget):
    """A base of `pabal.Cluster`."""

    def disconnect(
        self, *, client_id: str | None = None, broker: int | None = None, timeout: Duration = 30.0
    ) -> int:
        """Reset the connections of clients, and return how many there were.

        Parameters
        ----------
        client_id : str, optional
            Only those of this client; ``"billing-*"`` selects all that begin like this.
        broker : int, optional
            Only those to this broker.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> cluster.disconnect() > 0
        True
        """
        text = call_text("disconnect", client_id=client_id, broker=broker)
        clients = self._clients(client_id, broker)
        return self._table.carry_out("disconnect", text, clients, seconds(timeout, "timeout"))

    def cut_clients(self, *, client_id: str | None = None, broker: int | None = None) -> Fault:
        """Cut the line between clients and brokers, as behind a pulled cable.

        Requests and responses wait until the fault ends, and are lost if the client closes its
        connection before. New connections open, but get no answer. The selection is that of
        `disconnect`.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.cut_clients(broker=0):
        ...     sent = producer.send("orders", b"coffee")
        >>> sent.result().offset
        1
        """
        text = call_text("cut_clients", client_id=client_id, broker=broker)
        return self._table.add("cut_clients", text, self._clients(client_id, broker))

    def delay_clients(
        self, duration: Duration, *, client_id: str | None = None, broker: int | None = None
    ) -> Fault:
        """Delay requests and responses by ``duration`` seconds each, selected as in `disconnect`.

        Examples
        --------
        >>> with cluster.delay_clients(0.01):
        ...     producer.send("orders", b"tea").result().offset
        0
        """
        delay = seconds(duration, "duration")
        text = call_text("delay_clients", delay, client_id=client_id, broker=broker)
        row = {"delay": delay, **self._clients(client_id, broker)}
        return self._table.add("delay_clients", text, row)

    def partition(
        self, one: Collection[int], other: Collection[int], *, one_way: bool = False
    ) -> Fault:
        """Cut the network between two sets of brokers, until `heal` or the end of the fault.

        Packets are lost without an error, as behind a pulled cable. Clients still reach every
        broker.

        Parameters
        ----------
        one, other : collection of int
            Ids of brokers.
        one_way : bool
            Lose only what ``one`` sends to ``other``.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.partition([0], [1, 2]):
        ...     cluster.faults()
        [<pabal.Fault partition([0], [1, 2])>]
        """
        senders, receivers = self._broker_ids(one), self._broker_ids(other)
        if both := set(senders).intersection(receivers):
            raise ValueError(f"cannot cut the network: broker {min(both)} is on both sides")
        if not senders or not receivers:
            raise ValueError("cannot cut the network: one side has no brokers")
        text = call_text("partition", senders, receivers, one_way=one_way or None)
        row = {"senders": senders, "receivers": receivers, "is_one_way": bool(one_way)}
        fault = self._table.add("cut_brokers", text, row)
        fault._cuts += product(senders, receivers)
        fault._cuts += () if one_way else product(receivers, senders)
        return fault

    def delay(
        self,
        duration: Duration,
        one: Collection[int] | None = None,
        other: Collection[int] | None = None,
        *,
        one_way: bool = False,
    ) -> Fault:
        """Delay the traffic between brokers, until `heal` or the end of the fault.

        Parameters
        ----------
        duration : timedelta or float
            The delay in each direction, in seconds. It replaces an earlier one.
        one, other : collection of int, optional
            Delay only the traffic between these brokers.
        one_way : bool
            Delay only what ``one`` sends to ``other``.

        Examples
        --------
        >>> import pabal
        >>> with pabal.Cluster(brokers=3) as cluster, cluster.delay(0.02):
        ...     cluster.create_topic("orders").name
        'orders'
        """
        delay, everyone = seconds(duration, "duration"), [broker.id for broker in self.brokers]
        senders = everyone if one is None else self._broker_ids(one)
        receivers = everyone if other is None else self._broker_ids(other)
        text = call_text("delay", delay, senders, receivers, one_way=one_way or None)
        row = {"senders": senders, "receivers": receivers, "is_one_way": bool(one_way)}
        return self._table.add("delay_brokers", text, {"delay": delay, **row})

    def _broker_ids(self, brokers: Collection[int]) -> list[int]:
        return [self._broker_id(broker) for broker in items(brokers, "brokers")]
