"""`SqliteSource` beside the triggers, indexes and migrations of an application."""

import contextlib
import json
import random
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pabal.connect import SqliteSource
from python.connect.cases import all_pairs
from python.connect.reading import Reader, Sent, summary

TABLES = {
    "rowid": "create table t (id integer primary key, a, b)",
    "text key": "create table t (id text collate nocase primary key, a unique, b)",
    "no rowid": "create table t (id, a, b, primary key (id), unique (a, b)) without rowid",
    "no key": "create table t (id, a, b)",
    "unique only": "create table t (id unique, a unique on conflict replace, b)",
    "expression": """create table t (id integer primary key, a, b);
        create unique index "i(" on t (coalesce(a, ',') % 3 desc /* ) */, b) where t.b>=1""",
}
TRIGGERS = {
    "none": "",
    "touch": "after update of a on t begin update t set b = b + 1 where id = new.id; end",
    "undo": "after insert on t when new.b = 1 begin delete from t where id = new.id; end",
    "revive": "after delete on t when old.b = 1 begin insert into t values (old.id, null, 0); end",
    "ignore": "after update on t when new.b = 1 begin select raise(ignore); end",
    "veto": "before delete on t when old.b = 1 begin select raise(ignore); end",
    "others": "before insert on t begin update t set b = 0 where b = 2; end",
}


@pytest.fixture
def database(tmp_path: Path) -> Iterator[sqlite3.Connection]:
    with contextlib.closing(sqlite3.connect(tmp_path / "db", isolation_level=None)) as connection:
        connection.execute("pragma journal_mode = wal")
        connection.execute("pragma synchronous = off")
        yield connection


@pytest.fixture
def reader(tmp_path: Path) -> Reader:
    return Reader(SqliteSource(tmp_path / "db"))


def replayed(records: list[Sent]) -> list[tuple[Any, ...]]:
    keyed, plain = {}, []
    for record in records:
        if record.key:
            keyed[record.raw_key] = record.value
        elif record.value:
            plain.append(record.value)
        elif (old := json.loads(record.headers["before"])) in plain:
            plain.remove(old)
    return sorted((tuple(row.values()) for row in (*keyed.values(), *plain) if row), key=repr)


def change_at_random(database: sqlite3.Connection, choose: random.Random) -> None:
    mode = choose.choice(["or replace", "or replace", "or ignore", "or fail", ""])
    statement = choose.choice(
        [
            f"insert {mode} into t values (:id, :a, :b)",
            f"insert {mode} into t values (:id, :a, :b), (:other, :b, :a)",
            f"insert {mode} into t (rowid, id, a, b) values (:a, :id, :a, :b)",
            "insert into t values (:id, :a, :b) on conflict do update set b = :b",
            f"update {mode} t set a = :a where id = :id",
            f"update {mode} t set id = :other, b = :b where id = :id",
            f"update {mode} t set a = a + 1 where b = :b",
            "delete from t where id = :id",
        ]
    )
    keys = [1, 2, 3, 4, "x", "X"]
    values = {"id": choose.choice(keys), "other": choose.choice(keys)}
    try:
        database.execute(statement, values | {"a": choose.randrange(6), "b": choose.randrange(3)})
    except sqlite3.Error as error:
        assert any(one in str(error) for one in ("constraint", "mismatch", "rowid", "recurs"))


# The source has other triggers on tables without a key, so both sorts meet each trigger.
KEYLESS = ["no key", "unique only"]
KEYED = [table for table in TABLES if table not in KEYLESS]


@pytest.mark.parametrize(
    ("table", "trigger"), all_pairs(KEYED, TRIGGERS) + all_pairs(KEYLESS, TRIGGERS)
)
def test_random_changes_give_an_equal_copy(
    database: sqlite3.Connection, reader: Reader, table: str, trigger: str
) -> None:
    database.executescript(TABLES[table])
    reader.read()
    if TRIGGERS[trigger]:
        database.execute(f"create trigger own {TRIGGERS[trigger]}")
    records, choose = reader.read(), random.Random(1)
    for is_recursive in (0, 1):
        database.execute(f"pragma recursive_triggers = {is_recursive}")
        for _ in range(100):
            change_at_random(database, choose)
        records += reader.read(acknowledge=False)
        assert replayed(records) == sorted(database.execute("select * from t"), key=repr)


def test_a_temporary_trigger_fires_first(database: sqlite3.Connection, reader: Reader) -> None:
    database.executescript(f"{TABLES['rowid']}; insert into t values (1, 0, 0)")
    reader.read()
    database.executescript(f"create temp trigger own {TRIGGERS['touch']}; update t set a = 7")
    assert summary(reader.read())[-1] == ("update", 1, 7, 1)


