"""Reads clusters with confluent-kafka, so that pabal's own client does not judge a restore."""

import time
from contextlib import closing
from typing import NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

PATIENCE = 60.0


class Read(NamedTuple):
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: tuple


def _consumer(cluster, group="reader"):
    settings = {
        "bootstrap.servers": cluster.bootstrap_servers,
        "group.id": group,
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "check.crcs": True,
        "fetch.wait.max.ms": 10,
    }
    return closing(Consumer(settings))


def records(cluster, topic) -> list[Read]:
    """Returns the committed records of a topic."""
    found, deadline = [], time.monotonic() + PATIENCE
    with _consumer(cluster) as consumer:
        unread = set(consumer.list_topics(topic, PATIENCE).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in unread])
        while unread:
            assert time.monotonic() < deadline, f"partitions {unread} of {topic} do not end"
            if (got := consumer.poll(0.1)) is None:
                continue
            if got.error():
                assert got.error().code() == KafkaError._PARTITION_EOF, got.error()
                unread.discard(got.partition())
            else:
                details = got.key(), got.value(), got.timestamp()[1], tuple(got.headers() or ())
                found.append(Read(got.partition(), got.offset(), *details))
    return sorted(found)


def values(cluster, topic):
    return [record.value for record in records(cluster, topic)]


def table(cluster, topic):
    """Returns the last value of each key that is not deleted."""
    latest = {record.key: record.value for record in records(cluster, topic)}
    return {key: value for key, value in latest.items() if value is not None}


def committed(cluster, group, topic):
    """Returns a group's offset in partition 0, or 0."""
    with _consumer(cluster, group) as consumer:
        return max(consumer.committed([TopicPartition(topic, 0)], PATIENCE)[0].offset, 0)
