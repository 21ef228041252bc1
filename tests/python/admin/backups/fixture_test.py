"""Production data as the fixture of a test."""

import subprocess
from datetime import UTC, datetime, timedelta

import pytest

import pabal
from pabal.schemas import AvroSerializer
from python.admin.backups.contents import committed, values
from python.admin.links.clusters import small_cluster

pytest_plugins = ["pytester"]

MARKED = """
import pytest

@pytest.mark.parametrize("round", [1, 2])
@pytest.mark.pabal_cluster(restore={"path": "shop", "topics": ["cups"]})
def test_rows(pabal_cluster, round):
    assert "orders" not in pabal_cluster.topics()
    assert pabal_cluster.topic("cups").read().values == [{"count": 2}]
"""


def write_avro(cluster):
    schema = {"type": "record", "name": "Cups", "fields": [{"name": "count", "type": "int"}]}
    serializer = AvroSerializer(schema, registry=cluster.registry().url)
    with cluster.producer(value_serializer=serializer) as producer:
        producer.send("cups", {"count": 2})


def test_since_takes_recent_records_and_whole_tables(shop, empty, folder):
    shop.create_topic("stock", compact=True)
    yesterday = datetime.now(UTC) - timedelta(days=1)
    with shop.producer() as producer:
        for name in ("clicks", "stock", "idle"):
            producer.send(name, b"old", key=b"tea", timestamp=yesterday)
        producer.send("clicks", b"new")
    with shop.admin() as admin:
        admin.alter_group_offsets("slow", {("clicks", 0): 0})
    assert "are left out" in str(pabal.backup(shop, folder, since="1h"))
    pabal.restore(folder, empty)
    assert [values(empty, name) for name in ("clicks", "stock", "idle")] == [[b"new"], [b"old"], []]
    assert committed(empty, "slow", "clicks") == 1
    pabal.backup(shop, folder)
    with small_cluster(restore=folder) as whole:
        assert values(whole, "clicks") == [b"old", b"new"]
    with pytest.raises(pabal.admin._backups.BackupError, match="has whole backups"):
        pabal.backup(shop, folder, since="1h")
    with pytest.raises(ValueError, match="since must be a time"):
        pabal.backup(shop, folder, since=7)


def test_a_cluster_takes_the_arguments_of_a_restore(shop, folder):
    pabal.backup(shop, folder)
    shop.topic("orders").write([b"cake"])
    pabal.backup(shop, folder)
    for choice, count in (({}, 4), ({"number": 1}, 3), ({"until": "1h"}, 0)):
        with small_cluster(restore={"path": folder, **choice}) as cluster:
            assert cluster.topic("orders").count() == count
    with pytest.raises(TypeError, match="did you mean topics"):
        small_cluster(restore={"path": folder, "topic": "orders"})
    with pytest.raises(TypeError, match='lacks the key "path"'):
        small_cluster(restore={})


def test_a_marked_test_reads_avro_as_rows(shop, pytester):
    write_avro(shop)
    pabal.backup(shop, pytester.path / "shop")
    pytester.runpytest("-p", "no:asyncio", pytester.makepyfile(MARKED)).assert_outcomes(passed=2)


def test_git_keeps_the_records_of_a_project_that_ignores_logs(shop, tmp_path):
    pabal.backup(shop, tmp_path / "shop")
    (tmp_path / ".gitignore").write_text("*.log\n")
    for words in ("init", "add shop", "clean -fdx"):
        subprocess.run(["git", *words.split()], cwd=tmp_path, check=True, capture_output=True)
    assert pabal.Backups(tmp_path / "shop").verify() == [1]


def test_the_rights_of_a_consumer_save_its_records(empty, folder):
    security = pabal.Security(tls=False, users={"ann": "ann's password"}, mechanism="PLAIN")
    with small_cluster(security=security) as cluster:
        write_avro(cluster)
        cluster.create_topic("orders").write([b"tea"])
        cluster.allow("ann", "read", topic="orders")
        cluster.allow("ann", "describe", topic="_schemas")
        login = cluster.client_settings("ann")
        with pytest.warns(RuntimeWarning, match="needs DescribeConfigs|_schemas-0 cannot be read"):
            report = pabal.backup(login.pop("bootstrap_servers"), folder, topics="orders", **login)
            assert len(report.problems) == len(pabal.restore(folder, empty).problems) == 2
    assert values(empty, "orders") == [b"tea"]


def test_a_restored_cluster_can_have_a_registry_of_the_users_too(shop, folder):
    write_avro(shop)
    pabal.backup(shop, folder)
    with small_cluster(restore=folder) as cluster:
        write_avro(cluster)
        assert cluster.topic("cups").read().values == [{"count": 2}] * 2
