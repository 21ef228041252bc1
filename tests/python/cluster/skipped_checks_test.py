"""An advance of the clock skips periodic checks, and leaves what running all of them leaves."""

import random
import re
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime

import confluent_kafka
import pytest

import pabal
from python.admin.links.clusters import small_cluster
from support.clients_world import read
from support.seed import SEED, seeds
from support.wire import Wire
from support.wire_requests import settled

MINUTE, HOUR = 60_000, 3_600_000
EVENTS = re.compile(
    "deleted records by retention|compacted a log|aborted a transaction|deleted before a share"
)
both_ways = pytest.mark.parametrize(
    "skips", [True, pytest.param(False, marks=pytest.mark.exhaustive)], ids=["skipping", "stepping"]
)


class History(ExitStack):
    """Random work between advances of whole hours.

    Each limit is some hours and its own few minutes. So no two things fall due together, and the
    real time that a run takes moves nothing past a check.
    """

    def __init__(self, seed: int, brokers: int, skips: bool) -> None:
        super().__init__()
        self.draw = random.Random(f"{SEED} {seed}")
        self.began = time.time() * 1000
        config = {
            "offsets.retention.minutes": self.limit(5) // MINUTE,
            "transactional.id.expiration.ms": self.limit(5),
            "producer.id.expiration.ms": self.limit(2),
            "pabal.coordinator.cache.bytes": [1 << 20, 0][seed % 2],
            "pabal.shards": [1, 2][seed // 2 % 2],
        }
        self.cluster = self.enter_context(small_cluster(brokers, config=config))
        self.cluster.clock._skips_checks = skips
        self.admin = self.enter_context(self.cluster.admin())
        compacted = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01}
        topics = {
            "jobs": {"retention.ms": self.limit(12)},
            "aged": {"retention.ms": self.limit(17)},
            "sized": {"retention.ms": self.limit(22), "retention.bytes": 400},
            "table": compacted | {"delete.retention.ms": self.limit(4)},
            "lagged": compacted | {"min.compaction.lag.ms": self.limit(3)},
            "both": compacted
            | {
                "cleanup.policy": "compact,delete",
                "min.cleanable.dirty.ratio": 1,
                "max.compaction.lag.ms": self.limit(28),
                "retention.ms": self.limit(32) + 3 * HOUR,
            },
        }
        self.topics = [
            self.cluster.create_topic(name, config=settings | {"segment.ms": 30 * MINUTE})
            for name, settings in topics.items()
        ]
        self.count = 0

    def limit(self, minutes: int) -> int:
        return self.draw.randint(1, 6) * HOUR + minutes * MINUTE

    def name(self, kind: str) -> str:
        self.count += 1
        return f"{kind}-{self.count}"

    def write(self, topic: pabal.Topic) -> None:
        values = self.draw.choices(["tea", None], k=3)
        topic.write(values, keys=self.draw.choices("abc", k=3))

    def commit(self) -> str:
        group = self.name("till")
        self.admin.alter_group_offsets(group, {("aged", 0): 0})
        return group

    def join_and_fall_silent(self) -> None:
        group = self.commit()
        coordinator = self.cluster.broker(self.admin.describe_group(group).coordinator)
        wire = self.enter_context(Wire(int(coordinator.address.rpartition(":")[2])))
        request = {"group_id": group, "protocol_type": "other", "protocols": [{"name": "any"}]}
        joined = settled(wire, "join_group", 0, session_timeout=8 * MINUTE, **request)
        member = {name: joined[name] for name in ("member_id", "generation_id")}
        assert wire.ask("sync_group", 0, group_id=group, **member)["error_code"] == "none"

    def abandon_a_transaction(self) -> None:
        producer = self.cluster.producer(
            transactional_id=self.name("till"), transaction_timeout_ms=7 * MINUTE
        )
        self.callback(producer.close)
        producer.begin_transaction()
        producer.send(self.draw.choice(["aged", "table"]), b"void", key=b"a").result()

    def put_off_a_job(self) -> None:
        self.topics[0].write(["mail"])
        with self.cluster.queue("jobs", group=self.name("workers")) as queue:
            queue.poll(timeout=20, max_records=1)[0].release(delay=self.limit(40) / 1000)

    def run(self) -> Iterator[dict[str, object]]:
        """Yields the state after each advance."""
        rare = [self.commit, self.join_and_fall_silent, self.abandon_a_transaction]
        actions = [*rare, self.put_off_a_job] * 2
        self.draw.shuffle(actions)
        for action in actions:
            for topic in self.draw.sample(self.topics[1:], 4):
                self.write(topic)
            action()
            self.cluster.clock.advance(hours=self.draw.choice([1, 1, 2, 3, 8]))
            yield self.state()

    def state(self) -> dict[str, object]:
        groups = sorted((group.id, group.state) for group in self.admin.list_groups())
        producers = self.admin.describe_producers([(topic.name, 0) for topic in self.topics])
        state: dict[str, object] = {
            "groups": groups,
            "offsets": {group: self.admin.list_group_offsets(group) for group, _ in groups},
            "transactions": sorted((one.id, one.state) for one in self.admin.list_transactions()),
            "producers": {partition: len(each) for partition, each in producers.items()},
            "expiry": sorted(self.coordinators_records()),
            "events": self.events(),
        }
        for topic in self.topics:
            files = topic.leader().directory.glob(f"{topic.name}-0/*.log*")
            records = [(row.offset, row.key, row.value) for row in topic.read()]
            state[topic.name] = topic.offsets(), records, sorted(file.name for file in files)
        return state

    def coordinators_records(self) -> Iterator[tuple[int, bytes, bool]]:
        """When members, offsets and transactions came and went, to five minutes.

        Each check renews the record of a group whose silent member is still connected, so only a
        group's first two records count: when it became stable, and when empty.
        """
        names = {"__consumer_offsets", "__transaction_state"}
        counts: Counter[bytes] = Counter()
        for topic in map(self.cluster.topic, names & {*self.admin.list_topics(internal=True)}):
            for row in topic.read(key_deserializer="bytes", value_deserializer="bytes"):
                if b"till" in row.key:
                    age = row.timestamp - self.began
                    is_group = row.key.startswith(b"\0\2") and row.value is not None
                    counts[row.key] += is_group
                    if not is_group or counts[row.key] <= 2:
                        yield int(age // (5 * MINUTE)), row.key, row.value is None

    def events(self) -> list[str]:
        """In their order. With several brokers, it is chance which of them deletes first."""
        if len(self.cluster.brokers) > 1:
            return []
        lines = filter(EVENTS.search, self.cluster.broker(0).log_tail(500))
        return [line.partition(" bytes_before")[0] for line in lines]


def compare(seed: int, brokers: int) -> None:
    with History(seed, brokers, skips=False) as history:
        expected = list(history.run())
    with History(seed, brokers, skips=True) as history:
        for step, state in enumerate(history.run()):
            assert state == expected[step], f"after advance {step}"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(1, of=12, first=1))
