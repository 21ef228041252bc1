"""`Connectors.verify` and ``pabal connect verify``."""

import json
import re
import sqlite3
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal._cli.cli import main
from pabal.connect import ConfigError, ConnectorFailed, Connectors, Verification, Worker
from pabal.connect._verify import checksums, comparing, scans, table_check
from pabal.connect._verify.scans import Scanner

pytest.importorskip("psycopg")

SINKS = ["postgres", "mysql", "sqlite", "duckdb"]
# For each database: types, with awkward values and last an ordinary one.
VALUES = {
    "postgres": {
        "boolean": ["false", "true"],
        "bigint": ["-1", "-2", "9007199254740993"],
        "real": ["3.4028235e38", "1e-45", "0.1"],
        "float8": ["'-0'", "1e22", "0.30000000000000004"],
        "numeric": ["'NaN'", "1e40", "1.234567890123456789012345"],
        "numeric(8,2)": ["0", "-9.50"],
        "text": ["''", "'00501'", "'NULL'", r"E'\\N\t\n'", "'é🍵 '"],
        "char(4)": ["'a'"],
        "bytea": ["''", r"'\x00ff'"],
        "date": ["'0001-01-01'", "'2026-01-31'"],
        "time": ["'24:00'", "'00:00:01.5'"],
        "timestamp": ["'2026-01-31 10:00'", "'2026-01-31 10:00:00.12'"],
        "timestamptz": ["'2026-01-31 10:00:00.000001+09'"],
        "interval": ["'1 month -2 seconds'"],
        "uuid": ["'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'"],
        "jsonb": ["'null'", """'{"b": 1.0, "a": [1e2, "1"]}'"""],
        "text[]": ["'{}'", """'{NULL,"NULL","a,b",""}'"""],
        "numeric(8,2)[]": ["'{0.10,NULL}'"],
        "timestamptz[]": ["'{2026-01-31 10:00}'"],
        "bytea[]": [r"array['\x00'::bytea]"],
    },
    "mysql": {
        "bit(1)": ["0", "1"],
        "bit(9)": ["257"],
        "bigint unsigned": ["18446744073709551615"],
        "float": ["16777216", "0.1"],
        "double": ["1e300"],
        "decimal(30,10)": ["-1.5"],
        "varchar(9)": ["''", "'a '"],
        "blob": ["''", "x'00ff'"],
        "time(6)": ["'-838:59:59'", "'-00:00:00.5'", "'10:00:00'"],
        "datetime(3)": ["'2026-01-31 10:00:00.120'"],
        "timestamp null": ["'2026-01-31 10:00:00'"],
        "year": ["2026"],
        "enum('a','b')": ["'b'"],
        "json": ["""'{"b": 1, "a": 2}'"""],
    },
    "sqlite": {
        "integer": ["-9223372036854775808"],
        "real": ["3", "0.1"],
        "text": ["''", "'007'"],
        "blob": ["x''", "x'00ff'"],
        "numeric": ["7", "1.5", "'tea'"],
    },
}


@dataclass
class Database:
    """The settings of a connector, and a way to run statements in its database."""

    config: dict[str, Any]
    connect: Callable[[], Any]

    def run(self, *statements: str) -> None:
        with closing(self.connect()) as connection:
            for statement in statements:
                connection.cursor().execute(statement)


Make = Callable[[str], Database]


@pytest.fixture
def make(request: pytest.FixtureRequest, tmp_path: Path, worker: Worker) -> Make:
    def made(kind: str) -> Database:
        if kind in ("sqlite", "duckdb"):
            path = tmp_path / f"{len(list(tmp_path.iterdir()))}.{kind}"
            config = {"class": kind, "path": str(path)}
            if kind == "duckdb":
                return Database(config, lambda: pytest.importorskip("duckdb").connect(path))
            path.touch()
            return Database(config, lambda: sqlite3.connect(path, isolation_level=None))
        server = request.getfixturevalue("postgres" if kind == "postgres" else "mariadb")
        name = server.create_database()
        if kind == "postgres":
            request.addfinalizer(lambda: release(worker))
        return Database({"class": kind, "dsn": server.dsn(name)}, lambda: server.connect(name))

    return made


@pytest.fixture(autouse=True)
def commits_are_logged_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(comparing, "_LOG_DELAY_SECONDS", 0)


