"""One bad table stops only itself, and what need not stop a table does not."""

import math
import threading
import uuid
from contextlib import closing
from pathlib import Path

import pytest

from pabal import Cluster
from pabal._protocol.records import TopicPartition
from pabal.connect import ConnectorFailed, Sink, Worker
from pabal.connect._sinks import mysql, postgres, wait_limit
from python.connect.sinks.targets import FileTarget, ServerTarget, SqlTarget, numbered, record
from python.connect.waiting import wait_for


def send(cluster: Cluster, topic: str, *values: str) -> None:
    with cluster.producer() as producer:
        for value in values:
            producer.send(topic, value)


@pytest.mark.parametrize("kind", ["postgres", "mysql", "sqlite"])
def test_a_missing_table_stops_only_its_topic(
    cluster: Cluster, worker: Worker, target: SqlTarget
) -> None:
    target.execute("create table orders (id int)")
    for topic in ("bills", "orders"):
        send(cluster, topic, '{"id": 1}', "no row", '{"id": 2}')
    worker.create("copy", {**target.config, "topics": ["bills", "orders"], "create_tables": False})
    wait_for(lambda: worker.status("copy").problems and target.ids() == [1, 2])
    assert "table bills does not exist" in worker.status("copy").problems["bills"]
    assert worker.status("copy").lag == 3
    target.execute("create table bills (id int)")
    worker.wait_until_caught_up(retries=0, on_error="skip")
    assert target.ids("bills") == target.ids() == [1, 2]
    assert worker.status("copy").problems == {}
    assert (worker.status("copy").records, worker.status("copy").rejected) == (4, 2)