def test_the_same_things_expire_in_the_same_order(seed: int) -> None:
    compare(seed, brokers=1)


@pytest.mark.parametrize("seed", seeds(0, of=4))
def test_the_same_things_expire_on_three_brokers(seed: int) -> None:
    compare(seed, brokers=3)


def test_a_century_passes_on_three_brokers() -> None:
    """Running every check would take two days."""
    with History(0, brokers=3, skips=True) as history:
        history.write(history.topics[1])
        history.commit()
        history.abandon_a_transaction()
        history.put_off_a_job()
        history.cluster.clock.advance(days=36_500)
        assert len(history.topics[0]) == len(history.topics[1]) == 0
        assert [group.type for group in history.admin.list_groups()] == ["share"]
        assert history.admin.list_transactions() == []


def test_the_clock_ends_in_2262() -> None:
    last = datetime(2262, 4, 1, tzinfo=UTC).timestamp()
    with small_cluster() as cluster:
        for share in (3, 2, 1):
            cluster.clock.advance((last - cluster.clock.timestamp() / 1000) / share)
        with pytest.raises(ValueError, match="beyond April 2262"):
            cluster.clock.advance(days=30)
        orders = cluster.create_topic("orders")
        orders.write(["tea"])
        assert [row.timestamp / 1000 for row in orders.read()] == [pytest.approx(last, abs=3600)]