@pytest.mark.parametrize("is_recursive", [0, 1])
def test_only_a_replaced_row_is_deleted(
    database: sqlite3.Connection, reader: Reader, is_recursive: int
) -> None:
    database.executescript(f"{TABLES['text key']}; insert into t values ('x', 1, 0)")
    reader.read()
    database.execute(f"pragma recursive_triggers = {is_recursive}")
    database.execute("insert into t values ('y', 1, 0) on conflict (a) do update set b = 2")
    database.execute("replace into t values ('y', 1, 0)")
    expected = [("update", "x", 1, 2), ("delete", "x"), ("insert", "y", 1, 0)]
    assert summary(reader.read()) == expected


def test_a_default_can_replace_a_row(database: sqlite3.Connection, reader: Reader) -> None:
    database.execute("create table t (id integer primary key, a not null default 'x' unique)")
    reader.read()
    database.execute("replace into t values (1, 'x'), (2, null)")
    assert replayed(reader.read()) == [(2, "x")]


@pytest.mark.parametrize("key", ["integer primary key", "text primary key", ""])
def test_the_application_can_migrate_while_the_source_is_stopped(
    database: sqlite3.Connection, reader: Reader, key: str
) -> None:
    database.execute(f"create table new (id {key}, a, b, c)")
    database.execute("create unique index i on new (lower(a), c) where b")
    reader.read()
    name = "new"
    for step in (
        "drop index i",
        "alter table new drop column a",
        "alter table new rename column b to a",
        "alter table new rename column id to number",
        "alter table new add column b default 7",
        "alter table new drop column c",
        "alter table new rename to old",
    ):
        database.execute(step)
        name = "old" if step.endswith("old") else name
        first = database.execute(f"select * from {name}").description[0][0]
        database.execute(f"insert into {name} ({first}) values (1)")
        database.execute(f"update {name} set {first} = 2")
        database.execute(f"delete from {name}")


@pytest.mark.slow
def test_a_wide_table_can_be_written(database: sqlite3.Connection, reader: Reader) -> None:
    tables = {"keyed": ("primary key", 1001), "keyless": ("", 1001), "too_wide": ("", 1998)}
    for name, (key, count) in tables.items():
        columns = ", ".join(f"c{number}" for number in range(count))
        database.execute(f"create table {name} (id {key}, a unique, {columns})")
    reader.read()
    for name in tables:
        database.execute(f"insert into {name} (id, c1000) values (1, 7)")
    assert [record.value["c1000"] for record in reader.read()] == [7, 7]
    assert reader.status["problems"].keys() == {"too_wide"}


def test_a_new_log_gets_all_of_its_columns_at_once(
    database: sqlite3.Connection, reader: Reader
) -> None:
    database.execute(f"create table t ({', '.join(f'c{number}' for number in range(100))})")
    reader.read()
    (schema_changes,) = database.execute("pragma schema_version").fetchone()
    assert schema_changes < 20


def test_what_cannot_be_followed_is_a_problem(database: sqlite3.Connection, reader: Reader) -> None:
    database.executescript(
        """create table nulls (id text primary key); insert into nulls values (null), (null);
        create table hidden (_rowid_);
        create table t (a, b); create trigger early update on t begin update "T" set b = 1; end"""
    )
    reader.read()
    assert "null" in reader.status["problems"]["nulls"]
    assert "trigger early" in reader.status["problems"]["t"]
    assert "_rowid_" in reader.status["problems"]["hidden"]
    database.executescript("update nulls set id = rowid; drop trigger early; drop table hidden")
    assert len(replayed(reader.read())) == 2
    assert "problems" not in reader.status


def test_a_table_named_like_a_virtual_one_is_copied(
    database: sqlite3.Connection, reader: Reader
) -> None:
    database.executescript(
        """create virtual table search using fts5 (body);
        create table search_history (query); insert into search_history values ('tea')"""
    )
    assert [record.topic for record in reader.read()] == ["shop.search_history"]


def test_code_of_the_application_stops_only_the_tables_that_need_it(
    database: sqlite3.Connection, reader: Reader
) -> None:
    database.create_function("own", 1, str.upper, deterministic=True)
    database.create_collation("own", lambda a, b: (a > b) - (a < b))
    database.executescript(
        """create table computed (a, b as (own(a)));
        create table sorted (a collate own primary key) without rowid;
        create table t (a collate own primary key, b); create unique index i on t (own(b))"""
    )
    reader.read()
    database.execute("replace into t values ('x', 'tea'), ('y', 'Tea')")
    assert replayed(reader.read()) == [("y", "Tea")]
    assert reader.status["problems"].keys() == {"computed", "sorted"}
