"""Publishes payments with confluent-kafka. The usual mistake: retries without idempotence."""

from collections.abc import Iterable

from confluent_kafka import KafkaException, Producer


def publish(servers: str, payments: Iterable[bytes], *, wrong: bool) -> None:
    # librdkafka retries by default, but only an idempotent producer can do so without duplicates.
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": not wrong})
    for payment in payments:
        producer.produce("payments", payment, on_delivery=raise_error)
        if producer.flush(30):
            raise TimeoutError("the payment was not published")


def raise_error(error: object, _: object) -> None:
    if error:
        raise KafkaException(error)
