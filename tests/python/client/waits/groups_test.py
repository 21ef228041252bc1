"""A group that listens misses no record, and one that has committed has no record left."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager, nullcontext
from functools import partial

import aiokafka
import confluent_kafka
import kafka
import pytest

import pabal
from pabal import Cluster, Topic
from pabal.cluster._cluster import parts_of

pytestmark = [pytest.mark.pabal_cluster(fresh=True), pytest.mark.pabal_topic(partitions=3)]

# Each consumer starts at "latest", and yields the number of records of each poll.
Polls = Callable[[str, str, str], Iterator[int]]


def of_confluent(servers: str, topic: str, group: str, protocol: str = "classic") -> Iterator[int]:
    settings = {"group.id": group, "group.protocol": protocol, "fetch.wait.max.ms": 20}
    with closing(confluent_kafka.Consumer({"bootstrap.servers": servers, **settings})) as consumer:
        consumer.subscribe([topic])
        while True:
            yield sum(not one.error() for one in consumer.consume(10, 0.02))


def of_kafka_python(servers: str, topic: str, group: str) -> Iterator[int]:
    settings = {"bootstrap_servers": servers, "group_id": group, "fetch_max_wait_ms": 20}
    with closing(kafka.KafkaConsumer(topic, **settings)) as consumer:
        while True:
            # kafka-python 3.0 may lose its assignment if a poll ends while it joins.
            yield sum(map(len, consumer.poll(20 if consumer.assignment() else 60_000).values()))


def of_aiokafka(servers: str, topic: str, group: str) -> Iterator[int]:
    async def start() -> aiokafka.AIOKafkaConsumer:
        settings = {"bootstrap_servers": servers, "group_id": group, "fetch_max_wait_ms": 20}
        return await aiokafka.AIOKafkaConsumer(topic, **settings).__aenter__()

    with closing(asyncio.new_event_loop()) as loop:
        consumer = loop.run_until_complete(start())
        try:
            while True:
                batches = loop.run_until_complete(consumer.getmany(timeout_ms=20))
                yield sum(map(len, batches.values()))
        finally:
            loop.run_until_complete(consumer.stop())


def of_pabal(servers: str, topic: str, group: str) -> Iterator[int]:
    settings = {"group": group, "auto_offset_reset": "latest", "fetch_max_wait_ms": 20}
    with pabal.Consumer(topic, bootstrap_servers=servers, **settings) as consumer:
        while True:
            yield len(consumer.poll(0.02))


@contextmanager
def running(polls: Polls, cluster: Cluster, topic: Topic, group: str) -> Iterator[list[int]]:
    counts: list[int] = []
    stop = threading.Event()

    def run() -> None:
        with closing(polls(cluster.bootstrap_servers, topic.name, group)) as steps:
            while not stop.is_set():
                counts.append(next(steps))

    with ThreadPoolExecutor(1) as pool:
        ended = pool.submit(run)
        try:
            yield counts
        finally:
            cluster.heal()
            stop.set()
            ended.result()


def check_listening(polls: Polls, cluster: Cluster, topic: Topic, held: str) -> None:
    group = cluster.group("kitchen")
    release = threading.Event()
    fault = cluster.before(held, do=release.wait)
    with running(polls, cluster, topic, group.id) as counts:
        try:
            fault.wait()
            with pytest.raises(TimeoutError, match="did not listen"):
                group.wait_until_listening(timeout=0.1)
        finally:
            release.set()
        group.wait_until_listening()
        for partition in range(3):
            topic.write(["tea"], partition=partition)
        cluster.wait_until(lambda: sum(counts) == 3)
        cluster.clear_requests()  # As for a consumer that an earlier test has started.
        pabal.Cluster.connect(cluster.bootstrap_servers).group(group.id).wait_until_listening(topic)
    assert not parts_of(cluster).fault_table.file.faults()


LIBRARIES = [of_confluent, of_kafka_python, of_aiokafka, of_pabal]


@pytest.mark.parametrize("polls", [*LIBRARIES, partial(of_confluent, protocol="consumer")])
def test_a_consumer_at_latest_misses_nothing(
    pabal_cluster: Cluster, pabal_topic: Topic, polls: Polls
) -> None:
    check_listening(polls, pabal_cluster, pabal_topic, "ListOffsets")


@pytest.mark.parametrize(
    ("polls", "held"), list(zip(LIBRARIES, ["OffsetFetch", "ListOffsets"] * 2, strict=True))
)
def test_the_fetches_of_another_group_do_not_count(
    pabal_cluster: Cluster, pabal_topic: Topic, polls: Polls, held: str
) -> None:
    with running(polls, pabal_cluster, pabal_topic, "bar"):
        pabal_cluster.group("bar").wait_until_listening()
        check_listening(polls, pabal_cluster, pabal_topic, held)


def test_reasons_why_a_group_does_not_listen(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    group = pabal_cluster.group("kitchen")
    with running(of_pabal, pabal_cluster, pabal_topic, group.id):
        group.wait_until_listening()
        with pytest.raises(TimeoutError, match="did you mean kitchen"):
            pabal_cluster.group("kichen").wait_until_listening(timeout=0)
        with pytest.raises(TimeoutError, match=r"Stable with 1 member; .* while it polls"):
            group.wait_until_listening(members=2, timeout=0)
        with pytest.raises(TimeoutError, match="no member has bills-0"):
            group.wait_until_listening(pabal_cluster.create_topic("bills"), timeout=0)


def test_a_cluster_of_another_process_needs_committed_offsets(
    pabal_cluster: Cluster, pabal_topic: Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pabal._client.waits.loop.open_clusters", ())
    pabal_cluster.group("bar").reset(pabal_topic.name, to="latest")
    with running(of_confluent, pabal_cluster, pabal_topic, "bar"):
        pabal_cluster.group("bar").wait_until_listening()
    refused = pytest.raises(RuntimeError, match=r"call group\.reset")
    with running(of_confluent, pabal_cluster, pabal_topic, "kitchen"), refused:
        pabal_cluster.group("kitchen").wait_until_listening(timeout=3600)


def test_commits(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    group = pabal_cluster.group("kitchen")
    settings = {"group": group.id, "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    with pabal_cluster.consumer(pabal_topic.name, **settings) as consumer:
        assert list(consumer.read()) == []
        with pytest.raises(TimeoutError, match="has committed no record"):
            group.wait_until_committed(timeout=0)
        with pabal_cluster.producer(transactional_id="till") as producer, producer.transaction():
            producer.send_many(pabal_topic.name, [b"tea", b"mate"], partition=1)
        with pytest.raises(TimeoutError, match="-1 has no commit"):
            group.wait_until_committed(timeout=0)
        consumer.commit({(pabal_topic.name, 1): 1})
        with pytest.raises(TimeoutError, match="-1 has the commit 1"):
            group.wait_until_committed(timeout=0)
        consumer.commit({(pabal_topic.name, 1): 2})  # Before the transaction's marker.
    group.wait_until_committed(pabal_topic)
    with pytest.raises(TimeoutError, match="no record of bills"):
        group.wait_until_committed(pabal_topic, "bills", timeout=0)


def test_a_share_group(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    def work(_servers: str, topic: str, group: str) -> Iterator[int]:
        with pabal_cluster.queue(topic, group=group) as queue:
            while True:
                queue.run(lambda job: None, until_empty=True)
                yield 0

    with running(work, pabal_cluster, pabal_topic, "cooks"):
        pabal_cluster.group("cooks").wait_until_listening()
        pabal_topic.write(["tea"])
        pabal_cluster.group("cooks").wait_until_committed()
        assert pabal_cluster.group("cooks").lag == 0


def test_a_commit_that_skips_future_records(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    pabal_topic.write(["tea"], partition=0)
    with pabal_cluster.consumer(pabal_topic, group="kitchen", enable_auto_commit=False) as consumer:
        list(consumer.read())
        consumer.commit({(pabal_topic.name, 0): 2})
    with pytest.raises(TimeoutError, match="-0 has the commit 2 and ends at 1"):
        pabal_cluster.group("kitchen").wait_until_committed(timeout=0)


def test_the_fetches_of_a_consumer_without_a_group_do_not_count(
    pabal_cluster: Cluster, pabal_topic: Topic
) -> None:
    settings = {"bootstrap.servers": pabal_cluster.bootstrap_servers, "fetch.wait.max.ms": 10}
    with closing(confluent_kafka.Consumer({**settings, "group.id": "never-joined"})) as other:
        other.assign([confluent_kafka.TopicPartition(pabal_topic.name, at, 0) for at in range(3)])
        pabal_cluster.wait_until(lambda: pabal_cluster.requests("Fetch"))
        check_listening(of_confluent, pabal_cluster, pabal_topic, "ListOffsets")


@contextmanager
def subscriber(
    cluster: Cluster, topics: list[str], protocol: str = "classic"
) -> Iterator[confluent_kafka.Consumer]:
    """A member of the group kitchen that has committed the record in orders, and no other."""
    settings = {"group.id": "kitchen", "group.protocol": protocol, "enable.auto.commit": False}
    settings |= {"bootstrap.servers": cluster.bootstrap_servers, "auto.offset.reset": "earliest"}
    cluster.create_topic("orders").write(["tea"])
    with closing(confluent_kafka.Consumer({**settings, "fetch.wait.max.ms": 20})) as consumer:
        consumer.subscribe(topics)
        order = next(record for record in consumer.consume(2, 60) if record.topic() == "orders")
        consumer.commit(order, asynchronous=False)
        yield consumer


@pytest.mark.parametrize(
    ("protocol", "topics"), [("classic", ["orders", "refunds"]), ("consumer", ["^(orders|ref.*)"])]
)
def test_a_subscription_counts_in_any_state(
    pabal_cluster: Cluster, pabal_topic: Topic, protocol: str, topics: list[str]
) -> None:
    pabal_cluster.create_topic("refunds").write(["tea"])
    with subscriber(pabal_cluster, topics, protocol) as consumer:
        for change in (bool, partial(pabal_cluster.rebalance, "kitchen")):
            change()
            with pytest.raises(TimeoutError, match=r"refunds-0 has no commit.*inputs="):
                pabal_topic.assert_count(0, after="kitchen", timeout=0)
            pabal_topic.assert_count(0, after="kitchen", inputs=["orders"])
        consumer.close()
    with pytest.raises(TimeoutError, match=r"refunds-0 has no commit.*inputs="):
        pabal_topic.assert_count(0, after="kitchen", timeout=0)
    with pytest.raises(TimeoutError, match=r"refunds-0 has no commit.*inputs="):
        pabal_cluster.group("kitchen").wait_until_committed(timeout=0)
    with pytest.raises(TimeoutError, match="refunds-0 has no commit"):
        pabal_cluster.group("kitchen").wait_until_committed("orders", "refunds", timeout=0)


def test_a_wait_outlasts_a_restart_before_the_first_commit(pabal_cluster: Cluster) -> None:
    pabal_cluster.create_topic("refunds").write(["tea"])
    with subscriber(pabal_cluster, ["orders", "refunds"]):
        kitchen = pabal_cluster.group("kitchen")
    with ThreadPoolExecutor() as pool, pabal_cluster.admin() as admin:
        waiting = pool.submit(kitchen.wait_until_committed)
        assert wait([waiting], timeout=0.3).not_done
        admin.alter_group_offsets("kitchen", {("refunds", 0): 1})
        waiting.result()


@pytest.mark.parametrize(
    ("name", "is_input"), [("changelog__kitchen--orders", False), ("menu-changelog", True)]
)
def test_its_own_changelog_is_no_input(pabal_cluster: Cluster, name: str, is_input: bool) -> None:
    pabal_cluster.create_topic(name, compact=True).write([{"id": 1}], key="id")
    outcome = pytest.raises(TimeoutError, match=name) if is_input else nullcontext()
    with subscriber(pabal_cluster, ["orders", name]), outcome:
        pabal_cluster.group("kitchen").wait_until_committed(timeout=0)


def test_skipped_input_does_not_pass_in_silence(pabal_cluster: Cluster, pabal_topic: Topic) -> None:
    parts_of(pabal_cluster).clients.note_listening("late")  # As in an earlier test.
    (orders := pabal_cluster.create_topic("orders")).write(["tea"])
    settings = {"group": "late", "auto_offset_reset": "latest", "fetch_max_wait_ms": 20}
    with pabal_cluster.consumer(orders, **settings) as consumer:
        pabal_cluster.wait_until(lambda: consumer.poll(0.01) or pabal_cluster.requests("Fetch"))
        consumer.commit({("orders", 0): 1})
        with pytest.raises(TimeoutError, match=r"has skipped input.*orders-0 at offset 1"):
            pabal_topic.assert_count(0, after="late", timeout=0)
        with pytest.raises(TimeoutError, match="has skipped input"):
            pabal_cluster.group("late").wait_until_committed(timeout=0)
        orders.write(["mate"])
        consumer.commit({("orders", 0): 2})
        with pytest.raises(AssertionError, match="has skipped input"):
            pabal_topic.assert_count(0, after="late")
        with pytest.raises(AssertionError, match="has skipped input"):
            pabal_cluster.group("late").wait_until_committed()


def test_a_timeline_that_opens_before_a_members_first_fetch_hides_no_fetch():
    with Cluster() as cluster, ThreadPoolExecutor() as threads:
        orders = cluster.create_topic("orders", partitions=1)
        orders.write(["tea", "cake"])

        def take_one(name):
            with cluster.consumer(orders, group="bills", client_id=name) as consumer:
                next(iter(consumer))

        with cluster.delay_response("OffsetFetch", "1h", client_id="ann") as held:
            first = threads.submit(take_one, "ann")
            held.wait()
            # From now on, the brokers look up the process of each client.
            with cluster.timeline():
                pass
        first.result()
        take_one("bob")
        cluster.group("bills").wait_until_committed()
