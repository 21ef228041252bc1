"""A run during an outage of its target, on a truncated log, and after its own failure."""

from collections import Counter

import pytest

import pabal
from pabal import aio
from pabal._client.consuming.consumer import poller_of
from python.client.running.members import PROTOCOLS, committed, member, running
from support.clients_world import eventually, fresh


@pytest.mark.parametrize("order", ["key", "partition", None])
def test_an_outage_leaves_the_batches_whole(cluster, producer, caplog, order):
    topic, tries, stored = cluster.create_topic(fresh()).name, Counter(), []
    producer.send_many(topic, [b"v"] * 10_000, keys=list("ab" * 5000)).result()

    def insert(batch):
        tries[batch[0].offset] += 1
        if tries[0] < 3:
            raise ConnectionRefusedError
        stored.append((batch[0].offset, len(batch)))

    with member(cluster, topic) as reader:
        options = {"batch_size": 500, "batch_wait": "1h", "tries": 5, "retry_delay": "20ms"}
        reader.run(insert, order=order, until_empty=True, **options)
    assert (stored if order else sorted(stored)) == [(at, 500) for at in range(0, 10_000, 500)]
    assert len(caplog.messages) == tries.total() - 20 < 20


def test_a_batch_is_split_after_its_last_try(cluster, topic, form):
    sizes = []

    def insert(batch):
        if any(record.offset == 5 for record in batch):
            sizes.append(len(batch))
            raise ValueError

    with member(cluster, topic) as reader:
        options = {"batch_size": 10, "tries": 3, "retry_delay": 0, "dead_letters": True}
        reader.run(form(insert), until_empty=True, **options)
    assert sizes == [10, 10, 10, 1, 1, 1]
    assert (len(cluster.topic(f"dlq.{topic}")), committed(cluster, topic)) == (1, 10)


@pytest.mark.parametrize("delay", ["10ms", "1h"])
def test_a_bad_record_holds_up_other_keys_only_briefly(cluster, producer, monkeypatch, delay):
    monkeypatch.setattr("pabal._client.running.calls._WHOLE_BATCH_SECONDS", 0.1)
    topic, stored = cluster.create_topic(fresh()).name, []
    producer.send_many(topic, [b"v"] * 6, keys=list("abcdef")).result()

    def insert(batch):
        assert batch[0].offset > 0
        stored.extend(record.offset for record in batch)

    with running(member(cluster, topic), insert, batch_size=3, tries=10**9, retry_delay=delay):
        eventually(lambda: stored == [1, 2, 3, 4, 5])


@pytest.mark.parametrize("notices", [True, False])
def test_no_commit_passes_the_new_records_of_a_truncated_log(notices):
    seen = []

    def handle(record):
        seen.append(record.value)
        assert (record.offset, record.value) != (8, b"lost")

    with pabal.Cluster(3, config={"offsets.topic.num.partitions": 1}) as cluster:
        config = {"unclean.leader.election.enable": True, "min.insync.replicas": 1}
        orders = cluster.create_topic("orders", 1, 2, config=config)
        leader, follower = map(cluster.broker, orders.describe()[0].replicas)
        cluster.group("orders").reset("orders", to="earliest")
        orders.write(["old"] * 5)
        cluster.wait_until_in_sync()
        follower.stop()
        orders.write(["lost"] * 5)
        reader = member(cluster, "orders")
        with running(reader, handle, order="partition", tries=2, retry_delay="1h"):
            eventually(lambda: len(seen) == 9)
            if not notices:
                reader.pause(reader.assignment())
            leader.kill()
            follower.start()
            orders.write(["new"] * 10)
            leader.start()
            eventually(lambda: not notices or reader.metrics()["records_total"] >= 20)
        with member(cluster, "orders") as reader:
            reader.run(handle, until_empty=True)
    assert seen.count(b"new") == 10


def fail_and_leave(reader):
    with pytest.raises(ZeroDivisionError):
        reader.run(lambda record: 1 / (record.offset - 5), until_empty=True)
    poller_of(reader).core.expect_poll(0)
    eventually(lambda: not reader.assignment())


@pytest.mark.parametrize("settings", [{}, {"enable_auto_commit": False}, PROTOCOLS["eager"]])
def test_a_seek_works_after_a_failed_run_has_left_its_group(cluster, topic, settings):
    seen = []
    with cluster.consumer(topic, group=topic, **settings) as reader:
        fail_and_leave(reader)
        reader.seek((topic, 0), 6)
        reader.commit()
        assert committed(cluster, topic) == 6
        reader.run(lambda record: seen.append(record.offset), until_empty=True)
    assert seen == [6, 7, 8, 9]


def test_the_position_is_known_after_a_failed_run(cluster, topic):
    with member(cluster, topic) as reader:
        fail_and_leave(reader)
        assert reader.position((topic, 0)) == 5


def test_a_seek_names_the_cause_if_another_member_has_taken_over(cluster, topic):
    with member(cluster, topic) as reader:
        fail_and_leave(reader)
        poller_of(reader).call_seconds = 0.2
        with member(cluster, topic) as other:
            eventually(lambda: other.poll(0.1))
            with pytest.raises(ValueError, match="after its failed run"):
                reader.seek((topic, 0), 6)


async def test_the_first_argument_may_be_a_list_of_addresses(cluster, topic):
    addresses = [cluster.bootstrap_servers] * 2
    with pabal.Consumer(addresses, topic) as reader:
        assert reader.assignment() == [(topic, 0)]
    async with aio.Consumer(tuple(addresses), [topic]) as reader:
        assert reader.assignment() == [(topic, 0)]
