"""A run keeps its promises for a record that follows many quick ones."""

import random
import threading
from collections import defaultdict

import pytest

from python.client.running.members import member
from support.clients_world import PATIENCE, fresh
from support.seed import SEED

COUNT = 3000


@pytest.fixture
def topic(cluster, producer):
    name = cluster.create_topic(fresh()).name
    producer.send_many(name, [b"v"] * COUNT, keys=[str(n % 7) for n in range(COUNT)]).result()
    return name


def test_a_stop_lets_no_further_record_begin_and_none_repeat(cluster, topic, form):
    offsets = []

    def handle(record):
        offsets.append(record.offset)
        if record.offset == 1234:
            consumer.stop()

    for count in (1235, COUNT):
        with member(cluster, topic) as consumer:
            consumer.run(form(handle), until_empty=True)
        assert offsets == list(range(count))


@pytest.mark.parametrize("concurrency", [1, 8])
def test_retries_and_sends_keep_the_order_of_each_key(cluster, topic, producer, form, concurrency):
    chosen = random.Random(SEED).sample(range(COUNT), 20)
    failing, copy, offsets = set(chosen[:10]), cluster.create_topic(fresh()), defaultdict(list)

    def handle(record):
        if record.offset in failing:
            failing.remove(record.offset)
            raise OSError("once")
        if record.offset in chosen:
            producer.send(copy, record.value)
        offsets[int(record.key)].append(record.offset)

    with member(cluster, topic) as consumer:
        consumer.run(
            form(handle), concurrency=concurrency, tries=2, retry_delay=0, until_empty=True
        )
    assert offsets == {key: list(range(key, COUNT, 7)) for key in range(7)}
    assert len(copy) == 20


@pytest.mark.parametrize(
    "options", [{"concurrency": 2}, {"job_timeout": 0.5, "dead_letters": True}]
)
def test_a_record_that_hangs_holds_up_no_other_key(cluster, topic, options):
    is_overtaken, offsets = threading.Event(), []

    def handle(record):
        offsets.append(record.offset)
        if record.offset == 1234:
            assert is_overtaken.wait(PATIENCE)
        elif record.offset == 1235:
            is_overtaken.set()

    with member(cluster, topic) as consumer:
        consumer.run(handle, until_empty=True, **options)
    assert sorted(offsets) == list(range(COUNT))
