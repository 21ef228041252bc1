"""Publishes payments with confluent-kafka. The usual mistake: retries without idempotence."""

from collections.abc import Iterable

from confluent_kafka import Producer


def publish(servers: str, payments: Iterable[bytes], *, wrong: bool) -> None:
    # librdkafka retries by default, but only an idempotent producer can do so without duplicates.
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": not wrong})
    for payment in payments:
        producer.produce("payments", payment)
        if producer.flush(30):
            raise TimeoutError("the payment was not published")
