"""Fail-over in clusters of several brokers: clients continue and lose no acknowledged record."""

from __future__ import annotations

import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

import pabal
from pabal import errors
from pabal.cluster._process import server_program
from support.housekeeping import RARE_HOUSEKEEPING
from support.kafka import free_ports

DOCS = Path(__file__).parents[3] / "docs"
SERVERS = (DOCS / "guides/servers.md").read_text(encoding="utf-8")
ISOLATIONS = pytest.mark.parametrize("isolation", ["thread", "process"])
PATIENCE = 60.0


def with_ports(text: str, ports: dict[str, int]) -> str:
    """Replaces ports in one pass, because a new port may contain the digits of an old one."""
    return re.sub("|".join(ports), lambda old: str(ports[old[0]]), text)


class Traffic:
    """A producer that runs in the background and records which values were acknowledged."""

    def __init__(self, servers: str, topic: str, partitions: int) -> None:
        from confluent_kafka import Producer

        self._producer = Producer(
            {
                "bootstrap.servers": servers,
                "acks": "all",
                "enable.idempotence": True,
                "linger.ms": 1,
                # While one partition is stuck, the others need no more than this.
                "queue.buffering.max.messages": 200,
                "message.timeout.ms": int(PATIENCE * 1000),
                # Give up soon on a broker that does not respond.
                "request.timeout.ms": 2000,
                "socket.timeout.ms": 4000,
                # After a request timeout, librdkafka does not look for a new leader by itself.
                "topic.metadata.refresh.interval.ms": 500,
            }
        )
        self._topic = topic
        self._partitions = partitions
        self._over = threading.Event()
        self._advanced = threading.Condition()
        self._thread = threading.Thread(target=self._run)
        self.acknowledged: dict[int, list[int]] = {index: [] for index in range(partitions)}
        self.failures: list[str] = []
        self._thread.start()

    def _run(self) -> None:
        number = 0
        while not self._over.is_set():
            partition = number % self._partitions
            try:
                self._producer.produce(
                    self._topic,
                    str(number).encode(),
                    partition=partition,
                    on_delivery=self._on_delivery(number, partition),
                )
                number += 1
            except BufferError:
                self._producer.poll(0.1)
            self._producer.poll(0.001)
        self._producer.flush(PATIENCE)

    def _on_delivery(self, number: int, partition: int) -> Callable[[object, object], None]:
        return lambda error, _: self._delivered(error, number, partition)

    def _delivered(self, error: object, number: int, partition: int) -> None:
        with self._advanced:
            if error is not None:
                self.failures.append(str(error))
            else:
                self.acknowledged[partition].append(number)
            self._advanced.notify_all()

    def wait_for_more(self, each: int = 20) -> None:
        """Waits until every partition has that many more acknowledgements."""
        with self._advanced:
            goal = {index: len(seen) + each for index, seen in self.acknowledged.items()}
            assert self._advanced.wait_for(
                lambda: all(len(self.acknowledged[i]) >= goal[i] for i in goal), PATIENCE
            ), f"no new acknowledgements; failures: {self.failures[:3]}"

    def end(self) -> None:
        self._over.set()
        self._thread.join(2 * PATIENCE)
        assert not self._thread.is_alive()


@contextmanager
def traffic(cluster: pabal.Cluster, topic: pabal.Topic) -> Iterator[Traffic]:
    under_way = Traffic(cluster.bootstrap_servers, topic.name, topic.partitions)
    try:
        under_way.wait_for_more()
        yield under_way
        under_way.wait_for_more()
    finally:
        under_way.end()
    assert under_way.failures == []
    found = everything(cluster, topic)
    # With an idempotent producer, acks=all and no failures, the log equals the acknowledged values.
    assert found == under_way.acknowledged


def everything(cluster: pabal.Cluster, topic: pabal.Topic) -> dict[int, list[int]]:
    """Reads all records of a topic; returns the values of each partition."""
    from confluent_kafka import Consumer, TopicPartition

    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap_servers,
            "group.id": "unused",
            "enable.auto.commit": False,
            "auto.offset.reset": "error",
            "fetch.wait.max.ms": 10,  # The next partition waits for the last fetch of this one.
        }
    )
    found: dict[int, list[int]] = {}
    try:
        for index in range(topic.partitions):
            place = TopicPartition(topic.name, index, 0)
            end = consumer.get_watermark_offsets(place, timeout=PATIENCE)[1]
            consumer.assign([place])
            found[index] = []
            while len(found[index]) < end:
                message = consumer.poll(PATIENCE)
                assert message is not None, f"no record from partition {index}, which ends at {end}"
                assert message.error() is None, str(message.error())
                found[index].append(int(message.value()))
    finally:
        consumer.close()
    return found


