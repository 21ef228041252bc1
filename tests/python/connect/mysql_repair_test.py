"""`MysqlSource` keeps a copy equal where the binary log lacks rows, or says that it cannot."""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.connect import ConfigError, ConnectorFailed, MysqlSource
from pabal.connect._sources.copier import Copier
from pabal.connect._sources.mysql.binlog import Statement
from pabal.connect._sources.mysql.statements import Effect
from python.connect import reading
from python.connect.databases import PASSWORD, Mariadb, Mysql
from python.connect.reading import Reader, summary
from python.connect.samples import records_of

PLAIN = "(id int primary key, v int)"
PARTS = (
    f"{PLAIN} partition by range (id) "
    "(partition low values less than (2), partition high values less than maxvalue)"
)
# For each table, its definition and what happens to it.
CHANGES = {
    "emptied": (PLAIN, "/* nightly */ TRUNCATE `emptied`; insert into emptied values (3, 3)"),
    "widened": (PLAIN, "alter table widened add w int not null default 7"),
    "rounded": ("(id int primary key, v int)", "alter table rounded drop v, add v int default 5"),
    "rekeyed": (PLAIN, "alter table rekeyed drop primary key, add primary key (v)"),
    "dropped_part": (PARTS, "alter table dropped_part drop partition low"),
    "emptied_part": (PARTS, "alter table emptied_part truncate partition high"),
    "exchanged": (PLAIN, "delete from exchanged where id = 1; update exchanged set id = 9"),
    "parted": (PARTS, "alter table parted exchange partition high with table exchanged"),
    "swapped": (
        PLAIN,
        "create table _gho like swapped; insert into _gho values (2, 0), (4, 4); "
        "rename /* gh-ost */ table swapped to _del, _gho to swapped; drop table _del",
    ),
    "anew": (PLAIN, f"drop table anew; create table anew {PLAIN}; insert into anew values (5, 5)"),
    "by_text": (
        PLAIN,
        "set binlog_format = statement; update by_text set v = v + 1; set binlog_format = row",
    ),
    "minimal": (
        PLAIN,
        "set binlog_row_image = minimal; update minimal set v = 0; set binlog_row_image = full",
    ),
}


class Shop:
    """A database, and the copies that the topics of its source make."""

    def __init__(self, server: Mariadb, cluster: pabal.Cluster) -> None:
        self.name = server.create_database()
        self.dsn = server.dsn(self.name)
        self.connection = server.connect(self.name)
        self.cluster = cluster
        self.worker = cluster.worker()

    def run(self, statements: str) -> None:
        for statement in statements.split(";"):
            self.connection.query(statement)

    def start(self, **settings: Any) -> None:
        self.worker.create("shop", {"class": "mysql", "dsn": self.dsn, **settings})
        self.worker.wait_until_caught_up()

    def copy(self, table: str) -> list[tuple[Any, ...]]:
        records = records_of(self.cluster, f"shop.{self.name}.{table}")
        newest = {record.key: record.value for record in records}
        return sorted(tuple(json.loads(row).values()) for row in newest.values() if row)

    def assert_equal(self, *tables: str) -> None:
        self.worker.wait_until_caught_up()
        with self.connection.cursor() as cursor:
            for table in tables:
                cursor.execute(f"select * from {table}")
                assert self.copy(table) == sorted(cursor), table


@pytest.fixture
def shop(mariadb: Mariadb, cluster: pabal.Cluster) -> Iterator[Shop]:
    shop = Shop(mariadb, cluster)
    with shop.connection:
        yield shop


@pytest.mark.parametrize(
    ("text", "changed"),
    [
        ("truncate a", "shop.a"),
        ("# why\nTRUNCATE TABLE `X` . /* c */ `a``b`", "x.a`b"),
        ("/*!40000 ALTER IGNORE TABLE \"a\" ADD b int comment 'table b' */", "shop.a"),
        (
            "set statement lock_wait_timeout = 1 for alter table if exists a rename x.a",
            "shop.a x.a",
        ),
        ("create or replace table a like b", "shop.a"),
        ("create table a (b int, foreign key (b) references b (id))", "shop.a"),
        ("alter table a import tablespace", "shop.a"),
        ("rename table a to c, b to a", "shop.a shop.b"),
        ("repair table a, b", "shop.a shop.b"),
        ("truncate caf\udce9", "x.café"),
        ("SELECT `shop`.`f`(1)", "shop.a shop.b"),
        ("create temporary table a (b int)", ""),
        ("analyze table a", ""),
        ("grant select on table a to b", ""),
    ],
)
def test_the_tables_of_a_statement(text: str, changed: str) -> None:
    effect = Effect(Statement(text, "shop"))
    names = ("shop.a", "shop.b", "x.a", "x.a`b", "x.café")
    assert [name for name in names if effect.changes(*name.split("."))] == changed.split()


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_statement_without_rows_leads_to_a_repair(shop: Shop, is_stopped: bool) -> None:
    for table, (definition, _) in CHANGES.items():
        shop.run(f"create table {table} {definition}; insert into {table} values (1, 10), (2, 20)")
    shop.start()
    if is_stopped:
        shop.worker.stop("shop")
    for table, (_, statements) in CHANGES.items():
        if table != "by_text":
            shop.run(statements)
    if is_stopped:
        shop.worker.resume("shop")
    shop.assert_equal(*CHANGES)
    shop.run(CHANGES["by_text"][1])  # Alone, because it has all tables of its database repaired.
    shop.assert_equal("by_text")


