"""The topics in which workers, registries and stream programs keep their state."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

import pabal
from pabal import errors
from pabal.admin._internal_topics import table as tables
from pabal.admin._internal_topics.clients import Clients
from pabal.admin._internal_topics.table import Table, Values, Writes, latest_values
from pabal.connect import ConnectRecord, Rejected
from pabal.registry import Registry
from pabal.streams import col
from python.connect.samples import QUICK_BROKERS, Collect
from support.clients_world import fresh
from support.server_processes import Servers, start


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config=QUICK_BROKERS) as running:
        yield running


@pytest.fixture
def clients(cluster: pabal.Cluster) -> Iterator[Clients]:
    with closing(Clients(cluster.bootstrap_servers, {}, 60)) as opened:
        yield opened


@pytest.fixture
def table(clients: Clients) -> Iterator[Table[Values]]:
    with closing(Table[Values](clients, fresh(), {}, latest_values)) as opened:
        opened.prepare({}, opened.topic)
        yield opened


def put(table: Table[Values], key: bytes, value: bytes | None) -> Values:
    return table.change(table.topic, lambda _: [(key, value)], 60)


def counting_program(name: str) -> pabal.Streams:
    program = pabal.Streams(name)
    program.stream("drinks", str).group_by("value").agg(cups=col("value").len()).table("cups")
    return program


def test_rival_writers_lose_no_change(clients: Clients, table: Table[Values]) -> None:
    def count(_: int) -> None:
        with closing(Table[Values](clients, table.topic, {}, latest_values)) as own:
            own.change(table.topic, lambda old: [(b"cups", old.get(b"cups", b"") + b"|")], 60)

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(count, range(6)))
    assert table.read(60) == {b"cups": b"||||||"}


@pytest.mark.parametrize(
    "error",
    [
        errors.ProducerFencedError,
        errors.InvalidProducerEpochError,
        errors.InvalidProducerIdMappingError,
        errors.InvalidTxnStateError,
        errors.TransactionAbortableError,
        errors.ConcurrentTransactionsError,
    ],
)
def test_an_overtaken_writer_starts_again(
    table: Table[Values], error: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse_once(*_: object) -> None:
        monkeypatch.undo()
        raise error

    monkeypatch.setattr(pabal.Producer, "commit_transaction", refuse_once)
    keys = [b"second", b"first"]
    assert table.change(table.topic, lambda _: [(keys.pop(), b"tea")], 60) == {b"second": b"tea"}


def test_a_failed_change_is_aborted(table: Table[Values]) -> None:
    def too_much(_: Values) -> Writes:
        return [(b"small", b"tea"), (b"large", bytes(2 << 20))]

    with pytest.raises(errors.MessageTooLargeError):
        table.change(table.topic, too_much, 60)
    assert table.read(5) == {}


def test_an_open_transaction_is_named(cluster: pabal.Cluster, table: Table[Values]) -> None:
    before = put(table, b"a", b"tea")
    with cluster.producer(transactional_id=fresh()) as other, other.transaction():
        offset = other.send(table.topic, b"mate", key=b"a").result().offset
        assert table.read(60, stable=True) == {b"a": b"tea"}
        with pytest.raises(TimeoutError, match=f"a transaction is open at offset {offset} "):
            table.read(0.5)
    assert table.read(60) == {b"a": b"mate"}
    assert before == {b"a": b"tea"}


def test_an_idle_table_finds_a_deletion_whose_tombstone_is_gone(
    cluster: pabal.Cluster, clients: Clients, table: Table[Values], monkeypatch: pytest.MonkeyPatch
) -> None:
    put(table, b"a", b"tea")
    clients.admin.alter_configs("topic", table.topic, {"cleanup.policy": "delete"})
    with cluster.producer() as producer:
        kept = producer.send(table.topic, b"mate", key=b"b").result().offset
    clients.admin.delete_records({(table.topic, 0): kept})  # As compaction would.
    now = tables.monotonic
    monkeypatch.setattr(tables, "monotonic", lambda: now() + 86_400)
    assert table.read(60, stable=True) == {b"b": b"mate"}


def test_a_table_that_starts_over_shows_no_partial_state(
    cluster: pabal.Cluster, clients: Clients, table: Table[Values]
) -> None:
    put(table, b"a", b"tea")
    clients.admin.create_partitions(table.topic, 2)
    with cluster.producer(transactional_id=fresh()) as other, other.transaction():
        other.send(table.topic, b"mate", key=b"b", partition=1).result()
        with cluster.producer() as producer:
            producer.send(table.topic, None, key=b"a", partition=0)
        with pytest.raises(TimeoutError):
            table.read(0.5)
        assert table.follow() == {b"a": b"tea"}
    assert table.read(60) == {b"b": b"mate"}


def test_a_recreated_topic_is_read_from_its_start(
    clients: Clients, table: Table[Values], caplog: pytest.LogCaptureFixture
) -> None:
    put(table, b"a", b"tea")
    clients.admin.delete_topic(table.topic)
    table.prepare({}, table.topic)
    assert put(table, b"b", b"mate") == {b"b": b"mate"}
    assert "was deleted and created again" in caplog.text


def test_topics_grow_and_may_have_a_policy_that_deletes_nothing(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with pabal.Cluster(brokers=3, config=QUICK_BROKERS) as cluster:
        cluster.create_topic("drinks")
        cluster.create_topic("_schemas", 1, 1, config={"cleanup.policy": "compact"})
        cluster.create_topic("offsets", 2, 2, config={"min.insync.replicas": 1, "retention.ms": -1})
        cluster.create_topic("shop-program", config={"cleanup.policy": "compact,delete"})
        cluster.registry()
        cluster.worker(offsets_topic="offsets")
        counting_program("shop").start(cluster, state_dir=tmp_path).stop()
        for name in ("_schemas", "offsets"):
            cluster.wait_until(lambda name=name: cluster.topic(name).replication_factor == 3)
    assert not [text for text in caplog.messages if ", so " in text]


def test_a_program_refuses_a_topic_whose_state_would_expire(tmp_path: Path) -> None:
    with pabal.Cluster(config=QUICK_BROKERS) as cluster, cluster.admin() as admin:
        cluster.create_topic("drinks")
        counting_program("shop").start(cluster, state_dir=tmp_path).stop()
        store = next(name for name in cluster.topics() if name.endswith("-changelog"))
        admin.alter_configs("topic", store, {"cleanup.policy": "delete", "retention.ms": 1 << 30})
        with pytest.raises(errors.PabalError, match=f"topic {store} cleanup.policy=compact"):
            counting_program("shop").start(cluster, state_dir=tmp_path)


def test_topics_get_three_replicas_while_a_broker_is_down(tmp_path: Path) -> None:
    def reject(record: ConnectRecord) -> None:
        raise Rejected(record, "no tea")

    config = {**QUICK_BROKERS, "default.replication.factor": 1, "min.insync.replicas": 1}
    with pabal.Cluster(brokers=3, config=config) as cluster, cluster.admin() as admin:
        cluster.brokers[2].stop()
        with cluster.producer() as producer:
            producer.send(cluster.create_topic("drinks").name, b"tea")
        cluster.registry()
        counting_program("shop").start(cluster, state_dir=tmp_path).stop()
        worker = cluster.worker()
        worker.create("out", Collect(), topics=["drinks"], transforms=[reject])
        worker.wait_until_caught_up(on_error="skip")
        replicas = {
            name: len(admin.describe_topic(name).partitions[0].replicas)
            for name in admin.list_topics()
        }
    assert replicas.pop("drinks") == 1
    assert {"_schemas", "connect-out-dead-letters", "shop-program"} < replicas.keys()
    assert replicas == dict.fromkeys(replicas, 3)


def test_no_topic_is_created_before_enough_brokers_have_registered(tmp_path: Path) -> None:
    needs = {"transaction.state.log.replication.factor": 2, "offsets.topic.replication.factor": 2}
    with pabal.Cluster(config=QUICK_BROKERS | needs) as cluster, cluster.admin() as admin:
        cluster.create_topic("drinks")
        for begin in (
            lambda: cluster.registry(timeout=0.5),
            lambda: cluster.worker(timeout=0.5),
            lambda: counting_program("shop").start(
                cluster, state_dir=tmp_path, default_api_timeout_ms=500
            ),
        ):
            with pytest.raises((errors.KafkaError, TimeoutError)):
                begin()
        assert admin.list_topics() == ["drinks"]
        cluster.add_broker()
        cluster.registry()
        assert len(admin.describe_topic("_schemas").partitions[0].replicas) == 2


def test_a_topic_waits_for_a_voter_that_is_late(tmp_path: Path) -> None:
    with Servers(tmp_path) as world:
        first, second, late = world.cluster(*["broker,controller"] * 3)
        start(first, second)
        with pytest.raises((errors.KafkaError, TimeoutError)):
            Registry(first.address, timeout=0.5)
        start(late)
        with Registry(first.address, timeout=60), pabal.Admin(first.address) as admin:
            assert len(admin.describe_topic("_schemas").partitions[0].replicas) == 3


def test_a_worker_needs_no_right_to_read_settings(caplog: pytest.LogCaptureFixture) -> None:
    with pabal.Cluster(security=pabal.Security(users=["alice"]), config=QUICK_BROKERS) as cluster:
        cluster.worker().close()
        cluster.allow("alice", "read", topic="*")
        assert cluster.worker(user="alice").statuses() == {}
    assert "cannot check that topic connect-standalone-offsets has cleanup.policy" in caplog.text