@ISOLATIONS
def test_three_brokers_form_a_cluster(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        assert [broker.id for broker in cluster.brokers] == [0, 1, 2]
        assert len(set(cluster.bootstrap_servers.split(","))) == 3
        assert cluster.controller().is_running
        topic = cluster.create_topic("orders", partitions=6)
        assert {state.leader for state in topic.describe()} == {0, 1, 2}
        for state in topic.describe():
            assert set(state.replicas) == {0, 1, 2}
            assert set(state.isr) == {0, 1, 2}
        cluster.wait_until_in_sync()
        assert "orders" in cluster._repr_html_()


@ISOLATIONS
def test_no_acknowledged_record_is_lost_when_a_leader_is_killed(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic) as under_way:
            victim = topic.leader(0)
            victim.kill()
            under_way.wait_for_more()
            assert topic.leader(0) is not victim
            victim.restart()
            cluster.wait_until_in_sync()
            under_way.wait_for_more()


@ISOLATIONS
def test_no_acknowledged_record_is_lost_when_the_active_controller_is_killed(
    isolation: str,
) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic) as under_way:
            victim = cluster.controller()
            victim.kill()
            under_way.wait_for_more()
            assert cluster.controller() is not victim
            cluster.create_topic("later", partitions=2)


@ISOLATIONS
def test_a_rolling_restart_loses_no_records(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic) as under_way:
            for broker in cluster.brokers:
                broker.restart()
                cluster.wait_until_in_sync()
                under_way.wait_for_more()


@ISOLATIONS
def test_a_paused_leader_is_replaced_and_rejoins(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic) as under_way:
            paused = topic.leader(0)
            paused.pause()
            assert paused.is_paused
            under_way.wait_for_more()
            paused.resume()
            cluster.wait_until_in_sync()
            under_way.wait_for_more()


def test_a_partitioned_leader_is_replaced_and_rejoins() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic) as under_way:
            lonely = topic.leader(0).id
            others = [broker.id for broker in cluster.brokers if broker.id != lonely]
            cluster.partition([lonely], others)
            under_way.wait_for_more()
            cluster.heal()
            cluster.wait_until_in_sync()


def test_a_one_way_partition_heals() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic) as under_way:
            cluster.partition([0], [1, 2], one_way=True)
            under_way.wait_for_more()
            cluster.heal()
            cluster.partition([1, 2], [0], one_way=True)
            under_way.wait_for_more()
            cluster.heal()
            cluster.wait_until_in_sync()


def test_a_forwarded_request_takes_effect_once_after_a_partition() -> None:
    with pabal.Cluster(brokers=3) as cluster, cluster.admin() as any_admin:
        controller = any_admin.describe_quorum().leader
        asked = cluster.broker((controller + 1) % 3)
        with pabal.Admin(asked.address) as admin, ThreadPoolExecutor() as pool:
            admin.describe_quorum()  # Opens the broker's connection to the controller.
            cluster.partition([controller], [asked.id], one_way=True)
            creation = pool.submit(admin.create_topic, "orders", timeout=PATIENCE)
            while not any("role=prospective" in line for line in asked.log_tail()):
                time.sleep(0.01)
            cluster.heal()
            creation.result()
            assert admin.list_topics() == ["orders"]


def test_a_network_delay_delays_acknowledgements() -> None:
    from confluent_kafka import Producer

    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", partitions=1)
        producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "acks": "all"})

        def seconds_of_one() -> float:
            began = time.monotonic()
            producer.produce(topic.name, b"x")
            assert producer.flush(PATIENCE) == 0
            return time.monotonic() - began

        seconds_of_one()
        cluster.delay(0.1)
        assert seconds_of_one() >= 0.1
        cluster.heal()
        cluster.wait_until_in_sync()
        seconds_of_one()


def test_nothing_is_acknowledged_without_a_majority() -> None:
    from confluent_kafka import Producer

    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", partitions=1)
        cluster.broker(0).kill()
        cluster.broker(1).kill()
        acknowledged: list[bool] = []
        producer = Producer(
            {
                "bootstrap.servers": cluster.bootstrap_servers,
                "acks": "all",
                "message.timeout.ms": 1500,
            }
        )
        producer.produce(
            topic.name, b"x", on_delivery=lambda error, _: acknowledged.append(error is None)
        )
        assert producer.flush(PATIENCE) == 0
        assert acknowledged == [False]
        with pytest.raises((errors.PabalError, TimeoutError)):
            cluster.create_topic("later", timeout=1.0)
        cluster.start()
        cluster.wait_until_in_sync()
        cluster.create_topic("afterwards")
        with traffic(cluster, cluster.create_topic("again", partitions=2)):
            pass


