"""Produce requests that arrive together share their writes, and are answered as if they did not."""

import random
import time
from pathlib import Path

import pytest

import pabal
from support.batches import record_batch
from support.seed import SEED
from support.wire import Wire
from support.wire_requests import settled

VERSION = 12
TRANSACTIONAL = 0x10
REQUEST_COUNT = 20
VALUE_BYTES = 4200


@pytest.fixture(scope="module", params=[1, 2], ids=["one shard", "two shards"])
def cluster(request):
    config = {"pabal.shards": request.param, "pabal.shards.balance.interval.ms": 0}
    with pabal.Cluster(isolation="process", config=config) as started:
        yield started


def connect(cluster):
    return Wire(int(cluster.bootstrap_servers.rpartition(":")[2]))


def post(wire, topic, batches, **fields):
    data = [{"index": partition, "records": batch} for partition, batch in batches]
    topics = [{"name": topic, "partition_data": data}]
    wire.post("produce", VERSION, acks=-1, timeout_ms=30_000, topic_data=topics, **fields)


def answer(wire, later=0):
    (topic,) = wire.answer("produce", VERSION, later=later)["responses"]
    return [(each["error_code"], each["base_offset"]) for each in topic["partition_responses"]]


def send_together(wire, topic, requests, **fields):
    with wire.together():
        for batches in requests:
            post(wire, topic, batches, **fields)
    return [answer(wire, later) for later in reversed(range(len(requests)))]


def random_requests(chance):
    """Mostly batches in sequence, but also repeated and damaged ones, and gaps."""
    now, sequences, requests = int(time.time() * 1000), [0, 0, 0], []
    while len(requests) < REQUEST_COUNT:
        if requests and chance.random() < 0.1:
            requests.append(chance.choice(requests[-7:]))
            continue
        batches = []
        for partition in chance.sample(range(3), chance.choice([1, 1, 2])):
            flaw = chance.choice(["gap", "damage", *[None] * 12])
            value = chance.randbytes(chance.choice([10, VALUE_BYTES, VALUE_BYTES]))
            sequence = sequences[partition] + (flaw == "gap")
            fields = {"producer_id": 7, "producer_epoch": 0, "sequence": sequence}
            batch = record_batch([value], now, damage=flaw == "damage", **fields)
            batches.append((partition, batch))
            sequences[partition] += flaw is None
        requests.append(batches)
    return requests


def content(topic):
    return sorted((record.partition, record.offset, record.value) for record in topic.read())


@pytest.mark.parametrize("number", range(3))
def test_requests_have_the_effect_of_one_after_the_other(cluster, number):
    requests = random_requests(random.Random(SEED + number))
    together = cluster.create_topic(f"together-{number}", partitions=3)
    singly = cluster.create_topic(f"singly-{number}", partitions=3)
    with connect(cluster) as wire:
        answers = send_together(wire, together.name, requests)
        for batches, expected in zip(requests, answers, strict=True):
            post(wire, singly.name, batches)
            assert answer(wire) == expected
    assert content(together) == content(singly) != []


def transaction(wire, name, sequences):
    """Returns requests for the first partition from a new transactional producer."""
    settled(wire, "find_coordinator", 1, key=name, key_type=1)
    ids = settled(wire, "init_producer_id", 1, transactional_id=name, transaction_timeout=60_000)
    fields = {field: ids[field] for field in ("producer_id", "producer_epoch")}
    values, now = [b"x" * VALUE_BYTES], int(time.time() * 1000)
    return [
        [(0, record_batch(values, now, sequence=sequence, attributes=TRANSACTIONAL, **fields))]
        for sequence in sequences
    ]


def test_the_batches_behind_the_first_of_a_transaction_find_it_open(cluster):
    name = cluster.create_topic("opened").name
    with connect(cluster) as wire:
        requests = transaction(wire, name, range(5))
        answers = send_together(wire, name, requests, transactional_id=name)
    assert answers == [[("none", offset)] for offset in range(5)]


@pytest.mark.skipif(not Path("/proc/self/io").exists(), reason="the kernel does not count writes")
def test_batches_for_one_partition_need_fewer_writes_than_there_are_batches(cluster):
    def write_count():
        lines = Path(f"/proc/{cluster.brokers[0].pid}/io").read_text(encoding="ascii").splitlines()
        return int(dict(line.split(": ") for line in lines)["syscw"])

    topic = cluster.create_topic("counted")
    batches = [(0, record_batch([b"x" * VALUE_BYTES], int(time.time() * 1000)))]
    with connect(cluster) as wire:
        send_together(wire, topic.name, [batches])
        counts = []
        for _ in range(3):  # The broker also writes in the background.
            before = write_count()
            send_together(wire, topic.name, [batches] * REQUEST_COUNT)
            counts.append(write_count() - before)
    assert min(counts) < REQUEST_COUNT / 2