def release(worker: Worker) -> None:
    if "shop" in worker.statuses():
        worker.delete("shop", release=True)


def start(worker: Worker, shop: Database, copy: Database, **settings: Any) -> None:
    worker.create("shop", shop.config)
    worker.create("copy", copy.config | {"table": "{table}"} | settings, topics_pattern=r"shop\..*")
    worker.wait_until_caught_up(retries=0, on_error="skip")


def found(verification: Verification) -> list[str]:
    assert not [table.error for table in verification.tables if table.error]
    return sorted(str(one) for table in verification.tables for one in table.differences)


def orders(make: Make, worker: Worker, kind: str = "sqlite") -> tuple[Database, Database]:
    shop, copy = make(kind), make("sqlite")
    shop.run(
        "create table orders (id integer primary key, item text, note text)",
        "insert into orders values (1, 'tea', ''), (2, 'milk', null), (3, 'a', 'b'), (4, 'c', 'd')",
    )
    start(worker, shop, copy)
    return shop, copy


def name_of(kind: str) -> str:
    return "c_" + re.sub(r"\W", "_", kind)


@pytest.mark.parametrize("source", VALUES)
def test_every_type_is_equal_until_it_is_changed(
    make: Make, worker: Worker, monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    shop, sinks = make(source), {kind: make(kind) for kind in SINKS}
    # Arrays keep a table from being compared by its lines.
    tables = {
        "arrays": {kind: values for kind, values in VALUES[source].items() if "[]" in kind},
        "t": {kind: values for kind, values in VALUES[source].items() if "[]" not in kind},
    }
    tables = {table: columns for table, columns in tables.items() if columns}
    for table, columns in tables.items():
        declared = ", ".join(f"{name_of(kind)} {kind}" for kind in columns)
        picked = [[one[min(row, len(one) - 1)] for one in columns.values()] for row in range(6)]
        rows = [", ".join([*values, str(row)]) for row, values in enumerate(picked)]
        shop.run(
            f"create table {table} ({declared}, id integer primary key)",
            f"insert into {table} values ({'), ('.join(rows)})",
            f"insert into {table} (id) values (6)",
        )
    worker.create("shop", shop.config)
    worker.wait_until_caught_up(retries=0)
    for name, sink in sinks.items():
        worker.create(name, sink.config | {"table": "{table}"}, topics_pattern=r"shop\..*")
    worker.wait_until_caught_up(retries=0)
    for table, columns in tables.items():
        nulls = ", ".join(f"{name_of(kind)} = null" for kind in columns)
        for sink in sinks.values():
            sink.run(f"update {table} set {nulls} where id = 5")
    expected = [
        f'different in {", ".join(map(name_of, columns))}: {{"id":5}}'
        for columns in tables.values()
        for _ in sinks
    ]
    assert found(worker.verify()) == sorted(expected)
    if source != "sqlite":
        monkeypatch.setattr(Scanner, "has_lines", lambda *_, **__: False)
        monkeypatch.setattr(scans._Postgres, "has_lines", lambda *_, **__: False)
        assert found(worker.verify("t")) == expected[-len(sinks) :]


@pytest.mark.parametrize("source", ["postgres", "mysql"])
def test_usual_values_have_the_same_lines_everywhere(
    make: Make, worker: Worker, source: str
) -> None:
    shop, sinks = make(source), {kind: make(kind) for kind in SINKS}
    blob, data, moment = ("bytea", r"'\x00ff'", "timestamptz")
    if source == "mysql":
        blob, data, moment = ("blob", "x'00ff'", "timestamp(6) null")
    shop.run(
        "create table t (id int primary key, note text, price decimal(8,2), paid boolean, "
        f"weight double precision, day date, at {moment}, data {blob})",
        "insert into t values (1, concat('é\t\n\r', '\\\\N'), 9.5, true, 0.30000000000000004, "
        f"'2026-01-31', '2026-01-31 10:00:00.12', {data}), "
        "(2, '', 0, false, 10, null, '2026-01-31 10:00:00', '')",
    )
    worker.create("shop", shop.config)
    worker.wait_until_caught_up(retries=0)
    for name, sink in sinks.items():
        worker.create(name, sink.config | {"table": "{table}"}, topics_pattern=r"shop\..*")
    shown: list[str] = []
    assert worker.verify(progress=shown.append)
    assert sum(line.endswith(": 2 rows") for line in shown) == 2 * len(sinks)


def test_lines_hide_no_difference(make: Make, worker: Worker) -> None:
    shop, copy = make("postgres"), make("sqlite")
    changes = [
        ("a", "null"),
        ("b", "''"),
        ("b", r"'\N'"),
        ("c", r"'x\ty'"),
        ("c", "'x' || char(9) || 'y '"),
        ("c", "upper(c)"),
        ("paid", "2"),
        ("paid", "'maybe'"),
        ("weight", "0.30000000000000004"),
        ("n", "'007 agents'"),
        ("n", "7.000000000000001"),
        ("at", "'2026-01-31T10:00:00+01'"),
        ("at", "'2026-01-31T10:00:00.000001Z'"),
        ("data", r"'\x00'"),
        ("data", "x'0000'"),
    ]
    shop.run(
        "create table t (id int primary key, a text, b text, c text, paid boolean, "
        "weight float8, n int, at timestamptz, data bytea)",
        r"insert into t select i, '', null, E'x\ty', false, 0.3, 7, '2026-01-31 10:00Z', '\x00' "
        "from generate_series(0, 20) i",
    )
    start(worker, shop, copy)
    copy.run(*(f"update t set {a} = {b} where id = {at}" for at, (a, b) in enumerate(changes)))
    copy.run("update t set at = '2026-01-31 19:00+09' where id = 20")
    differences = worker.verify().tables[0].differences
    assert [one.columns for one in differences] == [[name] for name, _ in changes]


def test_many_rows_that_are_spelled_otherwise_are_compared_by_their_values(
    make: Make, worker: Worker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(comparing, "HELD_VALUES", 20)
    monkeypatch.setattr(checksums, "_BUFFERED_ROWS", 3)
    shop, copy = make("postgres"), make("postgres")
    shop.run(
        "create table t (id uuid primary key, doc json, n int)",
        """insert into t select gen_random_uuid(), '{"b": 1e2,"a":"1"}', i
        from generate_series(1, 20) i""",
    )
    start(worker, shop, copy)
    copy.run("alter table t alter n type numeric(12,2)")
    copy.run("""update t set doc = '{"a": 1, "b": 100}' where n = 1""")
    shown: list[str] = []
    (difference,) = worker.verify(progress=shown.append).tables[0].differences
    assert difference.columns == ["doc"]
    assert shown.count("reading public.t: 20 rows") == 3


def test_rows_are_named(make: Make, worker: Worker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checksums, "RANGE_COUNT", 1)  # Swapped values must not cancel out.
    _, copy = orders(make, worker)
    copy.run("update orders set note = case id when 3 then 'd' else 'b' end where id > 2")
    assert worker.verify().tables[0].counts == {"different": 2}
    copy.run("update orders set note = null where id = 1", "update orders set id = 9 where id = 2")
    assert found(worker.verify("orders", "copy")) == [
        'different in note: {"id":1}',
        'different in note: {"id":3}',
        'different in note: {"id":4}',
        'extra: {"id":9}',
        'missing: {"id":2}',
    ]
    assert str(worker.verify(limit=1)).endswith("and 4 more")


def test_a_copy_may_spell_keys_and_infinity_otherwise(make: Make, worker: Worker) -> None:
    shop, copy = make("postgres"), make("duckdb")
    shop.run(
        "create table t (id int, ok boolean, r real, primary key (id, ok))",
        "create table u (id int primary key, r real)",
        "insert into t values (1, true, 'NaN')",
        "insert into u values (1, 'NaN'), (2, '-Infinity')",
    )
    start(worker, shop, copy)
    copy.run("insert into t values (2, false, 0)")
    assert found(worker.verify()) == ['extra: {"id":2,"ok":false}']


def test_a_missing_column_or_table_is_a_difference(make: Make, worker: Worker) -> None:
    _, copy = orders(make, worker)
    copy.run("alter table orders drop column note")
    (table,) = worker.verify().tables
    assert (table.counts, table.notes) == ({"different": 4}, ["the copy has no column note"])
    copy.run("drop table orders")
    assert worker.verify().tables[0].counts == {"missing": 4}


def test_many_differences_are_not_all_held(
    make: Make, worker: Worker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(comparing, "HELD_VALUES", 20)
    orders(make, worker)[1].run("delete from orders")
    assert "at least 2 missing" in str(worker.verify())


def test_duplicates_count_without_a_key(make: Make, worker: Worker) -> None:
    shop, copy = make("sqlite"), make("sqlite")
    shop.run("create table t (a text)", "insert into t values ('x'), ('x'), ('x'), (null)")
    start(worker, shop, copy)
    assert worker.verify()
    copy.run("update t set a = null where rowid < 3")
    assert found(worker.verify()) == ['extra: {"a":null}, 2 times', 'missing: {"a":"x"}, 2 times']


def test_keys_that_the_copy_takes_for_equal(make: Make, worker: Worker) -> None:
    shop, copy = make("sqlite"), make("mysql")
    shop.run(
        "create table t (a text, b integer, primary key (a, b))",
        "insert into t values ('a', 1), ('B', 1), ('b', 1), ('é', 2)",
    )
    copy.run("create table t (a varchar(9) collate utf8mb4_general_ci, b int, primary key (a, b))")
    start(worker, shop, copy)
    assert worker.verify().tables[0].counts == {"missing": 1}


def test_only_what_the_connectors_copy_is_compared(make: Make, worker: Worker) -> None:
    shop, copy = make("postgres"), make("postgres")
    shop.run(
        """create table "T" ("Id" int primary key, "A" text, b text, c text)""",
        """insert into "T" values (1, 'a', 'b', 'c'), (2, 'a', 'b', 'c')""",
        """create publication some_rows for table "T" where ("Id" > 1)""",
    )
    shop.config |= {"publication": "some_rows", "column_pattern": r".*\.[Ab]"}
    start(worker, shop, copy, lower_case=True, columns=["a", "c"])
    assert str(worker.verify()) == "shop public.T -> copy t: equal (1 row)"
    copy.run("update t set a = 'A'")
    assert found(worker.verify()) == ['different in A: {"Id":2}']


@pytest.mark.parametrize("form", ["row", "avro", "debezium", "debezium without schemas"])
def test_rows_that_change_meanwhile_are_no_difference(
    make: Make, worker: Worker, cluster: pabal.Cluster, form: str
) -> None:
    shop, copy, converters = make("postgres"), make("sqlite"), {}
    shop.run(
        "create table t (id int primary key, n int, price numeric(8,2), at timestamp)",
        "insert into t select i, 0, 9.5, now() from generate_series(1, 3) i",
    )
    if form == "avro":
        converters = {"key_converter": form, "value_converter": form}
        converters["registry"] = cluster.registry().url
    elif form != "row":
        schemas = {"value.converter.schemas.enable": str(form == "debezium").lower()}
        shop.config |= {"format": "debezium", "debezium": schemas}
    shop.config |= converters
    start(worker, shop, copy, **converters)
    writes = ["delete from t where id = 3", "update t set n = n + 1 where id = 2"]

    def write(line: str) -> None:
        if line.startswith("reading public.t") and writes:
            shop.run(writes.pop())

    assert (verification := worker.verify(progress=write)), verification
    writes += ["update t set n = n + 1 where id = 2"] * 100  # It never rests.
    copy.run("update t set n = 7 where id = 1")
    assert found(worker.verify(progress=write)) == ['different in n: {"id":1}']


def test_a_row_that_changes_and_never_arrives_is_unknown(make: Make, worker: Worker) -> None:
    shop, _ = orders(make, worker)
    worker.pause("copy")

    def write(line: str) -> None:
        shop.run("update orders set note = note || 'x' where id = 1")

    write("")
    verification = worker.verify(progress=write)
    assert (verification.result, found(verification)) == ("unknown", ['changing: {"id":1}'])


@pytest.mark.parametrize("source", VALUES)
def test_a_table_that_is_altered_meanwhile_is_compared_anew(
    make: Make, worker: Worker, source: str
) -> None:
    shop, copy = orders(make, worker, source)
    statements = ["alter table orders add paid integer default 1"]

    def alter(line: str) -> None:
        if line.startswith("reading orders") and statements:
            shop.run(statements.pop())

    copy.run("delete from orders where id = 1")  # The repair after the DDL brings it back.
    assert (verification := worker.verify(progress=alter)), verification


def test_a_table_that_the_source_leaves_out_is_not_equal(make: Make, worker: Worker) -> None:
    shop, _ = orders(make, worker, "postgres")
    shop.run("create table log (line text)")
    assert worker.verify("orders")
    verification = worker.verify("shop")
    assert verification.result == "unknown"
    assert "public.log: not compared: table public.log has no primary key" in str(verification)


@pytest.mark.parametrize("source", VALUES)
def test_a_repair_sends_the_rows_again(
    make: Make, worker: Worker, monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    _, copy = orders(make, worker, source)
    for most_keys in (10, 1):
        monkeypatch.setattr(table_check, "_MAX_REPAIRED_KEYS", most_keys)
        copy.run("update orders set note = null where id = 1")
        copy.run("update orders set id = 9 where id = 2")
        verification = worker.verify(repair=True)
        assert (verification.result, verification.tables[0].repaired) == ("equal", 3), verification


def test_a_repair_names_keys_as_the_records_do(make: Make, worker: Worker) -> None:
    shop, copy = make("mysql"), make("postgres")
    shop.run(
        "create table t (at datetime(6) primary key, n int)",
        "insert into t values ('2026-01-31 10:00:00.5', 1)",
    )
    start(worker, shop, copy)
    copy.run("update t set n = 2")
    assert (verification := worker.verify(repair=True)), verification


@pytest.mark.parametrize("statement", ["truncate orders", "vacuum full orders"])
def test_a_repair_ends_the_doubt_that_retention_leaves(
    make: Make, worker: Worker, cluster: pabal.Cluster, statement: str
) -> None:
    shop, _ = orders(make, worker, "postgres")
    with cluster.admin() as admin:
        admin.alter_configs("topic", "shop.public.orders", {"cleanup.policy": "delete"})
        admin.delete_records(admin.list_offsets("shop.public.orders"))
    shop.run(statement)
    with pytest.raises(ConnectorFailed, match="verify --repair"):
        worker.wait_until_caught_up()
    assert worker.verify(repair=True)
    worker.wait_until_caught_up()


def test_a_password_has_to_be_given_again(
    make: Make, worker: Worker, cluster: pabal.Cluster
) -> None:
    shop, copy = make("sqlite"), make("postgres")
    shop.run("create table t (id integer primary key)", "insert into t values (1)")
    start(worker, shop, copy)
    with Connectors(cluster.bootstrap_servers) as connectors:
        assert "pass the worker's file" in str(connectors.verify("t"))
        config = copy.config | {"table": "{table}", "topics": ["shop.t"]}
        assert connectors.verify(configs={"copy": config})


def test_what_cannot_be_compared_is_not_equal(make: Make, worker: Worker, tmp_path: Path) -> None:
    orders(make, worker)
    topics, config = ["shop.orders"], make("sqlite").config
    worker.create("lake", {"class": "jsonl", "path": str(tmp_path / "lake")}, topics=topics)
    worker.create("mapped", config, topics=topics, transforms=[lambda record: record])
    worker.create("other", make("sqlite").config, topics=["clicks"])
    verification = worker.verify()
    results = {table.sink: table.result for table in verification.tables}
    assert results == {"copy": "equal"} | dict.fromkeys(["lake", "mapped", "other"], "unknown")
    assert not verification
    assert worker.verify("copy")
    with pytest.raises(ConfigError, match=r"no connector or copied table order\b.*orders"):
        worker.verify("order")


def test_the_exit_status_tells_the_result(
    make: Make, worker: Worker, cluster: pabal.Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    def run(*arguments: str) -> tuple[int, str]:
        status = main(["connect", "verify", *arguments, "-b", cluster.bootstrap_servers])
        return status, capsys.readouterr().out

    shop, _ = orders(make, worker)
    assert run() == (0, "shop orders -> copy orders: equal (4 rows)\n")
    assert run("--file", "no such file.toml") == (2, "")
    worker.pause("copy")
    shop.run("delete from orders where id = 1")
    status, output = run("--json")
    (table,) = json.loads(output)["tables"]
    assert (status, table["differences"][0]["key"]) == (1, {"id": 1})
    assert "connector copy is paused" in table["notes"][0]
