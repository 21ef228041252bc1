"""What the sources for SQLite, PostgreSQL and MariaDB have in common."""

from __future__ import annotations

import dataclasses
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.connect import ConfigError, MysqlSource, PostgresSource, SqliteSource
from pabal.connect._drivers import quoted
from python.connect.databases import PASSWORD
from python.connect.reading import ODD_NAME, ODD_TEXT, Reader, summary

with_a_log = pytest.mark.parametrize("shop", ["postgres", "mariadb"], indirect=True)


@dataclasses.dataclass
class Shop:
    """A database with the table orders, which has one row."""

    kind: str
    connection: Any
    reader: Reader

    def run(self, *statements: str) -> None:
        for statement in statements:
            self.connection.cursor().execute(statement)

    def configure(self, **settings: object) -> None:
        self.reader.source = dataclasses.replace(self.reader.source, **settings)

    def changes(self) -> list[tuple[Any, ...]]:
        return summary(self.reader.read())


@pytest.fixture(params=["sqlite", "postgres", "mariadb"])
def shop(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Shop]:
    if request.param == "sqlite":
        path = tmp_path / "a shop?#%.db"
        connection, reader = sqlite3.connect(path, isolation_level=None), Reader(SqliteSource(path))
    else:
        server = request.getfixturevalue(request.param)
        name = server.create_database()
        kind = PostgresSource if request.param == "postgres" else MysqlSource
        connection, reader = server.connect(name), Reader(kind(server.dsn(name)), name)
    shop = Shop(request.param, connection, reader)
    with closing(connection):
        if request.param == "mariadb":
            shop.run("set sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'")
        shop.run("create table orders (id integer primary key, item text)")
        shop.run("insert into orders values (1, 'tea')")
        yield shop


def test_each_change_comes_once_wherever_the_source_is_restarted(shop: Shop) -> None:
    assert shop.changes() == [("snapshot", 1, "tea")]
    shop.run("begin", "insert into orders values (9, 'never')", "rollback")
    shop.run("begin", "insert into orders values (2, 'milk'), (3, null)")
    shop.run("update orders set id = 4 where id = 2", "commit")
    shop.run("update orders set item = '' where id = 1", "delete from orders where id = 3")
    assert summary(shop.reader.read_singly()) == [
        ("insert", 2, "milk"),
        ("insert", 3, None),
        ("delete", 2),
        ("insert", 4, "milk"),
        ("update", 1, ""),
        ("delete", 3),
    ]


def test_changes_come_again_if_their_offset_was_not_committed(shop: Shop) -> None:
    shop.changes()
    committed = shop.reader.offset
    shop.run("insert into orders values (2, 'milk')")
    assert shop.reader.read(acknowledge=False)
    shop.reader.offset = committed
    assert shop.changes() == [("insert", 2, "milk")]


def test_a_worker_finds_new_tables_and_resumes_after_a_pause(
    shop: Shop, cluster: pabal.Cluster
) -> None:
    shop.configure(topic_prefix="shop")
    if shop.kind != "mariadb":  # Its type text holds 64 KiB.
        shop.run(f"update orders set item = '{'x' * 2_000_000}'")  # Above a topic's usual limit.
    name = shop.reader.name
    with cluster.worker() as worker:
        worker.create(name, shop.reader.source)
        worker.wait_until_caught_up()
        shop.run("create table notes (id integer primary key)", "insert into notes values (7)")
        worker.wait_until_caught_up()
        worker.pause(name)
        shop.run("delete from notes")
        worker.resume(name)
        worker.wait_until_caught_up()
        assert worker.status(name).tasks[0].records == 3
        (topic,) = (topic for topic in cluster.topics() if re.fullmatch("shop.*notes", topic))
        with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
            records = [consumer.poll(60, 1)[0] for _ in range(2)]
    assert [(r.key, r.value) for r in records] == [(b'{"id":7}', b'{"id":7}'), (b'{"id":7}', None)]


def test_odd_names_and_values(shop: Shop) -> None:
    name, text = quoted(ODD_NAME), quoted(ODD_TEXT, mark="'")
    shop.run(f"create table {name} ({name} varchar(99) primary key, n integer)")
    shop.run(f"insert into {name} values ({text}, 1)")
    shop.configure(tables=[ODD_NAME])
    records = shop.reader.read()
    shop.run(f"update {name} set n = 2")
    records += shop.reader.read()
    assert [record.key for record in records] == [{ODD_NAME: ODD_TEXT}] * 2
    assert summary(records) == [("snapshot", ODD_TEXT, 1), ("update", ODD_TEXT, 2)]
    assert re.fullmatch(r"[\w.-]+", records[0].topic, re.ASCII)


def test_a_table_without_a_key_sends_the_rows_that_it_deletes(shop: Shop) -> None:
    shop.run("create table visits (page text)", "insert into visits values ('a')")
    if shop.kind == "postgres":
        shop.run("alter table visits replica identity full")
    shop.changes()
    shop.run("update visits set page = 'b'")
    records = shop.reader.read()
    assert summary(records) == [("delete", "a"), ("insert", "b")]
    assert [record.key for record in records] == [None, None]


