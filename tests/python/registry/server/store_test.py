"""The registry's topic: several registries, failures, compaction and foreign records."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from signal import SIGKILL, SIGTERM

import pytest

import pabal
from pabal.errors import PabalError
from pabal.registry import Registry
from pabal.registry._server import changes, store
from pabal.registry._server.catalog import Catalog, Schema
from pabal.registry_client import RegistryClient, RegistryUnavailableError
from python.registry.server.samples import record
from support.kafka import KafkaBroker

COMPACT = {"cleanup.policy": "compact"}


@contextmanager
def another(servers: str, topic: str) -> Iterator[RegistryClient]:
    with Registry(servers, topic=topic, timeout=120) as registry:
        yield RegistryClient(registry.url)


def check_concurrent_writes(servers: str, topic: str) -> None:
    with another(servers, topic) as one, another(servers, topic) as two:

        def register(number: int) -> tuple[int | None, int | None]:
            writer, reader = (one, two) if number % 2 else (two, one)
            schema = writer.register("a", record(cups=("int", number)))
            assert reader.schema(schema.id).guid == schema.guid
            return schema.id, schema.version

        with ThreadPoolExecutor(4) as pool:
            assert sorted(pool.map(register, range(16))) == [(n, n) for n in range(1, 17)]


def test_registries_agree_on_ids_and_see_each_others_writes_at_once(topic: str) -> None:
    with pabal.Cluster(brokers=3) as cluster:
        check_concurrent_writes(cluster.bootstrap_servers, topic)


@pytest.mark.reference
def test_the_brokers_may_be_apache_kafka(kafka_broker: KafkaBroker, topic: str) -> None:
    check_concurrent_writes(kafka_broker.bootstrap_servers, topic)


def test_an_overtaken_writer_decides_again(
    cluster: pabal.Cluster, topic: str, client: RegistryClient
) -> None:
    rivals = ["int", "long"]  # One is registered before the writer's turn, one within it.

    def decide(catalog: Catalog) -> changes.Change:
        if rivals:
            client.register("rival", rivals.pop(0))
        return changes.register(catalog, "a", Schema("AVRO", '"string"', ()), None, None)

    with closing(store.Store(cluster.bootstrap_servers, topic, Catalog("NONE"), 60, {})) as slow:
        slow.write(decide)
    assert [client.schema(n).text for n in (1, 2, 3)] == ['"int"', '"long"', '"string"']


def test_an_unfinished_write_is_dropped_and_blocks_nothing(
    cluster: pabal.Cluster, topic: str, client: RegistryClient
) -> None:
    with cluster.producer(transactional_id=f"pabal-registry-{topic}") as stalled:
        stalled.begin_transaction()
        stalled.send(topic, '{"mode":"READONLY"}', key='{"keytype":"MODE"}').result()
        assert client.request("GET", "/mode") == {"mode": "READWRITE"}
        assert client.register("a", "int").id == 1


def test_a_killed_registry_loses_nothing(cluster: pabal.Cluster, topic: str) -> None:
    command = [sys.executable, "-m", "pabal", "registry", "--port=0", "--json", f"--topic={topic}"]
    command += ["-b", cluster.bootstrap_servers, "--compatibility=none"]
    for version, kind, end, status in ((1, "int", SIGKILL, -SIGKILL), (2, "string", SIGTERM, 0)):
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            try:
                client = RegistryClient(json.loads(process.stdout.readline())["url"])
                assert client.register("a", kind).version == version
            finally:
                process.send_signal(end)
        assert process.returncode == status


def test_known_schemas_are_served_without_brokers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store, "_READ_SECONDS", 0.3)
    with pabal.Cluster() as cluster, another(cluster.bootstrap_servers, "_schemas") as client:
        known = client.register("a", "int")
        cluster.brokers[0].stop()
        assert client.schema(1) == client.register("a", "int") == known
        with pytest.raises(RegistryUnavailableError, match="cannot read topic _schemas"):
            client.schema(2)
        cluster.start()
        assert client.register("a", "long").id == 2


def test_compaction_revives_no_schema_and_frees_no_id(
    cluster: pabal.Cluster, topic: str, client: RegistryClient
) -> None:
    with cluster.producer() as producer:  # The key is ordered as by old releases of Karapace.
        key = '{"subject":"old","version":1,"magic":1,"keytype":"SCHEMA"}'
        producer.send(topic, json.dumps({"id": 7, "schema": '"int"'}), key=key)
    client.request("DELETE", "/subjects/old")
    client.request("DELETE", "/subjects/old?permanent=true")
    ((_, end),) = cluster.topic(topic).offsets()
    latest = {}
    with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
        for stored in consumer:
            latest[stored.key] = stored.value
            if stored.offset == end - 1:  # Karapace, too, relies on this being no marker.
                break
    compacted = cluster.create_topic(f"{topic}-compacted", config=COMPACT).name
    with cluster.producer() as producer:
        for key in filter(latest.get, latest):
            producer.send(compacted, latest[key], key=key)
    with another(cluster.bootstrap_servers, compacted) as restarted:
        assert restarted.request("GET", "/subjects?deleted=true") == []
        assert restarted.register("new", "string").id == 8


def test_malformed_records_are_skipped(
    cluster: pabal.Cluster, topic: str, client: RegistryClient, caplog: pytest.LogCaptureFixture
) -> None:
    key = '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}'
    with cluster.producer() as producer:
        producer.send_many(topic, ["{}", "{}", "[1]", '{"id":4}'], keys=[b"\xff", "[]", key, key])
    assert client.register("a", "int").id == 5
    assert caplog.text.count("skipped offset") == 4


def test_a_topic_that_would_lose_schemas_is_refused(cluster: pabal.Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    with pytest.raises(PabalError, match="cleanup.policy=compact, but has 1 and delete"):
        Registry(cluster.bootstrap_servers, topic=topic)
