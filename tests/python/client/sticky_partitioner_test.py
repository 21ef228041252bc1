"""The sticky partitioner changes the partition only between two batches."""

import random
from datetime import datetime
from itertools import groupby

import pytest

from pabal import data_files, explore
from support.seed import SEED, seeds

PARTITIONS = 6


def stored_batches(cluster):
    """The keys of each batch of the topic, with its partition."""
    return [
        (partition, [record.key for record in batch.records()])
        for partition in range(PARTITIONS)
        for log in cluster.broker(0).directory.glob(f"clicks-{partition}/*.log")
        for batch in data_files.read_batches(log)
    ]


@pytest.mark.parametrize("seed", seeds(4, of=40, first=SEED))
def test_the_batches_are_those_of_a_single_partition(pabal_cluster, seed):
    dice = random.Random(seed)
    largest = dice.choice([1, 110, 400, 3000])
    values = [bytes(dice.randint(0, largest)) for _ in range(dice.randint(48, 900))]
    settings = {"batch_size": dice.choice([500, 1000, 4000]), "linger": "1h"}
    now, sizes = datetime.now(), []  # The size of a record depends on its time.
    for partition in (0, None):
        pabal_cluster.create_topic("clicks", PARTITIONS, replace=True)
        with pabal_cluster.producer(**settings) as producer:
            for value in values:
                producer.send("clicks", value, partition=partition, timestamp=now)
        sizes.append(sorted(len(keys) for _, keys in stored_batches(pabal_cluster)))
    assert sizes[0] == sizes[1]


@pytest.mark.parametrize("at_once", [1, 3, 5, 7])
def test_batches_that_leave_before_they_are_full_are_not_divided(pabal_cluster, at_once):
    pabal_cluster.create_topic("clicks", PARTITIONS, replace=True)
    with pabal_cluster.producer(batch_size=1000, linger="1h") as producer:
        for _ in range(120):
            producer.send_many("clicks", [bytes(110)] * at_once)
            producer.flush()
    batches = stored_batches(pabal_cluster)
    assert [len(keys) for _, keys in batches] == [at_once] * 120
    assert len({partition for partition, _ in batches}) > 1


def test_keys_keep_their_partitions_and_do_not_hold_the_others(pabal_cluster):
    pabal_cluster.create_topic("clicks", PARTITIONS, replace=True)
    keys = random.Random(SEED).choices([None, None, "ann", "bob", "cy", "민수"], k=3000)
    with pabal_cluster.producer(batch_size=1000, linger="1h") as producer:
        for key in keys:
            producer.send("clicks", bytes(110), key=key)
    stored = {(partition, key) for partition, keys in stored_batches(pabal_cluster) for key in keys}
    hashed = {(explore.partition_for(key, PARTITIONS), key.encode()) for key in keys if key}
    assert stored == hashed | {(partition, None) for partition in range(PARTITIONS)}


def test_the_simulation_divides_no_batch_either():
    spread, single = explore.batch_fill(12, "sticky"), explore.batch_fill(1, "sticky")
    assert spread.batches == single.batches


def test_a_slow_sender_changes_the_partition_as_often_as_java(pabal_cluster):
    pabal_cluster.create_topic("clicks", PARTITIONS, replace=True)
    with pabal_cluster.producer() as producer:
        chosen = [producer.send("clicks", f"job-{n:04}").result().partition for n in range(2200)]
    # With its header, each batch has 76 bytes. The same partition may be drawn again.
    runs = [len(list(run)) for _, run in groupby(chosen)]
    assert len(runs) > 1
    assert all(length % 216 == 0 for length in runs[:-1])


def test_a_busy_sender_fills_its_batches(pabal_cluster):
    pabal_cluster.create_topic("clicks", PARTITIONS, replace=True)
    with pabal_cluster.producer(linger="1h") as producer:
        producer.send_many("clicks", [bytes(1000)] * 1300)
    assert sorted(len(keys) for _, keys in stored_batches(pabal_cluster))[1:] == [129] * 10


def test_a_batch_that_waits_for_its_broker_does_not_prolong_the_turn(pabal_cluster):
    pabal_cluster.create_topic("clicks", PARTITIONS, replace=True)
    with pabal_cluster.producer(linger_ms=0, max_in_flight_requests_per_connection=1) as producer:
        producer.send("clicks", b"").result()
        with pabal_cluster.delay_clients("1s"):
            chosen = [producer.send("clicks", bytes(1000)).partition for _ in range(600)]
    runs = sorted(len(list(run)) for _, run in groupby(chosen))
    assert runs[len(runs) // 2] <= 17
