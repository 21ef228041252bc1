"""What is particular to `SqliteSource`: loose types, its own tables, and files."""

from __future__ import annotations

import math
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from pabal import Cluster
from pabal.connect import ConfigError, ConnectorFailed, SqliteSink, SqliteSource, Worker
from pabal.connect._sources.sqlite import idle_periods
from python.connect.reading import Reader, summary
from python.connect.samples import values_of


@pytest.fixture
def database(tmp_path: Path) -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None)) as connection:
        connection.execute("create table orders (id integer primary key, item)")
        yield connection


@pytest.fixture
def reader(tmp_path: Path) -> Reader:
    return Reader(SqliteSource(tmp_path / "shop.db"))


def add(database: sqlite3.Connection, *items: object) -> None:
    database.executemany("insert into orders (item) values (?)", [(item,) for item in items])


def test_values_are_exact(database: sqlite3.Connection, reader: Reader) -> None:
    reader.read()
    add(database, 0.1 + 0.2, -(2**63), "007", "a\0b", b"\0\xff", float("inf"))
    items = [record.value["item"] for record in reader.read()]
    assert items == [0.1 + 0.2, -(2**63), "007", "a\0b", "AP8=", "Infinity"]


def test_a_copy_keeps_the_storage_classes(
    database: sqlite3.Connection, worker: Worker, tmp_path: Path
) -> None:
    database.execute("create table t (id integer primary key, a blob, b, c text, d int, e real)")
    for value in ("milk", b"\0\xff", 7, 1.5, math.inf, "007", b"", None):
        database.execute("insert into t values (null, ?1, ?1, ?1, ?1, ?1)", [value])
    database.execute("insert into t (c) values (cast(x'4be47365' as text))")
    worker.create("shop", SqliteSource(tmp_path / "shop.db", tables=["t"]))
    worker.create("copy", SqliteSink(tmp_path / "copy.db", table="t"), topics=["shop.t"])
    worker.wait_until_caught_up(retries=0)
    query = "select a, b, hex(c), d, e from t"
    with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert copy.execute(query).fetchall() == database.execute(query).fetchall()


def test_an_interrupted_snapshot_goes_on(database: sqlite3.Connection, reader: Reader) -> None:
    add(database, "tea", "milk")
    assert summary(reader.read_singly()) == [("snapshot", 1, "tea"), ("snapshot", 2, "milk")]


def test_two_connectors_clean_up_only_their_own(
    database: sqlite3.Connection, reader: Reader
) -> None:
    readers = [reader, Reader(reader.source, "other")]
    assert [each.read() for each in readers] == [[], []]
    add(database, "tea", "milk", "soup")
    assert [len(each.read()) for each in readers] == [3, 3]
    assert database.execute("select count(*) from _pabal_changes").fetchall() == [(2,)]
    for each in readers:
        assert each.read() == []
        each.instance().release()
    assert (
        database.execute("select * from sqlite_master where name like '_pabal%'").fetchall() == []
    )