def test_rows_have_the_columns_of_their_time(shop: Shop) -> None:
    shop.changes()
    shop.run("insert into orders values (2, 'milk')", "alter table orders add cups bigint")
    shop.run("insert into orders values (3, 'tea', 5)")
    first, *_, last = shop.reader.read()
    assert first.value == {"id": 2, "item": "milk"}
    assert last.value == {"id": 3, "item": "tea", "cups": 5}
    assert last.headers["columns"].endswith('"item":"text","cups":"int64"}')


def test_a_dropped_table_sends_its_last_changes_and_the_others_go_on(shop: Shop) -> None:
    shop.run("create table notes (id integer primary key)")
    shop.configure(tables=["orders", "notes"])
    shop.changes()
    shop.run("insert into notes values (7)", "drop table notes", "delete from orders")
    assert shop.changes() == [("insert", 7), ("delete", 1)]


def test_only_a_table_that_is_added_to_the_settings_is_copied(shop: Shop) -> None:
    shop.run("create table notes (id integer primary key)")
    shop.configure(tables=["orders"])
    shop.changes()
    shop.run("insert into notes values (7)", "delete from orders")
    shop.configure(tables=["orders", "notes"])
    assert shop.changes() == [("delete", 1), ("snapshot", 7)]


def test_a_reset_offset_copies_the_tables_again(shop: Shop) -> None:
    shop.changes()
    shop.reader.offset = None
    assert shop.changes() == [("snapshot", 1, "tea")]


def test_check_names_topics_and_misspelled_tables(shop: Shop) -> None:
    assert re.search(r"into topic \S+\.orders", shop.reader.instance().check()[0])
    shop.configure(tables=["ordres"])
    with pytest.raises(ConfigError, match=r"ordres.*did you mean \S*orders"):
        shop.reader.instance().check()


def test_an_offset_of_the_wrong_form_is_refused(shop: Shop) -> None:
    shop.reader.offset = {"line": 7}
    with pytest.raises(ConfigError, match="offset"):
        shop.changes()


@with_a_log
def test_a_change_during_the_snapshot_comes_after_it(shop: Shop) -> None:
    shop.run("create table stock (id integer primary key)", "insert into stock values (7)")
    items = shop.reader.items()
    assert summary(next(items)) == [("snapshot", 1, "tea")]
    shop.run("insert into stock values (8)")
    assert summary([r for rest in items for r in rest]) + shop.changes() == [
        ("snapshot", 7),
        ("insert", 8),
    ]


@with_a_log
def test_an_interrupted_snapshot_repeats_one_table(shop: Shop) -> None:
    shop.run("create table stock (id integer primary key)", "insert into stock values (7), (8)")
    assert len(shop.reader.read(3)) == 3
    shop.run("update stock set id = 9 where id = 7", "update orders set item = 'milk'")
    # A worker would add the delete, because it finds the row in the topic.
    assert shop.changes() == [("update", 1, "milk"), ("snapshot", 8), ("snapshot", 9)]


@with_a_log
def test_patterns_select_and_the_snapshot_can_be_left_out(shop: Shop) -> None:
    shop.run("create table notes (id integer primary key)")
    tables = rf"(public|{shop.reader.name})\.ord.*"
    shop.configure(snapshot=False, table_pattern=tables, column_pattern=r"(?!.*\.item).*")
    assert shop.changes() == []
    shop.run("insert into notes values (7)", "insert into orders values (2, 'secret')")
    assert shop.changes() == [("insert", 2)]


@with_a_log
def test_a_truncate_that_is_not_repaired_is_reported(shop: Shop) -> None:
    shop.configure(repair=False)
    shop.changes()
    shop.run("truncate table orders", "insert into orders values (2, 'milk')")
    assert shop.changes() == [("insert", 2, "milk")]
    assert "truncate" in str(shop.reader.warnings).lower()


@with_a_log
def test_a_wrong_password_or_dsn_is_final_and_not_shown(shop: Shop) -> None:
    wrong = shop.reader.source.dsn.replace(PASSWORD, "hunter2")
    for dsn, message in ((wrong, "refused the login"), (f"jdbc:{wrong}", "invalid dsn")):
        shop.configure(dsn=dsn)
        with pytest.raises(ConfigError, match=message) as raised:
            shop.changes()
        assert "hunter2" not in f"{raised.value} {shop.reader.source}"


@with_a_log
def test_a_worker_waits_for_a_database_that_is_not_there_yet(
    shop: Shop, cluster: pabal.Cluster
) -> None:
    name = shop.reader.name
    shop.configure(dsn=shop.reader.source.dsn + "_later")
    with cluster.worker() as worker:
        worker.create(name, shop.reader.source)
        cluster.wait_until(lambda: "_later" in (worker.status(name).error or ""))
        shop.run(f"create database {name}_later")
        worker.wait_until_caught_up()
