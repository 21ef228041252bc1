"""Faults that cut and slow connections. `pabal.Cluster` documents them under the same names."""

import logging
from collections.abc import Collection
from itertools import product

from pabal._base.arguments import BrokerId, items
from pabal._base.duration import Duration, seconds
from pabal.cluster._faults.fault import Fault, call_text
from pabal.cluster._faults.target import FaultTarget, client_fields, known_broker

__all__ = ["cut_clients", "delay", "delay_clients", "disconnect", "partition"]


def disconnect(
    target: FaultTarget,
    client_id: str | None = None,
    broker: BrokerId | None = None,
    *,
    timeout: Duration,
) -> int:
    """Reset the connections of clients, and return how many there were."""
    text = call_text("disconnect", client_id=client_id, broker=broker)
    clients = client_fields(target, client_id, broker)
    return target.fault_table.carry_out("disconnect", text, clients, seconds(timeout, "timeout"))


def cut_clients(
    target: FaultTarget, client_id: str | None = None, broker: BrokerId | None = None
) -> Fault:
    """Cut the line between clients and brokers, as behind a pulled cable."""
    text = call_text("cut_clients", client_id=client_id, broker=broker)
    return target.fault_table.add("cut_clients", text, client_fields(target, client_id, broker))


def delay_clients(
    target: FaultTarget,
    duration: Duration,
    client_id: str | None = None,
    broker: BrokerId | None = None,
) -> Fault:
    """Delay requests and responses by ``duration`` seconds each, selected as in `disconnect`."""
    delay = seconds(duration, "duration")
    text = call_text("delay_clients", delay, client_id=client_id, broker=broker)
    row = {"delay": delay, **client_fields(target, client_id, broker)}
    return target.fault_table.add("delay_clients", text, row)


def partition(
    target: FaultTarget,
    one: Collection[BrokerId],
    other: Collection[BrokerId],
    one_way: bool = False,
) -> Fault:
    """Cut the network between two sets of brokers."""
    senders, receivers = _broker_ids(target, one), _broker_ids(target, other)
    if both := set(senders).intersection(receivers):
        raise ValueError(f"cannot cut the network: broker {min(both)} is on both sides")
    if not senders or not receivers:
        raise ValueError("cannot cut the network: one side has no brokers")
    text = call_text("partition", senders, receivers, one_way=one_way or None)
    row = {"senders": senders, "receivers": receivers, "is_one_way": bool(one_way)}
    fault = target.fault_table.add("cut_brokers", text, row)
    fault._cuts += product(senders, receivers)
    fault._cuts += () if one_way else product(receivers, senders)
    return fault


def delay(
    target: FaultTarget,
    duration: Duration,
    one: Collection[BrokerId] | None = None,
    other: Collection[BrokerId] | None = None,
    one_way: bool = False,
) -> Fault:
    """Delay the traffic between brokers."""
    delay, everyone = seconds(duration, "duration"), [broker.id for broker in target.brokers]
    senders = everyone if one is None else _broker_ids(target, one)
    receivers = everyone if other is None else _broker_ids(target, other)
    text = call_text("delay", delay, senders, receivers, one_way=one_way or None)
    row = {"senders": senders, "receivers": receivers, "is_one_way": bool(one_way)}
    if all(sender == receiver for sender, receiver in product(senders, receivers)):
        logging.getLogger("pabal").warning(
            "%s has no effect: it slows the traffic between brokers, which takes two of them; "
            "delay_clients() slows that of clients",
            text,
        )
    return target.fault_table.add("delay_brokers", text, {"delay": delay, **row})


def _broker_ids(target: FaultTarget, brokers: Collection[BrokerId]) -> list[int]:
    return [known_broker(target, broker) for broker in items(brokers, "brokers")]