@ISOLATIONS
def test_a_cluster_restarts_from_its_data_directory(tmp_path: Path, isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation, data_dir=tmp_path) as cluster:
        cluster_id = cluster.cluster_id
        topic = cluster.create_topic("kept", partitions=3)
        with traffic(cluster, topic):
            pass
        kept = everything(cluster, topic)
    with pabal.Cluster(brokers=3, isolation=isolation, data_dir=tmp_path) as cluster:
        assert cluster.cluster_id == cluster_id
        assert everything(cluster, cluster.topic("kept")) == kept


@ISOLATIONS
def test_an_added_broker_gets_partitions(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        added = cluster.add_broker()
        assert added.id == 3
        topic = cluster.create_topic("wide", partitions=8, replication_factor=3)
        assert any(3 in state.replicas for state in topic.describe())
        with traffic(cluster, topic):
            pass


def test_advancing_the_clock_deletes_old_segments() -> None:
    config = {**RARE_HOUSEKEEPING, "log.retention.check.interval.ms": 300_000}
    with pabal.Cluster(brokers=3, config=config) as cluster:
        topic = cluster.create_topic(
            "short",
            partitions=1,
            config={"retention.ms": 3_600_000, "segment.ms": 600_000},
        )
        with traffic(cluster, topic):
            pass
        assert topic.offsets()[0][0] == 0
        cluster.clock.advance(hours=24)
        deadline = time.monotonic() + PATIENCE
        while topic.offsets()[0][0] == 0 and time.monotonic() < deadline:
            cluster.clock.advance(minutes=10)
        start, end = topic.offsets()[0]
        assert 0 < start <= end


def test_the_clock_needs_thread_isolation() -> None:
    with pabal.Cluster(brokers=1, isolation="process") as cluster:
        with pytest.raises(RuntimeError, match='start the cluster with isolation="thread"'):
            cluster.clock.advance(hours=1)


def test_unknown_brokers_are_named() -> None:
    with pabal.Cluster(brokers=1) as cluster:
        with pytest.raises(IndexError, match="no broker 7"):
            cluster.partition([0], [7])
        with pytest.raises(IndexError, match="no broker 7"):
            cluster.broker(7)


def test_a_group_continues_after_its_coordinator_was_killed() -> None:
    from confluent_kafka import Consumer

    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", partitions=3)
        with traffic(cluster, topic):
            pass
        wanted = sum(end for _, end in topic.offsets())
        consumer = Consumer(
            {
                "bootstrap.servers": cluster.bootstrap_servers,
                "group.id": "readers",
                "auto.offset.reset": "earliest",
                "enable.auto.commit": False,
            }
        )
        try:
            consumer.subscribe([topic.name])
            seen: set[tuple[int, int]] = set()
            killed = False
            deadline = time.monotonic() + PATIENCE
            while len(seen) < wanted and time.monotonic() < deadline:
                for message in consumer.consume(10, timeout=1.0):
                    assert message.error() is None, str(message.error())
                    seen.add((message.partition(), message.offset()))
                if seen:
                    consumer.commit(asynchronous=False)
                if seen and not killed:
                    killed = True
                    cluster.broker(cluster.group("readers").coordinator).kill()
            assert len(seen) == wanted
        finally:
            consumer.close()


def test_the_properties_of_a_single_server_work(tmp_path: Path) -> None:
    """The first example of docs/guides/servers.md, on free ports."""
    text, *_ = re.findall(r"```properties\n(.*?)```", SERVERS, re.DOTALL)
    formatting, command = re.findall(r"```sh\n(pabal-server .*?)\n```", SERVERS, re.DOTALL)
    text = with_ports(text, dict(zip(("9092", "9093"), free_ports(2), strict=True)))
    properties = text.replace("/var/lib/pabal", str(tmp_path / "data"))
    (tmp_path / "server.properties").write_text(properties, encoding="utf-8")
    subprocess.run([server_program(), *formatting.split()[1:]], cwd=tmp_path, check=True)
    program, *arguments = command.split()
    assert program == "pabal-server"
    with subprocess.Popen(
        [str(server_program()), *arguments],
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as server:
        assert server.stdout is not None
        try:
            assert server.stdout.readline().startswith("ready ")
        finally:
            server.terminate()
    assert server.returncode == 0
