"""A consumer works only on the partitions that change, and overlooks none of them."""

import asyncio
import gc
import random
import weakref
from collections.abc import Iterator
from typing import Any

import pytest

import pabal
import pabal.aio
from pabal import errors
from pabal._client.consuming.consumer import poller_of
from pabal._client.running.window import Window
from support.clients_world import eventually, fresh, read

Partition = tuple[str, int]

SMALL_BUFFERS = {"buffer_memory": 4000, "max_partition_fetch_bytes": 1000}
FETCH_ERRORS = "FetchSessionIdNotFound", "InvalidFetchSessionEpoch", "NotLeaderOrFollower"


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(3) as running:
        yield running


@pytest.fixture
def producer(cluster: pabal.Cluster) -> Iterator[pabal.Producer]:
    with cluster.producer(linger_ms=0) as running:
        yield running


class History:
    """Random calls of a consumer, beside a model of what it has to return and commit."""

    def __init__(
        self, cluster: pabal.Cluster, producer: pabal.Producer, seed: int, **settings: Any
    ) -> None:
        self.cluster, self.producer, self.random = cluster, producer, random.Random(seed)
        self.name = fresh()
        self.topics = [cluster.create_topic(fresh(), 3, 2).name for _ in range(3)]
        self.ends = {(topic, index): 0 for topic in self.topics for index in range(3)}
        self.positions: dict[Partition, int] = {}
        self.paused: set[Partition] = set()
        self.consumer = cluster.consumer(
            group=self.name,
            client_id=self.name,
            since="earliest",
            retry_backoff_ms=5,
            fetch_max_wait_ms=50,
            **settings,
        )

    def some(self) -> Partition:
        return self.random.choice(sorted(self.positions))

    def write(self) -> None:
        topic, index = partition = self.random.choice(sorted(self.ends))
        for _ in range(self.random.choice([1, 1, 6])):
            self.producer.send(topic, bytes(600), partition=index).result()
            self.ends[partition] += 1

    def assign(self) -> None:
        partitions = self.random.sample(sorted(self.ends), self.random.randint(3, 9))
        self.consumer.assign(partitions)
        self.positions = {partition: self.positions.get(partition, 0) for partition in partitions}
        self.paused.intersection_update(partitions)

    def pause_or_resume(self) -> None:
        partition = self.some()
        (self.consumer.resume if partition in self.paused else self.consumer.pause)(partition)
        self.paused ^= {partition}

    def seek(self) -> None:
        partition = self.some()
        self.positions[partition] = self.random.randint(0, self.ends[partition])
        self.consumer.seek(partition, self.positions[partition])

    def disturb(self) -> None:
        fault = self.random.choice([*FETCH_ERRORS, "move", "move", "disconnect"])
        if fault == "move":
            self.cluster.move_leader(*self.some())
        elif fault == "disconnect":
            self.cluster.lose_response("Fetch", client_id=self.name)
        else:
            self.cluster.fail("Fetch", error=fault, times=1, client_id=self.name)

    def poll(self) -> None:
        self.note(self.consumer.poll(limit=2))

    def catch_up(self) -> None:
        wanted = self.positions.keys() - self.paused
        count = sum(self.ends[partition] - self.positions[partition] for partition in wanted)
        self.note(read(self.consumer, count))
        assert [late for late in wanted if self.positions[late] < self.ends[late]] == []

    def note(self, records: list[pabal.Record]) -> None:
        for record in records:
            partition = record.topic, record.partition
            assert partition not in self.paused
            assert record.offset == self.positions[partition]
            self.positions[partition] += 1

    def commit(self) -> None:
        self.consumer.commit()
        with self.cluster.admin() as admin:
            assert admin.list_group_offsets(self.name) == self.positions

    def await_automatic_commit(self) -> None:
        def is_committed() -> bool:
            self.note(self.consumer.poll(0.005))
            return admin.list_group_offsets(self.name) == self.positions

        with self.cluster.admin() as admin:
            eventually(is_committed)

    def commit_otherwise(self) -> None:
        if self.random.random() < 0.5:
            self.consumer.commit(wait=False)
        if self.random.random() < 0.5:
            self.consumer.commit({self.some(): 1000}, wait=self.random.random() < 0.5)

    def play(self, *further: Any) -> None:
        steps = [self.write, self.catch_up] * 3 + [self.poll, self.seek, self.pause_or_resume]
        for step in self.random.choices([*steps, *further], k=120):
            step()
        self.consumer.resume(list(self.paused))
        self.paused.clear()
        self.catch_up()
        assert self.consumer.metrics()["buffered_bytes"] == 0
        self.cluster.heal()


SEEDS = [0, 1, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(2, 12))]