@contextmanager
def repeating(step: Callable[[], object]) -> Iterator[None]:
    stop = threading.Event()

    def repeat() -> None:
        while not stop.is_set():
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@both_ways
@pytest.mark.parametrize("is_live", [True, False], ids=["live", "silent"])
def test_a_connected_consumer_keeps_its_offsets(skips: bool, is_live: bool) -> None:
    with small_cluster(config={"offsets.retention.minutes": 3 * 24 * 60}) as cluster:
        cluster.clock._skips_checks = skips
        cluster.create_topic("orders", config={"retention.ms": -1}).write(["tea"])
        settings = {
            "bootstrap.servers": cluster.bootstrap_servers,
            "group.id": "tills",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "session.timeout.ms": 5 * MINUTE,
            "heartbeat.interval.ms": 100 if is_live else 4 * MINUTE,
        }
        consumer = confluent_kafka.Consumer(settings)
        consumer.subscribe(["orders"])
        consumer.commit(consumer.poll(20), asynchronous=False)
        with repeating(lambda: consumer.poll(0.05)), cluster.admin() as admin:
            cluster.clock.advance(days=random.Random(SEED).uniform(3.1, 4))
            assert admin.list_group_offsets("tills") == {("orders", 0): 1}
        consumer.close()


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_consumer_does_not_join_again_for_each_session(protocol: str) -> None:
    request = {"classic": "JoinGroup", "consumer": "ConsumerGroupHeartbeat"}[protocol]
    with small_cluster() as cluster:
        orders = cluster.create_topic("orders", config={"retention.ms": -1})
        orders.write(["tea"])
        settings = {"group": "tills", "since": "earliest", "group_protocol": protocol}
        with cluster.consumer("orders", **settings) as consumer:
            assert read(consumer, 1)
            cluster.clear_requests()
            with repeating(lambda: consumer.poll(0.05)):
                cluster.clock.advance(days=6)
            assert len(cluster.requests(request)) < 50  # Of 11,520 sessions.
            orders.write(["mate"])
            while read(consumer, 1)[0].value != b"mate":
                pass


@both_ways
def test_a_running_worker_gets_its_retries_before_retention_deletes_them(skips: bool) -> None:
    retried = set()

    def work() -> None:
        for job in queue.poll(0.05):
            retried.add(job.offset)
            job.accept()

    with small_cluster() as cluster:
        cluster.clock._skips_checks = skips
        jobs = cluster.create_topic("jobs", retention="3d")
        jobs.write(["mail"] * 3)
        with cluster.queue("jobs", group="workers") as queue:
            for hours in random.Random(SEED).sample(range(1, 30), 3):
                queue.poll(timeout=20, max_records=1)[0].release(delay=hours * 3600)
            with repeating(work):
                cluster.clock.advance(days=3.1)
        assert (retried, len(jobs)) == ({0, 1, 2}, 0)


@pytest.mark.parametrize("is_controller", [True, False])
def test_offsets_expire_although_their_coordinator_was_just_killed(is_controller: bool) -> None:
    with small_cluster(3) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders")
        for group in "abc":  # One for each broker.
            admin.alter_group_offsets(group, {("orders", 0): 0})
        controller = cluster.controller().id
        cluster.broker(controller if is_controller else (controller + 1) % 3).kill()
        cluster.clock.advance(days=8)
        assert admin.list_offsets_by_group(list("abc")) == {group: {} for group in "abc"}


def test_a_link_keeps_the_offsets_that_it_copies() -> None:
    with small_cluster() as source, small_cluster() as copy, copy.admin() as admin:
        source.create_topic("orders")
        source.group("tills").reset("orders", to="earliest")
        copy.link(source, topics=".*", groups=".*").wait_until_in_sync()
        copy.clock.advance(days=30)
        assert admin.list_group_offsets("tills") == {("orders", 0): 0}
        assert all(row.value is not None for row in copy.topic("__consumer_offsets").read())