def test_catching_up_includes_a_table_that_was_gone_a_moment_ago(
    shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Copier, "_is_discovery_due", lambda _: True)
    shop.run(f"create table t {PLAIN}; insert into t values (1, 1)")
    reader = Reader(MysqlSource(shop.dsn, tables=["t"]))
    reader.read()
    shop.run("rename table t to away; update away set v = 2")
    with closing(reader.instance()) as source:
        source.open()
        with closing(source.read(reader.offset)) as items:
            next(items)  # The source has missed the table, and is about to give it up.
            shop.run("rename table away to t")
            end, sent = source.end(), []
            while not source.has_reached(end):
                sent += reading.records_of(next(items))
    assert summary(sent)[-1:] == [("snapshot", 1, 2)]


def test_load_data_as_a_statement_leads_to_a_repair(shop: Shop, mariadb: Mariadb) -> None:
    if isinstance(mariadb, Mysql):
        pytest.skip("MySQL reads no files by default")
    file = Path(mariadb.directory, "rows.tsv")
    shop.run(f"create table t {PLAIN}; select 1, 2 into outfile '{file}'")
    shop.start()
    shop.run(f"set binlog_format = statement; load data infile '{file}' into table t")
    shop.assert_equal("t")


def test_rows_that_a_foreign_key_changes_are_repaired(shop: Shop) -> None:
    shop.run(
        f"create table a {PLAIN}; create table b {PLAIN}; create table c {PLAIN}; "
        "insert into a values (1, 1), (2, 2); insert into b select * from a; "
        "insert into c select * from a; "
        "create unique index v on b (v); "
        "alter table b add foreign key (v) references a (id) on delete cascade on update cascade; "
        "alter table c add foreign key (id) references b (v) on delete cascade on update cascade"
    )
    shop.start(tables=["c"])
    for statement in ("delete from a where id = 1", "update a set id = 5"):
        shop.run(statement)
        shop.assert_equal("c")


def test_only_a_change_that_removes_rows_needs_the_whole_topic(shop: Shop) -> None:
    shop.run(
        f"create table a {PLAIN}; create table t {PLAIN}; insert into a values (1, 1), (2, 2); "
        "insert into t select * from a; "
        "alter table t add foreign key (v) references a (id) on delete set null"
    )
    shop.start(tables=["t"], topic_settings={"cleanup.policy": "delete"})
    with shop.cluster.admin() as admin:
        admin.delete_records(admin.list_offsets(f"shop.{shop.name}.t"))
    shop.run("alter table t add w int default 7, rename column v to u; alter table a add w int")
    shop.run("delete from a where id = 1")
    shop.assert_equal("t")
    shop.run("alter table t modify id tinyint")
    with pytest.raises(ConnectorFailed, match="deletes may be missing"):
        shop.worker.wait_until_caught_up()


def test_a_lost_log_can_lead_to_a_new_snapshot(shop: Shop) -> None:
    shop.run(f"create table t {PLAIN}; insert into t values (1, 1), (2, 2)")
    shop.start(resnapshot=True)
    shop.worker.stop("shop")
    (stored,) = shop.worker.offsets("shop")
    stored["offset"]["gtids"] += "000"  # As if the database had been restored.
    shop.worker.set_offsets("shop", [stored])
    shop.run("delete from t where id = 1")
    shop.worker.resume("shop")
    shop.assert_equal("t")


def test_an_xa_transaction_from_before_the_start_leads_to_a_repair(
    shop: Shop, mariadb: Mariadb
) -> None:
    shop.run(f"create table t {PLAIN}")
    with mariadb.connect(shop.name) as other:
        for statement in ("xa start 'x'", "insert into t values (1, 1)", "xa end 'x'"):
            other.query(statement)
        other.query("xa prepare 'x'")
        shop.start()
        other.query("xa commit 'x'")
    shop.assert_equal("t")


