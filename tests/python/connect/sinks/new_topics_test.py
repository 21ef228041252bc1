"""Offsets in a target belong to a topic's id, not to its name."""

from collections.abc import Iterable
from pathlib import Path

import pytest

from pabal import Cluster
from pabal.connect import ConnectorFailed, Worker
from python.connect.cases import all_pairs
from python.connect.samples import QUICK_BROKERS, Collect, Ledger, send
from python.connect.sinks.targets import (
    COLUMNAR,
    ORDERS,
    SQL,
    TEXT,
    FileTarget,
    IcebergTarget,
    SqlTarget,
    Target,
    numbered,
)


def send_rows(cluster: Cluster, numbers: Iterable[int]) -> None:
    with cluster.producer() as producer:
        for number in numbers:
            producer.send("orders", f'{{"id": {number}}}')


@pytest.mark.parametrize("kind", [*SQL, *COLUMNAR, *TEXT])
def test_the_topic_of_another_cluster_is_read_from_its_start(
    target: Target, caplog: pytest.LogCaptureFixture
) -> None:
    for batches in ([[0, 1, 2]], [[3], [4], [5, 6, 7]]):
        with Cluster(config=QUICK_BROKERS) as cluster, cluster.worker() as worker:
            for numbers in batches:
                send_rows(cluster, numbers)
                worker.create("copy", {**target.config, "topics": ["orders"]})
                worker.wait_until_caught_up(retries=0)
                worker.delete("copy")
    assert target.ids() == list(range(8))
    assert "orders-0 is read from its start, not from offset 3" in caplog.text


@pytest.mark.parametrize("way_out", ["drop", "reset", "no deletes"])
@pytest.mark.parametrize("kind", ["sqlite"])
def test_a_copy_by_key_stops_at_a_new_topic(target: SqlTarget, way_out: str) -> None:
    config = {**target.config, "topics": ["orders"], "key": ["id"]}
    with Cluster(config=QUICK_BROKERS) as cluster, cluster.worker() as worker:
        cluster.create_topic("orders", 3).write([{"id": 1}, {"id": 2}], key=["id"])
        worker.create("copy", config)
        worker.wait_until_caught_up(retries=0)
    with Cluster(config=QUICK_BROKERS) as cluster, cluster.worker() as worker:
        cluster.create_topic("orders", 3).write([{"id": 1}, {"id": 3}], key=["id"])
        worker.create("copy", config)
        with pytest.raises(ConnectorFailed, match="but a new one of its name"):
            worker.wait_until_caught_up(retries=0)
        assert target.ids() == [1, 2]
        worker.stop("copy")
        if way_out == "drop":
            target.execute("drop table orders")
        elif way_out == "reset":
            worker.reset_offsets("copy")
        else:
            worker.create("copy", config | {"deletes": False})
        worker.resume("copy")
        worker.wait_until_caught_up(retries=0)
        worker.restart("copy")
        worker.wait_until_caught_up(retries=0)
    assert target.ids() == ([1, 3] if way_out == "drop" else [1, 2, 3])


@pytest.mark.parametrize("halt", ["stop", "pause", "resume"])
@pytest.mark.parametrize("count", [1, 5])
def test_a_topic_is_replaced_under_sinks_of_a_user(
    cluster: Cluster, worker: Worker, tmp_path: Path, halt: str, count: int
) -> None:
    send(cluster, range(3))
    worker.create("once", ledger := Ledger(tmp_path / "db"), topics=["orders"])
    worker.create("often", collect := Collect(), topics=["orders"])
    worker.wait_until_caught_up()
    for name in ("once", "often"):
        getattr(worker, halt)(name)
    cluster.delete_topic("orders")
    send(cluster, range(3, 3 + count))
    for name in ("once", "often"):
        worker.resume(name)
    worker.wait_until_caught_up()
    assert [value for _, value in ledger.rows()] == list(range(3 + count))
    assert list(map(int, collect.values)) == list(range(3 + count))


@pytest.mark.parametrize(("kind", "old_offset"), all_pairs(SQL, [2, 9]))
def test_the_offsets_of_an_earlier_version_go_on(
    cluster: Cluster, worker: Worker, target: SqlTarget, old_offset: int
) -> None:
    target.execute(
        "create table _pabal_offsets (connector varchar(255), topic varchar(255), "
        "topic_partition int, next_offset bigint, primary key (connector, topic, topic_partition))"
    )
    target.execute(f"insert into _pabal_offsets values ('copy', 'orders', 0, {old_offset})")
    send_rows(cluster, range(4))
    if old_offset == 2:  # Otherwise the topic is new, and the commit was deleted with the old one.
        with cluster.admin() as admin:
            admin.alter_group_offsets("connect-copy", {ORDERS: 2})
    worker.create("copy", {**target.config, "topics": ["orders"]})
    worker.wait_until_caught_up(retries=0)
    assert worker.status("copy").tasks[0].details == {}
    worker.delete("copy")
    assert target.ids() == ([2, 3] if old_offset == 2 else [0, 1, 2, 3])
    assert target.read("_pabal_offsets")[0]["topic_id"]


@pytest.mark.parametrize("kind", ["jsonl"])
def test_an_offset_that_nobody_can_vouch_for_stops_its_topic(
    cluster: Cluster, worker: Worker, target: FileTarget
) -> None:
    target.task().write(*numbered(range(2)))
    (hidden,) = Path(target.config["path"]).glob("orders/.*.offset")
    hidden.write_text("2\n")  # As earlier versions wrote it.
    send_rows(cluster, range(3))
    worker.create("copy", {**target.config, "topics": ["orders"]})
    with pytest.raises(ConnectorFailed, match="neither it nor the cluster"):
        worker.wait_until_caught_up(retries=0)
    assert target.ids() == [0, 1]


@pytest.mark.parametrize("kind", ["iceberg"])
def test_offsets_go_back_with_an_iceberg_table(target: IcebergTarget) -> None:
    task = target.task()
    task.write(*numbered(range(2)))
    task.write(*numbered(range(2, 5)))
    with target.catalog() as catalog:
        table = catalog.load_table("shop.orders")
        table.manage_snapshots().rollback_to_snapshot(table.snapshots()[0].snapshot_id).commit()
    assert target.task().offset == 2