@pytest.mark.parametrize("kind", ["jsonl"])
@pytest.mark.usefixtures("quick_status")
def test_a_bad_folder_stops_only_its_topic(
    cluster: Cluster, worker: Worker, target: FileTarget
) -> None:
    Path(target.config["path"]).mkdir()
    (obstacle := Path(target.config["path"], "bills")).touch()
    for topic in ("bills", "orders"):
        send(cluster, topic, '{"id": 1}')
    worker.create("copy", {**target.config, "topics": ["bills", "orders"], "batch_seconds": 0})
    wait_for(lambda: worker.status("copy").problems and worker.status("copy").records)
    obstacle.unlink()
    worker.wait_until_caught_up(retries=0)
    assert target.ids("bills") == target.ids() == [1]


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
@pytest.mark.usefixtures("quick_status")
def test_a_lock_is_named_while_other_tables_go_on(
    cluster: Cluster, worker: Worker, target: SqlTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres, "LOCK_SECONDS", 0.1)
    monkeypatch.setattr(mysql, "LOCK_SECONDS", 1)
    for table in ("bills", "orders"):
        target.execute(f"create table {table} (id int)")
        send(cluster, table, '{"id": 1}')
    with closing(target.connect()) as holder:
        is_mysql = target.kind == "mysql"
        holder.cursor().execute("lock table bills read" if is_mysql else "begin; lock table bills")
        worker.create("copy", {**target.config, "topics": ["bills", "orders"]})
        wait_for(lambda: worker.status("copy").waiting_for and target.ids() == [1])
        assert "a lock on table bills, held by" in str(worker.status("copy").waiting_for)
    worker.wait_until_caught_up(retries=0)
    assert target.ids("bills") == [1]


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
@pytest.mark.usefixtures("quick_status")
def test_a_child_waits_for_its_parent_but_an_orphan_is_rejected(
    cluster: Cluster, worker: Worker, target: SqlTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(wait_limit, "_QUIET_SECONDS", math.inf)
    target.execute("create table shops (id int primary key)")
    target.execute("create table items (id int, foreign key (id) references shops (id))")
    send(cluster, "items", '{"id": 1}')
    worker.create("copy", {**target.config, "topics": ["items", "shops"]})
    wait_for(lambda: "foreign key" in str(worker.status("copy").waiting_for))
    send(cluster, "shops", '{"id": 1}')
    worker.wait_until_caught_up(retries=0, on_error="skip")
    monkeypatch.setattr(wait_limit, "_QUIET_SECONDS", 0)
    send(cluster, "items", '{"id": 2}', '{"id": 1}')
    worker.wait_until_caught_up(retries=0, on_error="skip")
    assert target.ids("items") == [1, 1]
    assert worker.status("copy").tasks[0].rejected == 1


@pytest.mark.parametrize("kind", ["sqlite"])
def test_a_unique_value_waits_for_the_row_that_gives_it_up(
    cluster: Cluster, worker: Worker, target: SqlTarget
) -> None:
    target.execute("create table orders (id int primary key, seat text unique)")
    target.execute("insert into orders values (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')")
    cluster.create_topic("orders", partitions=2)
    moves = [(1, "e"), (2, "a"), (3, "b"), (4, "c")]
    with cluster.producer() as producer:
        for number, seat in moves:
            value, headers = f'{{"id": {number}, "seat": "{seat}"}}', {"op": b"update"}
            place = {"partition": number % 2, "timestamp": 1000 + number}
            producer.send("orders", value, key=f'{{"id": {number}}}', headers=headers, **place)
    worker.create("copy", {**target.config, "topics": ["orders"]})
    worker.wait_until_caught_up(retries=0)
    assert [tuple(row.values()) for row in target.rows()] == moves
    assert worker.status("copy").records == len(moves)


def test_a_write_that_hangs_is_shown(
    cluster: Cluster, worker: Worker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pabal.connect._tasks.task._STALL_SECONDS", 0)
    released = threading.Event()

    class Hanging(Sink):
        def write(self, records: object) -> None:
            released.wait(60)

    send(cluster, "orders", "1")
    worker.create("copy", Hanging(), topics=["orders"])
    wait_for(lambda: "records of orders" in str(worker.status("copy").waiting_for))
    released.set()
    worker.wait_until_caught_up(retries=0)
    wait_for(lambda: worker.status("copy").waiting_for is None)


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_long_names_are_cut_and_stay_apart(target: SqlTarget) -> None:
    for ending in "ab":
        target.task(TopicPartition("x" * 70 + ending, 0)).write({"id": 1})
    names = {row["target_table"] for row in target.read("_pabal_offsets")}
    assert [target.ids(name) for name in names] == [[1], [1]]


@pytest.mark.parametrize("kind", ["sqlite", "delta"])
def test_topics_that_meet_by_accident_stop(
    cluster: Cluster, worker: Worker, target: SqlTarget
) -> None:
    for topic in ("eu.orders", "us.orders"):
        cluster.create_topic(topic).write([{"id": 1}], keys=[{"id": 1}])
    path = target.config["path"].replace("{topic}", "{table}")
    settings = {"path": path} if target.kind == "delta" else {"table": "{table}"}
    settings |= {"mode": "upsert", "topics_pattern": r".*\.orders"}
    worker.create("copy", target.config | settings)
    with pytest.raises(ConnectorFailed, match=r"topics ..\.orders and ..\.orders both go to table"):
        worker.wait_until_caught_up()


@pytest.mark.parametrize("kind", ["postgres"])
def test_postgresql_needs_no_temporary_tables(target: ServerTarget) -> None:
    role = f"role_{uuid.uuid4().hex}"
    target.execute(f"create role {role}; grant all on schema public to {role}")
    target.execute(f"revoke temporary on database {target.database} from public")
    dsn = target.config["dsn"]
    task = target.task(dsn=f"{dsn}{'&' if '?' in dsn else '?'}options=-crole%3D{role}")
    task.write(*numbered(range(200)))
    assert target.ids() == list(range(200))


@pytest.mark.parametrize("kind", ["mysql"])
@pytest.mark.parametrize(
    ("key", "more"),
    [
        (dict.fromkeys("abcd", "x"), {}),
        ({"url": "x" * 700}, {}),
        ({"id": 1}, {f"c{n}": "x" for n in range(200)}),
    ],
)
def test_ordinary_rows_fit_the_limits_of_mysql(target: SqlTarget, key: dict, more: dict) -> None:
    target.task().write(record(key | more, key))
    assert target.rows() == [key | more]


@pytest.mark.parametrize("kind", ["mysql"])
def test_bits_and_points_reach_an_equal_table_of_mysql(target: SqlTarget) -> None:
    target.execute("create table orders (bits bit(8), place point)")
    row = {"bits": "QQ==", "place": "AAAAAAEBAAAAAAAAAAAA8D8AAAAAAAAAQA=="}
    target.task().write(record(row, op="insert", columns=dict.fromkeys(row, "bytes")))
    query = "select bits + 0 as bits, st_astext(place) as place from orders"
    assert target.execute(query) == [{"bits": 65, "place": "POINT(1 2)"}]