def test_a_table_that_cannot_be_followed_stops_only_itself(shop: Shop) -> None:
    shop.run(f"create table good {PLAIN}; create table t {PLAIN}; insert into t values (1, 1)")
    shop.start()
    shop.run("alter table t drop primary key, engine MyISAM")
    shop.run("insert into t values (2, 2); insert into good values (1, 1)")
    with pytest.raises(ConnectorFailed, match=r"neither transactions nor a key.*ENGINE=InnoDB"):
        shop.worker.wait_until_caught_up()
    assert shop.copy("good") == [(1, 1)]
    shop.run("alter table t add primary key (id)")
    shop.assert_equal("t")


def test_text_that_is_no_unicode_stops_only_its_table(shop: Shop) -> None:
    shop.run(f"create table good {PLAIN}; create table t (id int primary key, v text charset ucs2)")
    shop.start()
    shop.run("insert into t values (1, _ucs2 x'd800'); insert into good values (1, 1)")
    with pytest.raises(ConnectorFailed, match=r"\.t\b.*not Unicode"):
        shop.worker.wait_until_caught_up()
    assert shop.copy("good") == [(1, 1)]


def test_a_changed_setting_of_the_server_is_a_problem_until_it_is_mended(shop: Shop) -> None:
    shop.run(f"create table t {PLAIN}")
    shop.start()
    try:
        shop.run("set global binlog_row_metadata = minimal; insert into t values (1, 1)")
        with pytest.raises(ConnectorFailed, match="binlog_row_metadata='FULL'"):
            shop.worker.wait_until_caught_up()
    finally:
        shop.run("set global binlog_row_metadata = full")
    shop.assert_equal("t")


@pytest.mark.parametrize(
    ("statement", "advice"),
    [
        (f"create table t {PLAIN} with system versioning", "DROP SYSTEM VERSIONING"),
        ("create sequence t", "it is a sequence"),
        ("create view t as select 1", "it is a view"),
        (f"create table t {PLAIN} engine merge", "engine MRG_MyISAM"),
    ],
)
def test_a_kind_of_table_is_refused_by_name(mariadb: Mariadb, statement: str, advice: str) -> None:
    if isinstance(mariadb, Mysql) and "view" not in statement:
        pytest.skip("MySQL lacks this kind")
    name = mariadb.create_database()
    with mariadb.connect(name) as connection:
        connection.query(statement)
    with pytest.raises(ConfigError, match=f"{name}.t.*{advice}"):
        Reader(MysqlSource(mariadb.dsn(name), ["t"])).instance().check()


def test_privileges_that_hide_columns_are_refused(shop: Shop) -> None:
    user = f"{shop.name}@'127.0.0.1'"
    shop.run(
        f"create table t {PLAIN}; create user {user} identified by '{PASSWORD}'; "
        f"grant replication slave on *.* to {user}; grant select (id) on t to {user}"
    )
    source = MysqlSource(shop.dsn.replace("admin", shop.name))
    with pytest.raises(ConfigError, match=f"GRANT SELECT ON `{shop.name}`.`t`"):
        Reader(source).instance().check()


@pytest.mark.usefixtures("mariadb")  # For its skip.
def test_a_server_that_does_not_log_the_changes_is_refused() -> None:
    with Mariadb(binlog_ignore_db="shop") as server, server.connect() as connection:
        connection.query("create database shop")
        connection.query(f"create table shop.t {PLAIN}")
        reader = Reader(MysqlSource(server.dsn("shop")))
        with pytest.raises(ConfigError, match="remove binlog-ignore-db=shop"):
            reader.instance().check()
        connection.query("change master to master_host = '127.0.0.1'")  # It is never started.
        with pytest.raises(ConfigError, match="log_slave_updates=ON"):
            reader.instance().check()


def test_a_snapshot_gives_way_to_a_statement_that_waits_for_it(shop: Shop) -> None:
    shop.run("create table t (id int primary key, v longtext)")
    for number in range(9):
        shop.run(f"insert into t values ({number}, repeat('x', 99999))")
    with closing(Reader(MysqlSource(shop.dsn)).items()) as items:
        sent = next(filter(None, items))
        shop.run("set lock_wait_timeout = 60; alter table t add w int default 7")
        sent += [record for records in items for record in records]
    assert {record.key["id"] for record in sent if "w" in record.value} == set(range(9))