def test_the_source_writes_only_while_the_application_rests(
    database: sqlite3.Connection, reader: Reader, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(idle_periods, "QUIET_SECONDS", 3600)
    database.execute("pragma journal_mode = wal")
    with closing(reader.instance()) as source:
        source.open()
        *_, last = source.read(None)
        database.executescript("alter table orders add cups; begin; select * from orders")
        source.committed(last.offset)
        assert list(source.read(last.offset)) == []
        add(database, "tea")  # This fails if another connection has written since the select.
        database.execute("commit")
        assert "pause of the writers" in source.status()["waiting_for"]
        monkeypatch.setattr(idle_periods, "QUIET_SECONDS", 0)
        assert any("cups" in getattr(item, "value", "") for item in source.read(last.offset))


def test_a_rebuilt_table_is_copied_again(database: sqlite3.Connection, reader: Reader) -> None:
    reader.read()
    database.executescript("drop table orders; create table orders (id integer primary key, item)")
    add(database, "tea")
    assert summary(reader.read()) == [("snapshot", 1, "tea")]


@pytest.mark.parametrize(
    ("column", "value"),
    [("cups", None), ("cups int not null default '5'", 5), ("cups text default (1.50)", "1.50")],
)
def test_a_last_column_that_is_dropped_and_added_again_is_copied_again(
    database: sqlite3.Connection, reader: Reader, column: str, value: object
) -> None:
    database.execute(f"alter table orders add {column}")
    database.execute("insert into orders values (1, 'tea', 1), (2, 'milk', 2), (3, 'soup', 3)")
    reader.read()
    database.executescript(f"""
        begin; alter table orders drop cups; alter table orders add {column};
        update orders set cups = 9 where id < 3; commit
    """)
    assert summary(reader.read())[-1] == ("snapshot", 3, "soup", value)
    assert reader.read() == []


def test_such_a_column_is_noticed_although_later_changes_were_sent(
    database: sqlite3.Connection, reader: Reader, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(idle_periods, "QUIET_SECONDS", 3600)
    add(database, "tea")
    reader.read()
    with closing(reader.instance()) as source:
        source.open()
        assert list(source.read(reader.offset)) == []
        database.executescript("alter table orders drop item; alter table orders add item")
        add(database, "milk", "soup", "mate")
        *_, last = source.read(reader.offset)
        source.end()
        source.committed(last.offset)
    reader.offset = last.offset
    assert ("snapshot", 1, None) in summary(reader.read())


def test_other_changes_of_the_schema_cause_no_snapshot(
    database: sqlite3.Connection, reader: Reader
) -> None:
    database.executescript("""
        insert into orders (item) values ('tea'), ('milk'), (null);
        create table required (a, b not null); insert into required values (1, 1);
        create table keyed (a, b primary key); insert into keyed values (1, null);
        create table unused (a primary key, b); insert into unused values (1, null);
        create table keyless (a, b); insert into keyless values (1, null);
    """)
    reader.read()
    database.execute("create view one as select 1")
    assert reader.read() == []
    # Only a column that has nothing but its default looks like one that was added again.
    database.executescript("drop view one; vacuum")
    assert [record.topic for record in reader.read()] == ["shop.unused"]


@pytest.mark.parametrize(
    ("column", "between"), [("b", ""), ("b default 5", "delete from t where a = 2;")]
)
def test_a_table_without_a_key_is_in_doubt_only_if_its_last_column_lost_values(
    database: sqlite3.Connection,
    cluster: Cluster,
    worker: Worker,
    tmp_path: Path,
    column: str,
    between: str,
) -> None:
    def run(script: str) -> None:
        database.executescript(f"begin immediate; {script}; commit")
        worker.wait_until_caught_up()

    database.executescript(f"create table t (a, {column}); insert into t (a) values (1)")
    source = SqliteSource(tmp_path / "shop.db", tables=["t"])
    worker.create("shop", source, topic_settings={"cleanup.policy": "delete"})
    worker.wait_until_caught_up()
    with cluster.admin() as admin:
        admin.delete_records(admin.list_offsets("shop.t"))
    unrelated = "create index unrelated on orders (item); drop index unrelated"
    run(unrelated)
    run("update t set b = 7")
    run("delete from t; insert into t (a) values (1)")
    run(unrelated)
    run(f"insert into t values (2, 7); {unrelated}")
    worker.restart("shop")
    with pytest.raises(ConnectorFailed, match="may have been altered, has no key"):
        run(f"alter table t drop b; {between} alter table t add {column}")


def test_the_layouts_of_earlier_versions_are_read_and_stay_readable(
    database: sqlite3.Connection, reader: Reader
) -> None:
    database.executescript("create table t (a, b); insert into t values (1, 1)")
    reader.read()
    database.executescript("""
        alter table _pabal_layouts drop schema_version; alter table _pabal_layouts drop checksum
    """)
    assert reader.read() == []
    database.executescript("alter table t drop b; alter table t add b")
    assert summary(reader.read()) == [("snapshot", 1, None)]
    fields = database.execute("select key from _pabal_layouts, json_each(layout)")
    known = {"table", "types", "key", "definition", "destination", "keeps_rows"}
    assert {name for (name,) in fields} == known  # Earlier versions refuse any other.


def test_a_new_topic_gets_all_rows(database: sqlite3.Connection, reader: Reader) -> None:
    add(database, "tea")
    reader.read()
    reader.source = SqliteSource(reader.source.path, topic_prefix="new")
    assert [record.topic for record in reader.read()] == ["new.orders"]


def test_an_earlier_versions_triggers_are_renewed_without_a_snapshot(
    database: sqlite3.Connection, reader: Reader
) -> None:
    add(database, "tea")
    reader.read()
    fields = "'$.definition', '$.destination', '$.keeps_rows'"
    database.execute(f"update _pabal_layouts set layout = json_remove(layout, {fields})")
    assert reader.read() == []
    add(database, "milk")
    assert summary(reader.read()) == [("insert", 2, "milk")]


def test_a_restored_file_is_noticed(database: sqlite3.Connection, reader: Reader) -> None:
    reader.read()
    backup = shutil.copy(reader.source.path, f"{reader.source.path}.backup")
    add(database, "tea")
    reader.read()
    shutil.move(backup, reader.source.path)
    with pytest.raises(ConfigError, match="replaced or restored.*--resnapshot"):
        reader.read()


def test_a_missing_file_is_retried_and_a_foreign_one_refused(reader: Reader) -> None:
    with pytest.raises(FileNotFoundError):
        reader.read()
    reader.source.path.write_text("This is a letter, not a database.")
    with pytest.raises(ConfigError, match="shop.db: file is not a database"):
        reader.read()


@pytest.mark.parametrize("key", ["primary key", ""])
def test_a_copy_is_equal_after_each_migration(
    database: sqlite3.Connection, worker: Worker, tmp_path: Path, key: str
) -> None:
    database.execute(f"create table t (id integer {key}, a integer, b integer)")
    database.execute("insert into t values (1, 1, 1), (2, 2, 2), (3, 3, 3), (4, 4, 4), (5, 5, 5)")
    worker.create("shop", SqliteSource(tmp_path / "shop.db", tables=["t"]))
    worker.create("copy", SqliteSink(tmp_path / "copy.db", table="t"), topics=["shop.t"])
    for migration in (
        "alter table t add c integer default 7; delete from t where id = 1",
        "alter table t rename a to d; update t set d = 0 where id = 2",
        "alter table t drop b; delete from t where id = 2",
        f"""begin; create table new (id integer {key}, c integer, d integer);
        insert into new select id, c * 2, d from t where id > 3;
        drop table t; alter table new rename to t; commit""",
        None,
    ):
        worker.wait_until_caught_up(retries=0)
        if migration is None:
            worker.stop("shop")
            database.execute("delete from t where id = 4")
            worker.reset_offsets("shop")
            worker.resume("shop")
        else:
            database.executescript(migration)
        worker.wait_until_caught_up(retries=0)
        names = ", ".join(one[0] for one in database.execute("select * from t").description)
        query = f"select {names} from t order by id"
        with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
            assert copy.execute(query).fetchall() == database.execute(query).fetchall(), migration


@pytest.mark.parametrize("key", ["primary key", ""])
def test_a_repair_after_retention_is_complete_or_a_problem(
    database: sqlite3.Connection, cluster: Cluster, worker: Worker, tmp_path: Path, key: str
) -> None:
    database.executescript(f"create table t (id integer {key}); insert into t values (1), (2)")
    source = SqliteSource(tmp_path / "shop.db", tables=["t"])
    worker.create("shop", source, topic_settings={"cleanup.policy": "delete"})
    worker.wait_until_caught_up()
    with cluster.admin() as admin:
        admin.delete_records(admin.list_offsets("shop.t"))
    database.execute("alter table t add cups default 7")
    if key:
        worker.wait_until_caught_up()
        database.executescript("drop table t; create table t (id integer primary key)")
    for _ in range(2):
        with pytest.raises(ConnectorFailed, match="copies may differ"):
            worker.wait_until_caught_up()
        worker.restart("shop")
    assert len(values_of(cluster, "shop.t")) == (4 if key else 0)  # Two rows, and their deletes.
    # Repairing the rows of one copy says nothing about the others.
    worker._request_snapshot("shop", "t", [{"id": 1}], is_verified=True)
    with pytest.raises(ConnectorFailed, match="copies may differ"):
        worker.wait_until_caught_up()
    worker.snapshot("shop", "t")
    worker.wait_until_caught_up()
    with cluster.admin() as admin:
        assert [topic for topic in admin.list_topics() if topic.startswith("shop")] == ["shop.t"]


def test_a_refused_topic_stops_only_its_table(
    database: sqlite3.Connection, cluster: Cluster, worker: Worker, tmp_path: Path
) -> None:
    database.executescript("create table t (id integer primary key); insert into t values (1)")
    add(database, "tea" * 2000)
    with cluster.admin() as admin:
        admin.create_topic("shop.orders", config={"max.message.bytes": 2000})
        worker.create("shop", SqliteSource(tmp_path / "shop.db"), dead_letters=False)
        with pytest.raises(ConnectorFailed, match="problem with orders.*max.message.bytes"):
            worker.wait_until_caught_up()
        assert len(values_of(cluster, "shop.t")) == 1
        admin.alter_configs("topic", "shop.orders", {"max.message.bytes": 100_000})
    worker.restart("shop")
    worker.wait_until_caught_up()
    assert len(values_of(cluster, "shop.orders")) == 1
