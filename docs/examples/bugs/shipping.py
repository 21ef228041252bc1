"""Turns orders into parcels with confluent-kafka. The usual mistake: a commit before the work."""

from contextlib import closing, suppress

from confluent_kafka import Consumer, KafkaException, Producer


def ship(servers: str, *, wrong: bool) -> None:
    """Ship the orders that there are. After an error it starts again, as its container would."""
    while True:
        with suppress(KafkaException), closing(connect(servers)) as orders:
            return ship_the_rest(servers, orders, wrong)


def connect(servers: str) -> Consumer:
    settings = {"group.id": "shipping", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 10}
    manual = {"enable.auto.commit": False, "enable.partition.eof": True}
    orders = Consumer({"bootstrap.servers": servers, **settings, **manual})
    orders.subscribe(["orders"])
    return orders


def ship_the_rest(servers: str, orders: Consumer, wrong: bool) -> None:
    parcels = Producer({"bootstrap.servers": servers, "retries": 2, "retry.backoff.ms": 10})
    while not (order := orders.poll()).error():
        if wrong:
            orders.commit(order, asynchronous=False)
        parcels.produce("parcels", order.value(), on_delivery=raise_error)
        parcels.flush()
        if not wrong:
            orders.commit(order, asynchronous=False)


def raise_error(error: object, _: object) -> None:
    if error:
        raise KafkaException(error)
