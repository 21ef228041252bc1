"""A consumer returns no record of a partition after it has given the partition up."""

from functools import partial

import pytest

import pabal
from pabal.settings import ConsumerSettings


@pytest.mark.pabal_topic(partitions=2)
def test_fetched_records_are_dropped_with_their_partition(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    name = pabal_topic.name
    with pabal_cluster.producer(partitioner="round_robin") as producer:
        producer.send_many(name, [b""] * 100_000)
    owned: set[pabal.TopicPartition] = set()
    config: ConsumerSettings = {
        "group_id": name,
        "partition_assignment_strategy": "range",
        "heartbeat_interval_ms": 20,
        "auto_offset_reset": "earliest",
        "max_poll_records": 1,
    }

    def reads_with(partitions: int, *others: pabal.Consumer) -> bool:
        for other in others:
            other.poll()
        records = consumer.poll(0.01)
        assert {(record.topic, record.partition) for record in records} <= owned
        return bool(records) and len(owned) == partitions

    with pabal_cluster.consumer(
        name, on_assigned=owned.update, on_revoked=owned.difference_update, **config
    ) as consumer:
        for _ in range(5):
            pabal_cluster.wait_until(lambda: reads_with(2))
            with pabal_cluster.consumer(name, **config) as second:
                pabal_cluster.wait_until(partial(reads_with, 1, second))
