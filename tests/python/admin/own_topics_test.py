"""The topics of brokers and services change only by force."""

import asyncio
from dataclasses import dataclass

import pytest

import pabal
from pabal._cli.cli import main
from pabal.connect import LinesSource
from pabal.errors import PolicyViolationError
from pabal.registry_client import RegistryClient
from pabal.streams import col

OWN = [
    "__consumer_offsets",
    "_schemas",
    "connect-shop-offsets",
    "connect-shop-tasks",
    "notes-program",
]
CALLS = {
    "clear": lambda cluster, name, **force: cluster.topic(name).clear(**force),
    "grow": lambda cluster, name, **force: cluster.topic(name).add_partitions(99, **force),
    "delete": lambda cluster, name, **force: cluster.topic(name).delete(**force),
    "cluster": lambda cluster, name, **force: cluster.delete_topic(name, **force),
    "admin": lambda cluster, name, **force: cluster.admin().delete_topic(name, **force),
    "partitions": lambda cluster, name, **force: cluster.admin().create_partitions(
        name, 99, **force
    ),
    "records": lambda cluster, name, **force: cluster.admin().delete_records(
        {(name, 0): "latest"}, **force
    ),
}
COMMANDS = ["topic clear {}", "topic alter {} -p 99", "topic delete {}"]


@dataclass
class Note:
    text: str


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders").write([{"text": "tea"}])
        for name in ("_schemas", "connect-shop-offsets", "connect-shop-tasks"):
            cluster.create_topic(name).write(["state"])
        notes = pabal.Streams("notes")
        notes.stream("orders", Note).group_by("text").agg(n=col("text").count()).table("counts")
        notes.run(cluster, until="end")
        yield cluster


def contents(cluster):
    return {name: cluster.topic(name).offsets() for name in [*OWN, *cluster.topics()]}


def shell(cluster, line):
    return main([*line.split(), "-b", cluster.bootstrap_servers])


@pytest.mark.parametrize("call", CALLS)
def test_python_refuses(cluster, call):
    before = contents(cluster)
    for name in [*OWN, next(one for one in before if one.endswith("-changelog"))]:
        with pytest.raises(PolicyViolationError, match=f"{name}: this internal topic.*force=True"):
            CALLS[call](cluster, name)
    assert contents(cluster) == before


def test_replacing_and_asyncio_refuse(cluster):
    async def delete():
        async with pabal.aio.Admin(cluster.bootstrap_servers) as admin:
            await admin.delete_topic("_schemas")

    with pytest.raises(PolicyViolationError):
        asyncio.run(delete())
    with pytest.raises(PolicyViolationError, match="first delete it"):
        cluster.create_topic("_schemas", replace=True)
    assert len(cluster.topic("_schemas")) == 1


@pytest.mark.parametrize("line", [*COMMANDS, "topic clear orders {}", "topic delete orders {}"])
def test_the_shell_refuses_before_it_changes_anything(cluster, line, capsys):
    before = contents(cluster)
    assert shell(cluster, line.format("_schemas")) == 1
    assert "--force" in capsys.readouterr().err
    assert contents(cluster) == before


@pytest.mark.parametrize("way", [*CALLS, *COMMANDS])
def test_force_does_it(cluster, way):
    name = "_pabal_spare"
    cluster.create_topic(name).write(["state"])
    if way in CALLS:
        CALLS[way](cluster, name, force=True)
    else:
        assert shell(cluster, way.format(name) + " --force") == 0
    if name in cluster.admin().list_topics():
        assert cluster.topic(name).offsets() != ((0, 1),)
        tool = f"kafka-topics --bootstrap-server {cluster.bootstrap_servers} --delete --topic"
        assert main([*tool.split(), name]) == 0


@pytest.mark.parametrize("name", ["loyalty-program", "product-price-changelog", "_drafts"])
def test_a_similar_name_is_the_users(cluster, name):
    cluster.create_topic(name).delete()
    assert name not in cluster.topics()


def test_a_topic_with_a_chosen_name_is_known_by_its_records(tmp_path):
    (tmp_path / "lines.txt").write_text("tea\n")
    with pabal.Cluster() as cluster:
        with cluster.registry(topic="shapes") as registry:
            RegistryClient(registry.url).register("orders-value", '"string"')
        cluster.create_topic("places", 25, compact=True)
        with cluster.worker(offsets_topic="places") as worker:
            worker.create("lines", LinesSource(tmp_path / "lines.txt", topic="lines"))
            cluster.wait_until(lambda: len(cluster.topic("places").read().values) > 0)
        for name in ("shapes", "places"):
            for call in CALLS.values():
                with pytest.raises(PolicyViolationError, match=f"{name}: this internal topic"):
                    call(cluster, name)
        with cluster.producer() as producer:
            producer.send(cluster.create_topic("users", compact=True).name, b"ann", key=b'["a",1]')
        cluster.delete_topic("users")
