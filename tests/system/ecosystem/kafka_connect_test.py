"""Apache Kafka Connect runs on pabal unchanged, and so do Debezium and MirrorMaker 2 within it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal
from python.connect.databases import DatabaseMissing, Postgres
from support.kafka import KafkaMissing
from system.ecosystem.kafka_connect import KafkaConnect, debezium_config, started

pytestmark = [pytest.mark.reference, pytest.mark.slow, pytest.mark.timeout(900)]

CONNECT = "org.apache.kafka.connect"
CONFIG = {"group.initial.rebalance.delay.ms": 0}


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config=CONFIG) as running:
        yield running


@pytest.fixture(scope="module")
def worker(
    cluster: pabal.Cluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[KafkaConnect]:
    directory, settings = tmp_path_factory.mktemp("connect"), {"offset.flush.interval.ms": 200}
    try:
        with started(cluster.bootstrap_servers, directory, settings) as running:
            yield running
    except KafkaMissing as missing:
        pytest.skip(f"NOT TESTED WITH KAFKA CONNECT, DEBEZIUM AND MIRRORMAKER: {missing}")


@pytest.fixture
def postgres() -> Iterator[Postgres]:
    try:
        with Postgres() as server:
            yield server
    except DatabaseMissing as missing:
        pytest.skip(f"NOT TESTED WITH DEBEZIUM: {missing}")


def read(
    worker: KafkaConnect, cluster: pabal.Cluster, topic: str, count: int
) -> list[pabal.Record]:
    """Waits until a topic has ``count`` committed records, and returns all that it has."""
    worker.wait_until(lambda: topic in cluster.topics())
    records: list[pabal.Record] = []
    with cluster.consumer(
        topic, auto_offset_reset="earliest", isolation_level="read_committed"
    ) as consumer:

        def has_all() -> bool:
            records.extend(consumer.poll(0.1, max_records=100_000))
            return len(records) >= count

        worker.wait_until(has_all)
    return records


def test_a_source_sends_each_line_once_although_the_worker_is_killed(
    worker: KafkaConnect, cluster: pabal.Cluster, tmp_path: Path
) -> None:
    lines = [f"line {number}" for number in range(20_000)]
    file = tmp_path / "lines.txt"
    file.write_text("".join(f"{line}\n" for line in lines[:-1]))
    worker.create(
        "lines",
        {
            "connector.class": "FileStreamSource",
            "file": file,
            "topic": "lines",
            "batch.size": 1000,
            "exactly.once.support": "required",
            "transforms": "wrap",
            "transforms.wrap.type": f"{CONNECT}.transforms.HoistField$Value",
            "transforms.wrap.field": "text",
        },
    )
    read(worker, cluster, "lines", 1)
    worker.kill()
    with file.open("a") as appended:
        print(lines[-1], file=appended)
    worker.start()
    records = read(worker, cluster, "lines", len(lines))
    assert [json.loads(record.value)["text"] for record in records] == lines
    worker.wait_until(lambda: worker.offsets("lines") == [{"position": file.stat().st_size}])
    worker.change("DELETE", "/connectors/lines")


def test_a_sink_has_dead_letters_and_is_paused_stopped_and_reset(
    worker: KafkaConnect, cluster: pabal.Cluster, tmp_path: Path
) -> None:
    with cluster.producer() as producer:
        producer.send_many("drinks", ['"tea"', "{no JSON", '"coffee"'])
    file = tmp_path / "drinks.txt"
    worker.create(
        "drinks",
        {
            "connector.class": "FileStreamSink",
            "file": file,
            "topics": "drinks",
            "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": "refused",
            "errors.deadletterqueue.topic.replication.factor": 1,
        },
    )
    assert read(worker, cluster, "refused", 1)[0].value == b"{no JSON"
    worker.wait_until(lambda: worker.offsets("drinks") == [{"kafka_offset": 3}])
    assert file.read_text() == "tea\ncoffee\n"
    worker.change("PUT", "/connectors/drinks/pause")
    worker.wait_until(lambda: worker.states("drinks") == ["PAUSED", "PAUSED"])
    worker.change("PUT", "/connectors/drinks/stop")
    worker.wait_until(lambda: "STOPPED" in worker.states("drinks"))
    worker.wait_until(lambda: worker.get("/connectors/drinks/tasks") == [])
    worker.change("DELETE", "/connectors/drinks/offsets")
    worker.change("PUT", "/connectors/drinks/resume")
    worker.wait_until(lambda: file.read_text() == "tea\ncoffee\n" * 2)
    worker.change("DELETE", "/connectors/drinks")


def test_debezium_captures_a_snapshot_and_later_changes(
    worker: KafkaConnect, cluster: pabal.Cluster, postgres: Postgres
) -> None:
    with postgres.connect() as database:
        database.execute("create table orders (id int primary key, cups int)")
        database.execute("insert into orders select generate_series(1, 1000), 1")
        config = debezium_config(postgres.dsn("postgres"), "shop")
        worker.create("shop", config | {"exactly.once.support": "required"})
        read(worker, cluster, "shop.public.orders", 1000)
        database.execute("update orders set cups = 2 where id = 1")
        database.execute("delete from orders where id = 2")
        database.execute("alter table orders add note text")
        database.execute("insert into orders values (0, 3, 'hot')")
    records = read(worker, cluster, "shop.public.orders", 1004)
    worker.change("DELETE", "/connectors/shop")
    changes = [json.loads(record.value or "null") for record in records]
    assert [change and (change["op"], change["after"]) for change in changes] == [
        *(("r", {"id": number, "cups": 1}) for number in range(1, 1001)),
        ("u", {"id": 1, "cups": 2}),
        ("d", None),
        None,
        ("c", {"id": 0, "cups": 3, "note": "hot"}),
    ]


def test_mirrormaker_copies_records_settings_and_group_offsets(
    worker: KafkaConnect, cluster: pabal.Cluster
) -> None:
    values = [b"%d" % number for number in range(100)]
    with pabal.Cluster() as east, east.admin() as east_admin, cluster.admin() as admin:
        east.create_topic("orders", partitions=2, config={"retention.ms": 123_456_789})
        with east.producer() as producer:
            producer.send_many("orders", values, partition=1)
        east_admin.alter_group_offsets("kitchen", {("orders", 1): 100})
        config = {
            "source.cluster.alias": "east",
            "source.cluster.bootstrap.servers": east.bootstrap_servers,
            "target.cluster.alias": "west",
            "target.cluster.bootstrap.servers": cluster.bootstrap_servers,
            "key.converter": f"{CONNECT}.converters.ByteArrayConverter",
            "value.converter": f"{CONNECT}.converters.ByteArrayConverter",
            "replication.factor": 1,
            "offset-syncs.topic.replication.factor": 1,
            "checkpoints.topic.replication.factor": 1,
            "emit.checkpoints.interval.seconds": 1,
            "sync.group.offsets.enabled": "true",
            "sync.group.offsets.interval.seconds": 1,
        }
        worker.create("records", config | {"connector.class": "MirrorSourceConnector"})
        records = read(worker, cluster, "east.orders", len(values))
        assert [(one.partition, one.value) for one in records] == [(1, one) for one in values]
        assert admin.describe_configs("topic", "east.orders")["retention.ms"].value == "123456789"
        worker.create("groups", config | {"connector.class": "MirrorCheckpointConnector"})
        worker.wait_until(
            lambda: "kitchen" in cluster.groups() and admin.list_group_offsets("kitchen")
        )
        # MirrorMaker may set a group back, but never forward.
        translated = admin.list_group_offsets("kitchen")["east.orders", 1]
        assert 0 < translated <= records[-1].offset + 1
        for name in ("groups", "records"):
            worker.change("DELETE", f"/connectors/{name}")
