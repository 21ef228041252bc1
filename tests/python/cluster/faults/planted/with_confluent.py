"""Applications in confluent-kafka. Each has one bug if ``wrong`` is set."""

import itertools
import time
from contextlib import closing, suppress

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

FAILED_WRITES = itertools.count()


def producer_of(servers, **settings):
    given = {"bootstrap_servers": servers, "enable_idempotence": True, **settings}
    producer = Producer({name.replace("_", "."): value for name, value in given.items()})
    producer.list_topics("out", timeout=30)
    return producer


def consumer_of(servers, **settings):
    given = {"bootstrap_servers": servers, "group_id": "app", "auto_offset_reset": "earliest"}
    given |= {"enable_auto_commit": False, **settings}
    return closing(Consumer({name.replace("_", "."): value for name, value in given.items()}))


def messages(consumer, **listeners):
    consumer.subscribe(["in"], **listeners)
    while True:
        if (message := consumer.poll(0.1)) is not None and not message.error():
            yield message


def commit(consumer, message):
    with suppress(KafkaException):
        consumer.commit(message, asynchronous=False)


def raise_error(error, _):
    if error:
        raise KafkaException(error)


def deliver(producer, value):
    producer.produce("out", value, on_delivery=raise_error)
    producer.flush()


def unchecked_delivery(servers, values, wrong):
    producer = producer_of(servers)
    for value in values:
        producer.produce("out", value, on_delivery=print if wrong else raise_error)
    producer.flush()


def rarely_unchecked_delivery(servers, values, wrong):
    """Overlooks every fifth failed write, as a race might."""
    producer = producer_of(servers)
    for value in values:
        try:
            deliver(producer, value)
        except KafkaException:
            if not wrong or next(FAILED_WRITES) % 5:
                raise


def no_idempotence(servers, values, wrong):
    producer = producer_of(servers, enable_idempotence=not wrong)
    for value in values:
        producer.produce("out", value)
    assert producer.flush(30) == 0


def impatient_flush(servers, values, wrong):
    producer = producer_of(servers)
    for value in values:
        producer.produce("out", value)
        producer.flush(5 if wrong else 30)


def ignored_delivery_errors(servers, values, wrong):
    producer = producer_of(servers, message_timeout_ms=3000 if wrong else 300_000)
    for value in values:
        producer.produce("out", value)
    producer.flush()


def reordering(servers, values, wrong):
    producer = producer_of(servers, enable_idempotence=not wrong, linger_ms=0)
    for value in values:
        producer.produce("out", value)
        time.sleep(0.01)
    producer.flush()


def leader_alone(servers, values, wrong):
    producer = producer_of(servers, enable_idempotence=False, acks=1 if wrong else "all")
    for value in values:
        producer.produce("out", value)
        producer.flush()


def abort_without_retry(servers, values, wrong):
    producer = producer_of(servers, transactional_id="app")
    producer.init_transactions()
    for value in values:
        while True:
            producer.begin_transaction()
            producer.produce("out", value)
            try:
                producer.commit_transaction()
                break
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
                producer.abort_transaction()
                if wrong:
                    break


def silence_as_the_end(servers, count, wrong):
    with consumer_of(servers) as consumer:
        consumer.assign([TopicPartition("in", 0, 0)])
        values = []
        while len(values) < count and (message := consumer.poll(2.5 if wrong else 30)):
            values += [] if message.error() else [message.value()]
        return values


def buffer_kept_over_rebalance(servers, count, wrong):
    with consumer_of(servers) as consumer:
        values = []
        for message in messages(consumer, on_assign=lambda *_: wrong or values.clear()):
            values.append(message.value())
            if message.offset() == count - 1:
                commit(consumer, message)
                break
        return values


def offsets_forgotten(servers, count, wrong):
    """Commits nothing, so its requests look like those of a test."""
    with consumer_of(servers) as consumer:
        values = []
        for message in messages(consumer):
            if wrong or message.offset() == len(values):
                values.append(message.value())
            if message.offset() == count - 1:
                break
        return values


def buffer_dropped_after_auto_commit(servers, count, wrong):
    with consumer_of(servers, enable_auto_commit=wrong) as consumer:
        values = []
        for message in messages(consumer, on_assign=lambda *_: values.clear()):
            values.append(message.value())
            if message.offset() == count - 1:
                break
        return values


def abort_without_rewind(servers, count, wrong):
    producer = producer_of(servers, transactional_id="app")
    producer.init_transactions()
    with consumer_of(servers) as consumer:
        for message in messages(consumer):
            producer.begin_transaction()
            try:
                producer.produce("out", message.value())
                offsets = [TopicPartition("in", 0, message.offset() + 1)]
                producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
                producer.commit_transaction()
                if message.offset() == count - 1:
                    return
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
                producer.abort_transaction()
                if not wrong:
                    with suppress(KafkaException):  # It has lost the partition.
                        consumer.seek(TopicPartition("in", 0, message.offset()))


def commit_before_delivery(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:
        for message in messages(consumer):
            if wrong:
                commit(consumer, message)
            deliver(producer, message.value())
            if not wrong:
                commit(consumer, message)


def auto_commit_before_delivery(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers, enable_auto_commit=True, enable_auto_offset_store=wrong) as consumer:
        for message in messages(consumer):
            deliver(producer, message.value())
            if not wrong:
                with suppress(KafkaException):
                    consumer.store_offsets(message)


def auto_commit_with_a_buffer(servers, count, file, wrong):
    with consumer_of(servers, enable_auto_commit=wrong) as consumer:
        values = {}
        for message in messages(consumer):
            values[message.offset()] = message.value()
            if message.offset() == count - 1:
                file.write_bytes(b" ".join(values.values()))
                commit(consumer, message)
