"""``Consumer.run`` with ``batch_size``."""

import threading

import pytest

from pabal import aio
from pabal.serializers import SerializationError
from python.client.running.members import committed, left_for_a_run, member, running
from support.clients_world import PATIENCE, eventually


def offsets(batch):
    return [record.offset for record in batch]


@pytest.mark.parametrize("poll", [3, 500])
def test_batches_are_full_until_the_topic_ends(cluster, topic, form, poll):
    seen = []
    with member(cluster, topic, max_poll_records=poll) as reader:
        reader.run(
            form(seen.append), batch_size=4, batch_wait="1h", concurrency=8, until_empty=True
        )
    assert list(map(offsets, seen)) == [[0, 1, 2, 3], [4, 5, 6, 7], [8, 9]]
    assert committed(cluster, topic) == 10


def test_a_short_batch_waits_for_more_records_and_a_stop_leaves_it(cluster, topic, producer):
    seen = []
    with running(member(cluster, topic), seen.append, batch_size=11, batch_wait="1h") as reader:
        eventually(lambda: reader.metrics()["records_total"] == 10)
        producer.send_many(topic, [b"v"] * 2).result()
        eventually(lambda: seen)
    assert (list(map(len, seen)), left_for_a_run(cluster, topic)) == ([11], [11])


async def test_a_short_batch_begins_after_its_wait(cluster, topic):
    async with member(cluster, topic, aio.Consumer) as reader:
        await reader.run(lambda _: reader.stop(), batch_size=500, batch_wait="20ms")
    assert committed(cluster, topic) == 10


def test_without_an_order_the_batches_of_a_partition_run_together(cluster, topic):
    both = threading.Barrier(2, timeout=PATIENCE)
    with member(cluster, topic) as reader:
        reader.run(lambda _: both.wait(), batch_size=5, order=None, concurrency=2, until_empty=True)
    assert committed(cluster, topic) == 10


@pytest.mark.parametrize("bad", [{5}, set(range(10))])
def test_only_the_bad_records_of_a_batch_become_dead_letters(cluster, topic, form, bad):
    stored = []

    def store(batch):
        values = [batch.pop(0).value for _ in range(len(batch))]  # The list is the function's own.
        assert bad.isdisjoint(values)
        stored.extend(values)

    with member(cluster, topic, value_deserializer=int) as reader:
        reader.run(form(store), batch_size=4, dead_letters=True, until_empty=True)
    assert stored == sorted(set(range(10)) - bad)
    with cluster.consumer(f"dlq.{topic}", value_deserializer=int) as letters:
        assert [letter.value for letter in letters.read()] == sorted(bad)


def test_a_failure_stops_the_run_before_its_batch(cluster, topic):
    with member(cluster, topic) as reader, pytest.raises(ZeroDivisionError):
        reader.run(lambda batch: [1 / (offset - 5) for offset in offsets(batch)], batch_size=4)
    assert left_for_a_run(cluster, topic) == list(range(4, 10))


def test_a_lazy_map_over_a_batch_is_refused(cluster, topic):
    with member(cluster, topic) as reader, pytest.raises(TypeError, match="map, which did not run"):
        reader.run(lambda batch: map(print, batch), batch_size=4, dead_letters=True)
    assert committed(cluster, topic) == 0


def test_an_unreadable_record_stops_the_run_at_its_own_offset(cluster, topic):
    with (
        member(cluster, topic, value_deserializer=lambda data: 1 / (int(data) - 5)) as reader,
        pytest.raises(SerializationError),
    ):
        reader.run(len, batch_size=4)
    assert committed(cluster, topic) == 5


@pytest.mark.parametrize("wrong", [{"batch_size": 0}, {"batch_wait": 1}, {"job_timeout": 0}])
def test_a_wrong_argument_is_named(cluster, topic, wrong):
    with member(cluster, topic) as reader, pytest.raises(ValueError, match=next(iter(wrong))):
        reader.run(print, **wrong)