@pytest.mark.parametrize("settings", [{}, SMALL_BUFFERS], ids=["default", "small buffers"])
@pytest.mark.parametrize("seed", SEEDS)
def test_no_partition_stalls(
    cluster: pabal.Cluster, producer: pabal.Producer, seed: int, settings: dict[str, int]
) -> None:
    history = History(cluster, producer, seed, enable_auto_commit=False, **settings)
    with history.consumer:
        history.assign()
        history.play(history.assign, history.disturb)


@pytest.mark.parametrize("is_automatic", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_the_group_has_all_positions_after_a_commit(
    cluster: pabal.Cluster, producer: pabal.Producer, seed: int, is_automatic: bool
) -> None:
    history = History(
        cluster, producer, seed, enable_auto_commit=is_automatic, auto_commit_interval_ms=1
    )
    with history.consumer as consumer:
        consumer.subscribe(history.topics)
        eventually(lambda: not consumer.poll(0.05) and len(consumer.assignment()) == 9)
        history.positions = {partition: consumer.position(partition) for partition in history.ends}
        commit = history.await_automatic_commit if is_automatic else history.commit
        history.play(commit, commit, history.commit_otherwise)


def written_topic(cluster: pabal.Cluster, producer: pabal.Producer, partitions: int) -> str:
    topic = cluster.create_topic(fresh(), partitions, 1).name
    for index in range(partitions):
        producer.send(topic, b"first", partition=index)
    producer.flush()
    return topic


def test_fetches_and_commits_leave_quiet_partitions_alone(
    cluster: pabal.Cluster, producer: pabal.Producer
) -> None:
    topic = written_topic(cluster, producer, 200)
    with cluster.consumer(topic, group=topic, since="earliest") as consumer:
        assert len(read(consumer, 200)) == 200
        core, changes = poller_of(consumer).core, []
        for _ in range(30):
            before = core.revision()
            producer.send(topic, b"tea", partition=0)
            assert len(read(consumer, 1)) == 1
            consumer.commit()
            changes.append(core.revision() - before)
        commits = cluster.requests("OffsetCommit", group=topic)
    # The medians, because the first fetches and new metadata concern all partitions.
    assert sorted(changes)[15] < 10
    assert sorted(len(commit.offsets) for commit in commits)[15] == 1


def test_a_refused_commit_is_raised_and_made_up_for(
    cluster: pabal.Cluster, producer: pabal.Producer
) -> None:
    topic = written_topic(cluster, producer, 4)
    with cluster.consumer(
        topic, group=topic, since="earliest", enable_auto_commit=False
    ) as consumer:
        assert len(read(consumer, 4)) == 4
        for _ in range(2):  # The second time, no position has changed.
            refusal = errors.GroupAuthorizationFailedError
            with cluster.fail("OffsetCommit", error=refusal, group=topic), pytest.raises(refusal):
                consumer.commit()
            consumer.commit()
            with cluster.admin() as admin:
                assert list(admin.list_group_offsets(topic).values()) == [1] * 4


def test_a_consumer_that_is_no_member_overwrites_the_offsets_of_others(
    cluster: pabal.Cluster, producer: pabal.Producer
) -> None:
    topic = written_topic(cluster, producer, 4)
    partitions = [(topic, index) for index in range(4)]
    with cluster.consumer(group=topic, since="earliest") as consumer, cluster.admin() as admin:
        consumer.assign(partitions)
        assert len(read(consumer, 4)) == 4
        consumer.commit()
        admin.alter_group_offsets(topic, dict.fromkeys(partitions, 0))
        consumer.commit()
        assert admin.list_group_offsets(topic) == dict.fromkeys(partitions, 1)


def test_a_run_leaves_finished_partitions_alone(
    cluster: pabal.Cluster, producer: pabal.Producer, monkeypatch: pytest.MonkeyPatch
) -> None:
    topic = written_topic(cluster, producer, 20)
    visited: list[int] = []
    handled: list[pabal.Record] = []
    advance = Window.advance

    def noting_advance(window: Window) -> object:
        visited.append(window.partition[1])
        return advance(window)

    def handle(record: pabal.Record) -> None:
        handled.append(record)
        if len(handled) == 25:
            visited.clear()
        if len(handled) == 30:
            consumer.stop()
        elif len(handled) >= 20:
            producer.send(topic, b"tea", partition=0).result()

    monkeypatch.setattr(Window, "advance", noting_advance)
    with cluster.consumer(topic, since="earliest") as consumer:
        consumer.run(handle)
    assert set(visited) == {0}


def test_an_event_loop_does_not_keep_a_consumer_that_has_waited(cluster: pabal.Cluster) -> None:
    async def main() -> None:
        consumer = pabal.aio.Consumer(cluster, cluster.create_topic(fresh()).name)
        assert await consumer.poll(0.05) == []
        core = weakref.ref(consumer._poller.core)
        del consumer
        gc.collect()
        assert core() is None

    asyncio.run(main())
