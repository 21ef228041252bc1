"""Reads orders and sends an invoice when a customer owes 100 or more, with confluent-kafka."""

import json
from collections import Counter

from confluent_kafka import Consumer, KafkaException, Producer

LIMIT = 100


def bill(bootstrap_servers: str, orders: str, invoices: str, count: int) -> None:
    """Process `count` orders, then commit."""
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap_servers,
            "group.id": "billing",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    producer = Producer({"bootstrap.servers": bootstrap_servers})
    owed: Counter[str] = Counter()
    consumer.subscribe([orders])
    try:
        while count > 0:
            message = consumer.poll(1.0)
            if message is None:
                continue
            if message.error():
                raise RuntimeError(message.error())
            order = json.loads(message.value())
            owed[order["customer"]] += order["amount"]
            if owed[order["customer"]] >= LIMIT:
                amount = owed.pop(order["customer"])
                invoice = {"customer": order["customer"], "amount": amount}
                key = order["customer"]
                producer.produce(invoices, json.dumps(invoice), key=key, on_delivery=raise_error)
            count -= 1
        producer.flush()
        consumer.commit(asynchronous=False)
    finally:
        consumer.close()


def raise_error(error: object, _: object) -> None:
    if error:
        raise KafkaException(error)
